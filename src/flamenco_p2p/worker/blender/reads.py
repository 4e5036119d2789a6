"""Collect the files that scripts and nodes have looked for, from Blender's output.

`in_blender/scripts/script_reads` prints these lines.
"""

import glob
import json
import os
import re
from collections.abc import Collection, Sequence
from contextlib import suppress
from pathlib import Path, PurePath
from posixpath import split
from typing import Final, NamedTuple

from msgspec import structs

from flamenco_p2p.common.notices import Notice, errors, remarks
from flamenco_p2p.common.protocol.lines import OBSERVED, Observed
from flamenco_p2p.farm.completion import Read
from flamenco_p2p.farm.files import TaskFolders
from flamenco_p2p.rules.files.origins import Origins

# A task reports at most this many read files, as the farm's database stores them for each task.
MAX_READS: Final = 20

_IN_AN_ERROR: Final = re.compile(r"""['"]((?:/|[A-Za-z]:)[^'"]+)['"]|open file:? ([^'"].+)""")
_WITHOUT_FOLDER: Final = re.compile(r"PLY Importer: (.+): Invalid PLY header")


class Findings(NamedTuple):
    error: Notice | None  # With one, the results differ from those on the artist's machine.
    remarks: Sequence[Notice] = ()


class ObservedReads:
    """The files that scripts and nodes have looked for since Blender has opened its .blend.

    They are kept across tasks, because a script may read a file once for many frames.
    """

    def __init__(self) -> None:
        self.clear()

    def clear(self) -> None:
        # This maps the path at which a script has saved a file to that file's path as a result.
        self.delivered: dict[str, str] = {}
        self._folder = ""  # This is the folder of the submitted .blend.
        # The keys are a local path and a glob pattern.
        self.found: dict[tuple[str, str], Read] = {}
        self._in_errors: set[tuple[str, str]] = set()
        # This has at most one remark, about the first node in the scene that lacks a file.
        self.of_nodes: list[Notice] = []

    def add(self, line: str) -> bool:
        """Parse a line of Blender's output; return whether it only reported a file access."""
        # The marker may follow a line of Blender's own that had no line end.
        before, mark, facts = line.partition(OBSERVED)
        with suppress(ValueError):  # A script may print anything, even the marker.
            match json.loads(facts) if mark else None:
                case [Observed.OPENING]:
                    self.clear()
                case [Observed.OPENED, str(folder)]:
                    # Only the first .blend is the submitted one; scripts may open more.
                    self._folder = self._folder or folder
                case [Observed.READ, str(path), str(pattern), int(size), bool(is_missing)]:
                    self.found[path, pattern] = Read(path, pattern, size, is_missing)
                case [Observed.WRITTEN, str(path)]:
                    self.found.pop((path, ""), None)
                case [Observed.DELIVERED, str(source), str(target)]:
                    self.delivered[os.path.normpath(source)] = os.path.normpath(target)
                case [Observed.NODE, str(user), str(message)]:
                    remark = Notice(remarks.NODES_LACK_FILE, {"user": user, "why": message})
                    self.of_nodes = self.of_nodes or [remark]
                    self.add_errors(remark)
                case _:
                    pass
        return bool(mark) and not before

    def add_errors(self, *notices: Notice) -> None:
        """Record the paths in Blender's messages, the only trace of what its loaders looked for."""
        for message in (str(value) for one in notices for value in one.values.values()):
            self._in_errors.update(("".join(one), "") for one in _IN_AN_ERROR.findall(message))
            if name := _WITHOUT_FOLDER.search(message):
                self._in_errors.add(("//", f"**/{glob.escape(name[1])}.ply"))

    def for_farm(self, folders: TaskFolders | None) -> tuple[Read, ...]:
        """Return the reads for a task's report, with paths that are valid for the artist."""
        reads = []
        for (path, _), read in self.found.items():
            if folders and _is_in_node_folder(path, folders) and not _is_copy(path, folders):
                continue
            # A server path keeps its leading backslashes, as "//" means relative to the .blend.
            shown = path[:2] + path[2:].replace(os.sep, "/")
            if folders is None or _is_copy(path, folders):
                with suppress(ValueError):  # A file on another drive has no relative path.
                    shown = f"//{PurePath(os.path.relpath(path, self._folder)).as_posix()}"
            # A copy's size may differ from that of the artist's file, so it is left out.
            size = 0 if folders and _is_copy(path, folders) else read.size
            shown = shown.encode(errors="replace").decode()
            reads.append(structs.replace(read, path=shown, size=size))
        return _condensed(reads)

    def findings(self, folders: TaskFolders, origins: Origins) -> Findings:
        """Return which read files the job lacks, or has read by their absolute path. Blocks."""
        lacking, absolute = dict[str, str](), dict[str, bool]()
        for path, pattern in (*self.found, *sorted(self._in_errors)):
            path = os.path.normpath(f"{self._folder}/{path[2:]}" if path[:2] == "//" else path)
            read, own = self.found.get((path, pattern)), PurePath(path).as_posix()
            if _is_copy(path, folders):
                place = PurePath(os.path.relpath(path, folders.checkout)).as_posix()
                found = origins.not_copied(own := origins.artists_path(place), pattern)
                if found is None:  # Only the artist's machine can tell whether it has the file.
                    found = [f"{own}/{pattern}".rstrip("/")] if read else []
                # A path that exists here is not missing, even if it was not copied: it may be a
                # folder of copied files, or a result of a script or of a job that this one awaited.
                if gone := [one for one in found if not Path(path + one[len(own) :]).exists()]:
                    lacking.setdefault(origins.glob_for(own, pattern), gone[0])
            elif read and not _is_in_node_folder(path, folders):
                folder, name = (own, "") if pattern else split(own)
                place = origins.places.get(folder, "\0")
                if origins.not_copied(own, pattern) or Path(folders.checkout, place, name).exists():
                    absolute[own] = Path(path).exists()
        # Only the first path is named, so all tasks say the same, whatever else was read.
        if lacking:
            first, files = next(iter(lacking.values())), "\n".join([*lacking][:MAX_READS])
            return Findings(Notice(errors.NOT_COPIED, {"path": first, "files": files}))
        if missing := [path for path, exists in absolute.items() if not exists]:
            return Findings(Notice(errors.ABSOLUTE_PATH, {"path": missing[0]}))
        named = [Notice(remarks.ABSOLUTE_READ, {"path": path}) for path in [*absolute][:1]]
        return Findings(None, [*named, *self.of_nodes])


def _is_copy(path: str, folders: TaskFolders) -> bool:
    """Return whether a path is meant to name one of the job's copied files.

    The folders above the checkout count, too. The checkout lacks the top of long paths, so a path
    with `..` may lead out of it.
    """
    return PurePath(path).is_relative_to(PurePath(folders.checkout).parent.parent)


def _is_in_node_folder(path: str, folders: TaskFolders) -> bool:
    return PurePath(path).is_relative_to(PurePath(folders.outputs).parent.parent)


def _condensed(reads: Collection[Read]) -> tuple[Read, ...]:
    """Replace too many reads by wider patterns: numbers first, then names, then deep folders."""
    deepest = max((one.path.count("/") for one in reads), default=0)
    steps = [(0, ""), (0, "*"), *((depth, "**/*") for depth in range(deepest, 0, -1))]
    for depth, pattern in steps:
        if len(reads) > MAX_READS:
            reads = {_wider(one, pattern) if one.path.count("/") >= depth else one for one in reads}
    return tuple(sorted(reads, key=structs.astuple))[:MAX_READS]


def _wider(read: Read, pattern: str) -> Read:
    """Generalize a read to its folder and a glob `pattern`; "" only replaces numbers by `*`."""
    folder, _, name = read.path.rpartition("/")
    folder += "/." * (folder == "/")
    if not read.pattern:
        numbered = re.sub(r"\d+", "*", glob.escape(name))
        return Read(folder, pattern or numbered) if pattern or numbered != name else read
    if pattern == "**/*":
        return Read(read.path if name in (".", "..") or not folder else folder, pattern)
    return Read(read.path, pattern) if pattern and "/" not in read.pattern else read

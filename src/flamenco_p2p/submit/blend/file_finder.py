"""Find the files that a path stands for, such as frames or tiles, and report the missing files."""

import os
import re
import unicodedata
from collections.abc import Callable, Container, Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import islice, pairwise
from pathlib import Path
from typing import Final

from flamenco_p2p.common.notices import warnings
from flamenco_p2p.files.blend_file import placeholder_of
from flamenco_p2p.rules.files import file_names
from flamenco_p2p.rules.files.transfer_mode import is_inside
from flamenco_p2p.submit import problems
from flamenco_p2p.submit.blend.data_blocks import Blend, FileReference, ReferenceKind
from flamenco_p2p.submit.blend.paths import VARIABLE, files_below, split_built_path
from flamenco_p2p.submit.blend.scan_messages import Search
from flamenco_p2p.wire.submissions import Problem

LARGE_BYTES: Final = 1_000_000_000
MAX_IN_FOLDER: Final = 20_000
# A scene may build paths from a folder's name at run time. If it gives no hint of the file names,
# the folder is copied only if it has fewer files than this.
MAX_UNASKED: Final = 1_000

_WILDCARD_AND_END: Final = re.compile(r"\*[\w .-]+$")  # This matches patterns like “*.csv”.
_LEVELS_ABOVE: Final = 3
_MAX_SEARCHED: Final = 20_000  # The search for a moved file looks at this many entries at most.


class FileFinder:
    """Expands the paths in a scene into files, and notes in `searches` where it has looked."""

    def __init__(self, whole_folders: Sequence[str], found_problems: list[Problem]) -> None:
        """Files in `whole_folders` are copied anyway. Warnings are added to `found_problems`."""
        self._whole_folders = whole_folders
        self._problems = found_problems
        self._folders: dict[str, list[str]] = {}
        self.searches: set[Search] = set()

    def matching_files(
        self, named: FileReference, target: str, used_by: str, *, shown: bool
    ) -> Iterator[str]:
        """Yield the files to which a path in a .blend refers. `target` is its absolute form."""
        folder, _, name = target.rpartition("/")
        match named.kind:
            case ReferenceKind.FILE | ReferenceKind.LIBRARY:
                yield target
            case ReferenceKind.FRAMES:
                yield from self._numbered_files(folder, name, file_names.frame_name_pattern)
            case ReferenceKind.TILES:
                yield from self._numbered_files(folder, name, file_names.tile_name_pattern)
            case ReferenceKind.LISTED:
                yield from (f"{target}/{name}" for name, _ in named.names)
                yield from (f"{target}/{name}" for name in names_of_views(named))
            case ReferenceKind.NO_FILE:
                return
            case ReferenceKind.FOLDER | ReferenceKind.BESIDE:
                self.searches.add(Search.of("below", target, named.matching))
                yield from files_below(target, named.matching)
            case ReferenceKind.BUILT:
                yield from self._built_files(named, target, used_by, shown=shown)

    def linked_files(self, target: str) -> Iterator[str]:
        """Yield the files for a path in a USD, OBJ or similar file. It may name tiles or frames."""
        folder, _, name = target.rpartition("/")
        if any(mark in name for mark in file_names.TILE_MARKS):
            yield from self._numbered_files(folder, name, file_names.tile_name_pattern)
        elif "#" in name:
            frame = re.sub("#+", "1", name)
            yield from self._numbered_files(folder, frame, file_names.frame_name_pattern)
        else:
            yield target

    def _built_files(
        self, named: FileReference, folder: str, used_by: str, *, shown: bool
    ) -> Iterator[str]:
        """Yield the files whose paths a scene may build from the beginning of a path.

        If the beginning names only a folder, all files in that folder may be meant.
        """
        rest = split_built_path(named.text)[1]
        if rest and os.path.isfile(f"{folder}/{rest}"):  # noqa: PTH113
            yield f"{folder}/{rest}"
            return
        if rest and os.path.isdir(f"{folder}/{rest}"):  # noqa: PTH112
            folder, rest = f"{folder}/{rest}", ""
        start, *later = VARIABLE.split(rest)
        end = later[-1] if _WILDCARD_AND_END.search(rest) else ""
        is_named = bool(start or end)
        most = MAX_IN_FOLDER if is_named else MAX_UNASKED
        if any(is_inside(folder, each) for each in self._whole_folders):
            return
        if os.path.dirname(folder) == folder:  # noqa: PTH120
            return  # A text such as "/" is only a separator or part of a path, and not the root.
        seen = list(islice(_files_that_start(folder, start), most))
        files = [one for one in seen if one.endswith(end)]
        is_all = len(seen) < most and (is_named or _size_of(files) < LARGE_BYTES)
        if is_all:
            self.searches.add(Search.of("names", folder, f"{re.escape(start)}.*{re.escape(end)}"))
        if not files:
            return
        is_script = named.slot is None  # Only paths that were guessed from scripts lack a slot.
        if (shown and not is_named) or (not is_all and (shown or is_script)):
            code = warnings.BUILT_PATH if is_all else warnings.FULL_FOLDER
            self._problems.append(problems.problem(code, folder, used_by))
        if is_all:
            yield from files

    def _numbered_files(
        self, folder: str, name: str, pattern_of: Callable[[str], re.Pattern[str]]
    ) -> Iterator[str]:
        """Yield the files of the sequence that `name` belongs to, in the spelling of `name`.

        Disks of Windows and macOS may list the files in another case, or encode accents otherwise.
        """
        if folder not in self._folders:
            try:
                self._folders[folder] = sorted(os.listdir(folder or "/"))  # noqa: PTH208 -- fast
            except OSError:
                self._folders[folder] = []
        head, _, tail = file_names.split_number(name)
        start, end = len(_normalized(head)), len(_normalized(tail))
        exact = pattern_of(name)
        self.searches.add(Search.of("names", folder, exact.pattern))
        similar = re.compile(pattern_of(_normalized(name)).pattern, re.IGNORECASE)
        for listed in self._folders[folder]:
            if exact.fullmatch(listed):
                yield f"{folder}/{listed}"
            elif similar.fullmatch(normalized := _normalized(listed)):
                yield f"{folder}/{head}{normalized[start : len(normalized) - end]}{tail}"


def _files_that_start(folder: str, start: str) -> Iterator[str]:
    """Yield the files below a folder whose relative paths begin with `start`."""
    try:
        names = sorted(os.listdir(folder))  # noqa: PTH208 -- fast
    except OSError:
        return
    for name in names:
        if name.startswith(start):
            path = f"{folder}/{name}"
            yield from files_below(path) if os.path.isdir(path) else (path,)  # noqa: PTH112


def _size_of(files: Iterable[str]) -> int:
    return sum(os.path.getsize(one) for one in files if os.path.isfile(one))  # noqa: PTH113, PTH202


def _normalized(name: str) -> str:
    return unicodedata.normalize("NFC", name)


class MissingFiles:
    """Collects one problem for each missing file. It blocks the job if any data-block needs it.

    `existing` has the paths of the files that were found, and `folder` contains the main .blend.
    `problems` is keyed by path. In all methods, `shown` says whether the data-block that refers to
    the file affects the picture.
    """

    def __init__(self, existing: Container[str], folder: str) -> None:
        self._existing = existing
        self._folder = folder
        # For each folder that was searched, this maps file names to their paths.
        self._by_name: dict[str, dict[str, list[str]]] = {}
        self.problems: dict[str, Problem] = {}

    def check(
        self, named: FileReference, target: str, used_by: str, *, shown: bool, found: bool
    ) -> None:
        """Report the missing files of a path. `found` says whether any of its files exist."""
        if named.kind is ReferenceKind.LISTED:
            self._add_of_strip(named, target, used_by, shown=shown)
        elif not found:
            self.add(named, target, used_by, shown=shown)
        elif shown:
            self._add_tile(named, target, used_by)

    def add(
        self, named: FileReference, path: str, used_by: str, *, shown: bool,
        may_have_moved: bool = True,
    ) -> None:  # fmt: skip
        earlier, needed = self.problems.get(path), shown and named.needed
        if earlier is None or (needed and not earlier.blocks):
            if placeholder := placeholder_of(path):
                why = f"it is only in the cloud, and “{Path(placeholder).name}” stands for it"
                self.problems[path] = problems.problem(
                    warnings.NO_CONTENT, path, used_by, why=why, blocks=needed
                )
            elif needed and named.kind is ReferenceKind.BESIDE:
                self.problems[path] = problems.problem(warnings.MISSING_BAKE, path, used_by)
            elif named.kind not in (ReferenceKind.FOLDER, ReferenceKind.BESIDE):
                code = warnings.MISSING if shown and named.seen else warnings.MISSING_UNSEEN
                there = self._new_place(path) if needed and may_have_moved else ""
                self.problems[path] = problems.problem(
                    warnings.MOVED if there else code, path, used_by, blocks=needed, there=there
                )
            elif needed and named.seen:
                self.problems[path] = problems.problem(warnings.UNBAKED, path, used_by)

    def _new_place(self, path: str) -> str:
        """Return where a missing file has moved; "" if it is not found, or found several times."""
        if place := _place_in_moved_project(path, self._folder):
            return place
        above = self._folder.rpartition("/")[0]
        is_beside = is_inside(path, above) and not is_inside(path, self._folder)
        folder = above if is_beside else self._folder
        if folder not in self._by_name:
            self._by_name[folder] = _paths_by_name(folder)
        found = self._by_name[folder].get(path.replace("\\", "/").rpartition("/")[2], [])
        return found[0] if len(found) == 1 else ""

    def name_library(self, path: str, library: str) -> None:
        """Name the library in which a moved file's path must be fixed: linked data is read-only."""
        if library and (problem := self.problems.get(path)) and problem.found_at:
            name = library.rpartition("/")[2]
            self.problems[path] = problems.changed(problem, warnings.MOVED_IN_LIBRARY, library=name)

    def name_users(self, blend: Blend, visible: Iterable[int]) -> None:
        """Name the materials that use missing images, as artists know materials better."""
        users = _users_of_images(blend, visible) if self.problems else {}
        for path, problem in self.problems.items():
            if problem.used_by in users:
                self.problems[path] = problems.with_users(problem, users[problem.used_by])

    def _add_of_strip(
        self, named: FileReference, folder: str, used_by: str, *, shown: bool
    ) -> None:
        """Report the first file that a strip lacks. It blocks the job only if all are missing."""
        paths = [f"{folder}/{name}" for name, _ in named.names]
        missing = [path for path in paths if path not in self._existing]
        if missing:
            is_needed = named.needed and len(missing) == len(paths)
            self.add(named._replace(needed=is_needed), missing[0], used_by, shown=shown)
        if shown and len(missing) < len(paths):
            self._add_view(named, folder, used_by)

    def _add_view(self, named: FileReference, folder: str, used_by: str) -> None:
        """Report the first missing file of a stereo view, as Blender may crash without it."""
        paths = (f"{folder}/{name}" for name in names_of_views(named))
        if path := next((path for path in paths if path not in self._existing), ""):
            self.problems.setdefault(
                path, problems.problem(warnings.MISSING, path, used_by, blocks=named.needed)
            )

    def _add_tile(self, named: FileReference, target: str, used_by: str) -> None:
        """Report the first missing tile of an image whose other tiles exist."""
        folder, _, name = target.rpartition("/")
        paths = (f"{folder}/{file_names.tile_name(name, number)}" for number in named.tiles)
        if path := next((path for path in paths if not os.path.exists(path)), ""):  # noqa: PTH110
            # The other tiles are in place, so the image has not moved.
            self.add(named, path, used_by, shown=True, may_have_moved=False)

    def check_sequence(self, paths: Sequence[str], used_by: str) -> None:
        """Report the first gap in a sequence, unless so much is missing that it looks intended."""
        names = [file_names.split_number(path.rpartition("/")[2]) for path in paths]
        numbers = sorted({int(one.number) for one in names if one.number.isdecimal()})
        gaps = [one + 1 for one, following in pairwise(numbers) if following > one + 1]
        if gaps and numbers[-1] - numbers[0] < 1.5 * len(numbers) - 1:
            head, number, tail = min(names, key=lambda one: len(one.number))
            path = f"{paths[0].rpartition('/')[0]}/{head}{gaps[0]:0{len(number)}}{tail}"
            self.problems.setdefault(path, problems.problem(warnings.GAP, path, used_by))

    def add_linked(self, path: str, used_by: str) -> None:
        """Report a missing file that a USD scene or a similar file refers to."""
        self.problems.setdefault(path, problems.problem(warnings.MISSING, path, used_by))

    def add_without_content(self, path: str, why: str, used_by: str, *, needed: bool) -> None:
        if path not in self.problems or (needed and not self.problems[path].blocks):
            self.problems[path] = problems.problem(
                warnings.NO_CONTENT, path, used_by, why=why, blocks=needed
            )


def _place_in_moved_project(path: str, folder: str) -> str:
    """Return where a missing file is if its project was moved as a whole, or else "".

    The end of its former path then leads to the file, from the .blend's folder or one of its
    parents.
    """
    parts = [part for part in path.replace("\\", "/").split("/") if part]
    above = folder.split("/")
    for levels in range(min(_LEVELS_ABOVE, len(above) - 1)):
        start = "/".join(above[: len(above) - levels])
        # In a parent folder, the file's name alone could match by chance, so the name of its former
        # folder must match, too.
        for first in range(1, len(parts) - (levels > 0)):
            candidate = "/".join((start, *parts[first:]))
            if os.path.isfile(candidate):  # noqa: PTH113
                return candidate
    return ""


def _paths_by_name(top: str) -> dict[str, list[str]]:
    """Map file names to their paths below a folder. In a huge tree, deep files are left out."""
    found: dict[str, list[str]] = {}
    folders, left = [top], _MAX_SEARCHED
    for folder in folders:  # The loop appends to this list.
        with suppress(OSError), os.scandir(folder) as entries:
            for entry in entries:
                if (left := left - 1) < 0:
                    return found
                if not entry.is_dir(follow_symlinks=False):
                    found.setdefault(entry.name, []).append(f"{folder}/{entry.name}")
                elif not entry.name.startswith("."):
                    folders.append(f"{folder}/{entry.name}")
    return found


def names_of_views(named: FileReference) -> Iterator[str]:
    """Yield the file names of a stereo strip's other views. The strip lists only one view."""
    for name, _ in named.names if named.views else ():
        stem, ending = os.path.splitext(name)  # noqa: PTH122
        own = next((view for view in named.views if view and stem.endswith(view)), None)
        for view in named.views if own else ():
            if view != own:
                yield f"{stem.removesuffix(own or '')}{view}{ending}"


def _users_of_images(blend: Blend, visible: Iterable[int]) -> dict[str, list[str]]:
    """Return the materials, worlds and lights that use each image, also through node groups."""
    users: dict[str, list[str]] = {}
    blocks = blend.data_blocks
    for user in sorted((blocks[one] for one in visible), key=lambda one: one.name):
        reached = [user] if user.kind in (b"MA", b"WO", b"LA") else []
        seen: set[int] = set()
        for data_block in reached:  # The loop appends to this list.
            for address in blend.dependencies_of(data_block) - seen:
                seen.add(address)
                if blocks[address].kind == b"NT":
                    reached.append(blocks[address])
                elif blocks[address].kind == b"IM":
                    users.setdefault(blocks[address].label, []).append(user.label)
    return users

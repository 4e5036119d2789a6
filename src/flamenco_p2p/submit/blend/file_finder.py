"""Find the files to which a path refers: one, a sequence, tiles, or whatever a scene builds."""

from __future__ import annotations

import os
import re
import unicodedata
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import islice
from typing import Final

from flamenco_p2p.rules.files.file_sequences import (
    TILE_MARKS,
    frame_name_pattern,
    split_number,
    tile_name_pattern,
)
from flamenco_p2p.rules.files.transfer_mode import is_inside
from flamenco_p2p.submit import problems
from flamenco_p2p.submit.blend.findings import FileReference, ReferenceKind
from flamenco_p2p.submit.blend.missing_files import names_of_views
from flamenco_p2p.submit.blend.paths import VARIABLE, files_below, split_built_path
from flamenco_p2p.wire.jobs.submissions import Problem

LARGE_BYTES: Final = 1_000_000_000
MAX_IN_FOLDER: Final = 20_000
MAX_UNASKED: Final = 1_000  # files in a folder into which a scene only seems to build paths
ANY: Final = re.compile(".*", re.DOTALL)


class FileFinder:
    """Looks into folders, into each one once."""

    def __init__(self, whole_folders: Sequence[str], found_problems: list[Problem]) -> None:
        """`whole_folders`: are copied anyway. `found_problems`: gets what people should know."""
        self._whole_folders = whole_folders
        self._problems = found_problems
        self._folders: dict[str, list[str]] = {}

    def matching_files(
        self, named: FileReference, target: str, used_by: str, *, shown: bool
    ) -> Iterator[str]:
        """Yield the files to which a path in a .blend refers. `target`: that path, absolute."""
        folder, _, name = target.rpartition("/")
        match named.kind:
            case ReferenceKind.FILE | ReferenceKind.LIBRARY:
                yield target
            case ReferenceKind.FRAMES:
                yield from self._numbered_files(folder, name, frame_name_pattern)
            case ReferenceKind.TILES:
                yield from self._numbered_files(folder, name, tile_name_pattern)
            case ReferenceKind.LISTED:
                yield from (f"{target}/{name}" for name, _ in named.names)
                yield from (f"{target}/{name}" for name in names_of_views(named))
            case ReferenceKind.NO_FILE:
                return
            case ReferenceKind.FOLDER | ReferenceKind.BESIDE:
                yield from files_below(target, re.compile(named.matching or ".*", re.DOTALL))
            case ReferenceKind.BUILT:
                yield from self._built_files(named, target, used_by, shown=shown)

    def linked_files(self, target: str) -> Iterator[str]:
        """Yield the files to which a path in a file that is no .blend refers."""
        folder, _, name = target.rpartition("/")
        if any(mark in name for mark in TILE_MARKS):
            yield from self._numbered_files(folder, name, tile_name_pattern)
        elif "#" in name:
            frame = re.sub("#+", "1", name)
            yield from self._numbered_files(folder, frame, frame_name_pattern)
        else:
            yield target

    def _built_files(
        self, named: FileReference, folder: str, used_by: str, *, shown: bool
    ) -> Iterator[str]:
        """Yield the files whose paths a scene may build from the beginning of a path.

        If that names only a folder, all files in it may be meant.
        """
        rest = split_built_path(named.text)[1]
        if rest and os.path.isfile(f"{folder}/{rest}"):  # noqa: PTH113
            yield f"{folder}/{rest}"
            return
        if rest and os.path.isdir(f"{folder}/{rest}"):  # noqa: PTH112
            folder, rest = f"{folder}/{rest}", ""
        start = VARIABLE.split(rest)[0]
        most = MAX_IN_FOLDER if start else MAX_UNASKED
        if any(is_inside(folder, each) for each in self._whole_folders):
            return
        if os.path.dirname(folder) == folder:  # noqa: PTH120
            return  # the root of a disk: the text is a separator, or continues a path
        files = list(islice(_files_that_start(folder, start), most))
        if not files:
            return
        is_all = len(files) < most and (start or _size_of(files) < LARGE_BYTES)
        is_script = named.slot is None  # nothing in the scene refers to it
        if (shown and not start) or (not is_all and (shown or is_script)):
            self._problems.append(problems.built_path(folder, used_by, copied=bool(is_all)))
        if is_all:
            yield from files

    def _numbered_files(
        self, folder: str, name: str, pattern_of: Callable[[str], re.Pattern[str]]
    ) -> Iterator[str]:
        """Yield the files that belong to the same sequence as `name`, spelled like it.

        Disks of Windows and macOS may list them in other case, or with other accents.
        """
        if folder not in self._folders:
            try:
                self._folders[folder] = sorted(os.listdir(folder or "/"))  # noqa: PTH208 -- fast
            except OSError:
                self._folders[folder] = []
        head, _, tail = split_number(name)
        start, end = len(_normalized(head)), len(_normalized(tail))
        exact, similar = (
            pattern_of(name),
            re.compile(pattern_of(_normalized(name)).pattern, re.IGNORECASE),
        )
        for listed in self._folders[folder]:
            if exact.fullmatch(listed):
                yield f"{folder}/{listed}"
            elif similar.fullmatch(normalized := _normalized(listed)):
                yield f"{folder}/{head}{normalized[start : len(normalized) - end]}{tail}"


def _files_that_start(folder: str, start: str) -> Iterator[str]:
    """Yield the files in a folder, and in its subfolders, whose paths there begin like this."""
    try:
        names = sorted(os.listdir(folder))  # noqa: PTH208 -- fast
    except OSError:
        return
    for name in names:
        if name.startswith(start):
            path = f"{folder}/{name}"
            yield from files_below(path, ANY) if os.path.isdir(path) else (path,)  # noqa: PTH112


def _size_of(files: Iterable[str]) -> int:
    return sum(os.path.getsize(one) for one in files if os.path.isfile(one))  # noqa: PTH113, PTH202


def _normalized(name: str) -> str:
    return unicodedata.normalize("NFC", name)

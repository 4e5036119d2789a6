"""Find out which files a scanned .blend would read now, without opening the .blend again."""

import glob
import os
import re
import unicodedata
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final

from flamenco_p2p.farm.completion import Read
from flamenco_p2p.submit.blend.paths import absolute, files_below
from flamenco_p2p.submit.blend.scan_messages import Search
from flamenco_p2p.system import drives

_CASE: Final = re.IGNORECASE if os.name == "nt" else 0


def path_key(path: str | Path) -> str:
    """Return the same text for all spellings of an absolute path."""
    return os.path.normcase(os.path.normpath(path))


def new_files(known: Iterable[bytes], searches: Iterable[Search]) -> Iterator[tuple[str, Search]]:
    """Yield the files that a scan would find now, except the `known` files. Blocks."""
    old = {_spelling(os.fsdecode(one)) for one in known}
    for search in searches:
        yield from ((one, search) for one in _found_by(search) if _spelling(one) not in old)


def changed_reads(
    reads: Iterable[Read], blendfile: str, since_ms: int
) -> Iterator[tuple[str, str]]:
    """Yield each file that scripts have read and that has changed since, and how. Blocks."""
    for read in reads:
        path = absolute(read.path, Path(blendfile).as_posix())
        drives.progress(path)
        found = [path]
        if read.pattern:
            found = glob.glob(f"{glob.escape(path)}/{read.pattern}", recursive=True)  # noqa: PTH207
        statuses = {one: os.stat(one) for one in found if os.path.isfile(one)}  # noqa: PTH113, PTH116
        for one, status in statuses.items():
            is_other = not (read.pattern or read.is_missing) and read.size != status.st_size
            if is_other or max(status.st_mtime, status.st_ctime) * 1000 > since_ms:
                yield one.replace(os.sep, "/"), "is new" if read.is_missing else "changed"
        if read.pattern and len(found) < read.size:
            yield path, "has fewer files"
        elif not (read.pattern or statuses or read.is_missing) and read.path.startswith("//"):
            # Only a relative path is reported as gone. A file at an absolute path may have existed
            # only on the worker.
            yield path, "is gone"


def read_names(files: Iterable[bytes], searches: Iterable[Search]) -> dict[str, str]:
    """Map each folder's `path_key` to a regular expression for the names a .blend reads there."""
    exact = [*map(os.path.split, files)]
    exact += [(one.folder, one.pattern) for one in searches if one.kind == "file"]
    patterns = [(one.folder, one.pattern) for one in searches if one.kind == "names"]
    found: dict[bytes, list[bytes]] = {}
    for folder, pattern in (*patterns, *((folder, re.escape(name)) for folder, name in exact)):
        found.setdefault(folder, []).append(pattern)
    return {
        path_key(folder.decode(errors="replace")): b"|".join(names).decode(errors="replace")
        for folder, names in found.items()
    }


def folders_read(reads: Mapping[str, str], saves: Mapping[str, Iterable[str]]) -> set[str]:
    """Return the folders in which one .blend reads a file that another saves.

    `reads` comes from `read_names`. `saves` maps folders to the names that are saved there.
    """
    return {
        folder
        for folder in reads.keys() & saves.keys()
        if any(map(re.compile(reads[folder], _CASE).fullmatch, saves[folder]))
    }


def _found_by(search: Search) -> Iterator[str]:
    """Yield the files that a search of the scan would find now. Blocks."""
    folder, pattern = os.fsdecode(search.folder), os.fsdecode(search.pattern)
    drives.progress(folder)
    with suppress(OSError, ValueError):
        if search.kind == "file":
            paths = [f"{folder}/{pattern}"]
        elif search.kind == "below":
            paths = [*files_below(folder, pattern)]
        else:
            names = re.compile(pattern, _CASE)
            with os.scandir(f"{folder}/") as entries:
                found = [one for one in entries if names.fullmatch(one.name)]
            paths = [one.path for one in found]
            paths += [path for one in found if one.is_dir() for path in files_below(one.path)]
        yield from (
            one for one in drives.each(paths) if Path(one).is_file() and os.access(one, os.R_OK)
        )


def _spelling(path: str) -> str:
    return unicodedata.normalize("NFC", path_key(path))

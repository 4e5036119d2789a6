"""Find the .blend files that a person means by files, folders and wildcards, and name them."""

import glob
import os
import re
from collections import Counter
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.results.marks import has_output_mark
from flamenco_p2p.files.blend_file import as_on_disk
from flamenco_p2p.submit.blend.searches import path_key
from flamenco_p2p.system import drives
from flamenco_p2p.system.errors import file_error_text

_COPY: Final = re.compile(r"(?i)\.blend[0-9@]+$|\.flamenco\.blend$")
_SAVED_VERSION: Final = re.compile(r"_v[0-9]+( \(farm( [0-9]+)?\))?\.blend$")
_SKIPPED_FOLDER: Final = re.compile(r"[.$]|\d{4}-\d\d-\d\d_\d{6}$")  # hidden, or a job's results


def names_many(paths: Sequence[Path]) -> bool:
    """Return whether these paths are anything but one file. Blocks."""
    return len(paths) > 1 or any(os.path.isdir(one) or _is_pattern(one) for one in paths)  # noqa: PTH112 -- raises nothing


def _is_pattern(path: Path) -> bool:
    return bool(re.search("[*?]", str(path))) and not os.path.lexists(path)


def find_shots(paths: Sequence[Path]) -> dict[Path, bool]:
    """Return each file once, absolute, and whether only its folder was named. Blocks.

    Raises `Refused` for a folder or pattern without any.
    """
    if not paths:
        raise Refused("No file is named.", remedy="Name .blend files, or their folder.")
    found: dict[str, tuple[Path, bool]] = {}
    for path in paths:
        drives.progress(path)
        files = [*_files_of(path)]
        if not files:
            raise Refused(
                f"There is no .blend file in “{path}”.",
                remedy="Check the path. Backups such as .blend1 and hidden folders do not count.",
            )
        for file, in_folder in files:
            if not in_folder or path_key(file) not in found:
                found[path_key(file)] = file, in_folder
    # A shell puts backups into `shots/*`, too.
    originals = {
        file: one
        for file, one in found.values()
        if not (_COPY.search(file.name) or _is_saved_version(file))
    }
    return originals or dict(found.values())


def _files_of(path: Path) -> Iterator[tuple[Path, bool]]:
    if _is_pattern(path):  # terminals of Windows leave this to the program; brackets are text
        for one in sorted(glob.glob(str(path).replace("[", "[[]"), recursive=True)):  # noqa: PTH207
            if _is_shot(Path(one).name) or Path(one).is_dir():
                yield from _files_of(Path(one))
    elif not os.path.isdir(path):  # noqa: PTH112
        yield _absolute(path), False
    else:
        for parent, folders, names in os.walk(_absolute(path), onerror=_refuse_folder):
            drives.progress()
            skipped = {"file-store", "jobs"} if "file-store" in folders else set()  # Shaman's
            is_node = {"node.json", "raft.db"} <= {*names}
            kept = () if is_node else sorted({*folders} - skipped)
            folders[:] = [one for one in kept if not _SKIPPED_FOLDER.match(one)]
            files = (Path(parent, one) for one in sorted(names) if _is_shot(one))
            yield from ((one, True) for one in files if not _is_saved_version(one))


def _absolute(path: Path) -> Path:
    """Jobs and their folders are named after files, in whichever case those were typed."""
    return as_on_disk(Path(os.path.abspath(path)))  # noqa: PTH100 -- symlinks stay


def _is_shot(name: str) -> bool:
    return name.lower().endswith(".blend") and not (name.startswith(".") or _COPY.search(name))


def _is_saved_version(file: Path) -> bool:
    """Return whether `save-scene` has saved a file, and nobody has worked on it since."""
    return bool(_SAVED_VERSION.search(file.name)) and has_output_mark(str(file))


def _refuse_folder(error: OSError) -> None:
    raise Refused(
        f"The folder “{error.filename}” cannot be read: {file_error_text(error)}.",
        remedy="Name the other folders one by one.",
    )


def shot_names(files: Sequence[Path]) -> dict[Path, str]:
    """Name files after their stems; equal ones also after as many folders as tell them apart."""
    names = {file: file.stem for file in files}
    for level in range(max(len(file.parents) for file in files)):
        counts = Counter(name.casefold() for name in names.values())
        for file, name in names.items():
            if counts[name.casefold()] > 1 and level < len(file.parents) - 1:
                names[file] = f"{file.parents[level].name}-{name}"
    return {file: os.fsencode(name).decode(errors="replace") for file, name in names.items()}


def common_folder(files: Sequence[Path]) -> Path:
    """Return the folder that has all files; "." if they are on several drives."""
    return next((one for one in files[0].parents if all(one in f.parents for f in files)), Path())


def common_name(files: Sequence[Path]) -> str:
    """Return the name of the folder that has all files; for one file, its own."""
    name = common_folder(files).name if files[1:] else ""
    return os.fsencode(name or files[0].stem).decode(errors="replace")

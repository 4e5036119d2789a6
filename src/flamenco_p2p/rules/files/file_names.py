"""Decide which file names are valid in a job, and which names form a sequence.

Linux accepts all names. Windows and macOS do not distinguish `Wood.png` from `wood.png`, nor the
two encodings of `ä`. Windows also forbids some characters, endings and names, and limits the length
of paths. All machines of a platform choose the same names.

A .blend does not find a file that a worker has renamed. So `checkout_layout` makes names portable
before a job is submitted, and workers only need to rename the files of other clients.
"""

import hashlib
import re
import unicodedata
from typing import Final, NamedTuple

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.formats.prefixes import shared_length
from flamenco_p2p.common.formats.windows_names import DEVICE, escaped, with_stand_ins
from flamenco_p2p.common.text import truncate

# This limits the characters of a path in a checkout.
MAX_PATH_LENGTH: Final = 160
LONG_PATHS_FOLDER: Final = "~long"

RESERVED_NAMES: Final = re.compile(DEVICE)
_KEPT_END: Final = 40  # A shortened name keeps this many last characters, for its frame number.

MAX_CHECKOUT_PATH_LENGTH: Final = 1024
MAX_NAME_BYTES: Final = 255
MAX_FOLDER_NAME_BYTES: Final = 200  # This leaves room for a suffix that makes the name unique.
_DRIVE: Final = re.compile("[A-Za-z]:")
_INVALID_CHARACTERS: Final = re.compile(r'[?*:;{}\\"<>|\x00-\x1f\x7f]')

TILE_MARKS: Final = {"<UDIM>": "[0-9]{4}", "<UVTILE>": "u[0-9]+_v[0-9]+"}
_TILE: Final = re.compile("|".join((*TILE_MARKS, TILE_MARKS["<UVTILE>"])))
# More than 20 digits are no frame number. Such a name may need to be shortened for some systems.
_LAST_NUMBER: Final = re.compile("(?<![0-9])[0-9]{1,20}(?=[^0-9]*$)")


class _Folder(NamedTuple):
    name: str
    local: str  # This is the folder's path on this platform, with a final slash.
    taken: set[str]  # This has the `collision_key` of each name that is in use in the folder.


class PlatformFileNames:
    """Gives the files of one job names that are valid and distinct on a platform.

    Call it with the paths in the order of the job's manifest.
    """

    def __init__(self, platform: str, *, for_results: bool = False) -> None:
        """With `for_results`, the paths are those of a task's results, not of its input files."""
        self._for_results = for_results
        self._keeps_names = platform == "linux"
        self._is_windows = platform == "windows"
        self._open_folders = [_Folder("", "", {collision_key(LONG_PATHS_FOLDER)})]

    def __call__(self, path: str) -> str:
        if self._keeps_names:
            return path
        *folders, name = path.split("/")
        self._enter_folder(folders)
        local = self._open_folders[-1].local + self._unique_name(name)
        if self._is_windows and len(local) > MAX_PATH_LENGTH and not self._for_results:
            digest = hashlib.sha256(path.encode()).hexdigest()[:20]
            ending = re.search(r"\.[A-Za-z0-9]{1,9}\Z", name)
            return f"{LONG_PATHS_FOLDER}/{digest}{ending[0] if ending else ''}"
        return local

    def _enter_folder(self, folders: list[str]) -> None:
        """Make a folder the current one, and forget the names in folders that were left."""
        known = [folder.name for folder in self._open_folders[1:]]
        shared_depth = shared_length([known, folders])
        del self._open_folders[shared_depth + 1 :]
        for name in folders[shared_depth:]:
            local = f"{self._open_folders[-1].local}{self._unique_name(name)}/"
            self._open_folders.append(_Folder(name, local, set()))

    def _unique_name(self, name: str) -> str:
        if self._is_windows:
            name = with_stand_ins(name) if self._for_results else escaped(name)
        taken, unique, number = self._open_folders[-1].taken, name, 1
        while collision_key(unique) in taken:
            number += 1
            stem, dot, ending = name.rpartition(".")
            unique = f"{stem}~{number}.{ending}" if dot and stem else f"{name}~{number}"
        taken.add(collision_key(unique))
        return unique


def delivered_path(path: str, platform: str) -> str:
    """Return the path that a result normally gets below the artist's output folder."""
    return escaped(path) if platform == "windows" else path


def short_result_path(path: str) -> str:
    """Return a short path for a result whose path is too long. Frames stay together, in order."""
    end = path.rpartition("/")[2][-_KEPT_END:]
    digest = hashlib.sha256(path.removesuffix(end).encode()).hexdigest()[:8]
    return f"{LONG_PATHS_FOLDER}/{digest}/{escaped(end)}"


def collision_key(name: str) -> str:
    """Return a key that is equal for names that some platform cannot distinguish."""
    return unicodedata.normalize("NFC", unicodedata.normalize("NFC", name).casefold())


class InvalidPath(Refused):
    """A path leads out of its folder on some platform, or is impossible for a file."""


def validate_file_path(path: str) -> str:
    """Return a path unchanged if a file in a checkout may have it. Raises `InvalidPath` if not."""
    if _DRIVE.match(path) or "\\" in path:
        raise _invalid_path(path, "it is a Windows path")
    _check(path)
    if any(len(name.encode()) > MAX_NAME_BYTES for name in path.split("/")):
        raise _invalid_path(path, f"a name in it is longer than {MAX_NAME_BYTES} bytes")
    return path


def safe_checkout_path(wanted: str) -> str:
    """Turn a wanted path, such as a job's name, into a valid path for a checkout's folder.

    Invalid characters are replaced. Raises `InvalidPath` if the path leads out of its folder.
    """
    _check(wanted)
    return "/".join(_safe_folder_name(name) for name in wanted.split("/"))


def is_safe_checkout_path(path: str) -> bool:
    try:
        return safe_checkout_path(path) == path
    except InvalidPath:
        return False


def _check(path: str) -> None:
    if not path:
        raise InvalidPath("A path is empty.", remedy="Give each file, and the checkout, a path.")
    if len(path) > MAX_CHECKOUT_PATH_LENGTH:
        raise _invalid_path(path, f"it is longer than {MAX_CHECKOUT_PATH_LENGTH} characters")
    if "\0" in path:
        raise _invalid_path(path, "it contains a zero byte")
    if path.startswith("/"):
        raise _invalid_path(path, "it is not relative")
    for name in path.split("/"):
        if name in ("", ".", ".."):
            why = f"“{name}” is not allowed" if name else "a name in it is empty"
            raise _invalid_path(path, why)


def _safe_folder_name(name: str) -> str:
    name = _INVALID_CHARACTERS.sub("_", name).strip()
    name = name.encode("utf-8", "replace")[:MAX_FOLDER_NAME_BYTES].decode("utf-8", "ignore")
    name = name.rstrip(". ")
    stem, dot, ending = name.partition(".")
    return f"{stem}_{dot}{ending}" if not name or RESERVED_NAMES.fullmatch(name) else name


def _invalid_path(path: str, why: str) -> InvalidPath:
    return InvalidPath(
        f"The path “{truncate(path)}” is invalid: {why}.",
        remedy="Paths in a checkout are relative, with slashes, and without “..”.",
    )


class NumberedName(NamedTuple):
    head: str
    number: str  # This is a frame or tile number, a tile mark such as <UDIM>, or "".
    tail: str


def split_number(name: str) -> NumberedName:
    """Split a name as Blender does: at its tile, or at the last number before the last dot."""
    stem = name.rpartition(".")[0] or name
    match = _TILE.search(name) or _LAST_NUMBER.search(stem)
    if match is None:
        return NumberedName(name, "", "")
    return NumberedName(name[: match.start()], match[0], name[match.end() :])


def frame_name_pattern(name: str) -> re.Pattern[str]:
    """Return a pattern for all frames of a sequence; a name without a number matches itself."""
    head, number, tail = split_number(name)
    numbers = "[0-9]+" if number.isdecimal() else number
    return re.compile(re.escape(head) + numbers + re.escape(tail))


def tile_name(name: str, tile: int) -> str:
    """Return the file name of the UDIM tile `tile`. `name` is that of any tile, or has a mark."""
    head, number, tail = split_number(name)
    if not number:
        return name
    row, column = divmod(tile - 1001, 10)
    is_uv = number == "<UVTILE>" or "_" in number
    return f"{head}u{column + 1}_v{row + 1}{tail}" if is_uv else f"{head}{tile}{tail}"


def tile_name_pattern(name: str) -> re.Pattern[str]:
    """Return a pattern for all tiles of an image. `name` is that of any tile, or has a mark."""
    head, number, tail = split_number(name)
    numbers = TILE_MARKS.get(number) or (TILE_MARKS["<UVTILE>"] if "_" in number else "[0-9]*")
    return re.compile(re.escape(head) + numbers + re.escape(tail))

"""Check the paths that clients send for checkouts and their files.

Only relative paths are valid that stay in their folder on every platform.
"""

from __future__ import annotations

from typing import Final

from flamenco_p2p.farm.errors import Refused
from flamenco_p2p.farm.patterns import lazy_pattern
from flamenco_p2p.farm.text import truncate
from flamenco_p2p.rules.files.windows_names import DEVICE

MAX_PATH_LENGTH: Final = 1024  # characters
MAX_NAME_BYTES: Final = 255
MAX_FOLDER_NAME_BYTES: Final = 200  # of a checkout, with room for a unique ending

_DRIVE: Final = lazy_pattern("[A-Za-z]:")
_INVALID_CHARACTERS: Final = lazy_pattern(r'[?*:;{}\\"<>|\x00-\x1f\x7f]')
_RESERVED: Final = lazy_pattern(DEVICE)


class InvalidPath(Refused):
    """A path that leads out of its folder, or that no file can have."""


def validate_file_path(path: str) -> str:
    """Return a file's path in its checkout, unchanged. Raises `InvalidPath`."""
    if _DRIVE.match(path) or "\\" in path:
        raise _invalid_path(path, "it is a Windows path")
    _check(path)
    if any(len(name.encode()) > MAX_NAME_BYTES for name in path.split("/")):
        raise _invalid_path(path, f"a name in it is longer than {MAX_NAME_BYTES} bytes")
    return path


def safe_checkout_path(wanted: str) -> str:
    """Return a valid path for a checkout's folder, given a wanted one, such as a job's name.

    Invalid characters are replaced. Raises `InvalidPath` if the path leads out of its folder.
    """
    _check(wanted)
    return "/".join(_safe_folder_name(name) for name in wanted.split("/"))


def is_safe_checkout_path(path: str) -> bool:
    """Return whether `safe_checkout_path` returns this path unchanged."""
    try:
        return safe_checkout_path(path) == path
    except InvalidPath:
        return False


def _check(path: str) -> None:
    if not path:
        raise InvalidPath("A path is empty.", remedy="Give each file, and the checkout, a path.")
    if len(path) > MAX_PATH_LENGTH:
        raise _invalid_path(path, f"it is longer than {MAX_PATH_LENGTH} characters")
    if "\0" in path:
        raise _invalid_path(path, "it contains a zero byte")
    if path.startswith("/"):
        raise _invalid_path(path, "it is not relative")
    for name in path.split("/"):
        if name in ("", ".", ".."):
            raise _invalid_path(
                path, f"“{name}” is not allowed" if name else "a name in it is empty"
            )


def _safe_folder_name(name: str) -> str:
    name = _INVALID_CHARACTERS.sub("_", name).strip()
    name = name.encode("utf-8", "replace")[:MAX_FOLDER_NAME_BYTES].decode("utf-8", "ignore")
    name = name.rstrip(". ")
    stem, dot, ending = name.partition(".")
    return f"{stem}_{dot}{ending}" if not name or _RESERVED.fullmatch(name) else name


def _invalid_path(path: str, why: str) -> InvalidPath:
    return InvalidPath(
        f"The path “{truncate(path)}” is invalid: {why}.",
        remedy="Paths in a checkout are relative, with slashes, and without “..”.",
    )

"""Choose names for a job's files that are valid on this machine's platform.

Linux accepts all names. Windows and macOS do not distinguish `Wood.png` from `wood.png`, nor the
two encodings of `ä`. Windows also forbids some characters, endings and names, and limits the length
of paths. All machines of a platform choose the same names.

A .blend does not find a file that was renamed here. So names are made portable before a job is
submitted (`checkout_layout`), and this is only needed for other clients.
"""

from __future__ import annotations

import hashlib
import posixpath
import unicodedata
from typing import Final, NamedTuple

from flamenco_p2p.farm.patterns import lazy_pattern
from flamenco_p2p.rules.files.windows_names import DEVICE, escaped, with_stand_ins

MAX_PATH_LENGTH: Final = 160  # characters below the checkout; version 0.2.0 submits such paths
LONG_PATHS_FOLDER: Final = "~long"

_CASE_SENSITIVE_PLATFORMS: Final = frozenset({"linux"})
RESERVED_NAMES: Final = lazy_pattern(DEVICE)
_KEPT_END: Final = 40  # characters of a name, with its frame number


class _Folder(NamedTuple):
    name: str  # in the job
    local: str  # its path here, with a slash at the end
    taken: set[str]  # collision keys of the names in it


class PlatformFileNames:
    """Names for the files of one job, which must be requested in the manifest's order."""

    def __init__(self, platform: str, *, for_results: bool = False) -> None:
        """`for_results`: choose the names by which the commands of a task know its results."""
        self._for_results = for_results
        self._as_they_are = platform in _CASE_SENSITIVE_PLATFORMS
        self._is_windows = platform == "windows"
        self._open_folders = [_Folder("", "", {collision_key(LONG_PATHS_FOLDER)})]

    def __call__(self, path: str) -> str:
        """Return the path of a file below the checkout on this machine."""
        if self._as_they_are:
            return path
        *folders, name = path.split("/")
        self._enter_folder(folders)
        local = self._open_folders[-1].local + self._unique_name(name)
        if self._is_windows and len(local) > MAX_PATH_LENGTH and not self._for_results:
            return _shortened(path, name)
        return local

    def _enter_folder(self, folders: list[str]) -> None:
        """Open a folder, and close all that do not contain it for good."""
        known = [folder.name for folder in self._open_folders[1:]]
        shared_depth = len(posixpath.commonprefix([known, folders]))
        del self._open_folders[shared_depth + 1 :]
        for name in folders[shared_depth:]:
            self._open_folders.append(
                _Folder(name, f"{self._open_folders[-1].local}{self._unique_name(name)}/", set())
            )

    def _unique_name(self, name: str) -> str:
        """Return a valid name that differs from all others in the open folder."""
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
    """Return the usual path of a result below an artist's output folder."""
    return escaped(path) if platform == "windows" else path


def short_result_path(path: str) -> str:
    """Return a path for a result whose own is too long. Frames stay together, and in order."""
    end = path.rpartition("/")[2][-_KEPT_END:]
    digest = hashlib.sha256(path.removesuffix(end).encode()).hexdigest()[:8]
    return f"{LONG_PATHS_FOLDER}/{digest}/{escaped(end)}"


def collision_key(name: str) -> str:
    """Return a key that is equal for names that some platform cannot distinguish."""
    return unicodedata.normalize("NFC", unicodedata.normalize("NFC", name).casefold())


def _shortened(path: str, name: str) -> str:
    digest = hashlib.sha256(path.encode()).hexdigest()[:20]
    _, dot, ending = name.rpartition(".")
    is_ending = bool(dot) and len(ending) < 10 and ending.isascii() and ending.isalnum()
    return (
        f"{LONG_PATHS_FOLDER}/{digest}.{ending}" if is_ending else f"{LONG_PATHS_FOLDER}/{digest}"
    )

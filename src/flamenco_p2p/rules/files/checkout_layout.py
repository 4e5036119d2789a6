"""Choose where each file of a project goes in a checkout.

A checkout repeats the folders of the artist's disk, because scripts may use their names, and files
such as USD scenes refer to their neighbours. Absolute paths in a .blend become relative paths that
are valid on every platform.

Names that are invalid or ambiguous on some platform are changed. All files of a sequence are
renamed alike, and so are a .blend and the folder with its caches.
"""

import hashlib
import posixpath
import re
import unicodedata
from collections.abc import Iterable
from typing import Final, NamedTuple

from flamenco_p2p.common.formats.prefixes import shared_length
from flamenco_p2p.rules.files.file_names import (
    LONG_PATHS_FOLDER,
    RESERVED_NAMES,
    collision_key,
    split_number,
)

DEEP_FOLDER: Final = "_deep"
CACHES: Final = "blendcache_"
"""Blender finds the caches of `shot.blend` in the folder `blendcache_shot` beside it."""

MAX_PATH_LENGTH: Final = 140
"""The limit for paths in a checkout. Windows allows 259 characters, of which the path to the
checkout takes 87 plus the length of the user's name."""

MAX_NAME_LENGTH: Final = 100  # This counts the characters of a name without its extension.

# Braces are replaced, too, because they would be read as a variable.
_INVALID_CHARACTERS: Final = re.compile(r'[<>:"|?*\\\x00-\x1f\x7f{}\ud800-\udfff]')
_INVALID_ENDING: Final = re.compile("[. ]$")  # Windows drops a final dot or space.
_RESERVED_FOLDERS: Final = frozenset({DEEP_FOLDER, LONG_PATHS_FOLDER})

Parts = tuple[str, ...]


class CheckoutLayout:
    """Maps the paths of a project's files to their places, that is, their paths in the checkout.

    The given paths are absolute, with forward slashes. `found_by_name` has pairs of a folder and
    a file that is looked up from there by name, as scripts do. No path in a .blend can be adapted
    for such a file, so all names on the way from the folder to the file stay as they are.
    """

    def __init__(self, paths: Iterable[str], found_by_name: Iterable[tuple[str, str]] = ()) -> None:
        paths = list(paths)
        self._top = _droppable_top(paths)
        self._names: dict[Parts, set[str]] = {}
        for path in paths:
            parts = self._parts(path)
            for depth in range(len(parts), 0, -1):
                known = self._names.setdefault(parts[: depth - 1], set())
                if parts[depth - 1] in known:
                    break
                known.add(parts[depth - 1])
        self._fixed: set[Parts] = set()
        for folder, path in found_by_name:
            start, end = self._parts(folder), self._parts(path)
            shared = shared_length([start, end])
            self._fixed.update(start[:depth] for depth in range(shared + 1, len(start) + 1))
            self._fixed.update(end[:depth] for depth in range(shared + 1, len(end) + 1))
        self._collisions = {
            folder: twins
            for folder, all in self._names.items()
            if (twins := _collision_numbers(all, {n for n in all if (*folder, n) in self._fixed}))
        }
        self._folders: dict[Parts, str] = {(): ""}

    def file_path(self, path: str) -> str:
        """Return a file's path in the checkout. The name may have a tile mark such as <UDIM>."""
        *folder, name = self._parts(path)
        return posixpath.join(self._folder(tuple(folder)), self._unique_name(tuple(folder), name))

    def folder_path(self, path: str) -> str:
        """Return a folder's path in the checkout; "" is the checkout itself."""
        return self._folder(self._parts(path))

    def _parts(self, path: str) -> Parts:
        """Split a path into the names that the checkout repeats. A drive letter is a folder."""
        parts = _split_path(path)
        if parts and parts[0][1:] == ":":
            parts = (parts[0][0], *parts[1:])
        return parts[self._top :]

    def _folder(self, parts: Parts) -> str:
        if (known := self._folders.get(parts)) is None:
            above = self._folder(parts[:-1])
            known = posixpath.join(above, self._unique_name(parts[:-1], parts[-1]))
            if (
                not self._stays_in_parent(parts)
                and len(known) + self._length_below(parts) + len("/2~") > MAX_PATH_LENGTH
            ):
                known = f"{DEEP_FOLDER}/{_digest('/'.join(parts))}"
            self._folders[parts] = known
        return known

    def _stays_in_parent(self, folder: Parts) -> bool:
        return folder in self._fixed or folder[-1].startswith(CACHES)

    def _length_below(self, folder: Parts) -> int:
        """Return the length of the longest path below a folder that must stay in that folder.

        The contents of other subfolders do not count, as these can move to `DEEP_FOLDER`.
        """
        longest = 0
        for name in self._names.get(folder, ()):
            below, length = (*folder, name), len(_portable_name(name))
            if below in self._names and self._stays_in_parent(below):
                length += 1 + self._length_below(below)
            longest = max(longest, length)
        return longest

    def _unique_name(self, folder: Parts, name: str) -> str:
        if (*folder, name) in self._fixed:
            return name
        return _numbered_name(name, self._collisions.get(folder, {}))


def blender_relative_path(place: str, blend_path: str) -> str:
    """Return the path under which the .blend at `blend_path` refers to the file at `place`."""
    return "//" + posixpath.relpath(f"/{place}", posixpath.dirname(f"/{blend_path}"))


def resolve_blender_path(text: str, blend_path: str) -> str | None:
    """Return the place to which a path in a .blend refers; None if it is outside the checkout."""
    if not text.startswith("//"):
        return None
    folder = posixpath.dirname(blend_path)
    place = posixpath.normpath(posixpath.join(folder, text[2:].replace("\\", "/").lstrip("/")))
    if place == ".":
        return ""
    return None if place == ".." or place.startswith("../") else place


def _split_path(path: str) -> Parts:
    return tuple(part for part in path.split("/") if part)


def _droppable_top(paths: Iterable[str]) -> int:
    """Return how many common parent folders to leave out, so that the paths are short enough."""
    folders = [_split_path(path)[:-1] for path in paths]
    excess = max((len(path) for path in paths), default=0) - MAX_PATH_LENGTH
    dropped = 0
    shared = folders[0][: shared_length(folders)] if folders else ()
    for name in shared:
        if excess <= 0:
            break
        excess -= len(name) + 1
        dropped += 1
    return dropped


def _collision_numbers(names: set[str], fixed: set[str]) -> dict[str, int]:
    """Return a number for each name that some platform would confuse with another name.

    The numbers are keyed by stem, so a whole sequence gets the same number. Names that differ
    only in their extension are keyed by `_whole` instead. The names in `fixed` get no number.
    """
    numbers: dict[str, int] = {}
    while True:
        taken = {collision_key(name): name for name in fixed}
        for name in sorted(names - fixed):
            other = taken.setdefault(collision_key(_numbered_name(name, numbers)), name)
            if other != name:
                stem = _split_name(name).stem
                key = stem if _split_name(other).stem != stem else _whole(name)
                numbers[key] = _number_of(name, numbers) + 1
                break
        else:
            return numbers


class _Name(NamedTuple):
    caches: str
    head: str
    number: str  # This is a frame or tile number, a tile mark such as <UDIM>, or "".
    tail: str
    ending: str

    @property
    def stem(self) -> str:
        """The part of the name that all files of a sequence, or a .blend and its caches, share."""
        return f"{self.head}#{self.tail}" if self.number else self.head


def _split_name(name: str) -> _Name:
    caches = CACHES if name.startswith(CACHES) and name != CACHES else ""
    # A cache folder is split like the name of its .blend, so that both are renamed alike.
    head, number, tail = split_number(f"{name[len(caches) :]}.blend" if caches else name)
    stem, dot, ending = (tail if number else head).rpartition(".")
    if not dot or not (stem or number):
        stem, dot, ending = (tail if number else head), "", ""
    ending = "" if caches else dot + ending
    return _Name(caches, head if number else stem, number, stem if number else "", ending)


def _whole(name: str) -> str:
    """Return a key for a name with its extension. The slash makes it differ from any bare stem."""
    parts = _split_name(name)
    return f"{parts.stem}/{parts.ending}"


def _number_of(name: str, numbers: dict[str, int]) -> int:
    return max(numbers.get(_split_name(name).stem, 1), numbers.get(_whole(name), 1))


def _numbered_name(name: str, numbers: dict[str, int]) -> str:
    return _portable_name(name, _number_of(name, numbers) if numbers else 1)


def _portable_name(name: str, copy: int = 1) -> str:
    """Return a name that is valid on every platform. Tile marks such as <UDIM> stay unchanged."""
    parts = _split_name(name)
    caches, _, number, _, _ = parts
    head, tail, ending = (
        unicodedata.normalize("NFC", _INVALID_CHARACTERS.sub("_", part))
        for part in (parts.head, parts.tail, parts.ending)
    )
    if len(head) + len(tail) > MAX_NAME_LENGTH:
        head, tail = f"{head[:20]}~{_digest(parts.stem)}~", tail[-20:]
    if len(ending) > MAX_NAME_LENGTH:
        ending = f".{_digest(ending)}"
    if not ending or ending == ".blend":
        if tail or number:
            tail = _INVALID_ENDING.sub("_", tail)
        else:
            head = _INVALID_ENDING.sub("_", head)
    ending = _INVALID_ENDING.sub("_", ending)
    stem = f"{head}{number and 1}{tail}"
    is_reserved = RESERVED_NAMES.fullmatch(stem) or f"{head}{tail}{ending}" in _RESERVED_FOLDERS
    start = f"{caches}{f'{copy}~' if copy > 1 else ''}{'_' if is_reserved else ''}"
    return f"{start}{head}{number}{tail}{ending}"


def _digest(text: str) -> str:
    return hashlib.sha256(text.encode(errors="surrogatepass")).hexdigest()[:16]

"""Find an image's files in Cycles' texture cache. All paths have forward slashes.

A file's name has a digest of the image's settings. In a cache with an absolute path, the digest
also covers the way from there to the image, so such a file needs another name on other machines.
"""

import hashlib
import mmap
import os
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator
from contextlib import suppress
from itertools import product
from pathlib import Path
from typing import Final

from flamenco_p2p.common.formats.texture_cache import CACHED_ENDING
from flamenco_p2p.system.disk import real_path

_CACHED: Final = re.compile(f"(.+){CACHED_ENDING}")
# The working space's matrix is in the description of a TIFF, and in an attribute of an EXR.
_PRIMARIES: Final = re.compile(
    rb"(?:xyz_to_scene_linear:|XYZToSceneLinear\0string\0(?s:....))((?:[-+.e\d]+_){11}-?0)"
)
# A .blend need not name these, as Cycles or a newer Blender chooses them.
_COLOUR_SPACES: Final = (b"", b"data", b"sRGB", b"Linear Rec.709", b"Working Space")
_ALPHAS: Final = (b"associated", b"unassociated", b"channel_packed", b"ignore", b"auto")
_SETTINGS: Final = b"xyz_to_scene_linear:%bcolorspace:%balpha:%bformat:%b"
_FORMATS: Final = (b"plain", b"equiangular")


def names_by_image(folder: str) -> dict[str, list[str]]:
    """Map the names of images to those of their files in a cache."""
    names = defaultdict(list)
    with suppress(OSError, ValueError):
        for name in sorted(os.listdir(folder)):  # noqa: PTH208
            if found := _CACHED.fullmatch(name):
                names[found[1]].append(name)
    return names


def portable_name(cached: str, image: str, colour_spaces: Iterable[bytes]) -> str:
    """Return the name that a file of an absolute cache would have in the cache beside its image.

    Returns "" if Cycles would not use the file for this image.
    """
    folder, _, name = cached.rpartition("/")
    start, _, ending = name.rpartition("-")
    ways = {os.fsencode(one) for one in _ways(folder, image)}
    if primaries := _primaries(cached):
        for values in product({*colour_spaces, *_COLOUR_SPACES}, _ALPHAS, _FORMATS):
            settings = _SETTINGS % (primaries, *values)
            if any(_ending(b"%bfilepath:%b" % (settings, way)) == ending for way in ways):
                return f"{start}-{_ending(settings)}"
    return ""


def _ways(folder: str, image: str) -> Iterator[str]:
    """Yield what Cycles may take as an image's path from a folder, with links and across drives."""
    yield from ("", ".", image, os.path.normpath(image))
    for resolve in (os.path.normpath, real_path):
        with suppress(ValueError):
            way = os.path.relpath(resolve(image), resolve(folder))
            yield from (way, way.replace(os.sep, "/"))


def _primaries(cached: str) -> bytes:
    with (
        suppress(OSError, ValueError),
        Path(cached).open("rb") as file,
        mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as content,
    ):
        return found[1] if (found := _PRIMARIES.search(content)) else b""
    return b""


def _ending(settings: bytes) -> str:
    return f"{hashlib.md5(settings, usedforsecurity=False).hexdigest().upper()}.tx"

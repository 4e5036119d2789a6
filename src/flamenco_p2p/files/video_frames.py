"""Tell whether a finished PNG file is as good as the one that a render would save for a video."""

from pathlib import Path
from typing import Final

from PIL import Image

from flamenco_p2p.common.protocol.shot_keys import PixelFormat

_HEADER_BYTES: Final = 26
_DEPTH_AT, _COLOUR_TYPE_AT = 24, 25
_MODES: Final = {0: "BW", 2: "RGB", 6: "RGBA"}  # The keys are the colour types of a PNG header.
_OPAQUE: Final = 255


def pixel_format(path: Path) -> PixelFormat:
    """Return the colour mode and bit depth of a PNG file. Blocks.

    Raises `ValueError` for other files, and `OSError`.
    """
    with path.open("rb") as file:
        header = file.read(_HEADER_BYTES)
    if len(header) < _HEADER_BYTES or not header.startswith(b"\x89PNG"):
        raise ValueError(f"{path.name} is no PNG file")
    return PixelFormat(mode=_MODES.get(header[_COLOUR_TYPE_AT], ""), depth=header[_DEPTH_AT])


def suits_video(path: Path, needed: PixelFormat) -> bool:
    """Return whether a PNG file can serve as a frame of a video that needs this format. Blocks.

    It must have at least the needed bit depth, and the same channels. An extra alpha channel is
    allowed only if it is opaque: where a picture is transparent, its colours are not those that
    Blender saves without alpha.
    """
    try:
        found = pixel_format(path)
        if found["depth"] < needed["depth"]:
            return False
        if (found["mode"], needed["mode"]) != ("RGBA", "RGB"):
            return found["mode"] == needed["mode"]
        with Image.open(path, formats=["PNG"]) as picture:
            return picture.getchannel("A").getextrema()[0] == _OPAQUE
    except OSError, ValueError, Image.DecompressionBombError:
        return False

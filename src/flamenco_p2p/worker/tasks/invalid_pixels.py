"""Count the NaN pixels of an OpenEXR frame, which failing graphics cards leave behind.

The OpenEXR library runs in a process of its own. So a damaged file cannot crash the node, and the
node is not blocked meanwhile.
"""

import logging
import subprocess
import sys
from importlib.util import find_spec
from pathlib import Path
from typing import Final

log = logging.getLogger(__name__)

_LIMIT_S: Final = 60.0
_ROWS_AT_ONCE: Final = 64  # Reading a large frame whole would need much memory.
_HALF, _FLOAT = 1, 2


def invalid_share(frame: Path) -> float:
    """Return the share of a frame's pixels that are NaN; 0 if that is unknown. Blocks."""
    if frame.suffix.lower() != ".exr" or find_spec("OpenEXR") is None:
        return 0.0
    try:
        answer = subprocess.run(  # noqa: S603 -- this program
            [sys.executable, "-I", __file__, str(frame)],
            stdin=subprocess.DEVNULL, capture_output=True, timeout=_LIMIT_S, check=True,
        )  # fmt: skip
        return float(answer.stdout)
    except (OSError, ValueError, subprocess.SubprocessError) as error:
        log.debug("the pixels of %s are not checked: %s", frame, error)
        return 0.0


def _read(path: str) -> float:
    """Return the share of NaN values in an OpenEXR file's final picture, ignoring other passes."""
    import numpy as np
    import OpenEXR

    file = OpenEXR.InputFile(path)
    header = file.header()
    types = {_HALF: np.float16, _FLOAT: np.float32}
    colours = {name: one.type for name, one in header["channels"].items() if _is_colour(name)}
    names = [name for name, type_ in colours.items() if int(type_.v) in types]
    if not names:
        return 0.0
    pixel_type, window = colours[names[0]], header["dataWindow"]
    dtype = types[int(pixel_type.v)]
    invalid = total = 0
    for first in range(window.min.y, window.max.y + 1, _ROWS_AT_ONCE):
        last = min(first + _ROWS_AT_ONCE - 1, window.max.y)
        for channel in file.channels(names, pixel_type, first, last):
            values: np.ndarray = np.frombuffer(channel, dtype)
            invalid += int(np.isnan(values).sum())
            total += values.size
    return invalid / total


def _is_colour(channel: str) -> bool:
    layer, _, colour = channel.rpartition(".")
    is_finished = not layer or "Combined" in layer or "Composite" in layer
    return is_finished and colour in ("R", "G", "B", "V", "Y")


if __name__ == "__main__":
    import psutil

    psutil.Process().nice(getattr(psutil, "IDLE_PRIORITY_CLASS", 19))
    sys.stdout.write(str(_read(sys.argv[1])))

"""What frames look like in tests."""

import random

from flamenco_p2p.files.artifacts.previews import format_look
from flamenco_p2p.rules.frames.frame_faults import HEIGHT, WIDTH, FrameLook

CELLS = WIDTH * HEIGHT * 3
SIZE = (1920, 1080)
GOOD = bytes(random.Random(1).choices(range(60, 200), k=CELLS))


def garbage(frame: int) -> bytes:
    return random.Random(frame).randbytes(CELLS)


def black(_: int) -> bytes:
    return bytes(CELLS)


def thumbnail(cells: bytes) -> bytes:
    """Return the beginning of a thumbnail."""
    comment = format_look(FrameLook(cells, SIZE))
    return b"\xff\xd8\xff\xfe" + (len(comment) + 2).to_bytes(2, "big") + comment

"""Find out which Blender saved a .blend from its first bytes.

The version decides which workers can open a job's file: an older Blender refuses it or crashes.
"""

from __future__ import annotations

import re
from typing import Final, Literal

HEADER_BYTES: Final = 17
"""Bytes of the decompressed file that contain the version."""

Compression = Literal["none", "zstd", "gzip"]

# Up to 4.x `BLENDER-v304`: pointer size, byte order, version. Since 5.0 `BLENDER17-01v0500`: header
# length, pointer size, format, byte order, version.
_HEADER: Final = re.compile(rb"BLENDER(?:[-_][vV]([0-9]{3})|[0-9]{2}[-_][0-9]{2}[vV]([0-9]{4}))")


def compression_of(head: bytes) -> Compression | None:
    """Return None if this is no .blend; a compressed file may still turn out to be none."""
    if head.startswith(b"\x28\xb5\x2f\xfd"):
        return "zstd"
    if head.startswith(b"\x1f\x8b"):
        return "gzip"
    return "none" if _HEADER.match(head) else None


def blender_version_of(head: bytes) -> tuple[int, int] | None:
    """Return, for example, (2, 93), given the decompressed beginning; None if it is no .blend."""
    header = _HEADER.match(head)
    return divmod(int(header[1] or header[2]), 100) if header else None

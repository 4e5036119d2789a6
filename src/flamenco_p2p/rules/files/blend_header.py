"""Find out which Blender saved a .blend from its first bytes.

The version decides which workers can open a job's file: an older Blender refuses it or crashes.
"""

import re
from typing import Final, Literal

HEADER_BYTES: Final = 17
"""The version of Blender is within this many bytes from the start of a decompressed .blend."""

Compression = Literal["none", "zstd", "gzip"]

# Up to Blender 4.x, a header like `BLENDER-v304` gives pointer size, byte order and version. Since
# 5.0, `BLENDER17-01v0500` gives header length, pointer size, format, byte order and version.
_HEADER: Final = re.compile(rb"BLENDER(?:[-_][vV]([0-9]{3})|[0-9]{2}[-_][0-9]{2}[vV]([0-9]{4}))")


def compression_of(head: bytes) -> Compression | None:
    """Return how a .blend is compressed, given its first bytes; None if the file is no .blend.

    Any gzip or Zstandard file passes, as its content is not checked here.
    """
    if head.startswith(b"\x28\xb5\x2f\xfd"):
        return "zstd"
    if head.startswith(b"\x1f\x8b"):
        return "gzip"
    return "none" if _HEADER.match(head) else None


def blender_version_of(head: bytes) -> tuple[int, int] | None:
    """Return the version that saved a .blend, such as (2, 93); None if the file is no .blend.

    `head` is the beginning of the decompressed file.
    """
    header = _HEADER.match(head)
    return divmod(int(header[1] or header[2]), 100) if header else None

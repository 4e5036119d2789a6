"""Names in Cycles' texture cache, whose textures are filtered unlike their images.

Cycles uses a cached file only if it has its image's modification time, in whole seconds.
"""

from __future__ import annotations

import re

CACHE_FOLDER = "blender_tx"
CACHED_ENDING = r"\.\d+-\w+\.tx"  # a version, and a digest of the image's settings
_CACHED = re.compile(rf"((?:.*/)?){CACHE_FOLDER}/([^/]+){CACHED_ENDING}")


def image_of(path: str) -> str:
    """Return the image that a file stands in for, or "". Both paths have forward slashes."""
    found = _CACHED.fullmatch(path)
    return found[1] + found[2] if found else ""

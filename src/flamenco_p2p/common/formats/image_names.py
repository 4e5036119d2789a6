"""Tell pictures by their names."""

from __future__ import annotations

import re
from typing import Final

IMAGE_EXTENSION: Final = re.compile(
    r"\.(avif|bmp|cin|dds|dpx|exr|hdr|j2c|jp2|jpe?g|pdd|png|psb|psd|rgba?|sgi|tga|tiff?|tx|webp)$",
    re.IGNORECASE,
)
"""Blender replaces these extensions, and appends its own to other names."""


def is_image(path: str) -> bool:
    return IMAGE_EXTENSION.search(path) is not None

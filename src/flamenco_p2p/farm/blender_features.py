"""Features that some Blenders lack, by Blender's own identifiers.

They were left out when it was built, or came or went with a version.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from types import MappingProxyType
from typing import Final

CYCLES: Final = "CYCLES"
DENOISER: Final = "OPENIMAGEDENOISE"
VIDEOS: Final = "FFMPEG"
OSL: Final = "OSL"
"""Open Shading Language on a graphics card. This depends on the card, so Blender is not asked."""

OVERRIDABLE: Final = (CYCLES, DENOISER)
"""Overrides of a job may turn these off. A Blender that lacks one of them fails with an error."""

IMAGE_FORMATS: Final[Mapping[str, str]] = MappingProxyType(
    {
        "AVIF": "AVIF",
        "CINEON": "Cineon",
        "DPX": "DPX",
        "HDR": "Radiance HDR",
        "JPEG2000": "JPEG 2000",
        "OPEN_EXR": "OpenEXR",
        "OPEN_EXR_MULTILAYER": "OpenEXR MultiLayer",
        "TIFF": "TIFF",
        "WEBP": "WebP",
    }
)
"""Names of image formats. Every Blender has those that are not listed."""

FILE_FEATURES: Final[Mapping[str, str]] = MappingProxyType(
    {
        ".abc": "ALEMBIC",
        ".usd": "USD",
        ".usda": "USD",
        ".usdc": "USD",
        ".usdz": "USD",
        ".vdb": "OPENVDB",
    }
)
"""The feature that reads a file with a scene's geometry. Without it, Blender leaves that out."""

FEATURES: Final[Mapping[str, str]] = MappingProxyType(
    {
        CYCLES: "Cycles",
        DENOISER: "OpenImageDenoise",
        "ALEMBIC": "Alembic",
        "OPENVDB": "OpenVDB",
        "USD": "USD",
        **IMAGE_FORMATS,
        VIDEOS: "FFmpeg video",
        "AVI_JPEG": "AVI JPEG",
        "AVI_RAW": "AVI Raw",
    }
)
"""Names of all features that Blender is asked about."""


def feature_names(features: Iterable[str]) -> str:
    """Return the names of features for people. A newer program may have reported unknown ones."""
    return ", ".join(FEATURES.get(one, one) for one in features)

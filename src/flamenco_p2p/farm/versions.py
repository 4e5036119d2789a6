"""Orders the versions of this program.

Blender's add-on contains this file, so it must run on Python 3.10.
"""

from __future__ import annotations

from flamenco_p2p.vendor.packaging.version import Version

Rank = tuple[Version, int]
"""A rank orders builds: by their version, then by the time of their commit."""


def version_key(version: str) -> Version:
    """Return the key by which a version is compared. An invalid version counts as the oldest."""
    try:
        return Version(Version(version).public)
    except ValueError:
        return Version("0")

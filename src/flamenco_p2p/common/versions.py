"""Orders the versions of this program."""

from __future__ import annotations

import re

VersionKey = tuple[tuple[int, ...], bool]
"""The numbers of a version, and whether it is a release rather than a preview of one."""

Rank = tuple[VersionKey, int]
"""A rank orders builds: by their version, then by the time of their commit."""


def version_key(version: str) -> VersionKey:
    """Return the key by which a version is compared. An invalid version counts as the oldest."""
    found = re.match(r"([0-9]{1,9}(?:\.[0-9]{1,9})*)([^+]*)", version)
    return (tuple(map(int, found[1].split("."))), not found[2]) if found else ((), False)

"""Decides which Python packages a program needs, and whether the installed ones fit."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from flamenco_p2p.vendor.packaging.requirements import Requirement
from flamenco_p2p.vendor.packaging.utils import canonicalize_name
from flamenco_p2p.vendor.packaging.version import InvalidVersion


def applicable(
    lines: Iterable[str], environment: Mapping[str, str], extras: Iterable[str] = ()
) -> list[Requirement]:
    """Return the requirements whose markers hold, without their markers. Raises `ValueError`.

    `environment` has those values of markers that differ from the running Python's.
    """
    variants = [{**environment, "extra": extra} for extra in ("", *extras)]
    requirements = []
    for requirement in map(Requirement, lines):
        if requirement.marker is None or any(map(requirement.marker.evaluate, variants)):
            requirement.marker = None
            requirements.append(requirement)
    return requirements


def is_met(requirement: Requirement, version: str) -> bool:
    """Return whether an installed version meets a requirement. As in pip, a pre-release may."""
    try:
        return requirement.specifier.contains(version, prereleases=True)
    except InvalidVersion:
        return False


def package_name(requirement: str) -> str:
    """Return the package of a requirement as installers compare it. Raises `ValueError`."""
    return canonicalize_name(Requirement(requirement).name)

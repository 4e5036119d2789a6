"""Decides which Python packages a program needs, and whether the installed ones fit."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import NamedTuple

from packaging.requirements import Requirement
from packaging.utils import canonicalize_name
from packaging.version import InvalidVersion


class Package(NamedTuple):
    """A package that an update would import; it `is_brought` if it is in the update's folder."""

    version: str
    requires: Sequence[str] = ()
    is_brought: bool = False


def next_to_bring(program: str, find: Callable[[str], Package | None]) -> Requirement | None:
    """Return the next package that an update must install in its own folder; None if none is left.

    Direct and indirect requirements of `program` count. If a package outside that folder rejects
    the version of a package in it, the former must be installed there, too. Raises `ValueError`.
    """
    first = Requirement(program)
    waiting, checked = [(first, first)], set()
    while waiting:
        requirement, needed_by = waiting.pop(0)
        if requirement in checked:
            continue
        checked.add(requirement)
        if (package := find(canonicalize_name(requirement.name))) is None:
            return requirement
        if not is_met(requirement, package.version):
            return needed_by if package.is_brought else requirement
        further = applicable(package.requires, {}, requirement.extras)
        waiting += [(needed, requirement) for needed in further]
    return None


def applicable(
    lines: Iterable[str], environment: Mapping[str, str], extras: Iterable[str] = ()
) -> list[Requirement]:
    """Return the requirements whose markers hold, without their markers. Raises `ValueError`.

    `environment` has the values of markers that differ from those of the running Python.
    """
    variants = [{**environment, "extra": extra} for extra in ("", *extras)]
    requirements = []
    for requirement in map(Requirement, lines):
        if requirement.marker is None or any(map(requirement.marker.evaluate, variants)):
            requirement.marker = None
            requirements.append(requirement)
    return requirements


def is_met(requirement: Requirement, version: str) -> bool:
    """Return whether an installed version meets a requirement. As in pip, pre-releases count."""
    try:
        return requirement.specifier.contains(version, prereleases=True)
    except InvalidVersion:
        return False


def package_name(requirement: str) -> str:
    """Return the normalised name of the package in a requirement. Raises `ValueError`."""
    return canonicalize_name(Requirement(requirement).name)

"""Brings the Python packages that an update needs, and the installed program lacks.

They go into the update's own folder, so a rollback finds the former ones untouched.
"""

import asyncio
import logging
import shutil
import sys
from collections.abc import Sequence
from email.parser import HeaderParser
from importlib import metadata
from importlib.metadata import Distribution
from pathlib import Path
from typing import Final

from packaging import tags
from packaging.requirements import Requirement
from packaging.specifiers import SpecifierSet

from flamenco_p2p.common.errors import Conflict, FarmError
from flamenco_p2p.common.machine.own_folders import delete_tree
from flamenco_p2p.distribution import own_copy
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.features.software import updates
from flamenco_p2p.features.software.offers import PACKAGE_PREFIX, FolderCopies
from flamenco_p2p.rules.requirements import Package, is_met, next_to_bring, package_name

log = logging.getLogger(__name__)

RUNNING_PYTHON: Final = ".".join(map(str, sys.version_info[:3]))


async def bring_packages(
    update: Path, neighbours: Sequence[NodeView], copies: FolderCopies, remedy: str
) -> None:
    """Add the lacking packages to an update in a marked folder.

    Raises `Conflict`, `OSError`, and `ValueError` for invalid metadata.
    """
    scratch = update.with_name(f"{update.name}.package")

    async def bring(needed: Requirement) -> None:
        name = package_name(needed.name)
        if name in await asyncio.to_thread(_packages_in, update):
            raise Conflict(
                f"The new version has packages that conflict with {name}.", remedy=remedy
            )
        for source in (*neighbours, None):
            try:
                if source is None:  # an earlier update may have brought it to this machine
                    await asyncio.to_thread(_copy_own, name, scratch)
                else:
                    await copies.fetch(source, PACKAGE_PREFIX + name, scratch, as_links=False)
            except FarmError as error:
                log.info("no %s from %s: %s", name, source.name if source else "here", error)
                continue
            if await asyncio.to_thread(_fits, scratch, needed):
                await asyncio.to_thread(shutil.copytree, scratch, update, dirs_exist_ok=True)
                return
        raise Conflict(
            f"The new version needs {needed}, which no machine has for its system and Python.",
            remedy=remedy,
        )

    try:
        while (needed := await asyncio.to_thread(_next_lacking, update)) is not None:
            await bring(needed)
    finally:
        await asyncio.to_thread(delete_tree, scratch, ignore_errors=True)


def _packages_in(folder: Path) -> dict[str, Distribution]:
    """Return a folder's packages by name. `metadata` would cache the changing folder."""
    found = map(metadata.PathDistribution, folder.glob("*.dist-info"))
    return {package_name(str(package.name)): package for package in found}


def _next_lacking(update: Path) -> Requirement | None:
    brought = _packages_in(update)
    # The new version does not see the packages that came with the running update.
    path = [folder for folder in sys.path if Path(folder) != updates.running_update()]

    def find(name: str) -> Package | None:
        installed = iter(metadata.distributions(name=name, path=path))
        if (found := brought.get(name, next(installed, None))) is None:
            return None
        return Package(str(found.version), found.requires or (), is_brought=name in brought)

    return next_to_bring("flamenco-p2p", find)


def _copy_own(name: str, folder: Path) -> None:
    delete_tree(folder)
    for path, content in own_copy.read_package(name).items():
        (folder / path).parent.mkdir(parents=True, exist_ok=True)
        (folder / path).write_bytes(content)


def _fits(folder: Path, needed: Requirement) -> bool:
    """Return whether the package in a folder meets a requirement, and runs on this Python."""
    if (package := _packages_in(folder).get(package_name(needed.name))) is None:
        return False
    wheel = HeaderParser().parsestr(package.read_text("WHEEL") or "")
    built_for = {tag for line in wheel.get_all("Tag", ()) for tag in tags.parse_tag(line)}
    return (
        is_met(needed, package.version)
        and _pythons_for(package).contains(RUNNING_PYTHON)
        and not built_for.isdisjoint(tags.sys_tags())
    )


def pythons_for_update(update: Path) -> SpecifierSet:
    """Return the versions of Python on which an update runs. Blocks; raises `ValueError`."""
    if (program := _packages_in(update).get("flamenco-p2p")) is None:
        raise ValueError("the program has no metadata")
    return _pythons_for(program)


def _pythons_for(package: Distribution) -> SpecifierSet:
    return SpecifierSet(",".join(package.metadata.get_all("Requires-Python", ())))

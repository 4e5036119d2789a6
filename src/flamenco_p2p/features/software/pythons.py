"""Gives an update a Python on which it runs: the running one, or else one from a neighbour.

A brought Python lies beside the updates, with the packages of its neighbour. Later updates use it
as they would the installed one, so its path stays the same for the firewall.
"""

import asyncio
import logging
import os
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from packaging.specifiers import SpecifierSet

from flamenco_p2p.common.errors import Conflict, FarmError
from flamenco_p2p.common.machine.own_folders import delete_tree
from flamenco_p2p.common.machine.program_folder import python_in
from flamenco_p2p.distribution.installer import install
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.software import Build
from flamenco_p2p.features.software import packages, updates
from flamenco_p2p.features.software.giving import own_system
from flamenco_p2p.features.software.offers import PYTHON_PREFIX, FolderCopies
from flamenco_p2p.system.tools import output_of

log = logging.getLogger(__name__)

_PRINT_VERSION: Final = "import sys; print(*sys.version_info[:3], sep='.')"


async def make_runnable(
    update: Path,
    build: Build,
    data_dir: Path,
    neighbours: Sequence[NodeView],
    copies: FolderCopies,
    remedy: str,
) -> None:
    """Bring what an update in a marked folder lacks here. Raises `Conflict`, `OSError`."""

    async def bring_python(needed: SpecifierSet) -> str:
        offer, scratch = f"{PYTHON_PREFIX}{build.id}-{own_system()}", update.with_name("python")
        for source in neighbours:
            try:
                await copies.fetch(source, offer, scratch, as_links=False)
                return await asyncio.to_thread(_keep, scratch, needed, data_dir)
            except FarmError as error:
                log.info("no Python from %s: %s", source.name, error)
        raise Conflict(
            f"The new version needs Python {needed}, which no machine has for its system.",
            remedy=remedy,
        )

    try:
        needed = await asyncio.to_thread(packages.pythons_for_update, update)
        if needed.contains(packages.RUNNING_PYTHON):
            await packages.bring_packages(update, neighbours, copies, remedy)
            python = await asyncio.to_thread(_running_python, data_dir)
        else:
            python = await bring_python(needed)
    except ValueError as error:
        log.warning("invalid metadata of a package: %s", error)
        raise Conflict("The new version's requirements cannot be read.", remedy=remedy) from error
    await asyncio.to_thread((update / updates.PYTHON_FILE).write_text, python, "ascii")


def _running_python(data_dir: Path) -> str:
    brought = updates.brought_python(data_dir, updates.PACKAGE.parent)
    return sys.implementation.cache_tag if brought is None else brought.name


def _keep(python: Path, needed: SpecifierSet, data_dir: Path) -> str:
    """Install an unpacked Python if it starts and fits; return the name of its folder."""
    program = python_in(python)
    version = ((program and output_of(str(program), "-I", "-c", _PRINT_VERSION)) or "").strip()
    if not version or not needed.contains(version):
        raise Conflict("Its Python does not start here, or has another version.")
    place = data_dir / updates.FOLDER / f"{updates.BROUGHT_PYTHON}{version}"
    delete_tree(place)  # a failed attempt has left it, perhaps with other packages
    install(python, place, command_for=_python_alone)
    return place.name


def _python_alone(folder: Path, arguments: Sequence[str]) -> tuple[list[str], dict[str, str]]:
    return [str(python_in(folder)), *arguments], dict(os.environ)

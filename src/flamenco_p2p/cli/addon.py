"""`flamenco-p2p addon`: writes, installs and removes the Blender add-on."""

import asyncio
import os
import subprocess
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import Final

import click

from flamenco_p2p.cli.output import print_line, print_note
from flamenco_p2p.cli.target import target_node
from flamenco_p2p.common.errors import InternalError, Refused
from flamenco_p2p.common.protocol.lines import ADDON_NOT_INSTALLED
from flamenco_p2p.distribution.archives import FOLDER, addon_archive
from flamenco_p2p.in_blender import calls
from flamenco_p2p.in_blender.loader import call_arguments
from flamenco_p2p.rules.errors import quote_error
from flamenco_p2p.worker import programs

MIN_VERSION: Final = (3, 1)
INSTALL_TIMEOUT_S: Final = 120.0


@click.group()
def addon() -> None:
    """Install or remove the Blender add-on, or write it to a file."""


@addon.command()
@click.argument(
    "folder", default=Path(), type=click.Path(file_okay=False, writable=True, path_type=Path)
)
def build(*, folder: Path) -> None:
    """Write the add-on to FOLDER, as a .zip for Blender 3.1 and newer.

    Default: the current folder.
    """
    archive = addon_archive()
    folder.mkdir(parents=True, exist_ok=True)
    path = folder / archive.name
    path.write_bytes(archive.content)
    print_line(str(path))


_blender_option = click.option(
    "--blender",
    "paths",
    multiple=True,
    type=click.Path(exists=True, dir_okay=False),
    help="Path of a Blender; may be repeated. Default: all Blenders found on this machine.",
)


@addon.command()
@_blender_option
def install(*, paths: tuple[str, ...]) -> None:
    """Install the add-on into this machine's Blenders, for this user."""
    blenders = _require_blenders(paths, "install")
    with tempfile.TemporaryDirectory(prefix="flamenco-p2p-") as folder:
        target = target_node()
        addon = addon_archive(str(target.data_dir) if target.is_named else "", target.manager or "")
        archive = Path(folder) / addon.name
        archive.write_bytes(addon.content)
        failed = sum(not _install_or_remove(blender, str(archive)) for blender in blenders)
    if failed:
        raise InternalError(
            f"The add-on could not be installed into {failed} of {len(blenders)} Blenders.",
            remedy="Write it to a file with `flamenco-p2p addon build`, then install that file in "
            "Blender's preferences.",
        )
    print_line(
        "Restart Blender if it is open. Then press Render Farm in its status bar, at the bottom."
    )


@addon.command()
@_blender_option
def uninstall(*, paths: tuple[str, ...]) -> None:
    """Remove the add-on from this machine's Blenders, for this user."""
    blenders = _require_blenders(paths, "uninstall")
    if failed := remove_addon(blenders):
        raise InternalError(
            f"The add-on could not be removed from {failed} of {len(blenders)} Blenders.",
            remedy="Remove it in Blender's preferences.",
        )


def remove_addon(blenders: Sequence[programs.BlenderProgram]) -> int:
    """Remove the add-on from these Blenders; return the number of failures."""
    return sum(not _install_or_remove(blender, "") for blender in blenders)


def _require_blenders(paths: Sequence[str], act: str) -> list[programs.BlenderProgram]:
    if blenders := asyncio.run(find_installed_blenders(paths)):
        return blenders
    if programs.has_store_blender():
        raise Refused(
            programs.STORE_PROBLEM,
            remedy=f"In the Store's Blender, {act} the add-on by hand under Preferences > Add-ons; "
            "`flamenco-p2p addon build` writes its file.",
        )
    raise Refused(
        "No Blender was found on this machine.",
        remedy="Get one from blender.org. If there is one, give its path: "
        f"flamenco-p2p addon {act} --blender PATH.",
    )


async def find_installed_blenders(paths: Sequence[str] = ()) -> list[programs.BlenderProgram]:
    """Return the Blenders at `paths`, or all that are installed on this machine."""
    kind = "configured" if paths else "installed"
    return [one for one in (await programs.find_programs(paths)).blenders if one.kind == kind]


def _install_or_remove(blender: programs.BlenderProgram, archive: str) -> bool:
    """Print the outcome; return whether it succeeded. An empty `archive` removes the add-on."""
    name = f"Blender {programs.format_version(blender.version)} ({blender.path})"
    if blender.version < MIN_VERSION:
        if archive:
            print_note(
                f"{name} is too old: the add-on needs {programs.format_version(MIN_VERSION)}."
            )
        return not archive
    script = ("--python-exit-code", "1", *call_arguments(calls.change_addon, archive, FOLDER))
    environ = {key: text for key, text in os.environ.items() if not key.startswith("PYTHON")}
    try:
        result = subprocess.run(  # noqa: S603 -- a Blender of this user
            (*blender.argv, "-b", *script),
            env=environ, capture_output=True, timeout=INSTALL_TIMEOUT_S, check=False,
            encoding="utf-8", errors="replace",
        )  # fmt: skip
    except subprocess.TimeoutExpired:
        print_note(f"{name} did not answer in time.")
        return False
    if result.returncode:
        print_note(f"{name} failed. {quote_error((result.stdout + result.stderr).splitlines())}")
        return False
    if ADDON_NOT_INSTALLED in result.stdout:
        print_line(f"{ADDON_NOT_INSTALLED} in {name}")
    else:
        print_line(f"Installed into {name}" if archive else f"Removed from {name}")
    return True

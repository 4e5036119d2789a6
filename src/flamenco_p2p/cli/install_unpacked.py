"""The command by which the downloads' scripts and the add-on call the installer."""

import sys
from pathlib import Path
from typing import Final

import click

from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.common.machine.program_folder import programs_in, version_of
from flamenco_p2p.distribution.installation import Installation
from flamenco_p2p.distribution.installer import NewerInstalled, install

EXIT_FAILED: Final = 2
EXIT_NEWER_INSTALLED: Final = 3


@click.command()
@click.argument("unpacked", type=click.Path(exists=True, file_okay=False, path_type=Path))
@click.argument("place", type=click.Path(path_type=Path))
@click.option("--allow-older", is_flag=True, help="Replace a newer version.")
@click.option(
    "--side-by-side",
    is_flag=True,
    help="Versions beside PLACE count as installed. If one is newer, print only its folder.",
)
def install_unpacked(unpacked: Path, place: Path, *, allow_older: bool, side_by_side: bool) -> None:
    """Install the download in the folder UNPACKED as PLACE; exit with 3 if a newer one stays."""
    others = programs_in(place.parent) if side_by_side else []
    try:
        install(unpacked.absolute(), place.absolute(), others=others, allow_older=allow_older)
    except NewerInstalled as error:
        click.echo(bytes(error.folder) if side_by_side else error, err=not side_by_side)
        sys.exit(EXIT_NEWER_INSTALLED)
    except FarmError as error:
        click.echo(error, err=True)
        sys.exit(EXIT_FAILED)
    if others:
        Installation(place.absolute(), Path.home()).supersede()
        click.echo(
            f"flamenco-p2p {version_of(place)} is installed. If a node is running, restart it: "
            "flamenco-p2p stop, then flamenco-p2p start."
        )

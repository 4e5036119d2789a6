"""The command by which the downloads' scripts and the add-on call the installer."""

import sys
from contextlib import suppress
from pathlib import Path
from typing import Final

import click

from flamenco_p2p import clock
from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.common.machine.own_folders import delete_tree, own_folders_in
from flamenco_p2p.common.machine.program_folder import SCRATCH
from flamenco_p2p.distribution.installation import shortcuts_to
from flamenco_p2p.distribution.installer import NewerInstalled, install

EXIT_FAILED: Final = 2
EXIT_NEWER_INSTALLED: Final = 3
ABANDONED_AFTER_S: Final = 3600.0


@click.command()
@click.argument("unpacked", type=click.Path(exists=True, file_okay=False, path_type=Path))
@click.argument("place", type=click.Path(path_type=Path))
@click.option("--allow-older", is_flag=True, help="Replace a newer version.")
def install_unpacked(unpacked: Path, place: Path, *, allow_older: bool) -> None:
    """Install the download in the folder UNPACKED as PLACE; exit with 3 if a newer one stays."""
    try:
        install(unpacked.absolute(), place.absolute(), allow_older=allow_older)
    except FarmError as error:
        click.echo(error, err=True)
        sys.exit(EXIT_NEWER_INSTALLED if isinstance(error, NewerInstalled) else EXIT_FAILED)
    with suppress(OSError):  # a node tries again when it starts, and reports a failure
        if (shortcuts := shortcuts_to(place.absolute())) is not None:
            shortcuts.write()
    _delete_abandoned_scratch_folders(place.parent)


def _delete_abandoned_scratch_folders(parent: Path) -> None:
    """Delete what killed scripts and add-ons have unpacked. A recent folder may be in use."""
    for folder in own_folders_in(parent):
        with suppress(OSError):
            age_s = clock.now_ms() / 1000 - folder.stat().st_mtime
            if folder.name.startswith(SCRATCH) and age_s > ABANDONED_AFTER_S:
                delete_tree(folder)

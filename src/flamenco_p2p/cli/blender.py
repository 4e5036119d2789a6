"""`fetch-blender`: gets the embedded Blender before a job needs it."""

import asyncio
import os
from contextlib import closing

import click

from flamenco_p2p.cli.output import print_line
from flamenco_p2p.cli.status_line import StatusLine
from flamenco_p2p.common.errors import Conflict
from flamenco_p2p.distribution.blender_wheel import PYTHON_VARIABLE
from flamenco_p2p.worker import embedded, programs


@click.command()
def fetch_blender() -> None:
    """Get the embedded Blender from the Internet, for a machine without its own.

    All nodes of this user share it, and need no Internet afterwards. An interrupted fetch continues
    where it has stopped.
    """
    if not os.environ.get(PYTHON_VARIABLE):
        with closing(StatusLine(quiet=False)) as status:
            asyncio.run(embedded.fetch_blender(status.show))
    blender = asyncio.run(programs.embedded_or_problem())
    if isinstance(blender, str):
        raise Conflict(blender)
    print_line(f"Blender {programs.format_version(blender.version)} is ready. Its Python:")
    print_line(blender.argv[0])

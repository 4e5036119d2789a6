"""`start`: start this machine's node apart from the terminal, as the line from `/get` does."""

import os
import tempfile
import time
from contextlib import suppress
from pathlib import Path
from typing import Final

import click

from flamenco_p2p import clock, routes
from flamenco_p2p.cli.farm_requests import call_node
from flamenco_p2p.cli.output import print_line, print_lines
from flamenco_p2p.cli.status import status_lines
from flamenco_p2p.cli.target import TargetNode, data_dir_option, target_node
from flamenco_p2p.common.errors import FarmError, Refused
from flamenco_p2p.common.machine.addon_notes import note_origin
from flamenco_p2p.common.machine.blender_variables import remember_blender
from flamenco_p2p.common.machine.node_search import user_folder
from flamenco_p2p.config import load_config
from flamenco_p2p.distribution.blender_wheel import embedded_python, fetchable, is_asked_for
from flamenco_p2p.distribution.installation import program_command, users_place
from flamenco_p2p.system.tools import start_apart
from flamenco_p2p.wire.farm_info import Cluster
from flamenco_p2p.worker.programs import FETCHES_BLENDER, blender_candidates

START_WITHIN_S: Final = 120.0
JOIN_WITHIN_S: Final = 20.0
_POLL_S: Final = 0.5
_NO_BLENDER: Final = (
    "No Blender was found here, so the node copies one from another machine if it can. To name "
    "one, run `flamenco-p2p stop`, then `flamenco-p2p start --blender FILE`."
)


@click.command()
@click.option("--join", metavar="HOST[:PORT]", help="Node to join, if discovery finds none.")
@click.option(
    "--blender",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    help="Render with this Blender, too, from now on.",
)
@data_dir_option()
def start(*, join: str | None, blender: Path | None) -> None:
    """Start this machine's node in the background."""
    node = TargetNode(target_node().data_dir, is_named=True)
    if users_place() is not None:
        with suppress(OSError):  # at worst, the node asks once whether it stays
            note_origin(os.environ, is_from_addon=False)
    if (cluster := _cluster_of(node)) is not None:
        print_line("This machine's node is running already.")
    else:
        _name_blenders(node.data_dir, blender)
        cluster = _start(node, join)
    print_lines(f"The node runs in the farm “{cluster.farm}”.", *status_lines(cluster))


def _name_blenders(data_dir: Path, given: Path | None) -> None:
    """Tell the node of a Blender: the given one, or else those that it would not find."""
    named = load_config(data_dir, os.environ, {}).config.blenders
    more = [given.absolute()] if given else []
    if not (more or blender_candidates(named) or embedded_python()):
        places = (Path.home(), Path("/opt"), Path("/srv"))
        found = (path for place in places for path in place.glob("*/[bB]lender*/blender"))
        if not (more := [path for path in found if path.is_file()]):
            print_line(FETCHES_BLENDER if fetchable() and is_asked_for() else _NO_BLENDER)
    for path in more:
        remember_blender(user_folder(os.environ), str(path), {})


def _start(node: TargetNode, join: str | None) -> Cluster:
    """Return the farm once the node has joined it, or has tried for some time."""
    options = ("--data-dir", str(node.data_dir), *([f"--join={join}"] if join else []))
    with tempfile.TemporaryFile() as errors:
        child = start_apart((*program_command(), *options), errors)
        until_s, cluster = clock.steady_s() + START_WITHIN_S, None
        while child.poll() is None and clock.steady_s() < until_s:
            time.sleep(_POLL_S)
            if (cluster := _cluster_of(node)) is not None:
                until_s = min(until_s, clock.steady_s() + JOIN_WITHIN_S)
                if cluster.manager and (not join or len(cluster.nodes) > 1):
                    break
        if cluster is None or child.returncode is not None:
            errors.seek(0)
            raise Refused("The node has not started.", errors.read().decode(errors="replace"))
    return cluster


def _cluster_of(node: TargetNode) -> Cluster | None:
    with suppress(FarmError):
        return call_node(node, lambda farm: farm.call(routes.GET_CLUSTER))
    return None

"""`stop`, `leave` and `uninstall`: stop this machine's node, leave the farm, delete the program."""

import asyncio
import os
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from http import HTTPStatus
from pathlib import Path
from typing import Final

import click

from flamenco_p2p import clock, routes
from flamenco_p2p.cli.addon import find_installed_blenders, remove_addon
from flamenco_p2p.cli.farm_requests import call_node
from flamenco_p2p.cli.node.removal import finish_on_windows, removal_summary, remove_everything
from flamenco_p2p.cli.options import yes_option
from flamenco_p2p.cli.output import confirm, print_line, print_lines, print_note
from flamenco_p2p.cli.target import TargetNode, data_dir_option, target_node
from flamenco_p2p.client.errors import FarmSaid
from flamenco_p2p.common.errors import Conflict, FarmError, InternalError, Refused
from flamenco_p2p.common.machine.node_search import FOR_ADDON, read_address, read_token
from flamenco_p2p.config import PEERS_FILE
from flamenco_p2p.data_folder import NODE_FILE, DataFolder
from flamenco_p2p.distribution.installation import program_command
from flamenco_p2p.features.removal.leaving import (
    ResultsOnlyHere,
    leave_for_good,
)
from flamenco_p2p.wire.farm_info import LeavingCosts

_START_TIMEOUT_S: Final = 30.0
_STOP_TIMEOUT_S: Final = 60.0
_POLL_INTERVAL_S: Final = 0.2


@click.command()
@data_dir_option()
def stop() -> None:
    """Stop this machine's node; its running frames are requeued."""
    node, token = _local_node("stop")
    _stop_node(node, token).release()
    print_line("This machine's node has stopped.")


@click.command()
@yes_option
@click.option("--lose-results", is_flag=True, help="Leave even if this loses results.")
@data_dir_option()
def leave(*, yes: bool, lose_results: bool) -> None:
    """Remove this machine's node from the farm.

    The farm's jobs stay on its other nodes. Only the user who runs the node can do this, on the
    machine itself.
    """
    node, token = _local_node("remove")
    print_lines(_unfinished_warning(node.data_dir))
    confirm("Remove this machine from the farm?", yes=yes)
    try:
        name = call_node(node, lambda farm: farm.call(routes.GET_CLUSTER)).farm
        query = {"lose_results": lose_results}
        call_node(node, lambda farm: farm.call(routes.LEAVE_FARM, token=token, query=query))
    except FarmError as error:
        if lose_results or not (isinstance(error, FarmSaid) and error.answered == Conflict.status):
            raise
        raise _suggest_losing_results(error, "leave") from error
    print_line(f"This machine has left the farm “{name}”. Its `status` shows how to return.")


def _suggest_losing_results(error: FarmError, command: str) -> Refused:
    if FOR_ADDON in os.environ:  # it has a button for that
        return Refused(error.problem, remedy=error.remedy)
    remedy = error.remedy
    if isinstance(error, ResultsOnlyHere):
        remedy = f"Get them: flamenco-p2p fetch {error.job}"
    return Refused(error.problem, f"{remedy} To {command} anyway, add --lose-results.".strip())


@click.command()
@yes_option
@click.option(
    "--lose-results",
    is_flag=True,
    help="Uninstall even if this loses results or jobs that no other machine has.",
)
@data_dir_option()
def uninstall(*, yes: bool, lose_results: bool) -> None:
    """Remove flamenco-p2p and its Blender add-on from this machine.

    The farm's jobs stay on its other nodes. Delivered frames stay where they are.
    """
    target = target_node()
    if target.manager is not None:
        raise Refused(
            "Only this machine's own node can be uninstalled.", remedy="Leave out --manager."
        )
    blenders = [] if FOR_ADDON in os.environ else asyncio.run(find_installed_blenders())
    print_line("This will be deleted:")
    for line in removal_summary(target.data_dir, [str(blender.path) for blender in blenders]):
        print_line(f"  {line}")
    print_line("Your scenes, your other files and all delivered frames stay.")
    if (target.data_dir / NODE_FILE).exists() and (warning := _last_copy_warning(target.data_dir)):
        print_line(warning)
    print_lines(told := _unfinished_warning(target.data_dir))
    confirm("Remove flamenco-p2p from this machine?", yes=yes)
    has_node = (target.data_dir / NODE_FILE).exists()
    folder = _leave_and_stop(target, told, lose_results=lose_results) if has_node else None
    if remove_addon(blenders):
        print_note("Some Blenders still have the add-on. Remove it in their preferences.")
    for line in remove_everything(folder):
        print_line(line)
    # The add-on deletes the program itself, and may unpack a new one at once.
    finish_on_windows(folder, with_program=FOR_ADDON not in os.environ)


def _last_copy_warning(data_dir: Path) -> str:
    loss = (
        "this is the only copy of the farm's jobs, logs and settings. To keep them, let another "
        "machine join first."
    )
    is_last = None if (data_dir / PEERS_FILE).exists() else True
    if (costs := _leaving_costs(data_dir)) is not None:
        is_last = costs.is_last
    if is_last is None:
        return f"If the farm has no other machine, {loss}"
    return f"The farm has no other machine: {loss}" if is_last else ""


def _unfinished_warning(data_dir: Path) -> str:
    """Name the jobs that others would go on rendering for this machine, if its node runs."""
    costs = _leaving_costs(data_dir)
    return "" if costs is None else costs.warning


def _leaving_costs(data_dir: Path) -> LeavingCosts | None:
    """Ask this machine's node what is lost if it leaves; None if it does not answer."""
    if (url := read_address(data_dir)) is not None and (token := read_token(data_dir)) is not None:
        with suppress(FarmError):
            node = TargetNode(data_dir, url)
            return call_node(node, lambda farm: farm.call(routes.FETCH_LEAVING_COSTS, token=token))
    return None


def _leave_and_stop(target: TargetNode, told: str, *, lose_results: bool) -> DataFolder:
    """Let the node copy its data to other nodes, and stop it; return its folder.

    `told`: the warning of unfinished jobs, if it was in the question.
    """
    try:
        with _running_node(target) as (node, token):
            if not told:  # the node may have been stopped
                print_lines(told := _unfinished_warning(node.data_dir))
            if told and FOR_ADDON in os.environ and not lose_results:  # its question has not told
                raise Refused(told)
            try:
                call_node(node, leave_for_good, token, lose_results=lose_results)
            except FarmError as error:
                if not lose_results:
                    raise _suggest_losing_results(error, "uninstall") from error
            return _stop_node(node, token)
    except InternalError:
        if not lose_results:
            raise
        return DataFolder(target.data_dir)


@contextmanager
def _running_node(target: TargetNode) -> Iterator[tuple[TargetNode, str]]:
    """Yield this machine's node, started if necessary, and its token. Raises `InternalError`."""
    try:
        DataFolder(target.data_dir).release()
    except Conflict:
        yield _local_node("uninstall")
        return
    command = (*program_command(), "--data-dir", str(target.data_dir), "--no-worker")
    node = subprocess.Popen(  # noqa: S603 -- this program
        command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL
    )
    try:
        since_s = clock.steady_s()
        while read_address(target.data_dir) is None:
            if node.poll() is not None or clock.steady_s() - since_s > _START_TIMEOUT_S:
                raise InternalError(
                    "This machine's node does not start, so it cannot copy its data elsewhere.",
                    remedy="Find the reason with `flamenco-p2p`. To uninstall anyway, add "
                    "--lose-results.",
                )
            time.sleep(_POLL_INTERVAL_S)
        yield _local_node("uninstall")
    finally:
        node.terminate()
        node.wait()


def _local_node(act: str) -> tuple[TargetNode, str]:
    """Return this user's node on this machine, and its token. Raises `Refused`."""
    target = target_node()
    token, url = read_token(target.data_dir), read_address(target.data_dir)
    if target.manager is not None or token is None or url is None:
        raise Refused(
            f"You run no node on this machine, so there is nothing to {act}.",
            remedy="Run this command on the node's machine, as its user, with its --data-dir and "
            "without --manager.",
        )
    return TargetNode(target.data_dir, url), token


def _stop_node(node: TargetNode, token: str) -> DataFolder:
    """Stop the node; return its data folder, locked.

    The request is repeated, because a node that has just left its farm restarts. Raises `Refused`.
    """
    since_s = clock.steady_s()
    while True:
        try:
            return DataFolder(node.data_dir)
        except Conflict as error:
            if clock.steady_s() - since_s > _STOP_TIMEOUT_S:
                raise InternalError(
                    "This machine's node does not stop.", remedy="End its process, then try again."
                ) from error
        if (url := read_address(node.data_dir)) is not None:
            _request_stop(TargetNode(node.data_dir, url), token)
        time.sleep(_POLL_INTERVAL_S)


def _request_stop(node: TargetNode, token: str) -> None:
    try:
        call_node(node, lambda farm: farm.call(routes.STOP_NODE, token=token))
    except FarmSaid as error:
        if error.answered == HTTPStatus.FORBIDDEN:
            raise
    except FarmError:
        pass  # it is starting or stopping

"""`versions` and `update`: which version each machine has, and giving the newest one to all."""

import asyncio
from contextlib import suppress
from typing import Final

import click

from flamenco_p2p import clock, routes
from flamenco_p2p.cli.farm_requests import call, call_farm
from flamenco_p2p.cli.options import farm_options
from flamenco_p2p.cli.output import print_json, print_line, print_note, wants_json
from flamenco_p2p.cli.tables import print_table
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.errors import NODE_LOG, FarmError, TemporarilyUnavailable
from flamenco_p2p.farm.software import FarmUpdate, MachineUpdate, UpdateRequest

POLL_S: Final = 1.0
AWAY_LIMIT_S: Final = 300.0  # the node that is asked restarts, too
QUIET_POLLS: Final = 3  # a node that has just started knows only some machines


@click.command()
@farm_options
def versions() -> None:
    """List each machine's version of this program, and what it has copied from others."""
    _print_report(call(routes.FETCH_UPDATE))


@click.command()
@click.option("--from", "source", metavar="MACHINE", help="Use the version that MACHINE has.")
@click.option("--wait", is_flag=True, help="Show the progress until all machines are done.")
@click.option("--cancel", is_flag=True, help="Let no further machine switch.")
@click.option("--undo", is_flag=True, help="Go back to the version before the last update.")
@farm_options
def update(*, source: str | None, wait: bool, cancel: bool, undo: bool) -> None:
    """Update all machines to the newest version that one of them has.

    They copy it from there. One machine tries it, and then the others restart together, each
    between two tasks. A machine on which the new version fails rolls back to its former one, and
    the update stops. With --wait, the exit status is then 1.
    """
    if cancel and (source or wait):
        raise click.UsageError("Use --cancel without --from and --wait.")
    if undo:
        if cancel or source or wait:
            raise click.UsageError("Use --undo without other options.")
        _print_report(call(routes.UNDO_UPDATE))
        return
    if cancel:
        call(routes.CANCEL_UPDATE)
    report = call(routes.FETCH_UPDATE)
    if not cancel and (source or report.offer):
        report = call(routes.START_UPDATE, body=UpdateRequest(source=source or ""))
    if wait and report.is_running:
        report = call_farm(_follow, report)
    _print_report(report)
    if any(one.state == "failed" for one in report.machines) and not cancel:
        click.get_current_context().exit(1)


async def _follow(farm: FarmClient, report: FarmUpdate) -> FarmUpdate:
    """Print each step of the update; return the last report."""
    print_note(f"{report.headline} Ctrl+C ends only this display.")
    said: dict[str, str] = {}
    answered_s, quiet = clock.steady_s(), 0.0
    while quiet < QUIET_POLLS:
        for one in report.machines:
            is_news = one.node in said or one.state == "updating"
            if is_news and one.state != "off" and said.get(one.node) != one.text:
                said[one.node] = one.text
                print_note(_sentence(one))
        await asyncio.sleep(POLL_S)
        with suppress(FarmError):
            report, answered_s = await farm.call(routes.FETCH_UPDATE), clock.steady_s()
            is_away = any(one.state == "off" and one.node in said for one in report.machines)
            quiet = 0 if report.is_running else quiet + (0.1 if is_away else 1)
        if clock.steady_s() - answered_s > AWAY_LIMIT_S:
            raise TemporarilyUnavailable(
                "The node does not answer any more.",
                remedy="Start it again with `flamenco-p2p`. If it has crashed, the reason is at "
                f"the end of {NODE_LOG}.",
            )
    return report


def _print_report(report: FarmUpdate) -> None:
    if wants_json():
        print_json(report)
        return
    machines = report.machines
    rows = [
        (one.name, one.version, one.text if one.state == "off" else one.state,
         ", ".join(one.copies))
        for one in machines
    ]  # fmt: skip
    print_table(("Machine", "Version", "Update", "Copied from others"), rows, "No machines.")
    for one in machines:
        if one.state in ("updating", "failed", "by-hand"):
            print_line(_sentence(one))
        for note in one.notes:
            print_line(note)
    print_line(report.headline)
    if report.offer:
        print_line(f"{report.offer}: `flamenco-p2p update`")


def _sentence(machine: MachineUpdate) -> str:
    return f"{machine.name} {machine.text.removesuffix('.')}."

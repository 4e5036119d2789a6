"""`flamenco-p2p schedule`: shows or changes when a worker sleeps."""

from __future__ import annotations

from http import HTTPStatus

import click
import msgspec

from flamenco_p2p.cli.farm_requests import AnyJson, call_farm, farm_options, find_worker, label
from flamenco_p2p.cli.output import print_json, print_line
from flamenco_p2p.cli.shell_completion import complete_worker
from flamenco_p2p.cli.workers.administration import sleep_times
from flamenco_p2p.client.errors import FarmSaid
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.farm.errors import Refused
from flamenco_p2p.rules.workers.sleep import PRESETS
from flamenco_p2p.wire.workers.workers import render_sleep_schedule

DEFAULT_SCHEDULE = {
    "is_active": True, "days_of_week": "", "start_time": "", "end_time": "", "is_lazy": True,
}  # fmt: skip
TIME_FIELDS = frozenset({"days_of_week", "start_time", "end_time"})


@click.command()
@click.argument("worker", metavar="MACHINE", shell_complete=complete_worker)
@click.option(
    "--render",
    "renders",
    metavar="WHEN",
    help=f"When the machine renders: {', '.join(PRESETS)}, or hours such as 19:00-08:00.",
)
@click.option(
    "--days",
    "days_of_week",
    metavar="mo,tu,…",
    help="Days on which the machine sleeps; “all” for every day.",
)
@click.option("--from", "start_time", metavar="HH:MM", help="Start of sleep.")
@click.option(
    "--to",
    "end_time",
    metavar="HH:MM",
    help="End of sleep; on the next day if it is before the start.",
)
@click.option(
    "--zone",
    "time_zone",
    metavar="ZONE",
    help="Time zone of these times, such as Europe/Amsterdam.",
)
@click.option(
    "--after-task/--now",
    "is_lazy",
    default=None,
    help="Whether a running frame may finish before sleep.",
)
@click.option("--off", is_flag=True, help="Turn the schedule off, but keep it.")
@click.option("--show", is_flag=True, help="Only show the schedule, as without options.")
@farm_options
def schedule(
    *,
    worker: str,
    renders: str | None,
    off: bool,
    show: bool,
    as_json: bool,
    **options: str | bool | None,
) -> None:
    """Show when MACHINE sleeps, or change it.

    With `--render nights` it works only at night, with `--render always` at any time. Options that
    are not given keep their values. A new schedule covers every day from midnight to midnight, and
    lets a running frame finish. Setting a day or a time turns the schedule on again.
    """
    changes: AnyJson = {field: value for field, value in options.items() if value is not None}
    if changes.get("days_of_week") == "all":
        changes["days_of_week"] = ""
    if renders is not None:
        if TIME_FIELDS & changes.keys():
            raise Refused(
                "`--render` sets when it renders; `--days`, `--from` and `--to` when it sleeps.",
                remedy="Give one or the other.",
            )
        changes = _schedule_from_render_times(renders) | changes
    if (off or show) and (changes or off == show):
        raise Refused(
            "`--off` and `--show` cannot be combined with other options.",
            remedy="Give days and times to change the schedule.",
        )
    worker_data = call_farm(find_worker, worker)
    if off or changes:
        known, sets_times = worker_data.get("sleep_schedule"), bool(TIME_FIELDS & changes.keys())
        if known is None and not sets_times:
            raise Refused(
                "The machine has no schedule.", remedy="Give days and times to create one."
            )
        new_schedule = (known or DEFAULT_SCHEDULE) | changes
        if renders is None and (off or sets_times):
            new_schedule["is_active"] = not off
        call_farm(FarmClient.set_sleep_schedule, worker_data["id"], new_schedule)
        worker_data = call_farm(FarmClient.worker, worker_data["id"])
    if as_json:
        print_json(worker_data.get("sleep_schedule", {}))
    else:
        print_line(schedule_text(worker_data))
        if known := worker_data.get("sleep_schedule"):
            print_line(call_farm(_explain_schedule, known))


async def _explain_schedule(farm: FarmClient, schedule: AnyJson) -> str:
    """Describe a schedule and its present effect; "" if the manager is too old to know."""
    try:
        meaning = await farm.preview_sleep_schedule(schedule)
    except FarmSaid as error:
        if error.answered in (HTTPStatus.NOT_FOUND, HTTPStatus.METHOD_NOT_ALLOWED):
            return ""
        raise
    return f"{meaning['words']} {meaning['now']}" if schedule["is_active"] else meaning["words"]


def _schedule_from_render_times(text: str) -> AnyJson:
    """Return the schedule of a worker that renders at these times. Raises `Refused`."""
    if text in PRESETS:
        preset = msgspec.to_builtins(render_sleep_schedule(PRESETS[text]))
        if not preset["is_active"]:
            return {"is_active": False}  # keep its times
        return dict(preset)
    start, dash, end = text.replace("\N{EN DASH}", "-").partition("-")
    if not dash or not start.strip() or not end.strip():
        raise Refused(
            f"“{text}” is not a time to render.",
            remedy=f"Give one of {', '.join(PRESETS)}, or hours such as 19:00-08:00.",
        )
    # The worker sleeps from the end of rendering to its start.
    return {"is_active": True, "days_of_week": "", "start_time": end, "end_time": start}


def schedule_text(worker: AnyJson) -> str:
    """Describe when a worker sleeps."""
    known = worker.get("sleep_schedule")
    if known is None:
        return f"{label(worker)} has no schedule."
    if not known["is_active"]:
        times = sleep_times(known | {"is_active": True})
        return f"{label(worker)} does not follow its schedule ({times})."
    zone = f", {known['time_zone']}" if known.get("time_zone") else ""
    lazy = "; a running frame may finish first" if known.get("is_lazy") else ""
    return f"{label(worker)} sleeps {sleep_times(known)}{zone}{lazy}."

"""Commands that list and change the machines that render."""

from __future__ import annotations

from http import HTTPStatus
from typing import Any, Final

import click
import msgspec
from rich.text import Text

from flamenco_p2p.cli.farm_requests import (
    AnyJson,
    call_farm,
    complete_worker,
    farm_options,
    find_tag,
    find_worker,
    label,
    worker_details,
    yes_option,
)
from flamenco_p2p.cli.output import ago, confirm, print_json, print_line, print_result, short_id
from flamenco_p2p.cli.summary import presence_line, print_if_disconnected, state_of, trouble_line
from flamenco_p2p.cli.tables import coloured, print_table
from flamenco_p2p.client.errors import FarmSaid
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.farm.devices import PROCESSOR, RenderDevices, describe_cycles
from flamenco_p2p.farm.errors import Refused
from flamenco_p2p.farm.statuses import WorkerStatus
from flamenco_p2p.farm.workers import MachineState, UseSetting
from flamenco_p2p.rules.workers.sleep import PRESETS
from flamenco_p2p.wire.workers.workers import render_sleep_schedule

STATUS_BY_ACTION: Final = {
    "sleep": "asleep",
    "wake": "awake",
    "restart": "restart",
    "stop": "offline",
}
DELETE: Final = "delete"
_CHANGES: Final = {
    "asleep": "falls asleep",
    "awake": "wakes up",
    "restart": "restarts",
    "offline": "stops",
}


@click.command()
@click.option(
    "--status",
    metavar="STATUS,…",
    help=f"Show only machines with one of these statuses: {', '.join(MachineState)}.",
)
@click.option("--tag", metavar="TAG", help="Show only machines with this tag.")
@click.option(
    "--search", metavar="TEXT", help="Show only machines with this text in their name or address."
)
@farm_options
def workers(*, tag: str | None, as_json: bool, **filters: str | None) -> None:
    """List all machines with their status, Blenders, graphics cards, tags and sleep."""
    query: dict[str, str | int] = {key: text for key, text in filters.items() if text is not None}
    if tag is not None:
        query["tag"] = call_farm(find_tag, tag)["id"]
    matches = call_farm(_matching_workers, query)
    if as_json:
        print_json({"workers": matches})
        return
    rows = [
        (
            short_id(worker["id"]),
            worker["name"],
            _status_text(worker),
            worker["task"]["name"] if (worker.get("task") or {}).get("status") == "active" else "",
            ", ".join(f"{one['version']} {one['kind']}" for one in worker.get("blenders", ())),
            devices_text(worker),
            ", ".join(one["name"] for one in worker.get("tags", ())),
            sleep_times(worker.get("sleep_schedule")),
            _seen_text(worker),
        )
        for worker in matches
    ]
    troubles = [line for worker in matches if (line := trouble_line(worker))]
    columns = (
        "machine",
        "name",
        "status",
        "works on",
        "Blenders",
        "renders with",
        "tags",
        "sleeps",
        "seen",
    )
    no_workers = "There are no such machines." if query else "No machine renders yet."
    if any(state_of(one) == MachineState.NOT_RESPONDING for one in matches):
        print_if_disconnected(call_farm(FarmClient.cluster))
    print_table(columns, rows, no_workers)
    detailed = (one for one in matches if one.get("presence", {}).get("text") != state_of(one))
    for line in (*filter(None, map(presence_line, detailed)), *troubles):
        print_line(line)


async def _matching_workers(farm: FarmClient, query: dict[str, str | int]) -> list[AnyJson]:
    """Return the workers of a query. Its `status` may have the table's words beside the API's."""
    words = {word.strip() for word in str(query.get("status", "")).split(",")}
    if not (states := words & set(MachineState) - set(WorkerStatus)):
        return await worker_details(farm, query)
    statuses = ",".join(filter(None, words - states))
    by_status = {one["id"] for one in await farm.workers({"status": statuses})} if statuses else ()
    found = await worker_details(farm, {key: query[key] for key in query.keys() - {"status"}})
    return [one for one in found if state_of(one) in states or one["id"] in by_status]


def _seen_text(worker: AnyJson) -> str:
    """Return when a worker was last seen; of a silent one, the farm only has its timeout."""
    is_unknown = state_of(worker) == MachineState.NOT_RESPONDING
    return "" if is_unknown else ago(worker.get("last_seen", ""))


def _status_text(worker: AnyJson) -> Text:
    shown = coloured(state_of(worker))
    is_gone = state_of(worker) in (MachineState.OFF, MachineState.NOT_RESPONDING)
    if (change := worker.get("status_change")) and not (is_gone and change["status"] == "awake"):
        shown = Text.assemble(shown, f" → {change['status']}")
    use = worker.get("availability")
    if use and worker["status"] == "awake" and not (presence_line(worker) or "is_asleep" in use):
        shown = Text.assemble(shown, f", {use['reason']}")
    return shown


def devices_text(worker: AnyJson) -> str:
    """Return what Cycles uses on a worker's machine; empty if that is unknown."""
    known = [one["devices"] for one in worker.get("blenders", ()) if "devices" in one]
    texts = dict.fromkeys(
        describe_cycles(msgspec.convert(devices, RenderDevices)) for devices in known
    )
    if len(texts) > 1:  # only some of the Blenders can use the card
        texts.pop(PROCESSOR, None)
    return ", ".join(texts)


def sleep_times(schedule: AnyJson | None) -> str:
    """Return the days and times of a sleep schedule; empty if it is off or missing."""
    if schedule is None or not schedule["is_active"]:
        return ""
    start, end = schedule["start_time"] or "00:00", schedule["end_time"] or "24:00"
    return f"{schedule['days_of_week'] or 'every day'} {start}-{end}"


@click.command()
@click.argument("name", metavar="MACHINE", shell_complete=complete_worker)
@click.argument("action", type=click.Choice([*STATUS_BY_ACTION, DELETE]))
@click.option(
    "--now/--after-task",
    default=False,
    help="Change at once, or after the running frame. Default: after the frame.",
)
@click.option("--yes", is_flag=True, help="Delete without asking for confirmation.")
@farm_options
def worker(*, name: str, action: str, now: bool, yes: bool, as_json: bool) -> None:
    """Send MACHINE to sleep, or wake, restart, stop or delete it.

    MACHINE is a name, or an id or its beginning. A new request replaces the last one; a request for
    the machine's present status cancels it. An interrupted frame is requeued.
    """
    if action == DELETE:
        _delete(name, yes=yes, as_json=as_json)
        return
    before, lazy = call_farm(find_worker, name), not now and action != "wake"
    call_farm(FarmClient.request_worker_status, before["id"], STATUS_BY_ACTION[action], lazy=lazy)
    worker_data = call_farm(FarmClient.worker, before["id"])
    if as_json:
        print_json(worker_data)
    elif action == "wake" and "trouble" in before and worker_data["status"] == "awake":
        print_line(f"{label(worker_data)} gets work again; its failures are forgotten.")
    else:
        print_line(_request_text(worker_data))


def _request_text(worker: AnyJson) -> str:
    if (change := worker.get("status_change")) is None:
        return f"{label(worker)} is {state_of(worker)}; no change is requested."
    is_busy = (worker.get("task") or {}).get("status") == "active"
    when = "after its frame" if change["is_lazy"] and is_busy else "now"
    action = _CHANGES.get(change["status"], f"becomes {change['status']}")
    if state_of(worker) in ("offline", "error", MachineState.OFF, MachineState.NOT_RESPONDING):
        return f"{label(worker)} is {state_of(worker)}; it {action} when it is back."
    return f"{label(worker)} {action} {when}."


def _delete(name: str, *, yes: bool, as_json: bool) -> None:
    worker = call_farm(find_worker, name)
    confirm(f"Delete {label(worker)}?", yes=yes)
    call_farm(FarmClient.delete_worker, worker["id"])
    text = f"{label(worker)} is deleted. If it still runs, the farm rejects it."
    print_result({"id": worker["id"], "was_deleted": True}, text, as_json=as_json)


# --- `flamenco-p2p tags`: lists, creates, renames, deletes and assigns the tags of workers.

description_option = click.option("--description", metavar="TEXT", help="What the tag is for.")


@click.group(invoke_without_command=True)
@farm_options
@click.pass_context
def tags(context: click.Context, /, *, as_json: bool) -> None:
    """List, create, rename, delete or assign machine tags.

    A job with a tag runs only on machines with this tag.
    """
    if context.invoked_subcommand is not None:
        return
    all_tags = call_farm(FarmClient.tags)
    if as_json:
        print_json({"tags": all_tags})
        return
    rows = []
    for tag in all_tags:
        names = ", ".join(one["name"] for one in call_farm(FarmClient.workers, {"tag": tag["id"]}))
        rows.append((short_id(tag["id"]), tag["name"], names, tag.get("description", "")))
    no_tags = "There are no tags. Create one: flamenco-p2p tags create NAME"
    print_table(("tag", "name", "workers", "description"), rows, no_tags)


@tags.command()
@click.argument("name")
@description_option
@farm_options
def create(*, name: str, description: str | None, as_json: bool) -> None:
    """Create a tag."""
    tag = call_farm(FarmClient.create_tag, name, description or "")
    text = f"The tag “{tag['name']}” is created. Assign it: flamenco-p2p tags assign MACHINE TAG…"
    print_result(tag, text, as_json=as_json)


@tags.command()
@click.argument("tag")
@click.argument("name")
@description_option
@farm_options
def rename(*, tag: str, name: str, description: str | None, as_json: bool) -> None:
    """Rename TAG to NAME."""
    old = call_farm(find_tag, tag)
    call_farm(FarmClient.update_tag, old["id"], name, description)
    new = call_farm(find_tag, old["id"])
    print_result(new, f"The tag “{old['name']}” is renamed to “{new['name']}”.", as_json=as_json)


@tags.command()
@click.argument("tag")
@yes_option
@farm_options
def delete(*, tag: str, yes: bool, as_json: bool) -> None:
    """Delete TAG.

    Jobs with this tag stay with the machines that had it.
    """
    tag_data = call_farm(find_tag, tag)
    confirm(f"Delete the tag “{tag_data['name']}”?", yes=yes)
    call_farm(FarmClient.delete_tag, tag_data["id"])
    text = f"The tag “{tag_data['name']}” is deleted."
    print_result({"id": tag_data["id"], "was_deleted": True}, text, as_json=as_json)


@tags.command()
@click.argument("worker", metavar="MACHINE", shell_complete=complete_worker)
@click.argument("wanted", nargs=-1, metavar="[TAG]…")
@click.option("--none", "no_tags", is_flag=True, help="Remove all tags.")
@farm_options
def assign(*, worker: str, wanted: tuple[str, ...], no_tags: bool, as_json: bool) -> None:
    """Assign tags to MACHINE, replacing its present ones."""
    if bool(wanted) == no_tags:
        raise Refused("Which tags?", remedy="Give one or several, or `--none` for no tags.")
    worker_id = call_farm(find_worker, worker)["id"]
    ids = [call_farm(find_tag, text)["id"] for text in wanted]
    call_farm(FarmClient.set_worker_tags, worker_id, ids)
    worker_data = call_farm(FarmClient.worker, worker_id)
    names = ", ".join(f"“{tag['name']}”" for tag in worker_data.get("tags", ()))
    text = f"{label(worker_data)} has {f'the tags {names}' if names else 'no tags'}."
    print_result(worker_data, text, as_json=as_json)


# --- `flamenco-p2p use`: shows or changes when a machine renders the jobs of others.

SENTENCES = {
    UseSetting.AUTO: "renders for others while nobody uses it, and at once when it is started",
    UseSetting.IDLE: "renders for others while nobody uses it",
    UseSetting.ALWAYS: "always renders for others",
    UseSetting.NEVER: "never renders",
}


@click.command()
@click.argument("worker", metavar="MACHINE", shell_complete=complete_worker)
@click.argument("when", type=click.Choice([one.value for one in UseSetting]), required=False)
@click.option(
    "--away-after", metavar="TIME", help="How long nobody has to touch the machine, such as 10m."
)
@click.option(
    "--battery/--no-battery",
    "render_on_battery",
    default=None,
    help="Whether it also renders while it is not plugged in.",
)
@farm_options
def use(*, worker: str, when: str | None, as_json: bool, **changes: Any) -> None:
    """Show when MACHINE renders for others, or change it.

    idle: when nobody uses it; until then it renders only its own person's jobs. auto: the same, but
    at once after somebody has started the program. The machine keeps this in its settings file.
    """
    values = {key: value for key, value in {"use": when, **changes}.items() if value is not None}
    details = call_farm(find_worker, worker)
    if (node := details.get("node")) is None:
        raise Refused(
            f"{label(details)} does not belong to a node.",
            remedy="Run flamenco-p2p on its machine.",
        )
    settings = call_farm(
        lambda farm: farm.change_machine_use(node, values) if values else farm.machine_use(node)
    )
    if as_json:
        print_json({"worker": details["id"], **settings})
        return
    name = label(details)
    print_line(f"{name} {SENTENCES[UseSetting(settings['use'])]}.")
    if settings["use"] in (UseSetting.AUTO, UseSetting.IDLE):
        print_line(f"Nobody uses it after {settings['away_after']} without a touch.")
    if settings["render_on_battery"]:
        print_line("It also renders on battery.")
    if (
        not values
        and settings["use"] != UseSetting.NEVER
        and (reason := details.get("availability", {}).get("reason"))
    ):
        print_line(f"Now it is {reason}.")


# --- `flamenco-p2p schedule`: shows or changes when a worker sleeps.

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

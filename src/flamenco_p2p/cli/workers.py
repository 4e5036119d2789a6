"""Commands that list and change the machines that render."""

from typing import Any, Final

import click
from msgspec import UNSET, structs
from rich.text import Text

from flamenco_p2p import routes
from flamenco_p2p.cli import output
from flamenco_p2p.cli.farm_requests import (
    call,
    call_farm,
    call_for_result,
    find_worker,
    given,
    worker_details,
)
from flamenco_p2p.cli.options import complete_worker, farm_options, yes_option
from flamenco_p2p.cli.summary import label, presence_line, state_of, trouble_line
from flamenco_p2p.cli.tables import coloured, print_table
from flamenco_p2p.client.base_client import AnyJson, as_plain
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.farm.devices import PROCESSOR, describe_cycles
from flamenco_p2p.farm.ids import short_id
from flamenco_p2p.farm.statuses import WorkerStatus
from flamenco_p2p.farm.workers import GONE_STATES, MachineState, Takes, UseSetting
from flamenco_p2p.library.lookup import find_tag_id
from flamenco_p2p.rules.workers.sleep import PRESETS
from flamenco_p2p.wire.machines import UseChange
from flamenco_p2p.wire.workers import (
    Worker,
    WorkerSleepSchedule,
    WorkerStatusChangeRequest,
    WorkerTag,
    WorkerTagChangeRequest,
    render_sleep_schedule,
)

STATUS_BY_ACTION = {"sleep": "asleep", "wake": "awake", "restart": "restart", "stop": "offline"}
_LASTING: Final = ("asleep", "awake")  # other requests end with the timeout of a silent machine
_CHANGES: Final = {
    "asleep": "falls asleep",
    "awake": "wakes up",
    "restart": "restarts",
    "offline": "stops",
}

description_option = click.option("--description", metavar="TEXT", help="What the tag is for.")

SENTENCES = {
    UseSetting.AUTO: "renders for others while nobody uses it, and at once when it is started",
    UseSetting.IDLE: "renders for others while nobody uses it",
    UseSetting.ALWAYS: "always renders for others",
    UseSetting.NEVER: "never renders",
}

DEFAULT_SCHEDULE = WorkerSleepSchedule(
    is_active=True, days_of_week="", start_time="", end_time="", is_lazy=True
)
TIME_FIELDS = frozenset({"days_of_week", "start_time", "end_time"})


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
def workers(*, tag: str | None, **filters: str | None) -> None:
    """List all machines with their status, Blender versions, GPUs, tags and schedules."""
    query = given(filters | {"tag": None if tag is None else call_farm(find_tag_id, tag)})
    matches = call_farm(_matching_workers, query)
    output.exit_if_json({"workers": matches})
    work = _work_by_worker(matches)
    rows = [_worker_row(one, work.get(one.id, "")) for one in matches]
    no_workers = "There are no such machines." if query else "No machine renders yet."
    if any(state_of(one) == MachineState.NOT_RESPONDING for one in matches):
        output.print_lines(call(routes.GET_CLUSTER).disconnected)
    print_table([*rows[0]] if rows else (), ([*row.values()] for row in rows), no_workers)
    detailed = (one for one in matches if one.presence and one.presence.text != state_of(one))
    output.print_lines(*map(presence_line, detailed), *map(trouble_line, matches))


async def _matching_workers(farm: FarmClient, query: dict[str, str]) -> list[Worker]:
    """Return the workers of a query. Its `status` may have the table's words beside the API's."""
    words = {word.strip() for word in query.get("status", "").split(",")}
    if not (states := words & set(MachineState) - set(WorkerStatus)):
        return await worker_details(farm, query)
    statuses = ",".join(filter(None, words - states))
    by_status: set[str] = set()
    if statuses:
        listed = await farm.call(routes.FETCH_WORKERS, query={"status": statuses})
        by_status = {one.id for one in listed.workers}
    found = await worker_details(farm, query | {"status": None})
    return [one for one in found if state_of(one) in states or one.id in by_status]


def _work_by_worker(listed: list[Worker]) -> dict[str, str]:
    """A worker's record has only one of its tasks, and no second attempt."""
    there = (one for one in listed if not one.presence or state_of(one) == MachineState.RENDERING)
    work = {one.id: one.task.name for one in there if one.task and one.task.status == "active"}
    rendering = [one.id for one in listed if state_of(one) == MachineState.RENDERING]
    running = call(routes.FETCH_RUNNING).tasks if rendering else []
    for id_ in rendering:
        names = [one.name for one in running if one.worker_id == id_]
        work[id_] = ", ".join(names) or work.get(id_, "")
    return work


def _worker_row(worker: Worker, work: str) -> dict[str, str | Text]:
    times = worker.sleep_schedule
    is_silent = state_of(worker) == MachineState.NOT_RESPONDING  # then only its timeout is known
    return {
        "machine": short_id(worker.id),
        "name": worker.name,
        "status": _status_text(worker),
        "works on": work,
        "Blenders": ", ".join(f"{one.version} {one.kind}" for one in worker.blenders or ()),
        "renders with": _cycles_devices_text(worker),
        "tags": ", ".join(one.name for one in worker.tags or ()),
        "sleeps": _sleep_times(times) if times and times.is_active else "",
        "seen": "" if is_silent or worker.status == "error" else output.ago(worker.last_seen or ""),
    }


def _status_text(worker: Worker) -> Text:
    shown = coloured(state_of(worker))
    is_gone = state_of(worker) in GONE_STATES
    if (change := worker.status_change) and not (is_gone and change.status == "awake"):
        shown = Text.assemble(shown, f" → {change.status}")
    use = worker.availability
    if use and worker.status == "awake" and not (presence_line(worker) or use.is_asleep):
        shown = Text.assemble(shown, f", {use.reason}")
    return shown


def _cycles_devices_text(worker: Worker) -> str:
    known = [one.devices for one in worker.blenders or () if one.devices]
    texts = dict.fromkeys(map(describe_cycles, known))
    if len(texts) > 1:  # only some of the Blenders can use the card
        texts.pop(PROCESSOR, None)
    return ", ".join(texts)


def _sleep_times(schedule: WorkerSleepSchedule) -> str:
    start, end = schedule.start_time or "00:00", schedule.end_time or "24:00"
    return f"{schedule.days_of_week or 'every day'} {start}-{end}"


@click.command()
@click.argument("name", metavar="MACHINE", shell_complete=complete_worker)
@click.argument("action", type=click.Choice([*STATUS_BY_ACTION, "delete"]))
@click.option(
    "--now/--after-task",
    default=False,
    help="Change at once, or after the running frame or chunk. Default: after it.",
)
@click.option("--yes", is_flag=True, help="Delete without asking for confirmation.")
@farm_options
def worker(*, name: str, action: str, now: bool, yes: bool) -> None:
    """Put MACHINE to sleep, or wake, restart, stop or delete it.

    MACHINE is a name, an id or the start of an id. A new request replaces the last one; a request
    for the machine's current status cancels it. An interrupted frame is requeued.
    """
    before = call_farm(find_worker, name)
    if action == "delete":
        output.confirm(f"Delete {label(before)}?", yes=yes)
        call(routes.DELETE_WORKER, before.id)
        output.exit_if_json({"id": before.id, "was_deleted": True})
        output.print_line(f"{label(before)} is deleted. If it still runs, it joins again.")
        return
    status, is_lazy = WorkerStatus(STATUS_BY_ACTION[action]), not now and action != "wake"
    change = WorkerStatusChangeRequest(status=status, is_lazy=is_lazy)
    call(routes.REQUEST_WORKER_STATUS_CHANGE, before.id, body=change)
    after = call_for_result(routes.FETCH_WORKER, before.id)
    if action == "wake" and before.trouble and after.status == "awake":
        output.print_line(f"{label(after)} gets work again; its failures are forgotten.")
    else:
        output.print_line(_request_text(after, before.status))


def _request_text(worker: Worker, earlier_status: str) -> str:
    if not (change := worker.status_change):
        if worker.status != earlier_status:
            return f"{label(worker)} is now {state_of(worker)}."
        return f"{label(worker)} is {state_of(worker)}; no change is requested."
    is_busy = state_of(worker) == "rendering" or (worker.task and worker.task.status == "active")
    when = "after its frame or chunk" if change.is_lazy and is_busy else "now"
    action = _CHANGES.get(change.status, f"becomes {change.status}")
    if state_of(worker) in ("offline", "error", *GONE_STATES):
        is_kept = worker.status in ("offline", "error") or change.status in _LASTING
        when = "when it is back" if is_kept else "if it is back before `worker_timeout`"
        if worker.status == "offline":
            when = "when flamenco-p2p is restarted there"
        return f"{label(worker)} is {state_of(worker)}; it {action} {when}."
    return f"{label(worker)} {action} {when}."


@click.group(invoke_without_command=True)
@farm_options
@click.pass_context
def tags(context: click.Context, /) -> None:
    """List, create, rename, delete or assign machine tags.

    A job with a tag runs only on machines with this tag.
    """
    if context.invoked_subcommand is not None:
        return
    listed = sorted(call(routes.FETCH_TAGS).tags, key=lambda tag: tag.name)
    output.exit_if_json({"tags": listed})
    rows = []
    for tag in listed:
        tagged = call(routes.FETCH_WORKERS, query={"tag": tag.id or ""}).workers
        names = ", ".join(one.name for one in tagged)
        rows.append((short_id(tag.id or ""), tag.name, names, tag.description or ""))
    no_tags = "There are no tags. Create one: flamenco-p2p tags create NAME"
    print_table(("tag", "name", "workers", "description"), rows, no_tags)


@tags.command()
@click.argument("name")
@description_option
@farm_options
def create(*, name: str, description: str | None) -> None:
    """Create a tag."""
    tag = call_for_result(
        routes.CREATE_TAG, body=WorkerTag(name=name, description=description or "")
    )
    output.print_line(
        f"The tag “{tag.name}” is created. Assign it: flamenco-p2p tags assign MACHINE TAG…"
    )


@tags.command()
@click.argument("tag")
@click.argument("name")
@description_option
@farm_options
def rename(*, tag: str, name: str, description: str | None) -> None:
    """Rename TAG to NAME."""
    tag_id = call_farm(find_tag_id, tag)
    old = call(routes.FETCH_TAG, tag_id)
    changed = WorkerTag(name=name, description=UNSET if description is None else description)
    call(routes.UPDATE_TAG, tag_id, body=changed)
    new = call_for_result(routes.FETCH_TAG, tag_id)
    output.print_line(f"The tag “{old.name}” is renamed to “{new.name}”.")


@tags.command()
@click.argument("tag")
@yes_option
@farm_options
def delete(*, tag: str, yes: bool) -> None:
    """Delete TAG.

    Jobs with this tag stay with the machines that had it.
    """
    tag_id = call_farm(find_tag_id, tag)
    name = call(routes.FETCH_TAG, tag_id).name
    output.confirm(f"Delete the tag “{name}”?", yes=yes)
    call(routes.DELETE_TAG, tag_id)
    output.print_result({"id": tag_id, "was_deleted": True}, f"The tag “{name}” is deleted.")


@tags.command()
@click.argument("worker", metavar="MACHINE", shell_complete=complete_worker)
@click.argument("wanted", nargs=-1, metavar="[TAG]…")
@click.option("--none", "no_tags", is_flag=True, help="Remove all tags.")
@farm_options
def assign(*, worker: str, wanted: tuple[str, ...], no_tags: bool) -> None:
    """Assign tags to MACHINE, replacing its current ones."""
    if bool(wanted) == no_tags:
        raise Refused("Which tags?", remedy="Give one or several, or `--none` for no tags.")
    worker_id = call_farm(find_worker, worker).id
    ids = [call_farm(find_tag_id, text) for text in wanted]
    call(routes.SET_WORKER_TAGS, worker_id, body=WorkerTagChangeRequest(tag_ids=ids))
    after = call_for_result(routes.FETCH_WORKER, worker_id)
    names = ", ".join(f"“{tag.name}”" for tag in after.tags or ())
    output.print_line(f"{label(after)} has {f'the tags {names}' if names else 'no tags'}.")


@click.command()
@click.argument("worker", metavar="MACHINE", shell_complete=complete_worker)
@click.argument("when", type=click.Choice([one.value for one in UseSetting]), required=False)
@click.option(
    "--away-after", metavar="TIME", help="Time without input until it counts as idle, such as 10m."
)
@click.option(
    "--battery/--no-battery",
    "render_on_battery",
    default=None,
    help="Whether it also renders on battery power.",
)
@farm_options
def use(*, worker: str, when: str | None, **changes: Any) -> None:
    """Show or change when MACHINE renders.

    idle: only while nobody is using it; otherwise it renders only its own user's jobs. auto: the
    same, but also right after the program is started by hand. never: no jobs at all. The choice is
    saved in the machine's settings file.
    """
    values: AnyJson = given({"use": when, **changes})
    details = call_farm(find_worker, worker)
    if not (node := details.node):
        raise Refused(
            f"{label(details)} does not belong to a node.",
            remedy="Run flamenco-p2p on its machine.",
        )
    if values:
        settings = call(routes.CHANGE_USE, node, body=UseChange(**values))
    else:
        settings = call(routes.FETCH_USE, node)
    output.exit_if_json({"worker": details.id, **as_plain(settings)})
    output.print_line(f"{label(details)} {SENTENCES[settings.use]}.")
    if settings.use in (UseSetting.AUTO, UseSetting.IDLE):
        output.print_line(f"It counts as idle after {settings.away_after} without input.")
    if settings.render_on_battery and settings.use != UseSetting.NEVER:
        output.print_line("It also renders on battery.")
    now = details.availability
    if now and now.reason and not values and settings.use != UseSetting.NEVER:
        output.print_line(f"Now it {'' if now.takes == Takes.EVERYTHING else 'is '}{now.reason}.")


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
    help="Whether a running frame or chunk may finish before sleep.",
)
@click.option("--off", is_flag=True, help="Turn the schedule off, but keep it.")
@click.option("--show", is_flag=True, help="Only show the schedule, as without options.")
@farm_options
def schedule(
    *, worker: str, renders: str | None, off: bool, show: bool, **options: str | bool | None
) -> None:
    """Show or change the sleep schedule of MACHINE.

    With `--render nights` it works only at night, with `--render always` at any time. Options that
    are not given keep their values. A new schedule covers every day from midnight to midnight, and
    lets a running frame finish. Setting a day or a time turns the schedule on again.
    """
    changes: AnyJson = given(options)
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
    now = call_farm(find_worker, worker)
    if off or changes:
        sets_times = bool(TIME_FIELDS & changes.keys())
        if not (now.sleep_schedule or sets_times):
            raise Refused(
                "The machine has no schedule.", remedy="Give days and times to create one."
            )
        if renders is None and (off or sets_times):
            changes["is_active"] = not off
        new_schedule = structs.replace(now.sleep_schedule or DEFAULT_SCHEDULE, **changes)
        call(routes.SET_SLEEP_SCHEDULE, now.id, body=new_schedule)
        now = call(routes.FETCH_WORKER, now.id)
    output.exit_if_json(now.sleep_schedule or {})
    output.print_line(_schedule_text(now))
    if now.sleep_schedule:
        output.print_line(_explain_schedule(now.sleep_schedule))


def _explain_schedule(schedule: WorkerSleepSchedule) -> str:
    """Describe a schedule and its present effect."""
    meaning = call(routes.PREVIEW_SLEEP_SCHEDULE, body=schedule)
    now = f" By the schedule alone: {meaning.now}" if schedule.is_active else ""
    return meaning.words + now


def _schedule_from_render_times(text: str) -> AnyJson:
    if text in PRESETS:
        if not PRESETS[text].is_active:
            return {"is_active": False}  # keep its times
        return as_plain(render_sleep_schedule(PRESETS[text]))
    start, dash, end = text.replace("\N{EN DASH}", "-").partition("-")
    if not dash or not start.strip() or not end.strip():
        raise Refused(
            f"“{text}” is not a time to render.",
            remedy=f"Give one of {', '.join(PRESETS)}, or hours such as 19:00-08:00.",
        )
    # The worker sleeps from the end of rendering to its start.
    return {"is_active": True, "days_of_week": "", "start_time": end, "end_time": start}


def _schedule_text(worker: Worker) -> str:
    if not (known := worker.sleep_schedule):
        return f"{label(worker)} has no schedule."
    if not known.is_active:
        return f"{label(worker)} does not follow its schedule ({_sleep_times(known)})."
    zone = f", {known.time_zone}" if known.time_zone else ""
    lazy = "; a running frame may finish first" if known.is_lazy else ""
    return f"{label(worker)} sleeps {_sleep_times(known)}{zone}{lazy}."

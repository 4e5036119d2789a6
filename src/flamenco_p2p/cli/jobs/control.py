"""Commands that change jobs."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import partial
from typing import Final

import click

from flamenco_p2p.cli.farm_requests import (
    AnyJson,
    call_farm,
    complete_job,
    farm_options,
    find_job,
    find_tag,
    find_task,
    label,
    task_names,
    yes_option,
)
from flamenco_p2p.cli.jobs.conditions import waiting_note
from flamenco_p2p.cli.output import (
    confirm,
    print_json,
    print_line,
    print_note,
    print_result,
    short_id,
)
from flamenco_p2p.cli.summary import state_phrase
from flamenco_p2p.cli.tables import print_table
from flamenco_p2p.cli.target import node_options
from flamenco_p2p.client.errors import FarmSaid
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.farm.errors import Conflict, Refused
from flamenco_p2p.farm.text import is_or_has, join_names, list_some
from flamenco_p2p.rules.frames.overrides import describe_overrides, parse_overrides
from flamenco_p2p.rules.settings.farm_settings import FARM_PAUSED

_REASON: Final = "asked for in a terminal"
_LOSE_RESULTS_FLAG: Final = "--lose-results"

jobs_argument = click.argument("jobs", nargs=-1, metavar="JOB…", shell_complete=complete_job)
tasks_option = click.option(
    "--task",
    "tasks",
    multiple=True,
    metavar="TASK",
    help="Only this task: JOB/NUMBER, JOB/NAME or an id; may be repeated.",
)
Change = Callable[[FarmClient, str], Awaitable[None]]  # of the job or task with this id
ListJobs = Callable[[FarmClient], Awaitable[list[AnyJson]]]


@click.command()
@jobs_argument
@click.option("--farm", "whole_farm", is_flag=True, help="Pause the whole farm.")
@farm_options
def pause(*, jobs: tuple[str, ...], whole_farm: bool, as_json: bool) -> None:
    """Pause JOB: running tasks finish, no others start."""
    if whole_farm:
        _pause_farm(pause=True, as_json=as_json)
    if jobs or not whole_farm:
        _set_job_statuses(jobs, "pause-requested", as_json=as_json)


@click.command()
@jobs_argument
@click.option("--farm", "whole_farm", is_flag=True, help="Resume the whole farm.")
@farm_options
def resume(*, jobs: tuple[str, ...], whole_farm: bool, as_json: bool) -> None:
    """Resume a paused JOB."""
    if whole_farm:
        _pause_farm(pause=False, as_json=as_json)
    if jobs or not whole_farm:
        _set_job_statuses(jobs, "queued", as_json=as_json)


def _pause_farm(*, pause: bool, as_json: bool) -> None:
    call_farm(FarmClient.change_settings, {FARM_PAUSED: pause})
    overview = call_farm(FarmClient.farm_overview)
    print_result(overview, overview.get("headline", ""), as_json=as_json)


@click.command()
@jobs_argument
@tasks_option
@farm_options
def cancel(*, jobs: tuple[str, ...], tasks: tuple[str, ...], as_json: bool) -> None:
    """Cancel JOB at once; rendered frames stay."""
    if tasks:
        _set_task_statuses(tasks, "canceled", as_json=as_json)
    if jobs or not tasks:
        _set_job_statuses(jobs, "cancel-requested", as_json=as_json)


@click.command()
@jobs_argument
@tasks_option
@click.option("--elsewhere", is_flag=True, help="Give a running TASK to another machine.")
@farm_options
def requeue(
    *, jobs: tuple[str, ...], tasks: tuple[str, ...], elsewhere: bool, as_json: bool
) -> None:
    """Requeue JOB, to render it again.

    A failed or canceled job renders what is missing; a completed job renders all frames.
    """
    if elsewhere and not tasks:
        raise Refused("Which task?", remedy="Name it: --elsewhere --task JOB/NUMBER.")
    if elsewhere:
        _change_tasks(tasks, FarmClient.try_elsewhere, as_json=as_json)
    elif tasks:
        _set_task_statuses(tasks, "queued", as_json=as_json)
    if jobs or not tasks:
        _set_job_statuses(jobs, "requeueing", as_json=as_json)


@click.command()
@jobs_argument
@click.option(
    "--for-good", is_flag=True, help="Delete permanently, also a job that is deleted already."
)
@click.option(
    _LOSE_RESULTS_FLAG, is_flag=True, help="With --for-good: also delete undelivered results."
)
@yes_option
@farm_options
def delete(
    *, jobs: tuple[str, ...], for_good: bool, lose_results: bool, yes: bool, as_json: bool
) -> None:
    """Delete JOB; rendered frames stay, and are still delivered.

    The job stops. `restore` brings it back; after 7 days it is deleted permanently, with its logs.
    """
    if lose_results and not for_good:
        raise Refused(
            f"{_LOSE_RESULTS_FLAG} deletes results permanently.", remedy="Add --for-good."
        )
    if not for_good:
        if not yes and (note := call_farm(_waiting_note, jobs)):
            confirm(f"{note}Delete anyway?")
        _change_jobs(jobs, FarmClient.bin_job, as_json=as_json)
        return
    if not yes:
        confirm(call_farm(_deletion_question, jobs, lose_results=lose_results))
    undelivered: dict[str, list[str]] = {}

    async def delete_permanently(farm: FarmClient, job: str) -> None:
        undelivered[job] = await farm.undelivered_results(job)
        await farm.delete_job(job, lose_results=lose_results)

    _change_jobs(jobs, delete_permanently, as_json=as_json, list_candidates=_all_jobs)
    for job, results in undelivered.items():
        if results and not lose_results:
            print_note(
                f"{short_id(job)} stays until its undelivered results have arrived: "
                f"{list_some(results)}. To lose them: flamenco-p2p delete {job} --for-good "
                f"{_LOSE_RESULTS_FLAG}"
            )


async def _deletion_question(farm: FarmClient, jobs: tuple[str, ...], *, lose_results: bool) -> str:
    """Return what to ask before jobs are deleted permanently; results that get lost are named."""
    selected = await _find_jobs(farm, jobs, _all_jobs)
    lost = [
        path
        for job in selected
        if lose_results
        for path in await farm.undelivered_results(job["id"])
    ]
    with_lost = f" with undelivered results: {list_some(lost)}" if lost else ""
    note = waiting_note(selected, await farm.jobs())
    return f"{note}Delete {', '.join(map(label, selected))} permanently{with_lost}?"


async def _waiting_note(farm: FarmClient, jobs: tuple[str, ...]) -> str:
    return waiting_note(await _find_jobs(farm, jobs, FarmClient.jobs), await farm.jobs())


@click.command()
@jobs_argument
@farm_options
def restore(*, jobs: tuple[str, ...], as_json: bool) -> None:
    """Restore a deleted JOB.

    `flamenco-p2p jobs --bin` lists the deleted jobs.
    """
    _change_jobs(jobs, FarmClient.restore_job, as_json=as_json, list_candidates=_deleted_jobs)


@click.command()
@click.argument("job", shell_complete=complete_job)
@click.argument("number", type=click.IntRange(0, 100), metavar="N")
@click.option(
    "--dry-run", is_flag=True, help="Only say when it would be done, and whose job later."
)
@farm_options
def priority(*, job: str, number: int, dry_run: bool, as_json: bool) -> None:
    """Set the priority of JOB to N, 0 to 100.

    Jobs with a higher priority go first. Their time counts against their person's share.
    """
    if not dry_run:
        _change_jobs((job,), partial(FarmClient.set_job_priority, priority=number), as_json=as_json)
        return
    outlook = call_farm(FarmClient.job_outlook, call_farm(find_job, job)["id"], number)
    print_result(outlook, outlook["sentence"], as_json=as_json)


def _set_job_statuses(jobs: tuple[str, ...], status: str, *, as_json: bool) -> None:
    _change_jobs(jobs, lambda farm, job: farm.set_job_status(job, status, _REASON), as_json=as_json)


async def _deleted_jobs(farm: FarmClient) -> list[AnyJson]:
    return await farm.jobs({"bin": "true"})


async def _all_jobs(farm: FarmClient) -> list[AnyJson]:
    return await farm.jobs() + await _deleted_jobs(farm)


def _change_jobs(
    jobs: tuple[str, ...],
    change: Change,
    *,
    as_json: bool,
    list_candidates: ListJobs = FarmClient.jobs,
) -> None:
    """Change jobs; one that the farm refuses does not keep the others from being changed."""
    refusals: list[str] = []

    async def request(farm: FarmClient) -> list[tuple[AnyJson, AnyJson | None]]:
        before = []
        for job in await _find_jobs(farm, jobs, list_candidates):
            try:
                await change(farm, job["id"])
            except FarmSaid as error:
                if len(jobs) == 1:
                    raise
                refusals.append(f"{label(job)}: {error}")
            else:
                before.append(job)
        after = {job["id"]: job for job in await _all_jobs(farm)}
        return [(job, after.get(job["id"])) for job in before]

    changed = call_farm(request)
    if as_json:
        print_json(
            {"jobs": [now or {"id": was["id"], "was_deleted": True} for was, now in changed]}
        )
    else:
        for was, now in changed:
            print_line(_outcome_text(was, now))
    if refusals:
        raise Refused("\n".join(["Not changed:", *refusals]))


def _outcome_text(old: AnyJson, new: AnyJson | None) -> str:
    if new is None:
        return f"{label(old)} is deleted permanently."
    if "delete_requested_at" in new:
        return f"{label(new)} is being deleted permanently."
    if "binned_at" in new:
        return f"{label(new)} is deleted. Restore it: flamenco-p2p restore {new['id']}"
    if "binned_at" in old:
        return f"{label(new)} is restored, and {state_phrase(new)}."
    if new["priority"] != old["priority"]:
        return f"{label(new)} has priority {new['priority']} (was {old['priority']})."
    if state_phrase(new) == state_phrase(old):
        return f"{label(new)} {is_or_has(state_phrase(new))}, as before."
    before = "had failed" if old["status"] == "failed" else f"was {state_phrase(old)}"
    return f"{label(new)} {is_or_has(state_phrase(new))} ({before})."


def _set_task_statuses(tasks: tuple[str, ...], status: str, *, as_json: bool) -> None:
    change = partial(FarmClient.set_task_status, status=status, reason=_REASON)
    _change_tasks(tasks, change, as_json=as_json)


def _change_tasks(tasks: tuple[str, ...], change: Change, *, as_json: bool) -> None:
    async def request(farm: FarmClient) -> list[AnyJson]:
        selected = [(await find_task(farm, text))[0] for text in tasks]
        for task in selected:
            await change(farm, task["id"])
        return [await farm.task(task["id"]) for task in selected]

    changed = call_farm(request)
    text = "\n".join(f"{task['name']} is {task['status']}." for task in changed)
    print_result({"tasks": changed}, text, as_json=as_json)


async def _find_jobs(
    farm: FarmClient, jobs: tuple[str, ...], list_candidates: ListJobs
) -> list[AnyJson]:
    if not jobs:
        raise Refused("Which job?", remedy='Give its id, its name, or "last".')
    candidates = await list_candidates(farm)
    return [await find_job(farm, text, candidates) for text in jobs]


# --- `repair` and `dismiss`: what people can do about a job's failure.


@click.command()
@click.argument("job", shell_complete=complete_job)
@node_options
def repair(*, job: str) -> None:
    """Remove why JOB failed, and render what is missing.

    `flamenco-p2p status` and `flamenco-p2p jobs JOB` say what that changes.
    """
    job_data = call_farm(find_job, job)
    if (offered := job_data.get("summary", {}).get("repair")) is None:
        raise Conflict(
            f"The farm cannot repair {label(job_data)} by itself.",
            remedy=f"See what went wrong: flamenco-p2p errors {short_id(job_data['id'])}",
        )
    call_farm(FarmClient.repair_job, job_data["id"], offered["kind"])
    print_line(f"{label(job_data)}: {offered['label']}.")


@click.command()
@click.argument("job", shell_complete=complete_job)
@node_options
def dismiss(*, job: str) -> None:
    """Let the failure of JOB need no attention any more.

    This happens by itself when a later job of the same file is done.
    """
    job_data = call_farm(find_job, job)
    call_farm(FarmClient.dismiss_failure, job_data["id"])
    print_line(f"The failure of {label(job_data)} is dismissed.")


# --- `flamenco-p2p frames`: re-renders frames of a job, or adds frames to it.

_MOST_NAMES = 12


@click.command()
@click.argument("job", shell_complete=complete_job)
@click.argument("numbers", metavar="FRAMES")
@farm_options
def frames(*, job: str, numbers: str, as_json: bool) -> None:
    """Re-render or add frames of a job.

    FRAMES is, for example, "12, 40-45". Frames that the job has are rendered again, others are
    added to it. Files made from frames, such as a preview video, are made again.
    """
    job_data = call_farm(find_job, job)
    answer = call_farm(FarmClient.ask_for_frames, job_data["id"], numbers)
    if as_json:
        print_json(answer)
        return
    names = call_farm(task_names, job_data["id"], [*answer["requeued"], *answer["added"]])
    for change, ids in (("requeued", answer["requeued"]), ("added", answer["added"])):
        if ids:
            shown = join_names([names.get(one, one) for one in ids], _MOST_NAMES)
            print_line(f"{label(job_data)}, {change}: {shown}.")


# --- `override`: shows and changes the values with which a job is rendered instead of its file's.


@click.command()
@click.argument("job", shell_complete=complete_job)
@click.argument("assignments", metavar="[NAME=VALUE]...", nargs=-1)
@click.option("--none", "remove_all", is_flag=True, help="Render what the file says again.")
@farm_options
def override(*, job: str, assignments: tuple[str, ...], remove_all: bool, as_json: bool) -> None:
    """Render what is left of JOB with other values than its file has.

    NAME is samples, size, device, camera, view_layers or engine, or the path of any property, such
    as cycles.max_bounces. Without VALUE, the file's own one counts again. Frames that are being
    rendered start anew; finished ones stay as they are. Without NAME, this lists the overrides.
    """
    removed = {text.removesuffix("=").strip() for text in assignments if text.endswith("=")}
    changes = parse_overrides([text for text in assignments if not text.endswith("=")])
    job_data = call_farm(find_job, job)
    before = {} if remove_all else job_data.get("overrides", {})
    overrides = {name: value for name, value in before.items() if name not in removed} | changes
    if assignments or remove_all:
        call_farm(FarmClient.set_job_overrides, job_data["id"], overrides)
    if as_json:
        print_json(overrides)
    elif job_data["status"] == "completed" and (assignments or remove_all):
        print_line(
            f"{label(job_data)} is completed, so this applies to what `frames` renders again."
        )
    elif overrides:
        print_line(
            f"The rest of {label(job_data)} is rendered with {describe_overrides(overrides)}."
        )
    else:
        print_line(f"{label(job_data)} is rendered as its file says.")


# --- `tag`, `allow-cpu` and `blocklist`: show and change which workers may work on a job.


@click.command()
@click.argument("job", shell_complete=complete_job)
@click.argument("name", metavar="TAG", required=False)
@click.option("--none", "no_tag", is_flag=True, help="Allow all machines.")
@farm_options
def tag(*, job: str, name: str | None, no_tag: bool, as_json: bool) -> None:
    """Assign JOB to the machines with TAG.

    TAG is a name, or an id or its beginning; `flamenco-p2p tags` lists them.
    """
    if (name is None) is not no_tag:
        raise Refused("Which tag?", remedy="Give its name, or --none.")
    job_data = call_farm(find_job, job)
    job_data.pop("worker_tag", None)
    if name is not None:
        job_data["worker_tag"] = call_farm(find_tag, name)["id"]
    call_farm(FarmClient.set_job_tag, job_data["id"], job_data.get("worker_tag"))
    who = "All machines" if no_tag else f"Only machines with the tag {name}"
    print_result(job_data, f"{who} can work on {label(job_data)}.", as_json=as_json)


@click.command("allow-cpu")
@click.argument("job", shell_complete=complete_job)
@node_options
def allow_cpu(*, job: str) -> None:
    """Let machines without a suitable graphics card render JOB with their processor."""
    job_data = call_farm(find_job, job)
    call_farm(FarmClient.allow_cpu, job_data["id"])
    print_line(f"Processors may render {label(job_data)}.")


@click.command()
@click.argument("job", shell_complete=complete_job)
@click.option("--clear", is_flag=True, help="Unblock these machines.")
@farm_options
def blocklist(*, job: str, clear: bool, as_json: bool) -> None:
    """List the machines that are blocked from JOB after failures."""
    job_data = call_farm(find_job, job)
    blocked = call_farm(FarmClient.job_blocklist, job_data["id"])
    if clear and blocked:
        call_farm(FarmClient.clear_job_blocklist, job_data["id"], blocked)
    if as_json:
        print_json(blocked)
        return
    rows = [(short_id(one["worker_id"]), one["worker_name"], one["task_type"]) for one in blocked]
    print_table(("machine", "name", "type"), rows, f"No machine is blocked from {label(job_data)}.")
    if clear and blocked:
        print_line("These machines are unblocked.")

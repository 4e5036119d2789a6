"""Commands that change jobs."""

from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import replace
from datetime import datetime
from typing import Final

import click

from flamenco_p2p import routes
from flamenco_p2p.cli.farm_requests import (
    call,
    call_farm,
    call_for_result,
    find_task,
    tasks_by_id,
    warn_if_disconnected,
)
from flamenco_p2p.cli.jobs.conditions import waiting_note
from flamenco_p2p.cli.jobs.reports import offered_repair
from flamenco_p2p.cli.options import complete_job, farm_options, job_argument, yes_option
from flamenco_p2p.cli.output import (
    confirm,
    escape_controls,
    exit_if_json,
    print_line,
    print_note,
    print_result,
)
from flamenco_p2p.cli.summary import (
    label,
    set_progress_text,
    state_of,
    state_phrase,
)
from flamenco_p2p.cli.tables import print_table
from flamenco_p2p.cli.target import node_options
from flamenco_p2p.client.errors import FarmSaid, optional_request
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.errors import Conflict, FarmError, Refused
from flamenco_p2p.common.text import is_or_has, join_names, list_some
from flamenco_p2p.farm.ids import short_id
from flamenco_p2p.farm.job_reports import RepairKind
from flamenco_p2p.farm.jobs import JobEdit
from flamenco_p2p.farm.statuses import JobStatus, TaskStatus
from flamenco_p2p.farm.tasks import TaskRole
from flamenco_p2p.farm.workers import MachineState
from flamenco_p2p.library.lookup import ListedSet, find_job, find_job_or_set, find_tag_id, jobs_in
from flamenco_p2p.rules.frames.overrides import describe_overrides, input_paths, parse_overrides
from flamenco_p2p.rules.jobs.status import ENDED_STATUSES
from flamenco_p2p.rules.jobs.task_roles import derive_role
from flamenco_p2p.rules.settings.farm_settings import FARM_PAUSED
from flamenco_p2p.wire.jobs import (
    FramesWanted,
    Job,
    JobOverrides,
    JobPriorityChange,
    JobRepair,
    JobStatusChange,
    JobTagChange,
)
from flamenco_p2p.wire.route import Route
from flamenco_p2p.wire.tasks import TaskStatusChange

_MOST_COMPARED: Final = 3  # of the requeued jobs: their files may have to be read
_REASON: Final = "asked for in a terminal"


jobs_argument = click.argument("jobs", nargs=-1, metavar="JOB…", shell_complete=complete_job)
tasks_option = click.option(
    "--task",
    "tasks",
    multiple=True,
    metavar="TASK",
    help="Only this task: JOB/NUMBER, JOB/NAME or an id; may be repeated.",
)
Change = Callable[[FarmClient, str], Awaitable[None]]  # of the job, set or task with this id
ListJobs = Callable[[FarmClient], Awaitable[list[Job]]]


@click.command()
@jobs_argument
@click.option("--farm", "whole_farm", is_flag=True, help="Pause the whole farm.")
@farm_options
def pause(*, jobs: tuple[str, ...], whole_farm: bool) -> None:
    """Pause JOB: running frames or chunks finish; no new ones start."""
    if whole_farm:
        _pause_farm(pause=True)
        _note_silent_machines("A machine that was cut off does not know of it, and may render on.")
    if jobs or not whole_farm:
        _set_status(jobs, JobStatus.PAUSE_REQUESTED)
        _note_silent_machines("A machine that was cut off with the job may render on.")


@click.command()
@jobs_argument
@click.option("--farm", "whole_farm", is_flag=True, help="Resume the whole farm.")
@farm_options
def resume(*, jobs: tuple[str, ...], whole_farm: bool) -> None:
    """Resume a paused JOB, or approve its test frames."""
    if whole_farm:
        _pause_farm(pause=False)
    if jobs or not whole_farm:
        for job in _set_status(jobs, JobStatus.QUEUED)[:_MOST_COMPARED]:
            _warn_of_changed_files(job)


def _pause_farm(*, pause: bool) -> None:
    call(routes.CHANGE_SETTINGS, body={FARM_PAUSED: pause})
    overview = call(routes.GET_FARM_STATUS)
    print_result(overview, overview.headline if pause else "The farm is resumed.")


@click.command()
@jobs_argument
@tasks_option
@farm_options
def cancel(*, jobs: tuple[str, ...], tasks: tuple[str, ...]) -> None:
    """Cancel JOB at once; finished frames are kept.

    Frames that a machine renders as one chunk count only when all of them are finished.
    """
    if tasks:
        _set_task_status(tasks, TaskStatus.CANCELED)
    if jobs or not tasks:
        _set_status(jobs, JobStatus.CANCEL_REQUESTED)
        _note_silent_machines(
            "A machine that was cut off with the job may still finish it, and deliver its frames."
        )


@click.command()
@click.argument("job", shell_complete=complete_job)
@click.argument("number", type=click.IntRange(0, 100), metavar="N")
@click.option(
    "--dry-run", is_flag=True, help="Only show the new finish time, and delays of others."
)
@farm_options
def priority(*, job: str, number: int, dry_run: bool) -> None:
    """Set the priority of JOB to N, from 0 to 100.

    Jobs with a higher priority go first. Their time still counts against their owner's share.
    """
    if dry_run:
        named = call_farm(find_job_or_set, job).id  # `last` may be a set, which is refused next
        job_id, query = call_farm(find_job, named).id, {"priority": number}
        print_line(call_for_result(routes.FETCH_PRIORITY_OUTLOOK, job_id, query=query).sentence)
    else:
        _change_jobs((job,), _calling(routes.SET_JOB_PRIORITY, JobPriorityChange(priority=number)))


@click.command()
@job_argument
@click.argument("numbers", metavar="FRAMES")
@farm_options
def frames(*, job: Job, numbers: str) -> None:
    """Re-render or add frames of a job.

    FRAMES is, for example, "12, 40-45". Frames that the job has are rendered again, others are
    added to it. Files made from frames, such as a preview video, are made again.
    """
    answer = call_for_result(routes.RERENDER_FRAMES, job.id, body=FramesWanted(frames=numbers))
    tasks = call_farm(tasks_by_id, job.id, [*answer.requeued, *answer.added])
    roles = {one.name: one.role or derive_role(job.type, one.name)[0] for one in tasks.values()}
    slices = {name for name, role in roles.items() if role == TaskRole.SLICE}
    for change, ids in (("requeued", answer.requeued), ("added", answer.added)):
        if ids:
            named = [tasks[one].name if one in tasks else one for one in ids]
            shown = join_names([one for one in named if one not in slices] or named, 12)
            print_line(f"{label(job)}, {change}: {shown}.")
    _warn_of_changed_files(job)


@click.command()
@job_argument
@farm_options
def final_video(*, job: Job) -> None:
    """Make the final video of a finished JOB, without rendering.

    It shows the frames with your retouches, has the scene's sound, and is saved beside the preview
    with "-final" in its name. It has the scene's video settings, or else is an MP4 of high quality.
    """
    call_for_result(routes.MAKE_FINAL_VIDEO, job.id)
    print_line(
        f"The final video of {label(job)} is being made. "
        f"To see its state: flamenco-p2p jobs {short_id(job.id)}"
    )


@click.command()
@jobs_argument
@tasks_option
@click.option("--elsewhere", is_flag=True, help="Move a running TASK, if another can run it.")
@farm_options
def requeue(*, jobs: tuple[str, ...], tasks: tuple[str, ...], elsewhere: bool) -> None:
    """Requeue JOB, to render it again.

    A failed or canceled job renders what is missing; a completed job renders all frames. Any other
    job retries what has failed, and is resumed, which approves its test frames.
    """
    if elsewhere and not tasks:
        raise Refused("Which task?", remedy="Name it: --elsewhere --task JOB/NUMBER.")
    if elsewhere:
        _change_tasks(tasks, _calling(routes.TRY_TASK_ELSEWHERE))
    elif tasks:
        _set_task_status(tasks, TaskStatus.QUEUED)
    if jobs or not tasks:
        for job in _set_status(jobs, JobStatus.REQUEUEING)[:_MOST_COMPARED]:
            _warn_of_changed_files(job)


def _warn_of_changed_files(job: Job) -> None:
    if job.storage and job.storage.files:
        with optional_request(
            f"The files of {label(job)} were not checked for changes.", print_note
        ):
            if causes := call(routes.FETCH_JOB_CHANGES, job.id).causes:
                print_note(
                    f"{label(job)} renders its files as they were submitted, although "
                    f"{join_names(causes)}. To render the present ones, submit it again."
                )
                if job.summary.warnings:
                    print_note(
                        "If a file was missing and is back, machines that have it at its absolute "
                        "path read it, though. Their frames then differ from the others."
                    )
                if job.conditions and job.conditions.after:
                    print_note("It does read the newest results of jobs that it waits for.")


@click.command()
@job_argument
@node_options
def repair(*, job: Job) -> None:
    """Fix the cause of JOB's failure, and render the missing frames.

    `flamenco-p2p status` or `flamenco-p2p errors JOB` shows which fix would be applied.
    """
    if (offered := offered_repair(job, call(routes.FETCH_JOB_ERRORS, job.id).errors)) is None:
        if job.status in (JobStatus.PAUSED, JobStatus.PAUSE_REQUESTED):
            raise Conflict(f"{label(job)} is {state_phrase(job)}.", remedy="Resume it first.")
        raise Conflict(
            f"The farm cannot repair {label(job)} by itself.",
            remedy=f"See what went wrong: flamenco-p2p errors {short_id(job.id)}",
        )
    if offered.kind is RepairKind.COPY:
        made = call(routes.RENDER_JOB_AGAIN, job.id, query={"copy_files": "true"})
        print_line(f"{label(job)} goes on with the copied files as {short_id(made.job_ids[0])}.")
        return
    call(routes.REPAIR_JOB, job.id, body=JobRepair(kind=offered.kind))
    print_line(f"{label(job)}: {offered.label}.")


@click.command()
@click.argument("job", shell_complete=complete_job)
@node_options
def dismiss(*, job: str) -> None:
    """Dismiss JOB's failure, or those of a set.

    This happens automatically when a later job of the same file is done.
    """
    jobs = jobs_in(call_farm(find_job_or_set, job))
    for one in [one for one in jobs if one.status == JobStatus.FAILED] or jobs[-1:]:
        call(routes.DISMISS_FAILURE, one.id)
        print_line(f"The failure of {label(one)} is dismissed.")


@click.command()
@job_argument
@click.argument("assignments", metavar="[NAME=VALUE]...", nargs=-1)
@click.option("--none", "remove_all", is_flag=True, help="Remove all overrides.")
@farm_options
def override(*, job: Job, assignments: tuple[str, ...], remove_all: bool) -> None:
    """Override scene settings, such as samples, for the rest of JOB.

    NAME is samples, size, device, camera, view_layers or engine, or the path of any property, such
    as cycles.max_bounces. NAME= without a value removes an override. Running frames restart;
    finished ones are kept. Without NAME, this lists the overrides.
    """
    removed = {text.removesuffix("=").strip() for text in assignments if text.endswith("=")}
    changes = parse_overrides([text for text in assignments if not text.endswith("=")])
    before = {} if remove_all else job.overrides
    overrides = {name: value for name, value in before.items() if name not in removed} | changes
    if assignments or remove_all:
        call(routes.SET_OVERRIDES, job.id, body=JobOverrides(overrides=overrides))
    exit_if_json(overrides)
    if job.status in ENDED_STATUSES:
        renders = "`frames` renders" if job.status == "completed" else "`requeue` renders the rest"
        how = f"with {describe_overrides(overrides)}" if overrides else "as its file says"
        print_line(f"{label(job)} {is_or_has(job.status)}. {renders} {how}.")
    elif overrides:
        print_line(f"The rest of {label(job)} is rendered with {describe_overrides(overrides)}.")
    else:
        print_line(f"The rest of {label(job)} is rendered as its file says.")
    if changes.keys() - {"samples", "size", "device"}:
        print_note(
            "Blender checks names and values at the next frame, which fails if one is wrong."
        )
    if job.storage and job.storage.files and any(sure for _, sure in input_paths(changes).values()):
        print_note("Machines have only the files that were submitted. For others, submit it again.")
    if (assignments or remove_all) and job.status == "active":
        _note_silent_machines(
            "What is rendered there lacks this change, and may be rendered again after its return."
        )


def _note_silent_machines(consequence: str) -> None:
    with suppress(FarmError):  # this is only a note
        workers = call(routes.FETCH_WORKERS, query={"search": ""}).workers
        if silent := [one.name for one in workers if state_of(one) == MachineState.NOT_RESPONDING]:
            print_note(f"Not responding: {join_names(silent)}. {consequence}")


@click.command()
@job_argument
@click.argument("text", required=False)
@farm_options
def note(*, job: Job, text: str | None) -> None:
    """Show JOB's note, or replace it with TEXT.

    A note is plain text of up to 1,000 characters. An empty TEXT ("") removes it.
    """
    if text is None:
        text = job.note
    else:
        call(routes.EDIT_JOB, job.id, body=JobEdit(note=text))
    exit_if_json({"note": text})
    # Not `print_line`, which adapts the commands in a text to this machine.
    click.echo(escape_controls(text or f"{label(job)} has no note."))


@click.command()
@job_argument
@click.argument("name", metavar="TAG", required=False)
@click.option("--none", "no_tag", is_flag=True, help="Allow all machines.")
@farm_options
def tag(*, job: Job, name: str | None, no_tag: bool) -> None:
    """Render JOB only on the machines with TAG.

    TAG is a name, an id or the start of an id; `flamenco-p2p tags` lists them.
    """
    if (name is None) is not no_tag:
        raise Refused("Which tag?", remedy="Give its name, or --none.")
    tag_id = "" if name is None else call_farm(find_tag_id, name)
    call(routes.SET_JOB_TAG, job.id, body=JobTagChange(id=tag_id))
    job = call_for_result(routes.FETCH_JOB, job.id, fresh=True)
    who = "All machines" if no_tag else f"Only machines with the tag {name}"
    print_line(f"{who} can work on {label(job)}.")


@click.command()
@job_argument
@node_options
def allow_cpu(*, job: Job) -> None:
    """Let machines without a suitable GPU render JOB on their CPU."""
    call(routes.ALLOW_CPU, job.id)
    print_line(f"Processors may render {label(job)}.")


@click.command()
@job_argument
@click.option("--clear", is_flag=True, help="Unblock these machines.")
@farm_options
def blocklist(*, job: Job, clear: bool) -> None:
    """List the machines that are blocked from JOB after failures or wrong pictures."""
    blocked = call(routes.FETCH_JOB_BLOCKLIST, job.id)
    if clear and blocked:
        call(routes.REMOVE_JOB_BLOCKLIST, job.id, body=blocked)
    exit_if_json(blocked)
    rows = [(short_id(one.worker_id), one.worker_name, one.task_type) for one in blocked]
    print_table(("machine", "name", "type"), rows, f"No machine is blocked from {label(job)}.")
    if clear and blocked:
        print_line("These machines are unblocked.")


@click.command()
@jobs_argument
@click.option("--for-good", is_flag=True, help="Delete permanently; works on deleted jobs, too.")
@click.option(
    "--lose-results", is_flag=True, help="With --for-good: also delete undelivered results."
)
@yes_option
@farm_options
def delete(*, jobs: tuple[str, ...], for_good: bool, lose_results: bool, yes: bool) -> None:
    """Delete JOB; finished frames are kept and still delivered.

    The job stops. `restore` brings it back; after 7 days it is deleted permanently, with its logs.
    Copies of its files stay on the machines until they need the space, or for a month.
    """
    if lose_results and not for_good:
        raise Refused("--lose-results deletes results permanently.", remedy="Add --for-good.")
    if not for_good:
        if not yes and (
            note := waiting_note(jobs_in(*call_farm(_find_jobs, jobs, FarmClient.jobs)))
        ):
            confirm(f"{note}Delete anyway?")
        _change_jobs(jobs, _calling(routes.SOFT_DELETE_JOB))
        _note_silent_machines("A machine that was cut off with an unfinished job may finish it.")
        return
    if not yes:
        confirm(_deletion_question(jobs, lose_results=lose_results))
    undelivered: dict[str, list[str]] = {}

    async def delete_permanently(farm: FarmClient, job: str) -> None:
        undelivered[job] = (await farm.call(routes.PREVIEW_DELETION, job)).undelivered
        await farm.call(routes.DELETE_JOB, job, query={"lose_results": lose_results})

    _change_jobs(jobs, delete_permanently, among=_all_jobs)
    for job, results in undelivered.items():
        if results and not lose_results:
            print_note(
                f"{short_id(job)} stays until its undelivered results have arrived: "
                f"{list_some(results)}. To lose them: flamenco-p2p delete {job} --for-good "
                f"--lose-results"
            )


def _deletion_question(jobs: tuple[str, ...], *, lose_results: bool) -> str:
    named = call_farm(_find_jobs, jobs, _all_jobs)
    selected = jobs_in(*named)
    previews = [call(routes.PREVIEW_DELETION, job.id) for job in selected if lose_results]
    lost = [path for preview in previews for path in preview.undelivered]
    with_lost = f" with undelivered results: {list_some(lost)}" if lost else ""
    names = ", ".join(map(label, named))
    return f"{waiting_note(selected)}Delete {names} permanently{with_lost}?"


@click.command()
@jobs_argument
@farm_options
def restore(*, jobs: tuple[str, ...]) -> None:
    """Restore a deleted JOB.

    `flamenco-p2p jobs --bin` lists the deleted jobs.
    """
    _change_jobs(jobs, _calling(routes.RESTORE_JOB), among=_deleted_jobs)


async def _deleted_jobs(farm: FarmClient) -> list[Job]:
    return await farm.jobs({"bin": "true"})


async def _all_jobs(farm: FarmClient) -> list[Job]:
    jobs = await farm.jobs() + await _deleted_jobs(farm)
    return sorted(jobs, key=lambda job: datetime.fromisoformat(job.created))  # for `last`


def _set_status(jobs: tuple[str, ...], status: JobStatus) -> list[Job]:
    body = JobStatusChange(status=status, reason=_REASON)
    change_set = _calling(routes.SET_STATUS_OF_SET, body)
    return _change_jobs(jobs, _calling(routes.SET_JOB_STATUS, body), change_set=change_set)


def _set_task_status(tasks: tuple[str, ...], status: TaskStatus) -> None:
    body = TaskStatusChange(status=status, reason=_REASON)
    _change_tasks(tasks, _calling(routes.SET_TASK_STATUS, body))


def _calling[B](route: Route[B, None], body: B | None = None) -> Change:
    return lambda farm, id_: farm.call(route, id_, body=body)


def _change_jobs(
    jobs: tuple[str, ...],
    change: Change,
    among: ListJobs = FarmClient.jobs,
    change_set: Change | None = None,
) -> list[Job]:
    """Change jobs; return those that are unfinished now. A refused one holds up no other.

    Without `change_set`, each job of a set gets the `change`.
    """
    changed: list[Job | ListedSet] = []
    refusals: list[str] = []

    async def change_each(farm: FarmClient) -> list[Job]:
        for found in await _find_jobs(farm, jobs, among):
            # The newest first, so that no worker moves on to a job that is deleted next.
            steps: list[tuple[Change, Job | ListedSet]] = [
                (change, job) for job in reversed(jobs_in(found))
            ]
            if change_set and isinstance(found, ListedSet):
                steps = [(change_set, found)]
            refused_before = len(refusals)
            for step, target in steps:
                try:
                    await step(farm, target.id)
                except FarmSaid as error:
                    if len(jobs) == len(steps) == 1:
                        raise
                    refusals.append(f"{label(target)}: {error}")
            if len(refusals) == refused_before:
                changed.append(found)
        return await _all_jobs(farm)

    after = {one.id: one for one in call_farm(change_each)}
    records = [after.get(job.id, {"id": job.id, "was_deleted": True}) for job in jobs_in(*changed)]
    lines = (
        _outcome_text(one, after.get(one.id)) if isinstance(one, Job) else _set_outcome(one, after)
        for one in changed
    )
    print_result({"jobs": records}, "\n".join(lines))
    warn_if_disconnected("Until then, they do not know of this change.")
    if refusals:
        raise Refused("\n".join(["Not changed:", *refusals]))
    jobs_now = [after[one.id] for one in jobs_in(*changed) if one.id in after]
    return [job for job in jobs_now if job.status not in ENDED_STATUSES]


def _set_outcome(old: ListedSet, after: dict[str, Job]) -> str:
    jobs = [after[job.id] for job in old.jobs if job.id in after]
    if all(job.delete_requested_at for job in jobs):
        return f"The {label(old)} is being deleted permanently."
    if all(job.binned_at for job in jobs):
        return f"The {label(old)} is deleted. Restore it: flamenco-p2p restore {old.id}"
    if {job.priority for job in jobs} != {job.priority for job in old.jobs}:
        return f"The {label(old)} has priority {jobs[0].priority}."
    kept = [one for one in after.values() if one.set and one.set.id == old.id and not one.binned_at]
    return f"The {label(old)} has {set_progress_text(replace(old, jobs=kept))}."


def _outcome_text(old: Job, new: Job | None) -> str:
    if new is None:
        return f"{label(old)} is deleted permanently."
    if new.delete_requested_at:
        return f"{label(new)} is being deleted permanently."
    if new.binned_at:
        return f"{label(new)} is deleted. Restore it: flamenco-p2p restore {new.id}"
    if old.binned_at:
        return f"{label(new)} is restored, and {state_phrase(new)}."
    if new.priority != old.priority:
        return f"{label(new)} has priority {new.priority} (was {old.priority})."
    if state_phrase(new) == state_phrase(old):
        return f"{label(new)} {is_or_has(state_phrase(new))}, as before."
    before = "had failed" if old.status == "failed" else f"was {state_phrase(old)}"
    return f"{label(new)} {is_or_has(state_phrase(new))} ({before})."


def _change_tasks(tasks: tuple[str, ...], change: Change) -> None:
    ids = [call_farm(find_task, text)[0].id for text in tasks]
    for task_id in ids:
        call_farm(change, task_id)
    changed = [call(routes.FETCH_TASK, one) for one in ids]
    exit_if_json({"tasks": changed})
    for task in changed:
        print_line(f"{task.name} is {task.status}.")


async def _find_jobs(
    farm: FarmClient, jobs: tuple[str, ...], among: ListJobs
) -> list[Job | ListedSet]:
    if not jobs:
        raise Refused("Which job?", remedy='Give its id, its name, or "last".')
    candidates = await among(farm)
    return [await find_job_or_set(farm, text, candidates) for text in jobs]

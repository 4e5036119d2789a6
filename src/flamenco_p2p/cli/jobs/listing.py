"""`jobs`, `tasks` and `job-types`: list them, or show the details of one."""

from collections.abc import Iterable, Iterator
from typing import Final

import click
from msgspec import UNSET, structs
from rich.text import Text

from flamenco_p2p import routes
from flamenco_p2p.cli import summary
from flamenco_p2p.cli.farm_requests import (
    call,
    call_farm,
    call_for_result,
    given,
    task_id,
)
from flamenco_p2p.cli.jobs.conditions import condition_lines
from flamenco_p2p.cli.jobs.reports import hindered_machines
from flamenco_p2p.cli.options import complete_job, complete_job_type, farm_options, job_argument
from flamenco_p2p.cli.output import (
    ago,
    duration,
    exit_if_json,
    print_line,
    print_lines,
    print_note,
)
from flamenco_p2p.cli.tables import coloured, print_table, rows_for_reader
from flamenco_p2p.cli.target import local_node_token, target_node
from flamenco_p2p.client.base_client import AnyJson, as_record
from flamenco_p2p.client.errors import optional_request
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.farm.folders import FolderContents
from flamenco_p2p.farm.ids import MAX_TASK_NUMBER, short_id
from flamenco_p2p.farm.job_reports import JobEstimate
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.library.lookup import (
    ListedSet,
    find_job_or_set,
    find_job_type,
    find_tag_id,
    fold_sets,
    jobs_in,
    title,
)
from flamenco_p2p.library.views import job_details, view_of, whole_view
from flamenco_p2p.rules.files.transfer_mode import (
    OUTPUT_PATH_SETTING,
    OUTPUTS_REFERENCE,
    local_path,
)
from flamenco_p2p.rules.frames.frame_ranges import format_frames
from flamenco_p2p.rules.frames.overrides import describe_overrides
from flamenco_p2p.rules.jobs.job_summary import RUNS_SCRIPT
from flamenco_p2p.rules.jobs.status import ENDED_STATUSES
from flamenco_p2p.wire.files.artifacts import DoubtfulFrame
from flamenco_p2p.wire.job_reports import JobDetails, JobError, JobMachineTime
from flamenco_p2p.wire.job_types import AvailableJobSetting, AvailableJobType
from flamenco_p2p.wire.jobs import Job

_ORDERS: Final = ("oldest", "newest", "priority")
_WITHOUT_MACHINE: Final = (TaskStatus.QUEUED, TaskStatus.PAUSED)  # they name their last one
_COLUMNS: Final = ("job", "name", "status", "progress", "priority", "type", "changed")


class JobReport(JobDetails, frozen=True, kw_only=True):
    """What `jobs JOB` prints. `output`: the path of the frames; "" if it is unknown here."""

    output: str
    lost_results: str
    folder: FolderContents
    delivery_trouble: str
    errors: list[JobError]
    machine_time: JobMachineTime
    doubtful_frames: list[DoubtfulFrame]


@click.command()
@click.argument("job", required=False, shell_complete=complete_job)
@click.option("--status", metavar="STATUS,…", help="Show only jobs in one of these states.")
@click.option("--tag", metavar="TAG", help="Show only jobs for machines with this tag.")
@click.option("--type", metavar="TYPE", help="Show only jobs of this type.")
@click.option(
    "--bin", "deleted", is_flag=True, help="Show deleted jobs; `restore` brings them back."
)
@click.option(
    "--search",
    metavar="TEXT",
    help="Show only jobs with this text in their name, submitter, comment, note or metadata.",
)
@click.option("--order", type=click.Choice(_ORDERS), help="Jobs to show first. Default: oldest.")
@click.option("--limit", type=click.IntRange(1, 10_000), metavar="N", help="Show at most N jobs.")
@farm_options
def jobs(*, job: str | None, tag: str | None, deleted: bool, **filters: str | int | None) -> None:
    """List all jobs, newest last; or show the details of JOB.

    JOB is a name, an id or the start of an id, or "last" for the newest job. A set of jobs has one
    line; give it as JOB to list them.
    """
    if job is not None:
        _print_details(job)
        return
    query = given(filters)
    if wanted := summary.StateFilter(str(filters["status"])) if filters["status"] else None:
        query["status"] = wanted.statuses
    limit = None if wanted is None or wanted.is_exact else int(query.pop("limit", 0)) or None
    if deleted:
        query["bin"] = "true"
    if tag is not None:
        query["tag"] = call_farm(find_tag_id, tag)
    found = call_farm(FarmClient.jobs, query)
    listed = [*filter(wanted.fits, found)][:limit] if wanted else found
    exit_if_json({"jobs": listed})
    is_filtered = bool(query.keys() - {"order"})  # a part of a set does not stand for it
    rows = [_row(one) for one in (listed if is_filtered else fold_sets(listed))]
    no_jobs = "There are no jobs. Submit one: flamenco-p2p submit FILE.blend"
    print_table(_COLUMNS, rows, "There are no such jobs." if query else no_jobs)


def _row(listed: Job | ListedSet) -> tuple[str | Text, ...]:
    members = jobs_in(listed)
    view = view_of(listed)
    state = summary.state_text(listed) if isinstance(listed, Job) else view.state
    return (
        short_id(listed.id), title(listed), coloured(state), view.progress,
        str(max(job.priority for job in members)), members[0].type,
        ago(max(job.updated for job in members)),
    )  # fmt: skip


def _print_set(whole: ListedSet) -> None:
    exit_if_json({"jobs": call_farm(FarmClient.jobs, {"set": whole.id})})
    print_line(f"The {summary.label(whole)} has {summary.set_progress_text(whole)}.")
    print_table(_COLUMNS, [_row(job) for job in whole.jobs], "")
    print_lines(*summary.notice_lines(whole.id, call_farm(whole_view, whole)))


async def _collect_report(farm: FarmClient, job_id: str, token: str) -> JobReport:
    job = await job_details(farm, job_id)
    files = await farm.job_files(job.id, token)
    settings = as_record(job.settings, AnyJson)
    path = str(settings.get("video_folder") or settings.get(OUTPUT_PATH_SETTING) or "")
    path = files.scripted_folder or local_path(path, files.folder or "")
    has_errors = job.summary.failures or (job.eta and job.eta.is_failing)
    lost, folder = "", FolderContents()
    if job.status in ENDED_STATUSES:
        folder = await summary.folder_of(farm, job.id)
    if job.status == "completed" and files.folder:
        with optional_request("The results in the job's folder were not checked.", print_note):
            lost = (await farm.call(routes.FETCH_JOB_CHANGES, job.id)).lost_results
    return JobReport(
        **structs.asdict(job),
        lost_results=f"In its folder, {lost}." if lost else "",
        folder=folder,
        output="" if path.startswith(OUTPUTS_REFERENCE) else path,
        delivery_trouble=files.delivery_trouble(job.id, is_done=job.status == "completed"),
        errors=(await farm.call(routes.FETCH_JOB_ERRORS, job.id)).errors if has_errors else [],
        machine_time=await farm.call(routes.FETCH_MACHINE_TIME, job.id),
        doubtful_frames=(await farm.call(routes.FETCH_DOUBTFUL_FRAMES, job.id)).frames,
    )


def _print_details(text: str) -> None:
    if isinstance(found := call_farm(find_job_or_set, text), ListedSet):
        _print_set(found)
        return
    token = local_node_token(target_node()) or ""
    job = call_farm(_collect_report, found.id, token)
    exit_if_json(job)
    print_lines(*detail_lines(job), *condition_lines(job))
    print_lines(*summary.notice_lines(job.id, view_of(job)))
    print_lines(*summary.folder_lines(job.folder))
    print_lines(*doubtful_frame_lines(job.doubtful_frames), *machine_time_lines(job.machine_time))
    is_idle = not job.at_work and job.summary.state != "rendering"
    if job.status not in ("completed", "canceled", "failed") and is_idle:
        print_note(f"To see why it waits: flamenco-p2p why {short_id(job.id)}")


def _output_line(job: JobReport, output: str) -> str:
    if job.type == RUNS_SCRIPT:
        return f"Files: {output.removesuffix('######')}"
    is_video = as_record(job.settings, AnyJson).get("video_folder")
    return f"{'Folder of the video' if is_video else 'Frames'}: {output}"


def detail_lines(job: JobReport) -> Iterator[str]:
    activity = "" if job.status == "failed" and job.summary.state else summary.activity_text(job)
    state, progress = summary.state_text(job), view_of(job).progress
    yield f"{summary.label(job)}, {state}, {progress}. {activity}".rstrip()
    if job.summary.noun not in ("frame", "image"):  # the slices of a whole image render nothing
        counted = ", ".join(f"{number} {status}" for status, number in job.tasks.items())
        yield f"Tasks: {counted or 'none'}."
    yield from _work_lines(job)
    deadline = job.summary.deadline
    if job.eta and not (deadline and deadline.state.needs_attention):  # its sentence has the time
        yield _estimate_text(job.eta)
    if job.blocklist:
        blocked = [f"{one.worker_name} ({one.task_type})" for one in job.blocklist]
        yield f"Blocked after failures or wrong pictures: {', '.join(blocked)}."
    yield f"Type {job.type}, priority {job.priority}{_blender_requirement(job)}."
    if job.output:
        yield _output_line(job, job.output)
    if overrides := job.overrides:
        yield f"Overrides: {describe_overrides(overrides)}"
    if who := job.submitter:
        yield f"Submitted by {who} {ago(job.created)}."
    if comment := job.comment:
        yield f"Comment: {comment}"
    if job.note:
        yield f"Job note: {job.note}"


def _work_lines(job: JobReport) -> Iterator[str]:
    if job.at_work:
        kind = "Machines that check frames" if job.status == "completed" else "Active machines"
        yield f"{kind}: {', '.join(worker.name for worker in job.at_work)}."
    if job.frame:
        left = f", {duration(job.frame.left_s)} left" if job.frame.left_s else ""
        yield f"Blender last reported {int(100 * job.frame.done)} % of the present frame{left}."


def doubtful_frame_lines(frames: Iterable[DoubtfulFrame]) -> Iterator[str]:
    by_fault: dict[str, list[int]] = {}
    for one in frames:
        by_fault.setdefault(one.fault, []).append(one.frame)
    if by_fault:
        described = (
            f"frame{'s' * (len(some) > 1)} {format_frames(some)} ({fault})"
            for fault, some in by_fault.items()
        )
        yield f"Suspicious: {', '.join(described)}."


def machine_time_lines(time: JobMachineTime) -> Iterator[str]:
    if not time.seconds:
        return
    share = f", {time.summary}" if time.summary else ""
    yield f"Machine time {duration(time.seconds)}{share}."
    if time.advice:
        yield time.advice


def _estimate_text(eta: JobEstimate) -> str:
    if eta.earliest_s is None or eta.latest_s is None:
        return f"The time left cannot be estimated: {eta.why}"
    span = f"between {duration(eta.earliest_s)} and {duration(eta.latest_s)}"
    if eta.likely_s is None:
        return f"Estimated time left: {span}, as a rough guess."
    return f"Estimated time left: {duration(eta.likely_s)} ({span})."


def _blender_requirement(job: Job) -> str:
    if not (blender := job.blender):
        return ""
    if blender.chosen:
        return f", Blender {blender.chosen}"
    return f", Blender {blender.version}{' or newer' if blender.newer_allowed else ''}"


@click.command()
@job_argument
@click.option(
    "--status", "statuses", multiple=True, type=click.Choice([str(one) for one in TaskStatus]),
    help="Only tasks with this status; may be repeated.",
)  # fmt: skip
@click.option(
    "--after", type=click.IntRange(0, MAX_TASK_NUMBER), default=0, metavar="NUMBER",
    help="Only tasks after the one with this number.",
)  # fmt: skip
@farm_options
def tasks(*, job: Job, statuses: tuple[str, ...], after: int) -> None:
    """List the tasks of JOB.

    JOB is a name, an id or the start of an id, or "last" for the newest job. A terminal gets the
    first 500 tasks; a pipe, a file and --json get all.
    """
    limit = rows_for_reader()
    query: dict[str, str | int] = {
        "status": ",".join(statuses),
        "after": task_id(job.id, after),
        "limit": "" if limit is None else limit + 1,
    }
    job_tasks = call(routes.FETCH_JOB_TASKS, job.id, query=query).tasks
    exit_if_json({"tasks": job_tasks})
    why = call_farm(summary.why_waiting, job.id) if job.status == "queued" else ""
    activity = why or summary.activity_text(job)
    print_line(f"{title(job)}, {summary.state_text(job)}. {activity}".rstrip())
    rows = [
        (
            str(task.index_in_job),
            task.name,
            coloured(task.status),
            f"{task.steps_completed}/{task.steps_total}",
            "" if task.status in _WITHOUT_MACHINE else task.worker.name,
            ago(task.updated),
        )
        for task in job_tasks[:limit]
    ]
    columns = ("no", "task", "status", "steps", "machine", "changed")
    print_table(columns, rows, f"The job has no {'such ' if statuses or after else ''}tasks.")
    print_lines(*hindered_machines(one.worker.id for one in job_tasks if one.status == "active"))
    if len(job_tasks) > len(rows):
        print_note(f"There are more tasks. Add --after {rows[-1][0]} or --status, or use a pipe.")


@click.command()
@click.argument("name", required=False, shell_complete=complete_job_type)
@farm_options
def job_types(*, name: str | None) -> None:
    """List the job types, or the settings of the job type NAME."""
    if name is None:
        known = as_record(call_for_result(routes.GET_JOB_TYPES).job_types, list[AvailableJobType])
        rows = [(one.name, one.label, one.description or "") for one in known]
        print_table(("name", "label", "description"), rows, "The farm has no job types.")
        return
    # Asked twice: the first request explains an unknown name, the second has the script's own JSON.
    job_type = call_for_result(routes.GET_JOB_TYPE, call_farm(find_job_type, name).name)
    print_line(f"{job_type.label}. {job_type.description or ''}".rstrip())
    settings = [_setting_row(one) for one in job_type.settings]
    print_table(("setting", "type", "default", "description"), settings, "It has no settings.")


def _setting_row(setting: AvailableJobSetting) -> tuple[str, str, str, str]:
    default = "required" if setting.required else ""
    if setting.eval:
        default = "from the scene"
    elif (value := setting.default) not in (None, UNSET):
        default = str(value).lower() if isinstance(value, bool) else str(value)
    kind = " | ".join(setting.choices or [setting.type])
    return setting.key, kind, default, setting.description or ""

"""`jobs`, `tasks` and `job-types`: list them, or show the details of one."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any, Final

import click

from flamenco_p2p.cli.farm_requests import (
    AnyJson,
    call_farm,
    complete_job,
    complete_job_type,
    farm_options,
    find_job,
    find_tag,
    label,
    task_id,
    title,
)
from flamenco_p2p.cli.jobs.conditions import condition_lines
from flamenco_p2p.cli.output import ago, duration, print_json, print_line, print_note, short_id
from flamenco_p2p.cli.summary import (
    StateFilter,
    activity_text,
    failure_lines,
    progress_text,
    speed_up_lines,
    state_text,
    why_waiting,
)
from flamenco_p2p.cli.tables import coloured, print_table, rows_for_reader
from flamenco_p2p.cli.target import local_node_token, target_node
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.farm.ids import MAX_TASK_NUMBER
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.library.job_builder import find_job_type
from flamenco_p2p.rules.files.placement import delivery_trouble
from flamenco_p2p.rules.files.transfer_mode import (
    OUTPUT_PATH_SETTING,
    OUTPUTS_REFERENCE,
    local_path,
)
from flamenco_p2p.rules.frames.frame_ranges import format_frames
from flamenco_p2p.rules.frames.overrides import describe_overrides
from flamenco_p2p.rules.jobs.repairs import first_sentence

_ORDERS: Final = ("oldest", "newest", "priority")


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
    help="Show only jobs with this text in their name, submitter or metadata.",
)
@click.option("--order", type=click.Choice(_ORDERS), help="Jobs to show first. Default: oldest.")
@click.option("--limit", type=click.IntRange(1, 10_000), metavar="N", help="Show at most N jobs.")
@farm_options
def jobs(
    *, job: str | None, tag: str | None, deleted: bool, as_json: bool, **filters: str | int | None
) -> None:
    """List all jobs, newest last; or show the details of JOB.

    JOB is a name, an id or its beginning, or "last" for the newest job.
    """
    if job is not None:
        _print_details(job, as_json=as_json)
        return
    query = {name: value for name, value in filters.items() if value is not None}
    wanted = StateFilter(str(filters["status"])) if filters["status"] else None
    if wanted is not None:
        query["status"] = wanted.statuses
    limit = None if wanted is None or wanted.is_exact else int(query.pop("limit", 0)) or None
    if deleted:
        query["bin"] = "true"
    if tag is not None:
        query["tag"] = call_farm(find_tag, tag)["id"]
    found = call_farm(FarmClient.jobs, query)
    matches = [job for job in found if wanted is None or wanted.fits(job)][:limit]
    if as_json:
        print_json({"jobs": matches})
        return
    rows = [
        (
            short_id(job["id"]),
            title(job),
            coloured(state_text(job)),
            progress_text(job),
            str(job["priority"]),
            job["type"],
            ago(job["updated"]),
        )
        for job in matches
    ]
    columns = ("job", "name", "status", "progress", "priority", "type", "changed")
    no_jobs = "There are no jobs. Submit one: flamenco-p2p submit FILE.blend"
    print_table(columns, rows, "There are no such jobs." if query else no_jobs)


def _print_details(text: str, *, as_json: bool) -> None:
    token = local_node_token(target_node()) or ""

    async def request(farm: FarmClient) -> AnyJson:
        job = await farm.job_details((await find_job(farm, text))["id"])
        files = await farm.job_files(job["id"], token)
        has_errors = job.get("summary", {}).get("failures") or _is_failing(job)
        errors = await farm.job_errors(job["id"]) if has_errors else {}
        return job | {
            "output": files.get("scripted_folder") or output_path(job, files.get("folder", "")),
            "delivery_trouble": delivery_trouble(files, is_done=job["status"] == "completed"),
            "errors": errors.get("errors", []),
            "machine_time": await farm.machine_time(job["id"]),
            "doubtful_frames": await farm.doubtful_frames(job["id"]),
        }

    job = call_farm(request)
    if as_json:
        print_json(job)
        return
    for line in (
        *detail_lines(job),
        *filter(None, [job["delivery_trouble"]]),
        *failure_lines(job, job["errors"]),
        *_retry_lines(job),
        *condition_lines(job),
        *doubtful_frame_lines(job["doubtful_frames"]),
        *machine_time_lines(job["machine_time"]),
        *speed_up_lines(job),
    ):
        print_line(line)
    if job["status"] not in ("completed", "canceled", "failed") and not job["at_work"]:
        print_note(f"To see why it waits: flamenco-p2p why {short_id(job['id'])}")


def _is_failing(job: AnyJson) -> bool:
    return bool(job.get("eta", {}).get("is_failing"))


def _retry_lines(job: AnyJson) -> Iterator[str]:
    """Yield the errors of frames that are still being tried."""
    for error in job["errors"] if _is_failing(job) else ():
        if not error.get("failure") and not error.get("is_consequence"):
            yield f"Being tried again after: {first_sentence(error['example']['message'])}"


def output_path(job: AnyJson, folder: str) -> str:
    """Return the full path of a job's frames; "" if only another machine knows it.

    `folder`: the job's output folder on this machine, if it is here.
    """
    settings = job["settings"]
    path = str(settings.get("video_folder") or settings.get(OUTPUT_PATH_SETTING) or "")
    known = local_path(path, folder)
    return "" if known.startswith(OUTPUTS_REFERENCE) else known


def detail_lines(job: AnyJson) -> Iterator[str]:
    """Yield the details of a job as lines."""
    activity = "" if job["status"] == "failed" and "summary" in job else activity_text(job)
    yield f"{label(job)}, {state_text(job)}, {progress_text(job)}. {activity}".rstrip()
    if job.get("summary", {}).get("noun") != "frame":
        counted = ", ".join(f"{number} {status}" for status, number in job["tasks"].items())
        yield f"Tasks: {counted or 'none'}."
    if job["at_work"]:
        yield f"Active machines: {', '.join(worker['name'] for worker in job['at_work'])}."
    if "eta" in job:
        yield _estimate_text(job["eta"])
    if job["blocklist"]:
        blocked = [f"{one['worker_name']} ({one['task_type']})" for one in job["blocklist"]]
        yield f"Blocked after failing too often: {', '.join(blocked)}."
    yield f"Type {job['type']}, priority {job['priority']}{_blender_requirement(job)}."
    if output := job.get("output"):
        yield f"Video in: {output}" if job["settings"].get("video_folder") else f"Frames: {output}"
    if overrides := job.get("overrides"):
        yield f"Overrides: {describe_overrides(overrides)}"
    if who := job.get("submitter", ""):
        yield f"Submitted by {who} {ago(job['created'])}."
    yield from (f"Warning: {warning}" for warning in job.get("warnings", ()))
    yield from (f"Note: {remark}" for remark in job.get("remarks", ()))
    if comment := job.get("comment", ""):
        yield f"Comment: {comment}"


def doubtful_frame_lines(frames: Iterable[AnyJson]) -> Iterator[str]:
    """Yield which frames look wrong, and why."""
    by_fault: dict[str, list[int]] = {}
    for one in frames:
        by_fault.setdefault(one["fault"], []).append(one["frame"])
    if by_fault:
        described = (f"{format_frames(some)} ({fault})" for fault, some in by_fault.items())
        yield f"Suspicious frames: {', '.join(described)}."


def machine_time_lines(time: AnyJson) -> Iterator[str]:
    """Yield how long machines worked on a job, and how much of that was rendering."""
    if not time["seconds"]:
        return
    summary = f", {time['summary']}" if "summary" in time else ""
    yield f"Machine time {duration(time['seconds'])}{summary}."
    if "advice" in time:
        yield time["advice"]


def _estimate_text(eta: AnyJson) -> str:
    if "likely_s" not in eta and "latest_s" in eta:
        earliest, latest = duration(eta["earliest_s"]), duration(eta["latest_s"])
        return f"Estimated time left: between {earliest} and {latest}. {eta['why']}"
    if "likely_s" not in eta:
        return f"The time left cannot be estimated: {eta['why']}"
    likely, earliest, latest = (
        duration(eta[f"{which}_s"]) for which in ("likely", "earliest", "latest")
    )
    return f"Estimated time left: {likely} (between {earliest} and {latest})."


def _blender_requirement(job: AnyJson) -> str:
    if (blender := job.get("blender")) is None:
        return ""
    if "chosen" in blender:
        return f", Blender {blender['chosen']}"
    return f", Blender {blender['version']}{' or newer' if blender['newer_allowed'] else ''}"


# --- `flamenco-p2p tasks`: lists the tasks of a job.


@click.command()
@click.argument("job", shell_complete=complete_job)
@click.option(
    "--status", "statuses", multiple=True, type=click.Choice([str(one) for one in TaskStatus]),
    help="Only tasks with this status; may be repeated.",
)  # fmt: skip
@click.option(
    "--after", type=click.IntRange(0, MAX_TASK_NUMBER), default=0, metavar="NUMBER",
    help="Only tasks after the one with this number.",
)  # fmt: skip
@farm_options
def tasks(*, job: str, statuses: tuple[str, ...], after: int, as_json: bool) -> None:
    """List the tasks of JOB.

    JOB is a name, an id or its beginning, or "last" for the newest job. A terminal gets the first
    500 tasks; a pipe, a file and --json get all.
    """
    limit = None if as_json else rows_for_reader()
    job_data = call_farm(find_job, job)
    query: dict[str, str | int] = {
        "status": ",".join(statuses),
        "after": task_id(job_data["id"], after),
        "limit": "" if limit is None else limit + 1,
    }
    job_tasks = call_farm(FarmClient.job_tasks, job_data["id"], query)
    if as_json:
        print_json({"tasks": job_tasks})
        return
    why = call_farm(why_waiting, job_data["id"]) if job_data["status"] == "queued" else ""
    print_line(
        f"{title(job_data)}, {state_text(job_data)}. {why or activity_text(job_data)}".rstrip()
    )
    rows = [
        (
            str(task["index_in_job"]),
            task["name"],
            coloured(task["status"]),
            f"{task['steps_completed']}/{task['steps_total']}",
            task["worker"]["name"],
            ago(task["updated"]),
        )
        for task in job_tasks[:limit]
    ]
    columns = ("no", "task", "status", "steps", "machine", "changed")
    print_table(columns, rows, f"The job has no {'such ' if statuses or after else ''}tasks.")
    if len(job_tasks) > len(rows):
        print_note(f"There are more tasks. Add --after {rows[-1][0]} or --status, or use a pipe.")


# --- `flamenco-p2p job-types`: lists the job types and their settings.


@click.command("job-types")
@click.argument("name", required=False, shell_complete=complete_job_type)
@farm_options
def job_types(*, name: str | None, as_json: bool) -> None:
    """List the job types, or the settings of the job type NAME."""
    if name is None:
        all_types = call_farm(FarmClient.job_types)
        if as_json:
            print_json({"job_types": all_types})
            return
        rows = [(one["name"], one["label"], one.get("description", "")) for one in all_types]
        print_table(("name", "label", "description"), rows, "The farm has no job types.")
        return
    job_type = call_farm(find_job_type, name)
    if as_json:
        print_json(job_type)
        return
    print_line(f"{job_type['label']}. {job_type.get('description', '')}".rstrip())
    settings = [_setting_row(one) for one in job_type.get("settings") or ()]
    print_table(("setting", "type", "default", "description"), settings, "It has no settings.")


def _setting_row(setting: AnyJson) -> tuple[str, str, str, str]:
    kind = " | ".join(setting["choices"]) if setting.get("choices") else setting["type"]
    return setting["key"], kind, _default_text(setting), setting.get("description", "")


def _default_text(setting: AnyJson) -> str:
    if setting.get("eval"):
        return "from the scene"
    default: Any = setting.get("default")
    if default is not None:
        return str(default).lower() if isinstance(default, bool) else str(default)
    return "required" if setting.get("required") else ""

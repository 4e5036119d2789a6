"""Commands that show what happens in the farm, and what goes wrong with jobs."""

import re
from collections.abc import Iterable
from typing import Final

import click

from flamenco_p2p import routes
from flamenco_p2p.cli.farm_requests import (
    call,
    call_farm,
    call_for_result,
    find_task,
    warn_if_disconnected,
)
from flamenco_p2p.cli.jobs.frame_inputs import print_explanation, print_inputs
from flamenco_p2p.cli.options import complete_job, farm_options
from flamenco_p2p.cli.output import ago, duration, print_line, print_lines, print_note, wants_json
from flamenco_p2p.cli.summary import (
    command_line,
    label,
    notice_lines,
    presence_line,
    state_of,
    state_phrase,
)
from flamenco_p2p.cli.tables import coloured, print_table
from flamenco_p2p.client.errors import optional_request
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.jobs.progress import state_rank
from flamenco_p2p.common.text import is_or_has
from flamenco_p2p.farm.ids import short_id
from flamenco_p2p.farm.job_reports import Repair
from flamenco_p2p.farm.job_views import Topic
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.library.lookup import NoMatch, find_job, find_job_or_set, jobs_in
from flamenco_p2p.library.views import view_of, whole_view
from flamenco_p2p.rules.jobs.status import SCHEDULABLE
from flamenco_p2p.wire.job_reports import JobError, WaitingReason
from flamenco_p2p.wire.jobs import Job

_LACKS_PROGRAM: Final = ("no-type", "no-blender", "no-device")
_REQUEUE_NOTE: Final = re.compile(r"^\S+ completed → \S+: (.+)", re.MULTILINE)
_PROBLEMS: Final = (Topic.FAILURE, Topic.DELIVERY, Topic.REMARK, Topic.SUBMISSION)


@click.command()
@click.argument("what", metavar="JOB|TASK", shell_complete=complete_job)
@click.option(
    "--frame",
    type=click.IntRange(-(2**31), 2**31 - 1),
    metavar="N",
    help="Show what differs in frame N from the version before. Blender opens both for that.",
)
@click.option(
    "--inputs", is_flag=True, help="With --frame: list all that Blender gets for it, for `diff`."
)
@farm_options
def why(*, what: str, frame: int | None, inputs: bool) -> None:
    """Explain why a job is waiting, or why a frame was rendered again.

    A waiting job gets a reason for each machine. TASK is JOB/NUMBER, JOB/NAME, an id or the start
    of an id. Use --frame on the machine that submitted the job.
    """
    if frame is not None:
        (print_inputs if inputs else print_explanation)(what, frame)
    elif inputs:
        raise Refused("--inputs needs a frame.", remedy="Add --frame and its number.")
    else:
        _explain_waiting(what)


def _explain_waiting(what: str) -> None:
    try:
        jobs = jobs_in(call_farm(find_job_or_set, what))
    except NoMatch as no_job:
        try:
            task, job = call_farm(find_task, what)
        except NoMatch:
            if "/" in what:
                raise
            raise no_job from None
        answer = call_for_result(routes.EXPLAIN_WAITING_TASK, task.id)
        headline, notes = f"{task.name} of {label(job)} {is_or_has(answer.status)}.", []
        with optional_request("Its log cannot be read.", print_note):
            notes = [call_farm(_why_repeated, task.id)]
    else:
        job = _leading(jobs)
        answer = call_for_result(routes.EXPLAIN_WAITING_JOB, job.id)
        if answer.status != job.status:  # it has changed in between
            job = call(routes.FETCH_JOB, job.id)
        headline = f"{label(job)} {is_or_has(state_phrase(job))}."
        notes = _further_causes(job, answer.reasons)
    cluster = call(routes.GET_CLUSTER)
    print_lines(
        cluster.obstacle.details if cluster.obstacle else "", cluster.disconnected, headline
    )
    listed = set()
    for reason in answer.reasons:
        print_line(f"{reason.sentence} {reason.remedy or ''}".rstrip())
        for worker in reason.workers:
            # Several reasons name the machines that work on the job, each in its own words.
            fact = (worker.id, "" if worker.code == "running" else worker.sentence)
            if fact in listed:
                continue
            listed.add(fact)
            if (reason.code, worker.code) != ("running", "offline"):  # its sentence says so
                print_line(f"  {worker.name}: {worker.sentence}")
    print_lines(*notes)


async def _why_repeated(farm: FarmClient, task: str) -> str:
    """Return why a completed task was last requeued, which only its log keeps; "" if it was not."""
    if (info := await farm.call(routes.FETCH_TASK_LOG_INFO, task)) is None:
        return ""
    log = b"".join([chunk async for chunk in farm.download(info.url)])
    found = _REQUEUE_NOTE.findall(log.decode(errors="replace"))
    return f"{found[-1].rstrip('.')}." if found else ""


def _leading(jobs: list[Job]) -> Job:
    """Return the first job whose state is that of the whole set."""
    return min(
        jobs, key=lambda one: (state_rank(one.summary.state), state_rank(view_of(one).state))
    )


def _further_causes(job: Job, reasons: list[WaitingReason]) -> list[str]:
    """Return why results are not delivered, why machines lack a program, or the next command."""
    if job.status == "completed":
        return notice_lines(job.id, call_farm(whole_view, job), Topic.DELIVERY)
    if any(one.code in _LACKS_PROGRAM for one in reasons):
        with optional_request("It is unknown why the machines lack the program.", print_note):
            machines = call(routes.FETCH_UPDATE).machines
            said = " ".join(worker.sentence for one in reasons for worker in one.workers)
            return [note for one in machines for note in one.notes if note not in said]
    view = view_of(job)
    command = [command_line(job.id, view.action)] if view.action else []
    return [*notice_lines(job.id, view, Topic.DELIVERY), *command]


@click.command()
@click.argument("name", metavar="JOB", shell_complete=complete_job)
@farm_options
def errors(*, name: str) -> None:
    """List the errors of JOB, causes first."""
    found = call_farm(find_job_or_set, name)
    jobs = jobs_in(found)
    failed = [one for one in jobs if _has_errors(one)] if jobs[1:] else []
    job = _leading(failed or jobs)
    if failed and not wants_json():
        print_line(f"Errors occurred in {len(failed)} of {len(jobs)} jobs. In {label(job)}:")
    answer = call_for_result(routes.FETCH_JOB_ERRORS, job.id)
    if not answer.errors:
        lines = notice_lines(found.id, call_farm(whole_view, found), *_PROBLEMS)
        print_line(f"There are no errors in {label(found)}{', but:' if lines else '.'}")
        print_lines(*(f"  {line}" for line in lines))
    for error in answer.errors:
        workers = ", ".join(f"{one.name} ({one.count})" for one in error.workers)
        times = "Once" if error.count == 1 else f"{error.count} times"
        text = error.failure or error.text or error.example.message
        print_line(text or "No message.")
        parts = f", in {error.tasks:,} parts of the job" if error.tasks > 1 else ""
        print_line(f"  {times} on {workers}{parts}; last {ago(error.last)}")
        repair = error.repair if error.repair == offered_repair(job, answer.errors) else None
        if error.remedy and not (repair and repair.replaces_remedy):
            print_line(f"  {error.remedy}")
        if repair:
            print_line(f"  {repair.label}: flamenco-p2p repair {short_id(job.id)}")
        print_line(f"  flamenco-p2p attempts {error.example.task_id}")


def offered_repair(job: Job, errors: Iterable[JobError]) -> Repair | None:
    """Return what `repair` does: a job that goes on has repairs only for its single errors."""
    if job.summary.repair or job.status not in (*SCHEDULABLE, JobStatus.FAILED):
        return job.summary.repair  # a repair would resume it
    return next(filter(None, (one.repair for one in errors)), None)


def _has_errors(job: Job) -> bool:
    return bool(call(routes.FETCH_JOB_ERRORS, job.id).errors)


@click.command()
@farm_options
def running() -> None:
    """List what each machine is working on; stuck tasks come first.

    `flamenco-p2p requeue --elsewhere --task TASK` gives a task to another machine.
    """
    rows = [
        (
            one.worker_name,
            f"{one.job_name}/{one.name}",
            duration(one.ran_s),
            duration(one.usual_s) if one.usual_s else "",
            duration(one.silent_s),
            one.stuck
            or (one.compiles and f"compiles {one.compiles}")
            or ("evaluates earlier frames first" if one.is_evaluating else ""),
        )
        for one in call_for_result(routes.FETCH_RUNNING).tasks
    ]
    warn_if_disconnected("It does not know what they work on.")
    columns = ("machine", "works on", "time", "usual per frame", "silent", "")
    workers = call(routes.FETCH_WORKERS, query={"search": ""}).workers
    has_silent = any(state_of(one) == "not responding" for one in workers)
    print_table(columns, rows, f"Nothing is running{' on machines that respond' * has_silent}.")
    gone = (one for one in workers if state_of(one) in ("not responding", "off"))
    print_lines(*(presence_line(one) for one in gone if one.status == "awake"))


def hindered_machines(ids: Iterable[str]) -> list[str]:
    """Return why these machines do not go on with the work that they have."""
    wanted = set(ids)
    workers = call(routes.FETCH_WORKERS, query={"search": ""}).workers if wanted else ()
    return [presence_line(one) for one in workers if one.id in wanted]


@click.command()
@click.argument("task", shell_complete=complete_job)
@farm_options
def attempts(*, task: str) -> None:
    """List the attempts at TASK, with machine, time and outcome.

    A second attempt at a slow or suspicious frame is listed only if its result is used.
    `flamenco-p2p log TASK --attempt N` shows the log of one attempt.
    """
    found, _ = call_farm(find_task, task)
    tries = call_for_result(routes.FETCH_TASK_ATTEMPTS, found.id).attempts
    print_line(f"{found.name}, {found.status}.")
    rows = [
        (
            str(number),
            one.worker.name,
            coloured(one.outcome),
            duration(one.seconds),
            ago(one.started),
            one.message,
        )
        for number, one in enumerate(tries, start=1)
    ]
    columns = ("no", "machine", "outcome", "took", "started", "message")
    print_table(columns, rows, "There are no attempts yet.")
    if found.status == "active" and tries:
        print_lines(*hindered_machines([tries[-1].worker.id]))


@click.command()
@click.argument("job", required=False, shell_complete=complete_job)
@click.option(
    "--who", metavar="TEXT", help="Show only users and machines with this text in their name."
)
@click.option(
    "--topic", type=click.Choice(("jobs", "machines", "settings")), help="Show only this topic."
)
@click.option("--search", metavar="TEXT", help="Show only entries with this text.")
@click.option(
    "--since", metavar="TIME", help="Show only entries since TIME, such as 2026-02-03T16:40."
)
@click.option("--until", metavar="TIME", help="Show only entries until TIME.")
@click.option(
    "--limit",
    type=click.IntRange(1, 10_000),
    default=50,
    show_default=True,
    help="Number of entries.",
)
@farm_options
def journal(*, job: str | None, **filters: str | int | None) -> None:
    """Show who did what in the farm, or to JOB; newest first."""
    about = None if job is None else call_farm(find_job, job).id
    entries = call_for_result(routes.FETCH_JOURNAL, query=filters | {"about": about}).lines
    rows = [(ago(line.time), line.who, line.what) for line in entries]
    print_table(("when", "who", "what"), rows, "There are no entries.")

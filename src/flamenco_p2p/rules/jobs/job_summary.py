"""Say how far jobs are, in the same words on the page, in the terminal and in Blender."""

import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Final

from flamenco_p2p.common.notices import Notice, causes
from flamenco_p2p.common.notices.warnings import PROCESSOR_DENOISES
from flamenco_p2p.common.text import end_sentence
from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.ids import WorkerId
from flamenco_p2p.farm.job_reports import JobGroup, JobState, JobSummary
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.rules.errors import needs_new_file, remedy_for
from flamenco_p2p.rules.frames.frame_ranges import format_frames
from flamenco_p2p.rules.jobs.progress import is_in_test, job_progress
from flamenco_p2p.rules.jobs.repairs import (
    Obstacle,
    first_sentence,
    is_copy_settled,
    repair_of_failure,
)
from flamenco_p2p.rules.jobs.status import ENDED_STATUSES, SCHEDULABLE

_STATES: Final = {
    JobStatus.UNDER_CONSTRUCTION: JobState.SUBMITTING,
    JobStatus.PAUSE_REQUESTED: JobState.PAUSING,
    JobStatus.PAUSED: JobState.PAUSED,
    JobStatus.COMPLETED: JobState.DONE,
    JobStatus.FAILED: JobState.FAILED,
    JobStatus.CANCEL_REQUESTED: JobState.CANCELING,
    JobStatus.CANCELED: JobState.CANCELED,
}
RUNS_SCRIPT: Final = "run-script"
_NUMBERS: Final = ("no", "one", "two", "three", "four", "five", "six", "seven", "eight", "nine")

MAX_GROUPS: Final = 40
_NUMBERS_IN_NAME: Final = re.compile(r"\d+(?:[-.,_ ]+\d+)*")


def job_summary(job: Job, machines: int, obstacle: Obstacle | None = None) -> JobSummary:
    """Return how far a job is, and why it has failed or cannot go on.

    `machines` is how many machines work on the job. `obstacle` says why no machine can.
    """
    done, total, noun, failed, failures = job_progress(job)
    if job.status in ENDED_STATUSES:
        machines = 0  # A worker still counts as working for a moment after its last task.
    is_stopped = was_stopped(job)
    error = job.error or Notice()
    # `job.error` may be left over from an earlier failure, so it only counts in these two cases.
    has_failed = is_stopped or job.cause is Cause.FAILED_TASK
    is_final = has_failed and job.spec.checkout is not None and needs_new_file(error)
    failure, repair = ("", None) if obstacle is None else obstacle
    if job.error and has_failed:
        failure, repair = end_sentence(first_sentence(error)), repair_of_failure(error, job)
    remedy = remedy_for(error) if is_stopped and not is_copy_settled(error, job) else ""
    offers = sum(one.code == PROCESSOR_DENOISES for one in job.warnings)
    return JobSummary(
        state=job_state(job, machines), done=done, total=total, noun=noun, machines=machines,
        failures=failures, failed_frames=failed if noun == "frame" else 0,
        reason=f"{stop_text(job)} {remedy}".strip() if is_stopped else "",
        can_retry=(is_stopped or job.tally.failed > 0) and not is_final,
        failure=failure, repair=repair, warnings=len(job.spec.warnings) - offers,
        is_test=is_in_test(job),
        needs_attention=obstacle is not None
        or (job.status is JobStatus.FAILED and not job.dismissed),
    )  # fmt: skip


def was_stopped(job: Job) -> bool:
    """Return whether a job failed before all its tasks were tried."""
    return job.status is JobStatus.FAILED and (job.tally.ready > 0 or job.cause is Cause.SCENE)


def stop_text(job: Job) -> str:
    """Return why a job was stopped; "" if that is unknown."""
    error = job.error or Notice()
    if job.cause is Cause.SCENE:
        error = Notice(
            causes.SCENE, {"workers": error.values.get("workers", ""), "error": str(error)}
        )
    return end_sentence(str(error))


def job_state(job: Job, machines_at_work: int) -> JobState:
    # A requeued job keeps its running tasks, so a queued job may be rendering, too.
    if job.status in SCHEDULABLE:
        return JobState.RENDERING if machines_at_work else JobState.WAITING
    state = _STATES.get(job.status, JobState.WAITING)
    is_paused = state in (JobState.PAUSED, JobState.PAUSING)
    return JobState.APPROVAL if is_paused and job.cause is Cause.TEST_FRAMES else state


def headline(
    jobs: Mapping[JobState, int], machines: Collection[WorkerId], failed: int, *,
    is_paused: bool, checking: int, finishing: int, has_silent_machine: bool, undelivered: int = 0,
) -> str:  # fmt: skip
    """Return one sentence that says what the whole farm is doing.

    `jobs` counts the jobs in each state, and `machines` are the machines at work. `failed` counts
    the jobs that need attention, and `undelivered` the completed jobs that wait for their results.
    Two numbers count further machines: `checking` those that render a frame again, as may happen
    after its job's end, and `finishing` those that work on jobs that are pausing.
    """
    if is_paused and machines:
        finish = "finishes its" if len(machines) == 1 else "finish their"
        return f"The farm is paused, and {_count(len(machines), 'machine')} {finish} current work."
    if is_paused:
        return "The farm is paused."
    check = "renders a frame again" if checking == 1 else "render frames again"
    if rendering := jobs.get(JobState.RENDERING, 0):
        text = f"Rendering {_count(rendering, 'job')} on {_count(len(machines), 'machine')}"
        finish = "finishes its frame" if finishing == 1 else "finish their frames"
        others = ((checking, check), (finishing, f"{finish} before a pause"))
        return "; ".join([text, *(f"{_count(n, 'other')} {does}" for n, does in others if n)]) + "."
    # A machine that is out of reach may still be rendering.
    machine = "machine within reach" if has_silent_machine else "machine"
    where = " on machines within reach" if has_silent_machine else ""
    for state, singular, plural, if_idle in (
        (JobState.PAUSING, "is pausing", "are pausing", f": no new frames start{where}"),
        (JobState.WAITING, "is waiting", "are waiting", f", and no {machine} is rendering"),
        (JobState.APPROVAL, "waits for approval", "wait for approval", ""),
        (JobState.PAUSED, "is paused", "are paused", ", and nothing else is to be rendered"),
    ):
        if count := jobs.get(state, 0):
            verb = singular if count == 1 else plural
            rest = f", while {_count(checking, 'machine')} {check}" if checking else if_idle
            return f"{_count(count, 'job')} {verb}{rest}.".capitalize()
    if undelivered:
        return f"Results of {_count(undelivered, 'job')} are not delivered yet."
    if checking:
        return "Checking a finished frame by rendering it again."
    if failed:
        verb = "needs" if failed == 1 else "need"
        return f"Nothing to render, but {_count(failed, 'failed job')} {verb} attention."
    return "Nothing to render."


def _count(number: int, noun: str) -> str:
    word = _NUMBERS[number] if number < len(_NUMBERS) else f"{number:,}"
    return f"{word} {noun}{'' if number == 1 else 's'}"


def task_groups(
    tasks: Sequence[tuple[int, str, str]], dependencies: Iterable[tuple[int, int]]
) -> list[JobGroup]:
    """Group tasks whose names differ only in numbers, such as "250 times render, then a video".

    Statuses are left out, so that the groups never change. Each of the `tasks` is a number, a name
    and a type. `dependencies` are pairs of task numbers, with the earlier task first.
    """
    keys = {no: (_NUMBERS_IN_NAME.sub("…", name), type_) for no, name, type_ in tasks}
    # If the names have no pattern, tasks are grouped by their type.
    if len(set(keys.values())) > MAX_GROUPS:
        keys = {no: (type_, type_) for no, _, type_ in tasks}
    members: dict[tuple[str, str], list[int]] = {}
    for no, key in keys.items():
        members.setdefault(key, []).append(no)
    places = {key: place for place, key in enumerate(members)}
    of_task = {no: places[key] for no, key in keys.items()}
    edges = {
        (of_task[before], of_task[no])
        for before, no in dependencies
        if before in of_task and no in of_task and of_task[before] != of_task[no]
    }
    levels = _dependency_levels(len(members), edges)
    names = {no: name for no, name, _ in tasks}
    return [
        JobGroup(
            name=names[numbers[0]] if len(numbers) == 1 else key[0],
            type=key[1],
            tasks=format_frames(numbers),
            after=tuple(sorted(before for before, after in edges if after == place)),
            level=levels[place],
        )
        for place, (key, numbers) in enumerate(members.items())
    ]


def _dependency_levels(count: int, edges: Iterable[tuple[int, int]]) -> list[int]:
    """Return how many groups must run before each group; the dependencies may have cycles."""
    levels = [0] * count
    for _ in range(count):
        for before, after in edges:
            levels[after] = min(count - 1, max(levels[after], levels[before] + 1))
    return levels

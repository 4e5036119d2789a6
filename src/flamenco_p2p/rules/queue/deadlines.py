"""Make the probes of a job with a deadline, and decide what people are told about the deadline.

A *probe* is a test frame with fewer samples.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence, Set
from datetime import UTC, datetime, timedelta
from statistics import median_low
from typing import Final, NamedTuple
from zlib import crc32

from msgspec import json, structs

from flamenco_p2p.common.text import count_noun
from flamenco_p2p.common.units import describe_duration
from flamenco_p2p.farm.deadlines import PROBE_TASKS, Deadline, DeadlineOutlook, DeadlineState
from flamenco_p2p.farm.files import RANGES_FOLDER
from flamenco_p2p.farm.ids import WorkerId
from flamenco_p2p.farm.job_reports import JobEstimate, JobSummary
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.statuses import DesiredState, JobStatus, TaskState
from flamenco_p2p.rules.frames.holds import JOB_TYPES
from flamenco_p2p.rules.frames.overrides import overridden_samples
from flamenco_p2p.rules.jobs.approval import is_in_review
from flamenco_p2p.rules.jobs.status import ENDED_STATUSES
from flamenco_p2p.rules.jobs.worker_commands import PROBE_PARAMETER
from flamenco_p2p.rules.queue.waiting import time_text

# A job with fewer tasks keeps its samples, as it is nearly done by the time it is measured.
_FEWEST_TASKS: Final = 5
_NO_VALUE: Final = "Starting again with fewer samples would not be in time either."
_NOT_YET: Final = "While it waits, the farm cannot measure whether it is done in time."
# People get the same warning about a deadline again only after this time. A job that is barely on
# time would otherwise notify them again and again.
_QUIET_MS: Final = 3_600_000
# People notice when a job's end moves by this share of the time that is left.
_NOTICED: Final = 0.03


class FrameTask(NamedTuple):
    """A task that renders frames or a probe, with its measured times.

    `seconds` is the time of one frame, without Blender's start.
    """

    no: int
    frames: list[int]
    samples: int  # 0 means that the task uses the samples of its job.
    state: TaskState
    worker: WorkerId | None  # None if the task has no usable timing.
    seconds: float
    period_ms: tuple[int, int]
    rest_s: float = 0.0  # This is the overhead of each frame: its time besides rendering.
    # This is Blender's start-up time, divided by the task's frames; 0 if Blender was already open.
    start_s: float = 0.0

    @property
    def is_probe(self) -> bool:
        return self.samples > 0


def _own_time_until(periods: Iterable[tuple[int, int]]) -> dict[int, float]:
    """Return a clock that counts only a task's share of a machine, as milliseconds by instant.

    `periods` are the starts and ends of the machine's tasks. Tasks that run at the same time share
    the machine equally. So a task's machine time is the value at its end minus that at its start.
    """
    changes = Counter[int]()
    for start_ms, end_ms in periods:
        changes[start_ms] += 1
        changes[end_ms] -= 1
    until, own_ms, running, last_ms = {}, 0.0, 0, 0
    for at_ms in sorted(changes):
        own_ms += (at_ms - last_ms) / max(1, running)
        until[at_ms], running, last_ms = own_ms, running + changes[at_ms], at_ms
    return until


def with_machine_times(
    tasks: Sequence[FrameTask], others: Iterable[tuple[WorkerId, tuple[int, int]]] = ()
) -> list[FrameTask]:
    """Return the tasks with `seconds` changed to the machine time that one frame costs.

    The usual overhead of a frame is added, and tasks that ran at the same time share their machine.
    `others` are attempts that are running or no longer count; they have slowed the tasks, too.

    The overhead that was measured for a single task may be far off, because Blender's start-up is
    spread over all frames of its batch. The start-up time also hides work that precedes every
    frame, such as scripts. So it counts as part of each frame until a Blender that was already open
    has rendered a frame.
    """
    rests = defaultdict[tuple[WorkerId | None, int], list[float]](list)
    periods = defaultdict[WorkerId | None, list[tuple[int, int]]](list)
    for one in tasks:
        periods[one.worker].append(one.period_ms)
        if one.worker and not one.start_s:
            rests[one.worker, one.samples].append(one.rest_s)
            rests[None, one.samples].append(one.rest_s)
    for worker, period in others:
        periods[worker].append(period)
    own_until = {worker: _own_time_until(all_) for worker, all_ in periods.items()}
    usual = {key: max(0.0, median_low(all_)) for key, all_ in rests.items()}

    def seconds(one: FrameTask) -> float:
        cold_s = max(0.0, one.rest_s + (0 if one.is_probe else one.start_s))
        key, of_any = (one.worker, one.samples), usual.get((None, one.samples), cold_s)
        (start_ms, end_ms), own = one.period_ms, own_until[one.worker]
        share = (own[end_ms] - own[start_ms]) / (end_ms - start_ms) if end_ms > start_ms else 1
        return (one.seconds + usual.get(key, of_any)) * share

    return [one._replace(seconds=seconds(one)) for one in tasks]


def probe_numbers(samples: int, frames: Iterable[int], used: Set[int]) -> list[tuple[int, int]]:
    """Choose an unused task number for each test frame; return sorted pairs of number and frame.

    A number is a hash of samples and frame. So the parts of a split farm rarely give the same
    number to different test frames.
    """
    taken: dict[int, int] = {}
    for frame in frames:
        at = crc32(f"{samples} {frame}".encode()) % len(PROBE_TASKS)
        for no in (*PROBE_TASKS[at:], *PROBE_TASKS[:at]):
            if no not in used and no not in taken:
                taken[no] = frame
                break
    return sorted(taken.items())


def samples_of(job: Job) -> int:
    """Return how many samples a job renders with; 0 if the farm cannot lower them for this job."""
    if job.spec.type not in JOB_TYPES or job.tally.total < _FEWEST_TASKS:
        return 0
    own = json.decode(job.spec.settings).get("scene_samples")
    return overridden_samples(own, job.spec.overrides) if isinstance(own, int) and own > 0 else 0


def probe_commands(commands: bytes, frame: int, samples: int) -> bytes:
    """Return the commands of a frame's task, changed to render a test frame with fewer samples.

    The test picture is not delivered. It stays inside the farm, or is later deleted from the shared
    folder.
    """
    [command] = json.decode(commands)
    parameters = command["parameters"]
    parameters.pop("nodeFolders", None)
    parameters |= {"outputRules": "fixed=test", PROBE_PARAMETER: samples}
    args = parameters["args"]
    folder = re.sub(r"[^/\\]*$", "", args[args.index("--render-output") + 1])
    folder = f"{{outputs}}/{RANGES_FOLDER}/" if folder.startswith("{outputs}") else folder
    for option, value in (
        ("--render-output", f"{folder}test/{samples}-samples/######"),
        ("--render-frame", str(frame)),
        ("--use-extension", "1"),
    ):
        if option in args:
            args[args.index(option) + 1] = value
    return json.encode([{"name": command["name"], "parameters": parameters}])


def outlook_of(job: Job) -> DeadlineOutlook | None:
    """Return what is known about a job's deadline; None if the job has no deadline or has ended."""
    if not (done_by_ms := job.conditions.done_by_ms) or job.status in ENDED_STATUSES:
        return None
    known, samples = job.outlook, samples_of(job)
    if known and (known.done_by_ms, known.samples) == (done_by_ms, samples):
        return known
    return DeadlineOutlook(done_by_ms=done_by_ms, samples=samples)


def is_measured_now(job: Job) -> bool:
    """Return whether the farm is still measuring a job, to find out how it can meet its deadline.

    Such a job goes before others of its priority, because people wait for the answer.
    """
    outlook = outlook_of(job)
    return outlook is not None and outlook.samples > 0 and outlook.state is DeadlineState.MEASURING


def next_outlook(old: DeadlineOutlook, new: DeadlineOutlook, now_ms: int) -> DeadlineOutlook:
    """Return the outlook to store: `new`, or `old` if nobody would notice the difference.

    If people must be notified, the result has a new `told_ms`.
    """
    told, told_ms = old.told, old.told_ms
    if new.state.needs_attention and new.state not in told:
        told, told_ms = (*told, new.state), now_ms
    elif new.state is DeadlineState.ON_TIME and now_ms - told_ms > _QUIET_MS:
        told = ()
    new = structs.replace(new, told=told, told_ms=told_ms)
    ends = (old.end_ms, new.end_ms), (old.offered_end_ms, new.offered_end_ms)
    has_moved = any(abs(b - a) > _noticed_ms(b - now_ms) for a, b in ends)
    rest = structs.replace(new, end_ms=old.end_ms, offered_end_ms=old.offered_end_ms)
    return new if has_moved or rest != old else old


def _noticed_ms(left_ms: int) -> float:
    """Return by how much a job's expected end must move before the new end is stored.

    The threshold shrinks as the end comes near, because people then see the seconds that are left.
    """
    return max(5000, min(60_000, left_ms / 4), _NOTICED * left_ms)


def outlooks_in_set(job: Job, jobs: Iterable[Job]) -> list[DeadlineOutlook]:
    """Return the deadline outlooks of the other jobs that were submitted in one set with `job`."""
    own = job.spec.in_set
    members = (one for one in jobs if own and one.spec.in_set and one.spec.in_set.id == own.id)
    return [found for one in members if one.id != job.id and (found := outlook_of(one))]


def warning(job: Job, outlook: DeadlineOutlook, jobs: Iterable[Job], now_ms: int) -> str:
    """Return the warning that a job may be late; "" if another job of its set has given it."""
    others = outlooks_in_set(job, jobs)
    if any(outlook.state in one.told for one in others):
        return ""
    return describe(outlook, now_ms) + (" More of its set may be late." if others else "")


def describe(outlook: DeadlineOutlook, now_ms: int) -> str:
    start = datetime(1970, 1, 1, tzinfo=UTC) + timedelta(seconds=outlook.utc_offset_s)

    def at(instant_ms: int) -> str:
        instant, now = (start + timedelta(milliseconds=ms) for ms in (instant_ms, now_ms))
        is_near = abs(instant_ms - now_ms) < 20 * 3_600_000  # "08:00" then needs no day.
        return time_text(instant, instant if is_near else now)

    due, samples = at(outlook.done_by_ms), count_noun(outlook.samples, "sample")
    it = f"With {samples} it" if outlook.samples else "It"
    end = f"{it} is done at about {at(outlook.end_ms)}" if outlook.end_ms else ""
    is_close = bool(end) and at(outlook.end_ms) == due
    match outlook.state:
        case _ if (is_close or not end) and now_ms > outlook.done_by_ms:
            return f"It was due at {due}. {outlook.why}".rstrip()
        case DeadlineState.ON_TIME:
            return f"{it} is on time for {due}."
        case DeadlineState.OFFER:
            return f"{end}. With {outlook.offered:,}, at {at(outlook.offered_end_ms)}."
        # The job's expected end is not named, as it would go stale while test frames are rendered.
        case DeadlineState.MEASURING if end:
            return f"{it} may miss {due}. The farm tries fewer samples."
        case DeadlineState.MEASURING:
            return outlook.why or "Whether it is done in time is measured while it renders."
        case DeadlineState.LATE if end:
            why = outlook.why or (_NO_VALUE if outlook.samples else "")
            late = f"{it} may just miss {due}" if is_close else f"{end}, not by {due}"
            return f"{late}. {why}".rstrip()
        case DeadlineState.LATE:
            return f"It may not be done by {due}. {outlook.why}".rstrip()


def with_known_end(
    job: Job, estimate: JobEstimate, now_ms: int, present: JobEstimate | None = None
) -> JobEstimate:
    """Scale the estimate of a job's end to agree with the end that its deadline warning names.

    If `estimate` is for another priority, `present` is the estimate at the job's real priority.
    """
    outlook = outlook_of(job)
    is_on_time = outlook is not None and outlook.state is DeadlineState.ON_TIME
    is_on_time &= estimate.middle_s <= (present or estimate).middle_s
    if is_on_time and now_ms + 1000 * (estimate.likely_s or 0) > job.conditions.done_by_ms > now_ms:
        # The measurement for the deadline is more exact than this estimate, so it wins.
        return JobEstimate(why="It is expected to meet its deadline.")
    left_s = (outlook.end_ms - now_ms) // 1000 if outlook and outlook.state.needs_attention else 0
    if left_s <= 0 or not (present_s := (present or estimate).middle_s):
        return estimate
    times = estimate.earliest_s or 0, estimate.middle_s, estimate.latest_s or 0
    earliest_s, likely_s, latest_s = (one * left_s // present_s for one in times)
    return JobEstimate(earliest_s=earliest_s, likely_s=likely_s, latest_s=latest_s)


def late_remark(job: Job) -> str:
    """Say by how much a completed job has missed its deadline; empty if it has not."""
    due_ms = job.conditions.done_by_ms
    late_s = ((job.ended_ms or 0) - due_ms) // 1000
    if job.status is not JobStatus.COMPLETED or not due_ms or late_s < 1:
        return ""
    rounded_s = late_s if late_s < 60 else round(late_s / 60) * 60
    return f"It was done {describe_duration(1000 * rounded_s)} after its deadline."


def with_deadline(job: Job, summary: JobSummary, now_ms: int) -> JobSummary:
    if (outlook := outlook_of(job)) is None:
        return summary
    waits = summary.waits_for or job.desired is DesiredState.PAUSED or is_in_review(job)
    if waits and outlook.state is DeadlineState.MEASURING:
        outlook = structs.replace(outlook, end_ms=0, why=_NOT_YET)
    deadline = Deadline(
        state=outlook.state, sentence=describe(outlook, now_ms), samples=outlook.samples,
        offered=outlook.offered, compared=outlook.compared, warned_ms=outlook.told_ms,
    )  # fmt: skip
    needs_attention = summary.needs_attention or outlook.state.needs_attention
    return structs.replace(summary, deadline=deadline, needs_attention=needs_attention)

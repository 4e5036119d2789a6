"""The times of a job: how long its steps take, when a task has stalled, and how much was rendering.

The usual time of a step is the mean of the middle half of the finished tasks, so that one frame
that took all night does not distort it. The quick and the slow estimate lie as far from the usual
time as the finished tasks differ, and closer the more of them there are. `rules/queue/forecast`
makes a job's estimate from these.

Steps, log lines and the samples of a slow frame are signs of life; a program that hangs gives no
such sign. No task counts as stalled in its first ten minutes, or before a few tasks of its job are
finished.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Mapping, Sequence
from math import sqrt
from statistics import fmean, harmonic_mean, median, median_low
from typing import Final, NamedTuple

from msgspec import Struct

from flamenco_p2p.common.notices import Notice, errors
from flamenco_p2p.common.units import describe_duration
from flamenco_p2p.farm.ids import WorkerId
from flamenco_p2p.farm.job_reports import JobEstimate, MachineTime, RenderingReport, TimeUse
from flamenco_p2p.farm.jobs import Job, Tally

_MIN_SHARE: Final = 100
"""One in this many tasks must be finished for an estimate, as first frames are often quickest."""

FAILING: Final = 2
"""After this many failed attempts in a row, a job gets no estimate."""

_LEAST_SPREAD: Final = 0.2
"""Frames are assumed to differ by this share of their time, even if finished ones are equal."""

_UNCERTAINTY: Final = 2.0
"""The factor by which a job may differ from its first frames, or from the previous job."""

_STARTING_S: Final = 10.0  # Starting Blender and opening a file is assumed to take this long.

MIN_FINISHED_TASKS: Final = 3
MINUTE_MS: Final = 60_000
MIN_SUSPICIOUS_MS: Final = 2 * MINUTE_MS
MIN_STALLED_MS: Final = 10 * MINUTE_MS
MAX_COMPILING_MS: Final = 60 * MINUTE_MS
"""Blender is silent while it compiles kernels or shaders. After this long, it may hang."""
SILENT_FACTOR: Final = 3
SLOW_FACTOR: Final = 5

PHASES: Final = (
    TimeUse.RENDERING, TimeUse.STARTING, TimeUse.REOPENING, TimeUse.COPYING, TimeUse.SAVING,
)  # fmt: skip
"""The phases of a rendering task; they are named as in `farm.completion.TaskTimes`."""
# Up to this share of a job's machine time may be unexplained, as that hardly changes the percentage
# of rendering that people see.
_NEGLIGIBLE: Final = 0.01
_HIGH_SHARE: Final = 0.75  # If this share of the time was rendering, no advice is needed.
_WORTH_ADVICE_S: Final = 60.0
_WORTH_ADVICE: Final = 0.1
_WITHOUT_ADVICE: Final = (TimeUse.RENDERING, TimeUse.REST, TimeUse.UNKNOWN)
_MORE_FRAMES: Final = "submit the job with a larger chunk size"
_SENTENCES: Final = {
    TimeUse.REOPENING: "opening the file again for each chunk of frames, since its scripts or "
    f"simulations may depend on earlier frames. Bake the simulations, or {_MORE_FRAMES}.",
    TimeUse.COPYING: "copying the job's files to the machines. A faster network would help.",
    TimeUse.SAVING: "saving frames. A faster disk or another file format would help.",
    TimeUse.OTHER_TASKS: "steps that do not render, such as the preview video.",
    TimeUse.REPEATED: "frames that were rendered again later.",
    TimeUse.INTERRUPTED: "attempts that were stopped, or moved to another machine.",
}

_TIMES_THE_USUAL: Final = 1.5
_PATIENCE_MS: Final = 1000


class TaskDuration(Struct, frozen=True):
    seconds: float
    steps: int
    worker: bytes = b""

    @property
    def step_s(self) -> float:
        return self.seconds / max(1, self.steps)


class StepEstimate(NamedTuple):
    """How many seconds a step of a job takes: at best, usually and at worst.

    The usual time may only be shown to people if it `is_reliable`.
    """

    quick: float
    usual: float
    slow: float
    is_reliable: bool = True

    def times(self, factor: float) -> StepEstimate:
        return StepEstimate(
            self.quick * factor, self.usual * factor, self.slow * factor, self.is_reliable
        )


def is_reliable(tally: Tally) -> bool:
    """Return whether enough of a job's tasks are finished to know how long the rest will take."""
    done, total = tally.done, tally.total
    return done >= min(MIN_FINISHED_TASKS, max(1, total - 1)) and done * _MIN_SHARE >= total


def estimate_step(
    tally: Tally, own: Sequence[TaskDuration], earlier: Sequence[TaskDuration] = (),
    workers: Collection[WorkerId] = (),
) -> StepEstimate | None:  # fmt: skip
    """Estimate a job's time per step; return None if nothing is known.

    `own` are the job's finished tasks, and `earlier` those of the previous job of its file, which
    count until the job has enough of its own. `workers` are the workers that render the rest.
    """
    if own and is_reliable(tally):
        return _estimate_on(workers, own)
    if not own and not earlier:
        return None
    if own and earlier and _estimate(own).usual * _UNCERTAINTY < _estimate(earlier).usual:
        # Much faster frames show that the file has changed. Slower ones prove nothing, as they may
        # only include Blender's start.
        earlier = ()
    quick, usual, slow, _ = _estimate(earlier) if earlier else _estimate_on(workers, own)
    return StepEstimate(quick / _UNCERTAINTY, usual, slow * _UNCERTAINTY, is_reliable=bool(earlier))


def is_slower_than(earlier: Sequence[TaskDuration], steps_s: Sequence[float]) -> bool:
    """Return whether a job's first steps took far longer than the `earlier` job's steps did."""
    return bool(steps_s) and median(steps_s) > _UNCERTAINTY * _estimate(earlier).usual + _STARTING_S


def failing_estimate(failed_in_a_row: int) -> JobEstimate | None:
    if failed_in_a_row < FAILING:
        return None
    return JobEstimate(why=f"Its last {failed_in_a_row} attempts have failed.", is_failing=True)


def _estimate_on(workers: Collection[WorkerId], sample: Sequence[TaskDuration]) -> StepEstimate:
    """Return the average time per step on these workers, each by its own speed in `sample`.

    It is their harmonic mean: as many machines with this time would do the same work together.
    """
    step_time, by_worker = _estimate(sample), defaultdict[bytes, list[TaskDuration]](list)
    for one in sample:
        by_worker[one.worker].append(one)
    usual = [
        # With few tasks, take the low median: a machine's first frame includes Blender's start.
        _estimate(own).usual if own[MIN_FINISHED_TASKS:] else median_low(one.step_s for one in own)
        for own in (by_worker.get(worker) for worker in workers)
        if own
    ]
    if not (usual and step_time.usual and all(usual)):
        return step_time
    return step_time.times(
        harmonic_mean(usual + [step_time.usual] * (len(workers) - len(usual))) / step_time.usual
    )


def _estimate(sample: Sequence[TaskDuration]) -> StepEstimate:
    step_times = sorted(duration.step_s for duration in sample)
    quarter = len(step_times) // 4
    usual = fmean(step_times[quarter : len(step_times) - quarter])
    certainty = max(1.0, sqrt(len(step_times)) / 2)
    below = max(usual - step_times[quarter], _LEAST_SPREAD * usual) / certainty
    above = max(step_times[-1 - quarter] - usual, _LEAST_SPREAD * usual) / certainty
    return StepEstimate(max(0.0, usual - below), usual, usual + above)


def remaining_work(job: Job, running: Sequence[int]) -> tuple[int, int]:
    """Return how many steps and tasks of a job are still to be done.

    Failed and canceled tasks do not count; they are assumed to be as large as the other tasks.
    `running` has the steps left of each running task. While a task with many steps runs, the number
    of tasks is at most the number of such tasks that the remaining steps would fill.
    """
    undone = job.tally.total - job.tally.done
    tasks = undone - job.tally.failed - job.tally.canceled
    steps = (job.steps_total - job.steps_done) * tasks // max(1, undone)
    longest = max([1, *running])
    return steps, min(tasks, max(1, steps // longest)) if longest > 1 else tasks


def silence_timeout(*, silent_ms: int, limit_ms: int) -> Notice | None:
    """Return the error for an attempt that was silent for too long, or None.

    A `limit_ms` of 0 means no limit.
    """
    if limit_ms == 0 or silent_ms < limit_ms:
        return None
    return Notice(errors.SILENT, {"time": describe_duration(limit_ms)})


def run_time_limit(*, ran_ms: int, limit_ms: int) -> Notice | None:
    """Return the error for an attempt that has run for too long, or None.

    A `limit_ms` of 0 means no limit.
    """
    if limit_ms == 0 or ran_ms < limit_ms:
        return None
    ran, limit = describe_duration(ran_ms), describe_duration(limit_ms)
    return Notice(errors.TIME_LIMIT, {"ran": ran, "limit": limit})


def usual_step_ms(finished_tasks: Sequence[TaskDuration], *, has_holds: bool = False) -> int:
    """Return how long a step usually takes, in milliseconds; 0 if too few tasks are finished.

    With `has_holds`, one task is enough: a job whose frames all show the same picture may render
    only one of them, and copy the rest.
    """
    if len(finished_tasks) < (1 if has_holds else MIN_FINISHED_TASKS):
        return 0
    return max(1, round(1000 * median(one.step_s for one in finished_tasks)))


def suspicious_reason(*, silent_ms: int, ran_ms: int, steps_done: int, usual_ms: int) -> str:
    """Return why an attempt looks too silent or too slow, so that people should look; or "".

    `usual_ms` is the usual time of a step, or 0 if that is unknown.
    """
    if silent_ms >= max(MIN_SUSPICIOUS_MS, SILENT_FACTOR * usual_ms) and (
        usual_ms or silent_ms >= MIN_STALLED_MS
    ):
        return f"It has been silent for {describe_duration(silent_ms - silent_ms % MINUTE_MS)}"
    if usual_ms and ran_ms >= max(MIN_SUSPICIOUS_MS, SLOW_FACTOR * usual_ms * (steps_done + 1)):
        return f"It takes much longer than the usual {describe_duration(usual_ms)}"
    return ""


def stalled_reason(
    *,
    silent_ms: int,
    steps_done: int,
    steps_total: int,
    finished_tasks: Sequence[TaskDuration],
    factor: int,
) -> Notice | None:
    """Return the error for an attempt that has stalled, or None.

    It has stalled after `factor` times the usual time of a step without a sign of life; a factor of
    0 means never. `silent_ms` counts from its start or its last sign of life. `finished_tasks` are
    those of the same type in the same job.
    """
    if factor == 0 or silent_ms < MIN_STALLED_MS or len(finished_tasks) < MIN_FINISHED_TASKS:
        return None
    usual_ms = usual_step_ms(finished_tasks)
    if silent_ms < factor * usual_ms:
        return None
    time, usual = describe_duration(silent_ms), describe_duration(usual_ms)
    return Notice(errors.STALLED).with_values(
        time=time, usual=usual, done=steps_done, total=steps_total
    )


def is_slow(*, ran_ms: int, steps_done: int, steps_total: int, usual_ms: int) -> bool:
    """Return whether another worker would probably complete a task earlier.

    `usual_ms` is the usual time of a step, or 0 if that is unknown. Before its first step is
    finished, nobody knows how long the task will go on; half of its time is then assumed to have
    passed.
    """
    whole_ms = usual_ms * steps_total
    if not usual_ms or ran_ms < _TIMES_THE_USUAL * whole_ms + _PATIENCE_MS:
        return False
    left_ms = ran_ms * (steps_total - steps_done) / steps_done if steps_done else ran_ms
    return left_ms > whole_ms


def split_phases(
    uses: Mapping[TimeUse, float], phases: Mapping[TimeUse, float]
) -> dict[TimeUse, float]:
    """Return a job's machine time by use, with the measured phases taken out of the use `REST`.

    A task may begin while the results of the previous task are being saved, so the phases may add
    up to more than `REST` has. Rendering is then counted first.
    """
    if TimeUse.REST not in uses:
        return dict(uses)
    split = dict(uses)
    for phase in PHASES:
        if seconds := min(split[TimeUse.REST], phases.get(phase, 0.0)):
            split[phase] = seconds
            split[TimeUse.REST] -= seconds
    return split


def rendering_report(
    time: MachineTime, worker_name: Callable[[WorkerId], str], *, is_running: bool = False
) -> RenderingReport | None:
    """Return which share of a job's machine time was rendering, with advice if it is low.

    `is_running` says that some attempts count in the machine time, but have reported no uses yet.
    """
    total, rendering = sum(time.uses.values()), time.uses.get(TimeUse.RENDERING, 0.0)
    if not rendering or time.uses.get(TimeUse.UNKNOWN, 0.0) > _NEGLIGIBLE * total:
        return None  # No task has rendered, or Flamenco's own workers did, which report no times.
    share = rendering / total
    others = {use: time.uses[use] for use in time.uses if use not in _WITHOUT_ADVICE}
    use = max(others, key=others.__getitem__, default=None)
    advice, least_s = "", max(_WORTH_ADVICE_S, _WORTH_ADVICE * total)
    if share < _HIGH_SHARE and use is not None and others[use] >= least_s:
        advice = f"{_percentage(others[use] / total)} went into {_sentence(use, time, worker_name)}"
    whole = "its finished part" if is_running else "it"
    return RenderingReport(share, f"{_percentage(share)} of {whole} rendering", advice)


def _percentage(share: float) -> str:
    return f"{100 * share:.0f} %"


def _sentence(use: TimeUse, time: MachineTime, worker_name: Callable[[WorkerId], str]) -> str:
    if use is TimeUse.FAILED:
        return f"{_failures(time.failures, worker_name)}. The job's errors say more."
    if use is TimeUse.STARTING:
        what = "starting Blender, opening the file and evaluating any earlier frames it needs"
        if time.starts <= 2 * len(time.workers):
            return f"{what}. A machine does so when it begins the job, or returns to it."
        # Larger chunks are only advised if Blender has started anew for many of the chunks.
        if 2 * (time.starts - time.lost - len(time.workers)) >= time.rendered:
            return f"{what}, {time.starts} times. To do so less often, {_MORE_FRAMES}."
        again = "It starts again after an interruption, and for frames that run at the same time."
        return f"{what}, {time.starts} times. {again}"
    return _SENTENCES[use]


def _failures(failures: Mapping[WorkerId, int], worker_name: Callable[[WorkerId], str]) -> str:
    """Return, for example, "4 failed attempts, 3 of them on desk-2"."""
    count = sum(failures.values())
    worker, most = max(failures.items(), key=lambda one: one[1])
    text = "a failed attempt" if count == 1 else f"{count} failed attempts"
    if 2 * most <= count or not (name := worker_name(worker)):
        return text
    return f"{text}, {most} of them on {name}" if most < count else f"{text} on {name}"

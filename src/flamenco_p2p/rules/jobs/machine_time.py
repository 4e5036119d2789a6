"""Say how much of a job's machine time was rendering, and what would help if it was little."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Final

from flamenco_p2p.farm.ids import WorkerId
from flamenco_p2p.farm.job_reports import MachineTime, RenderingReport, TimeUse

PHASES: Final = (
    TimeUse.RENDERING, TimeUse.STARTING, TimeUse.REOPENING, TimeUse.COPYING, TimeUse.SAVING,
)  # fmt: skip
"""Of tasks that render, by their names in `farm.completion.TaskTimes`."""

_NEGLIGIBLE: Final = 0.01  # as a share: does not change the percentage that people see
_HIGH_SHARE: Final = 0.75  # with this much rendering, no advice is needed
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
    TimeUse.INTERRUPTED: "interrupted attempts: a machine went off, or somebody stopped them.",
}


def split_phases(
    uses: Mapping[TimeUse, float], phases: Mapping[TimeUse, float]
) -> dict[TimeUse, float]:
    """Return `uses` with the measured phases taken out of `REST`, which has their time, too.

    A task may begin while the results of the previous one are being saved, so the phases may add up
    to more than the time. Then rendering comes first.
    """
    if TimeUse.REST not in uses:
        return dict(uses)
    split = dict(uses)
    for phase in PHASES:
        if seconds := min(split[TimeUse.REST], phases.get(phase, 0.0)):
            split[phase] = seconds
            split[TimeUse.REST] -= seconds
    return split


def _rendering_share(time: MachineTime) -> float | None:
    """Return which share of the ended attempts' time was rendering, from 0 to 1.

    None if that is unknown, for instance because Flamenco's own workers rendered, or if no task of
    the job renders.
    """
    total = sum(time.uses.values())
    rendering = time.uses.get(TimeUse.RENDERING, 0.0)
    is_known = time.uses.get(TimeUse.UNKNOWN, 0.0) <= _NEGLIGIBLE * total
    return rendering / total if rendering and is_known else None


def rendering_report(
    time: MachineTime, worker_name: Callable[[WorkerId], str]
) -> RenderingReport | None:
    """Return how much of a job's time was rendering; None if that is unknown."""
    if (share := _rendering_share(time)) is None:
        return None
    advice = "" if share >= _HIGH_SHARE else _advice(time, worker_name)
    return RenderingReport(share, f"{_percentage(share)} of it rendering", advice)


def _percentage(share: float) -> str:
    return f"{100 * share:.0f} %"


def _advice(time: MachineTime, worker_name: Callable[[WorkerId], str]) -> str:
    """Return what most of the other time was needed for, and what would help.

    Returns "" if no use stands out.
    """
    total = sum(time.uses.values())
    others = {use: time.uses[use] for use in time.uses if use not in _WITHOUT_ADVICE}
    use = max(others, key=others.__getitem__, default=None)
    if use is None or others[use] < max(_WORTH_ADVICE_S, _WORTH_ADVICE * total):
        return ""
    return f"{_percentage(others[use] / total)} went into {_sentence(use, time, worker_name)}"


def _sentence(use: TimeUse, time: MachineTime, worker_name: Callable[[WorkerId], str]) -> str:
    if use is TimeUse.FAILED:
        return f"{_failures(time.failures, worker_name)}. The job's errors say more."
    if use is TimeUse.STARTING:
        what = "starting Blender and opening the file"
        if time.starts <= 2 * len(time.workers):
            return f"{what}. Each machine does so once, so it matters less in longer jobs."
        # Larger chunks only help if Blender does not stay open between them.
        if 2 * (time.starts - time.lost - len(time.workers)) >= time.rendered:
            return f"{what}, {time.starts} times. To do so less often, {_MORE_FRAMES}."
        return f"{what}, {time.starts} times, mostly after the job was interrupted."
    return _SENTENCES[use]


def _failures(failures: Mapping[WorkerId, int], worker_name: Callable[[WorkerId], str]) -> str:
    """Return, for example, "4 failed attempts, 3 of them on desk-2"."""
    count = sum(failures.values())
    worker, most = max(failures.items(), key=lambda one: one[1])
    text = "a failed attempt" if count == 1 else f"{count} failed attempts"
    if 2 * most <= count or not (name := worker_name(worker)):
        return text
    if most < count:
        return f"{text}, {most} of them on {name}"
    return f"{text} on {name}"

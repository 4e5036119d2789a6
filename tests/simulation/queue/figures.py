"""Measures a simulated studio."""

from statistics import fmean, median
from typing import NamedTuple

from tests.simulation.queue.studio import DAY_S, Studio

ASKED_EVERY_S = 4320.0


class Figures(NamedTuple):
    """What happened in a studio.

    `share_error`: the greatest distance from the equal share, of people with work all day.
    `small_jobs`: the longest time of a small job without its loading, in times of the longest frame
    that ran when it was submitted. `longest_wait_s`: of a person with work, for any machine.
    `hits`: how many ends lay within their range, of those that had a likely time; `rough_hits`: of
    the others. `width`: the median of latest by earliest time left, of the former.
    """

    tasks: int
    share_error: float
    small_jobs: float
    longest_wait_s: float
    loading: float
    hits: float
    rough_hits: float
    width: float


def measure(people: int, machines: int, days: int, seed: int = 0) -> Figures:
    """Simulate a studio."""
    studio = Studio(machines, seed)
    steady = studio.hire(people)
    shown = []
    for _ in range(round((days + 0.05) * DAY_S / ASKED_EVERY_S)):
        studio.run(ASKED_EVERY_S)
        shown += [(studio.jobs[job], studio.now_s, one) for job, one in studio.estimates().items()]
    hits: dict[bool, list[bool]] = {True: [], False: []}
    widths = []
    for job, asked_s, one in shown:
        if one.earliest_s is None or one.latest_s is None:
            continue
        if job.ended_s is not None or asked_s + one.latest_s < studio.now_s:
            left_s = (job.ended_s or studio.now_s) - asked_s
            hits[one.likely_s is not None].append(one.earliest_s <= left_s <= one.latest_s)
        if one.likely_s is not None:
            widths.append(one.latest_s / max(1, one.earliest_s))
    errors = []
    for day in range(days):
        had = [studio.had[day][person] for person in steady]
        errors += [abs(one * len(had) / sum(had) - 1) for one in had]
    small = [
        (job.ended_s - job.submitted_s - job.load_s) / job.longest_running_s
        for job in studio.ended
        if job.entry.is_small and job.ended_s and job.longest_running_s
    ]
    return Figures(
        studio.tasks, max(errors), max(small, default=0), studio.longest_wait_s,
        studio.loading_s / studio.busy_s, fmean(hits[True]), fmean(hits[False] or [1]),
        median(widths),
    )  # fmt: skip

"""Numbers the jobs that have the same name and project: v1, v2, v3, in the order of submission.

The numbers follow from the stored jobs, so all nodes have the same ones. A deleted job keeps its
number until it is removed.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import deque
from collections.abc import Iterable, Set
from typing import Final

from flamenco_p2p import clock
from flamenco_p2p.farm.ids import JobId

MAX_RENUMBERED: Final = 500  # as many jobs as a page gets at first

_Place = tuple[int, JobId]  # when the job was created


class JobVersions:
    """The versions of all jobs. `jobs`: the arguments of `add` for each stored one."""

    def __init__(self, jobs: Iterable[tuple[JobId, str, str, int]] = ()) -> None:
        self._series: dict[tuple[str, str], list[_Place]] = {}
        self._places: dict[JobId, tuple[tuple[str, str], _Place]] = {}
        self._renumbered = deque[tuple[int, JobId, JobId]](maxlen=MAX_RENUMBERED)
        for job in jobs:
            self.add(*job)
        self._renumbered.clear()

    def number(self, job: JobId) -> int:
        """Return a job's version; 0 if it is the only one."""
        if job not in self._places:
            return 0
        key, place = self._places[job]
        series = self._series[key]
        return bisect_left(series, place) + 1 if len(series) > 1 else 0

    def renumbered(self, from_ms: int, until_ms: int) -> set[JobId]:
        """Return the jobs whose number another job changed in this time; they have no event."""
        return {job for at_ms, job, _ in self._renumbered if from_ms <= at_ms <= until_ms}

    def renumbered_by(self, others: Set[JobId]) -> set[JobId]:
        return {job for _, job, other in self._renumbered if other in others}

    def add(self, job: JobId, name: str, project: str, created_ms: int) -> None:
        """Note a job, which may be known already."""
        key, place = (name, project), (created_ms, job)
        if self._places.get(job) == (key, place):
            return
        self.remove(job)  # a merge may replace its submission with that of another branch
        self._places[job] = key, place
        series = self._series.setdefault(key, [])
        at = bisect_left(series, place)
        self._note_shift(series, at, job)
        series.insert(at, place)

    def remove(self, job: JobId) -> None:
        if job not in self._places:
            return
        key, place = self._places.pop(job)
        series = self._series[key]
        at = bisect_left(series, place)
        del series[at]
        self._note_shift(series, at, job)
        if not series:
            del self._series[key]

    def _note_shift(self, others: list[_Place], at: int, by: JobId) -> None:
        first = 0 if len(others) == 1 else max(at, len(others) - MAX_RENUMBERED)
        now_ms = clock.now_ms()
        self._renumbered.extend((now_ms, job, by) for _, job in others[first:])

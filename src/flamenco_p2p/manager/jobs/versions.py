"""Numbers the jobs that have the same name and project: v1, v2, v3, in the order of submission.

The numbers follow from the stored jobs, so all nodes have the same ones. A deleted job keeps its
number until it is removed. If they render several scenes, each one's title also names its scene.
"""

from __future__ import annotations

import re
from bisect import bisect_left
from collections import Counter, deque
from collections.abc import Iterable, Set
from dataclasses import dataclass, field
from typing import Final

from flamenco_p2p import clock
from flamenco_p2p.farm.ids import JobId

MAX_RENUMBERED: Final = 500  # as many jobs as a page gets at first

_Place = tuple[int, JobId]  # when the job was created


@dataclass
class _Series:
    places: list[_Place] = field(default_factory=list)
    scenes: Counter[str] = field(default_factory=Counter)  # how many jobs render each

    @property
    def is_mixed(self) -> bool:
        return sum(1 for scene, jobs in self.scenes.items() if scene and jobs) > 1


class JobVersions:
    """The versions of all jobs. `jobs`: the arguments of `add` for each stored one."""

    def __init__(self, jobs: Iterable[tuple[JobId, str, str, int, str]] = ()) -> None:
        self._series: dict[tuple[str, str], _Series] = {}
        self._places: dict[JobId, tuple[tuple[str, str], _Place, str]] = {}
        self._renumbered = deque[tuple[int, JobId, JobId]](maxlen=MAX_RENUMBERED)
        for job in jobs:
            self.add(*job)
        self._renumbered.clear()

    def number(self, job: JobId) -> int:
        """Return a job's version; 0 if it is the only one."""
        if job not in self._places:
            return 0
        key, place, _ = self._places[job]
        places = self._series[key].places
        return bisect_left(places, place) + 1 if len(places) > 1 else 0

    def scene(self, job: JobId) -> str:
        """Return a job's scene if other versions render another one; else ""."""
        if job not in self._places:
            return ""
        key, _, scene = self._places[job]
        return scene if self._series[key].is_mixed else ""

    def title(self, job: JobId, name: str) -> str:
        number, scene = self.number(job), self.scene(job)
        return name + f" v{number}" * bool(number) + f" ({scene})" * bool(scene)

    def titled(self, text: str) -> set[JobId]:
        """Return the jobs whose title contains a text that names a version, such as "shot v3"."""
        text = text.casefold()
        places = self._places.items() if re.search(r"\bv[0-9]", text) else ()
        return {job for job, ((name, _), *_) in places if text in self.title(job, name).casefold()}

    def renumbered(self, from_ms: int, until_ms: int) -> set[JobId]:
        """Return the jobs whose title another job changed in this time; they have no event."""
        return {job for at_ms, job, _ in self._renumbered if from_ms <= at_ms <= until_ms}

    def renumbered_by(self, others: Set[JobId]) -> set[JobId]:
        return {job for _, job, other in self._renumbered if other in others}

    def add(self, job: JobId, name: str, project: str, created_ms: int, scene: str) -> None:
        """Note a job, which may be known already."""
        key, place = (name, project), (created_ms, job)
        if self._places.get(job) == (key, place, scene):
            return
        self.remove(job)  # a merge may replace its submission with that of another branch
        self._places[job] = key, place, scene
        series = self._series.setdefault(key, _Series())
        at, was_mixed = bisect_left(series.places, place), series.is_mixed
        series.scenes[scene] += 1
        self._note_shift(series.places, at if series.is_mixed == was_mixed else 0, job)
        series.places.insert(at, place)

    def remove(self, job: JobId) -> None:
        if job not in self._places:
            return
        key, place, scene = self._places.pop(job)
        series = self._series[key]
        at, was_mixed = bisect_left(series.places, place), series.is_mixed
        del series.places[at]
        series.scenes[scene] -= 1
        self._note_shift(series.places, at if series.is_mixed == was_mixed else 0, job)
        if not series.places:
            del self._series[key]

    def _note_shift(self, others: list[_Place], at: int, by: JobId) -> None:
        first = 0 if len(others) == 1 else max(at, len(others) - MAX_RENUMBERED)
        now_ms = clock.now_ms()
        self._renumbered.extend((now_ms, job, by) for _, job in others[first:])

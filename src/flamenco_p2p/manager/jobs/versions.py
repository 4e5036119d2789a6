"""Knows the shot and the version number of each job, and makes titles such as "shot v3" of them.

The numbers are stored (`store/apply/versions`).
"""

import re
from bisect import bisect_left
from collections import Counter, deque
from collections.abc import Iterable, Set
from dataclasses import dataclass, field
from typing import Final

from flamenco_p2p import clock
from flamenco_p2p.common.text import job_title
from flamenco_p2p.farm.ids import JobId, format_id, short_id
from flamenco_p2p.farm.jobs import JobSpec, ShotVersion
from flamenco_p2p.rules.jobs.shots import ShotFile, continues, shot_file

# This many jobs with a changed title are remembered, which is as many jobs as the web page loads at
# first.
MAX_RENUMBERED: Final = 500

# A job's place among the versions of its shot is its creation time and its id.
_Place = tuple[int, JobId]


@dataclass
class _Shot:
    places: list[_Place] = field(default_factory=list)
    scenes: Counter[str] = field(default_factory=Counter)
    by_number: dict[int, set[JobId]] = field(default_factory=dict)

    @property
    def is_mixed(self) -> bool:
        return sum(1 for scene, jobs in self.scenes.items() if scene and jobs) > 1


class JobVersions:
    def __init__(self, jobs: Iterable[ShotVersion] = ()) -> None:
        self._shots: dict[tuple[str, str], _Shot] = {}
        self._jobs: dict[JobId, ShotVersion] = {}
        self._renumbered = deque[tuple[int, JobId, JobId]](maxlen=MAX_RENUMBERED)
        for job in jobs:
            self.add(job)
        self._renumbered.clear()

    def number(self, job: JobId) -> int:
        """Return a job's version number; 0 if the job is the only version that its shot has had."""
        known = self._jobs.get(job)
        return known.number if known else 0

    def scene(self, job: JobId) -> str:
        """Return a job's scene if its shot's versions render different scenes; otherwise ""."""
        known = self._jobs.get(job)
        return known.scene if known and self._shot_of(known).is_mixed else ""

    def origin(self, job: JobId) -> str:
        """Return a label that tells a job from others with its version number; "" if unique.

        The parts of a split farm can give out the same number. The label is the submitter or a
        short id.
        """
        if (known := self._jobs.get(job)) is None or not known.number:
            return ""
        if not (twins := self._shot_of(known).by_number[known.number] - {job}):
            return ""
        is_unique = all(self._jobs[one].submitter != known.submitter for one in twins)
        return known.submitter if known.submitter and is_unique else short_id(format_id(job))

    def title(self, job: JobId, name: str) -> str:
        return job_title(name, self.number(job), self.scene(job), self.origin(job))

    def titled(self, text: str) -> set[JobId]:
        """Return the jobs whose title contains a text that names a version, such as "shot v3"."""
        text = text.casefold()
        jobs = self._jobs.values() if re.search(r"\bv[0-9]", text) else ()
        return {one.job for one in jobs if text in self.title(one.job, one.name).casefold()}

    def shot_for(self, spec: JobSpec) -> str:
        """Return the name of the shot of which a new job is the next version."""
        if (spec.name, spec.project) in self._shots:
            return spec.name
        others = [one for one in reversed(self._jobs.values()) if one.project == spec.project]
        found = [one for one in others if one.name == spec.name]
        if not found and (file := shot_file(spec)):
            found = [one for one in others if continues(file, ShotFile(one.name, one.output_path))]
        return found[0].shot if found else spec.name

    def renumbered(self, from_ms: int, until_ms: int) -> set[JobId]:
        """Return the jobs whose title changed in this period because another job came or went.

        No event announces such a change.
        """
        return {job for at_ms, job, _ in self._renumbered if from_ms <= at_ms <= until_ms}

    def renumbered_by(self, others: Set[JobId]) -> set[JobId]:
        return {job for _, job, other in self._renumbered if other in others}

    def add(self, version: ShotVersion) -> None:
        """Add a job to its shot, or update it if it is already known."""
        job = version.job
        if self._jobs.get(job) == version:
            return
        # A known job is replaced, as its data may change when the parts of a split farm merge.
        self.remove(job)
        self._jobs[job] = version
        shot = self._shots.setdefault((version.shot, version.project), _Shot())
        at, was_mixed = bisect_left(shot.places, (version.created_ms, job)), shot.is_mixed
        shot.scenes[version.scene] += 1
        self._note_other_titles(shot, version, at if shot.is_mixed == was_mixed else 0)
        shot.places.insert(at, (version.created_ms, job))
        shot.by_number.setdefault(version.number, set()).add(job)

    def remove(self, job: JobId) -> None:
        if (version := self._jobs.pop(job, None)) is None:
            return
        shot = self._shot_of(version)
        at, was_mixed = bisect_left(shot.places, (version.created_ms, job)), shot.is_mixed
        del shot.places[at]
        shot.scenes[version.scene] -= 1
        shot.by_number[version.number].remove(job)
        self._note_other_titles(shot, version, at if shot.is_mixed == was_mixed else 0)
        if not shot.places:
            del self._shots[version.shot, version.project]

    def _shot_of(self, version: ShotVersion) -> _Shot:
        return self._shots[version.shot, version.project]

    def _note_other_titles(self, shot: _Shot, changed: ShotVersion, at: int) -> None:
        """Record the jobs whose titles may change when a version comes or goes at index `at`."""
        first = 0 if len(shot.places) == 1 else max(at, len(shot.places) - MAX_RENUMBERED)
        twins = shot.by_number.get(changed.number, ()) if changed.number else ()
        others, now_ms = {*twins, *(job for _, job in shot.places[first:])}, clock.now_ms()
        self._renumbered.extend((now_ms, job, changed.job) for job in sorted(others))

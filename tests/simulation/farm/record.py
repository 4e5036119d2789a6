"""What people have asked and what workers have made, as they saw it; and the transcript.

The laws compare the farm with this record, to which the program adds nothing.
"""

import asyncio
from collections import Counter, defaultdict
from dataclasses import dataclass, field

from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.farm.statuses import JobStatus
from tests.simulation.farm.scenario import Plan
from tests.simulation.farm.virtual_time import now_s

DELETED = "deleted"


class Broken(Exception):
    """`law`: its number, and a few words that are the same for each failure of this kind."""

    def __init__(self, law, details):
        super().__init__(f"{law}: {details}")
        self.law = law


@dataclass
class Request:
    """A request, as it concerns one job. `is_sure`: the person was told that it is accepted.

    `before`, `after`: what the person saw of the job: its status, `DELETED`, or None.
    `of_set`: what the person saw of all jobs of the set, if the request was for that.
    """

    kind: str
    value: object
    began_s: float
    ended_s: float
    is_sure: bool
    before: str | None
    after: str | None
    of_set: frozenset[JobStatus] | None = None


@dataclass(eq=False)
class SubmittedJob:
    name: str
    id: JobId
    plan: Plan
    machine: str
    folder: object
    is_sure: bool = False
    has_failed: bool = False  # a task of it
    requests: list[Request] = field(default_factory=list)
    kept: dict[int, Picture] = field(default_factory=dict)  # what it was submitted with


@dataclass(eq=False)
class Picture:
    """A frame, or with `shows` a video. `ended_s`: when its task's last frame was rendered."""

    name: str
    job: SubmittedJob
    frame: int | None
    samples: int | None
    ended_s: float = 0.0
    differs: bool = False  # from the earlier version's, with which its worker has compared it
    shows: dict[str, Picture] = field(default_factory=dict)  # by the paths of the frames
    made_from: dict[str, bytes] = field(default_factory=dict)  # their contents, with retouches

    def __str__(self):
        return self.name


class Record:
    def __init__(self):
        self.jobs: dict[str, SubmittedJob] = {}  # in the order of their submission
        self.pictures: dict[bytes, Picture] = {}  # by the content of their files
        self.of_sets = defaultdict(list)  # their requests, for jobs that arrive later
        self.counts = Counter()
        self.lines = []  # with whether each is a detail
        self.failure = asyncio.get_running_loop().create_future()
        self.has_gone_back = False  # to a version
        self.changed_s = 0.0
        self.worked_s = 0.0  # when a worker has last begun or finished a picture

    def job(self, job_id):
        return next(one for one in self.jobs.values() if one.id == job_id)

    def owners(self, picture):
        """Return the job that has rendered a picture, and then those that keep it."""
        return [picture.job, *(one for one in self.jobs.values() if picture in one.kept.values())]

    def say(self, who, text, *, is_detail=False):
        self.changed_s = now_s()
        self.lines.append((f"{self.changed_s:8.3f}  {who:7} {text}", is_detail))

    def fail(self, error):
        if not self.failure.done():
            self.failure.set_result(error)

    def new_picture(self, job, frame, samples, machine):
        """Return a picture and its content. No two are equal, as on different graphics cards."""
        what = f"{job.name}/{frame or 'video'}"
        name = f"{what}#{len(self.pictures) + 1}({machine}{f', {samples}' if samples else ''})"
        content = name.ljust(40).encode()
        self.pictures[content] = picture = Picture(name, job, frame, samples)
        return picture, content

"""People submit jobs, and machines ask `JobOrder` for their next frame.

Half of the people always have work, in one job or in many. The others come and go, and everybody
submits a small job now and then. Frames differ within a job, and machines in their speed.
"""

import heapq
from collections import Counter, defaultdict
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from itertools import count
from random import Random

from flamenco_p2p.farm.ids import JobId, WorkerId
from flamenco_p2p.farm.job_reports import JobEstimate
from flamenco_p2p.farm.jobs import Tally
from flamenco_p2p.rules.jobs.estimates import TaskDuration, estimate_step
from flamenco_p2p.rules.queue.forecast import Period, Queue, Remaining, estimate_jobs
from flamenco_p2p.rules.queue.order import SMALL_STEPS, JobOrder, QueuedJob
from flamenco_p2p.rules.queue.shares import Ledger

HOUR_S = 3600.0
DAY_S = 24 * HOUR_S


@dataclass(eq=False)
class Job:
    """A job. `took`: the times of its finished frames. `then`: is called when it ends."""

    entry: QueuedJob
    frames: int
    frame_s: float
    load_s: float
    submitted_s: float
    longest_running_s: float
    then: Callable[[], None]
    begun: int = 0
    took: list[float] = field(default_factory=list)
    ended_s: float | None = None


@dataclass(eq=False)
class Machine:
    """A machine, and its present frame."""

    id: WorkerId
    slowness: float
    open_job: Job | None = None
    began_s: float = 0.0
    takes_s: float = 0.0


class Studio:
    """A farm in virtual time. `had`: the machine time of each person, by day."""

    def __init__(self, machines: int, seed: int = 0, agreed: Mapping[str, int] = {}) -> None:
        self.luck = Random(seed)
        self.now_s = 0.0
        self.order = JobOrder(Ledger(agreed, 0))
        self.machines = [
            Machine(WorkerId(b"%d" % no), self.luck.uniform(0.7, 1.3)) for no in range(machines)
        ]
        self.jobs: dict[JobId, Job] = {}
        self.ended: list[Job] = []
        self.had = defaultdict[int, defaultdict[str, float]](lambda: defaultdict(float))
        self.tasks = 0
        self.busy_s = self.loading_s = self.longest_wait_s = 0.0
        self.idle = list(self.machines)
        self._waiting_since: dict[str, float] = {}
        self._running = Counter[str]()
        self._events: list[tuple[float, int, Callable[[], None]]] = []
        self._numbers = count()

    def later(self, seconds: float, action: Callable[[], None]) -> None:
        """Do something after a time."""
        heapq.heappush(self._events, (self.now_s + seconds, next(self._numbers), action))

    def run(self, seconds: float) -> None:
        """Let time pass."""
        end_s = self.now_s + seconds
        while self._events and self._events[0][0] <= end_s:
            self.now_s, _, action = heapq.heappop(self._events)
            action()
        self.now_s = end_s

    def submit(
        self, person: str, frames: int, frame_s: float, *, priority: int = 50,
        then: Callable[[], None] = lambda: None,
    ) -> Job:  # fmt: skip
        """Submit a job."""
        id_ = JobId(next(self._numbers).to_bytes(8, "big"))
        entry = QueuedJob(round(self.now_s * 1000), id_, priority, person, frames <= SMALL_STEPS)
        longest_s = max(one.takes_s for one in self.machines)
        job = Job(entry, frames, frame_s, self.luck.uniform(2, 20), self.now_s, longest_s, then)
        self.jobs[id_] = job
        self.order.put(entry)
        if not self._running[person]:
            self._waiting_since.setdefault(person, self.now_s)
        idle, self.idle = self.idle, []
        for machine in idle:
            self._ask(machine)
        return job

    def _ask(self, machine: Machine) -> None:
        last = machine.open_job
        open_job = last.entry.id if last is not None and last.begun < last.frames else None
        for entry in self.order.for_machine(machine.id, open_job, self.now_s):
            if (job := self.jobs[entry.id]).begun < job.frames:
                self._begin(machine, job)
                return
        self.idle.append(machine)

    def _begin(self, machine: Machine, job: Job) -> None:
        person = job.entry.account
        load_s = 0.0 if machine.open_job is job else job.load_s
        machine.takes_s = load_s + job.frame_s * machine.slowness * self.luck.uniform(0.6, 1.4)
        machine.open_job, machine.began_s = job, self.now_s
        job.begun += 1
        self.loading_s += load_s
        self._running[person] += 1
        waited_s = self.now_s - self._waiting_since.pop(person, self.now_s)
        self.longest_wait_s = max(self.longest_wait_s, waited_s)
        self.order.seats.begin(machine, machine.id, job.entry, self.now_s)
        self.later(machine.takes_s, lambda: self._end(machine, job))

    def _end(self, machine: Machine, job: Job) -> None:
        person, took_s = job.entry.account, machine.takes_s
        self.order.add_task_time(job.entry.id, took_s)
        self.order.charge(self.now_s)
        self.order.seats.leave(machine, self.now_s)
        self.tasks += 1
        self.busy_s += took_s
        day = int(self.now_s // DAY_S)
        today_s = min(took_s, self.now_s - day * DAY_S)
        self.had[day][person] += today_s
        self.had[day - 1][person] += took_s - today_s
        machine.takes_s = 0.0
        job.took.append(took_s)
        self._running[person] -= 1
        if len(job.took) == job.frames:
            job.ended_s = self.now_s
            self.ended.append(self.jobs.pop(job.entry.id))
            self.order.remove(job.entry.id)
            job.then()
        if not self._running[person] and any(
            one.entry.account == person for one in self.jobs.values()
        ):
            self._waiting_since.setdefault(person, self.now_s)
        self._ask(machine)

    def hire(self, people: int) -> list[str]:
        """Let people submit jobs from now on; return those who always have work."""
        names = [f"person {no}" for no in range(people)]
        share = len(self.machines) / people
        steady = names[: (people + 1) // 2]
        for name in names:
            for _ in range(self.luck.choice((2, 3, 20)) if name in steady else 1):
                self._large_job(name, share, pause_s=0 if name in steady else 8 * HOUR_S)
            self._small_job_later(name)
        return steady

    def _large_job(self, person: str, share: float, pause_s: float) -> None:
        frame_s = self.luck.choice((15, 30, 60, 120, 300))
        frames = max(SMALL_STEPS + 1, round(self.luck.uniform(1, 8) * HOUR_S * share / frame_s))

        def again() -> None:
            self.later(
                self.luck.expovariate(1) * pause_s, lambda: self._large_job(person, share, pause_s)
            )

        self.submit(person, frames, frame_s, then=again)

    def _small_job_later(self, person: str) -> None:
        def submit() -> None:
            self.submit(person, 10, 2)
            self._small_job_later(person)

        self.later(self.luck.expovariate(1) * 8 * HOUR_S, submit)

    def estimates(self) -> dict[JobId, JobEstimate]:
        """Return the estimates that the farm would show now."""
        jobs = []
        for job in self.jobs.values():
            left = job.frames - len(job.took)
            sample = [TaskDuration(one, 1) for one in job.took[:: 1 + len(job.took) // 400]]
            step_time = estimate_step(Tally(total=job.frames, done=len(job.took)), sample)
            running_s = [
                self.now_s - one.began_s
                for one in self.machines
                if one.open_job is job and one.takes_s
            ]
            jobs.append(Remaining(job.entry, left, left, step_time, running_s))
        return estimate_jobs(Queue.of(self.order, jobs, [Period(0, {0: len(self.machines)})]))

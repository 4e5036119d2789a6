"""Estimate when each job will be done, from the whole queue.

The queue is simulated three times: with quick frames, with usual ones, and with slow ones
while people go on submitting as they did lately. A job whose own frames are not measured well
enough has only a range.

The simulation follows `order` with continuous rates, as if machines could be divided at will. It
goes from one change to the next, so it takes as long for a million frames as for a hundred.
"""

from bisect import insort
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from datetime import datetime, timedelta
from itertools import pairwise, zip_longest
from math import inf
from statistics import median
from typing import Final, NamedTuple

from msgspec import structs

from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.farm.job_reports import Delay, JobEstimate, PriorityOutlook
from flamenco_p2p.farm.jobs import Job, JobDependency
from flamenco_p2p.rules.jobs.estimates import StepEstimate
from flamenco_p2p.rules.queue.order import JobOrder, QueuedJob, dequeue
from flamenco_p2p.rules.queue.shares import (
    HALF_LIFE_S,
    SLACK_S,
    USUAL_PRIORITY,
    minutes_text,
    weights,
)
from flamenco_p2p.rules.queue.waiting import limit_reason, time_text

TOO_FEW: Final = "Too early to say when it ends."
NO_MACHINE: Final = "No machine that can work on it is available."
WAITS: Final = "It waits for a job whose end is unknown."
OVERDUE: Final = "Its present step takes much longer than the finished ones."

# A delay of up to this many seconds does not make an estimate doubtful, as Blender needs to start.
_OVERDUE_S: Final = 10.0

_GUESS_FACTOR: Final = 15.0
"""The frames of an unmeasured job may be this many times slower or quicker than other jobs'."""

_SLOWER: Final = 2.0
_MUCH_LATER: Final = 1.2
"""A job gets only a range of times if its end depends too much on unmeasured jobs.

That is the case if it would take `_MUCH_LATER` times as long when they are `_SLOWER` times slower
than assumed.
"""

_SLOW_GUESS_S: Final = 60.0
"""A step of a new job may take this long, however quick the steps of other jobs are."""

_BUSIER: Final = 5.0
"""The pessimistic forecast assumes that each account will want this many times as many machines as
it has lately used on average."""

# This factor allows for switching between files, and for frames that differ from earlier ones.
_MARGIN: Final = 1.05
# This larger margin applies when accounts share the farm, as one may happen to get slower machines.
_TURNS_MARGIN: Final = 1.15
# A running task counts as done by at most this share, even if it takes longer than usual.
_RUNNING_DONE: Final = 0.9

_NOTHING: Final = 1e-6
# Accounts share the machines if their past machine times, by weight, differ by at most this much.
_EQUAL_S: Final = 1.5 * SLACK_S
Resource = int | str
"""A group of machines for which jobs compete.

0 stands for all machines, another number for a subset of them, and a string for a named limit.
"""

_NOTICED_S: Final = 60
_MOST_DELAYS: Final = 20
_FAR_S: Final = 100 * 365 * 24 * 3600


class Remaining(NamedTuple):
    """The work that is left of a job, as the input of a forecast."""

    entry: QueuedJob
    steps: int
    tasks: int
    step_time: StepEstimate | None
    running_s: Sequence[float] = ()  # These are the seconds for which each running step has run.
    pool: int = 0  # This is the `Resource` of the machines that can render the job.
    start_s: float = 0.0
    # Only dependencies on jobs that are not completed are listed.
    after: Sequence[JobDependency] = ()
    # Each pair describes a task on an absent machine: the seconds until it is requeued, and its
    # steps.
    stranded: Sequence[tuple[float, int]] = ()
    # A machine runs this many of the job's tasks at a time, each at the speed of `step_time`.
    at_once: float = 1.0
    # These are the batch sizes of the entries in `running_s`; a missing size means 1.
    batches: Sequence[int] = ()

    @property
    def running(self) -> Iterator[tuple[float, int]]:
        return zip_longest(self.running_s, self.batches[: len(self.running_s)], fillvalue=1)


class Queue(NamedTuple):
    jobs: Sequence[Remaining]
    periods: Sequence[Period]
    standings: Mapping[str, float]
    used_s: Mapping[str, float]
    agreed: Mapping[str, int]
    limits: Mapping[str, int]
    first: frozenset[JobId]  # These small jobs go before the others of their priority.
    is_fair: bool

    @classmethod
    def of(cls, order: JobOrder, jobs: Sequence[Remaining], periods: Sequence[Period]) -> Queue:
        """Return a copy of the queue's present state, which another thread may use."""
        ledger = order.ledger
        accounts = {*ledger.used_s, *(job.entry.account for job in jobs)}
        return cls(
            jobs, periods, {one: ledger.standing(one) for one in accounts}, dict(ledger.used_s),
            ledger.agreed, order.limits,
            frozenset(job.entry.id for job in jobs if order.goes_first(job.entry)), order.is_fair,
        )  # fmt: skip

    def with_priority(self, job: JobId, priority: int) -> Queue:
        jobs = [
            one._replace(entry=one.entry._replace(priority=priority))
            if one.entry.id == job
            else one
            for one in self.jobs
        ]
        return self._replace(jobs=jobs)


def estimate_jobs(queue: Queue) -> dict[JobId, JobEstimate]:
    known = [job.step_time.usual for job in queue.jobs if job.step_time is not None]
    usual = median(known) if known else 1.0
    slow_s = max(usual * _GUESS_FACTOR, _SLOW_GUESS_S)
    guess = StepEstimate(usual / _GUESS_FACTOR, usual, slow_s, is_reliable=False)
    step_times = {job.entry.id: job.step_time or guess for job in queue.jobs}
    outcomes = [
        _ends(
            _if_machines_return(queue),
            {job: step_time.quick for job, step_time in step_times.items()},
        ),
        _ends(queue, {job: step_time.usual for job, step_time in step_times.items()}),
        _ends(
            queue,
            {job: step_time.slow for job, step_time in step_times.items()},
            _later_jobs(queue),
        ),
    ]
    slower = {j.entry.id: j.step_time.usual if j.step_time else _SLOWER * usual for j in queue.jobs}
    if_slower = _ends(queue, slower) if 0 < len(known) < len(queue.jobs) else outcomes[1]
    free_s = _first_free_s(queue)
    tasks_s = {
        j.entry.id: step_times[j.entry.id].slow * j.steps / max(1, j.tasks) for j in queue.jobs
    }
    busy_s = max((tasks_s[job.entry.id] for job in queue.jobs if job.running_s), default=0.0)
    takes_turns = queue.is_fair and len({job.entry.account for job in queue.jobs}) > 1
    margin = _TURNS_MARGIN if takes_turns else _MARGIN
    awake_s = next((one.start_s for one in queue.periods if any(one.machines.values())), 0.0)
    estimates = {}
    for job in queue.jobs:
        id_ = job.entry.id
        if not all(id_ in ends for ends in outcomes):
            estimates[id_] = _endless(queue, job)
        elif not known:
            estimates[id_] = JobEstimate(why=TOO_FEW)
        else:
            quick, likely, slow = (ends[id_] for ends in outcomes)
            turn_s = SLACK_S / likely.machines if takes_turns and id_ not in queue.first else 0.0
            # Two things can delay a job: its last task cannot be divided between machines, and its
            # first task may have to wait for a free machine.
            wait_s = 0.0 if job.running_s else busy_s
            late_s = turn_s + max([tasks_s[id_], *job.running_s]) + wait_s
            early_s = min(turn_s, quick.at_s / 2) + (tasks_s[id_] / 2 if job.running_s else 0.0)
            why = OVERDUE if _is_overdue(job, likely.at_s) else ""
            if if_slower.get(id_, likely).at_s > _MUCH_LATER * likely.at_s + _OVERDUE_S:
                why = WAITS
            why = why if step_times[id_].is_reliable else TOO_FEW
            # The job must wait for a free machine, as no running task is interrupted for it.
            if free_s and not job.running_s:
                most = max(one.machines[job.pool] for one in queue.periods)
                own_s = (
                    step_times[id_].usual * job.steps / max(1, min(job.tasks, most * job.at_once))
                )
                likely = likely._replace(at_s=max(likely.at_s, free_s + own_s))
            start_s = max(job.start_s, min(awake_s, likely.at_s))
            estimates[id_] = JobEstimate(
                earliest_s=round(max(start_s, min(quick.at_s, likely.at_s) / margin - early_s)),
                likely_s=None if why else round(likely.at_s),
                latest_s=round(max(slow.at_s, likely.at_s) * margin + late_s),
                why=why,
            )
    _respect_dependencies(queue, outcomes[1], estimates)
    return estimates


def _first_free_s(queue: Queue) -> float:
    """Return the seconds until the first machine is free; 0 if one is free, or that is unknown."""
    left_s = [
        max(0.0, size * job.step_time.usual * job.steps / max(1, job.tasks) - ran_s)
        if job.step_time
        else 0.0
        for job in queue.jobs
        for ran_s, size in job.running
    ]
    busy = sum(len(job.running_s) / job.at_once for job in queue.jobs)
    return min(left_s) if left_s and busy >= queue.periods[0].machines[0] else 0.0


def _if_machines_return(queue: Queue) -> Queue:
    return queue._replace(jobs=[job._replace(stranded=()) for job in queue.jobs])


def _is_overdue(job: Remaining, left_s: float) -> bool:
    """Return whether a job's running steps are so late that its estimate `left_s` is worthless."""
    if job.step_time is None or not job.running_s:
        return False
    return median(ran_s - 2 * size * job.step_time.slow for ran_s, size in job.running) > max(
        _OVERDUE_S, left_s / 4
    )


def end_with(queue: Queue, job: Remaining, step_s: float) -> float:
    """Return in how many seconds a job ends if each of its steps takes `step_s`; `inf` is never."""
    others = [one for one in queue.jobs if one.entry.id != job.entry.id]
    known = {one.entry.id: one.step_time.usual for one in others if one.step_time is not None}
    guess = median([*known.values()] or [job.step_time.usual if job.step_time else step_s])
    step_times = {one.entry.id: guess for one in others} | known | {job.entry.id: step_s}
    end = _ends(queue._replace(jobs=[*others, job]), step_times).get(job.entry.id)
    return inf if end is None else end.at_s


def _endless(queue: Queue, job: Remaining) -> JobEstimate:
    if closed := next((name for name in job.entry.limits if not queue.limits.get(name)), None):
        return JobEstimate(why=limit_reason(closed, 0).sentence)
    return JobEstimate(why=WAITS if job.after else NO_MACHINE, lacks_machine=not job.after)


def _respect_dependencies(
    queue: Queue, ends: Mapping[JobId, End], estimates: dict[JobId, JobEstimate]
) -> None:
    """Keep a job's earliest end from lying before that of a job that it waits for.

    The safety margins of the estimates could otherwise cause this.
    """
    dependent = [job for job in queue.jobs if job.after and job.entry.id in ends]
    for job in sorted(dependent, key=lambda one: (ends[one.entry.id].at_s, one.entry)):
        own = estimates[job.entry.id]
        if own.earliest_s is not None:
            before = (estimates[awaited.job].earliest_s or 0 for awaited in job.after)
            estimates[job.entry.id] = structs.replace(own, earliest_s=max(own.earliest_s, *before))


def _ends(
    queue: Queue, step_s: Mapping[JobId, float], later: Sequence[Demand] = ()
) -> dict[JobId, End]:
    demands = [_demand(queue, job, step_s[job.entry.id]) for job in queue.jobs]
    limits: dict[Resource, float] = {
        name: queue.limits.get(name, 0) for job in queue.jobs for name in job.entry.limits
    }
    periods = [Period(one.start_s, {**one.machines, **limits}) for one in queue.periods]
    ends = _Simulation([*demands, *later], queue).run(periods)
    for job in sorted(queue.jobs, key=lambda one: one.entry):
        if job.stranded and (end := ends.get(job.entry.id)):
            last_s = max(at_s + steps * step_s[job.entry.id] for at_s, steps in job.stranded)
            ends[job.entry.id] = end._replace(at_s=max(end.at_s, last_s))
        # A job that follows another frame by frame runs beside it, but cannot end before it.
        for awaited in job.after:
            own, other = ends.pop(job.entry.id, None), ends.get(awaited.job)
            if own is not None and other is not None:
                ends[job.entry.id] = own._replace(at_s=max(own.at_s, other.at_s))
    return ends


def _demand(queue: Queue, job: Remaining, step_s: float) -> Demand:
    entry, seconds = job.entry, step_s * job.steps
    most_s = _RUNNING_DONE * seconds / max(1, job.tasks)
    left_s = max(0.0, seconds - sum(min(size * most_s, ran_s) for ran_s, size in job.running))
    # Absent machines still count towards the job's limit of machines.
    is_full = 0 < entry.max_machines <= len(job.stranded) and not job.running_s
    return Demand(
        entry.created_ms,
        entry.id,
        priority=entry.priority + 0.5 * (entry.id in queue.first),
        account=entry.account if queue.is_fair else "",
        seconds=left_s / job.at_once,
        machines=min(max(1, job.tasks) / job.at_once, entry.max_machines or inf),
        resources=(*{0, job.pool}, *entry.limits),
        start_s=max(job.start_s, min(job.stranded)[0] if is_full else 0.0),
        after=tuple(awaited.job for awaited in job.after if not awaited.by_frame),
    )


def _later_jobs(queue: Queue) -> list[Demand]:
    """Return made-up jobs for the pessimistic forecast: each account resubmits its recent work."""
    last_ms = max((job.entry.created_ms for job in queue.jobs), default=0)
    return [
        Demand(
            last_ms + 1, JobId(account.encode()), USUAL_PRIORITY, account, used_s,
            _BUSIER * used_s / HALF_LIFE_S,
        )
        for account, used_s in queue.used_s.items()
        if queue.is_fair and used_s > SLACK_S
    ]  # fmt: skip


class Demand(NamedTuple):
    created_ms: int
    id: JobId
    priority: float
    account: str
    seconds: float  # This is the machine time that the job still needs.
    machines: float  # The job can use at most this many machines.
    resources: tuple[Resource, ...] = (0,)
    start_s: float = 0.0
    after: tuple[JobId, ...] = ()


class Period(NamedTuple):
    start_s: float
    # The values say how many machines each resource has in this period.
    machines: Mapping[Resource, float]


class End(NamedTuple):
    at_s: float
    machines: float  # The job has this many machines when it ends.


class _Simulation:
    def __init__(self, demands: Sequence[Demand], queue: Queue) -> None:
        self._agreed = queue.agreed
        self._standings = defaultdict(float, queue.standings)
        self._left_s = {one.id: one.seconds for one in demands}
        self._waiting = list(demands)
        # The keys are priorities, and then accounts.
        self._queue: dict[float, dict[str, list[Demand]]] = {}
        self._weights: dict[str, float] = {}
        self._ends: dict[JobId, End] = {}
        self._now_s = 0.0

    def run(self, periods: Sequence[Period]) -> dict[JobId, End]:
        """Simulate the queue, and return the end of each job that ends at all.

        The first period must start at 0.
        """
        for period, end_s in zip(periods, [*(p.start_s for p in periods[1:]), inf], strict=True):
            while self._now_s < end_s and (self._queue or self._waiting):
                self._queue_ready_jobs()
                self._step(self._allot_machines(dict(period.machines)), end_s)
        return self._ends

    def _queue_ready_jobs(self) -> None:
        waiting, self._waiting = self._waiting, []
        # An account that was idle gets no credit for that: it starts no lower than the busy ones.
        level = min(map(self._standings.__getitem__, self._weights), default=0.0)
        for job in waiting:
            if job.start_s > self._now_s or not all(one in self._ends for one in job.after):
                self._waiting.append(job)
                continue
            insort(self._queue.setdefault(job.priority, {}).setdefault(job.account, []), job)
            self._standings[job.account] = max(self._standings[job.account], level)
        accounts = {account for by_account in self._queue.values() for account in by_account}
        if accounts != self._weights.keys():
            self._weights = weights(accounts, self._agreed)

    def _allot_machines(self, free: dict[Resource, float]) -> dict[Demand, float]:
        machines: dict[Demand, float] = {}
        for priority in sorted(self._queue, reverse=True):
            by_account = self._queue[priority]
            equals: list[str] = []
            for account in sorted(by_account, key=self._standings.__getitem__):
                if equals and self._standings[account] - self._standings[equals[-1]] > _EQUAL_S:
                    self._share([iter(by_account[one]) for one in equals], free, machines)
                    equals = []
                equals.append(account)
            self._share([iter(by_account[one]) for one in equals], free, machines)
        return machines

    def _share(
        self, accounts: list[Iterator[Demand]], free: dict[Resource, float],
        machines: dict[Demand, float],
    ) -> None:  # fmt: skip
        """Share the `free` machines between accounts by their weights, adding to `machines`.

        Within an account, the first job that can use more machines gets them.
        """

        def has_room(job: Demand) -> bool:
            room = min(job.machines - machines.get(job, 0), *(free[one] for one in job.resources))
            return room > _NOTHING

        firsts: list[tuple[Demand | None, Iterator[Demand]]] = [(None, one) for one in accounts]
        while free[0] > _NOTHING:
            firsts = [
                (job if job and has_room(job) else next(filter(has_room, rest), None), rest)
                for job, rest in firsts
            ]
            jobs = {job: self._weights[job.account] for job, _ in firsts if job is not None}
            if not jobs:
                return
            wanted = defaultdict[Resource, float](float)
            for job, weight in jobs.items():
                for resource in job.resources:
                    wanted[resource] += weight
            unit = min(
                *(free[resource] / weight for resource, weight in wanted.items()),
                *((job.machines - machines.get(job, 0)) / weight for job, weight in jobs.items()),
            )
            for job, weight in jobs.items():
                machines[job] = machines.get(job, 0) + unit * weight
            for resource, weight in wanted.items():
                free[resource] -= unit * weight

    def _step(self, machines: Mapping[Demand, float], end_s: float) -> None:
        """Advance the simulation to the next moment at which the machines must be shared anew."""
        rises = dict.fromkeys(self._weights, 0.0)
        for job, number in machines.items():
            rises[job.account] += number / self._weights[job.account]
        times = [self._now_s + self._left_s[job.id] / number for job, number in machines.items()]
        times += [job.start_s for job in self._waiting if job.start_s > self._now_s]
        for lower, higher in pairwise(sorted(rises, key=self._standings.__getitem__)):
            gap_s = self._standings[higher] - self._standings[lower]
            if gap_s > _EQUAL_S and rises[lower] > rises[higher] + _NOTHING:
                times.append(self._now_s + gap_s / (rises[lower] - rises[higher]))
        until_s = min(end_s, min(times, default=inf))
        passed_s, self._now_s = until_s - self._now_s, until_s
        if until_s == inf:
            return
        for account, rise in rises.items():
            self._standings[account] += rise * passed_s
        for job, number in machines.items():
            self._left_s[job.id] -= number * passed_s
            if self._left_s[job.id] <= number * (0.001 + until_s * 1e-12):
                self._ends[job.id] = End(until_s, number)
                dequeue(self._queue, job.priority, job.account, job)


def priority_outlook(
    job: Job, priority: int, jobs: Mapping[JobId, Job], before: Mapping[JobId, JobEstimate],
    after: Mapping[JobId, JobEstimate], now: datetime, title: Callable[[JobId, str], str],
) -> PriorityOutlook:  # fmt: skip
    """Return how a new priority would change the end of a job, and delay other jobs.

    `before` holds the estimates with the present priority, and `after` those with the new one.
    """
    delays = [
        Delay(job=other, name=jobs[other].spec.name, person=_person(jobs[other]), later_s=later_s)
        for other in jobs.keys() & before.keys() & after.keys() - {job.id}
        if (later_s := after[other].middle_s - before[other].middle_s) >= _NOTICED_S
    ]
    delays.sort(key=lambda one: (-one.later_s, one.job))
    estimate = after[job.id]
    if estimate.earliest_s is None or estimate.latest_s is None:
        return PriorityOutlook(priority=priority, estimate=estimate, sentence=estimate.why)

    def at(seconds: int) -> str:
        return time_text(now + timedelta(seconds=min(seconds + 30, _FAR_S)), now)

    first, last = at(estimate.earliest_s), at(estimate.latest_s)
    when = f"at {first}" if first == last else f"between {first} and {last}"
    if estimate.likely_s is not None:
        when = f"at {at(estimate.likely_s)}"
    sentence = f"At {priority} it is done {when}"
    if delays:
        whose = f"{delays[0].person}'s " if delays[0].person else ""
        name = title(delays[0].job, delays[0].name)
        is_known = after[delays[0].job].likely_s and before[delays[0].job].likely_s
        much = f"{minutes_text(delays[0].later_s)} " if is_known else ""
        sentence += f", and {whose}“{name}” {much}later"
    if len(delays) > 1:
        sentence += f"; {len(delays) - 1} more {'is' if len(delays) == 2 else 'are'} later, too"
    return PriorityOutlook(
        priority=priority, estimate=estimate, sentence=f"{sentence}.",
        delays=tuple(delays[:_MOST_DELAYS]),
    )  # fmt: skip


def _person(job: Job) -> str:
    return (job.spec.owner or job.spec.submitter).partition("@")[0]

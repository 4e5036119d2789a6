"""Decide in which order jobs are offered to a machine.

Higher priorities come first. Within a priority, small jobs come first, then the accounts by their
standing (see `shares`), and the jobs of each account by their age. A machine outside the network
first gets an account's jobs with the longest tasks, because its slow transfers matter least there.
"""

from bisect import insort
from collections import Counter
from collections.abc import Hashable, Iterator, Mapping
from heapq import merge
from math import log2
from typing import Final, NamedTuple

from flamenco_p2p.farm.ids import JobId, WorkerId
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.rules.jobs.progress import renders_first_test
from flamenco_p2p.rules.queue import shares
from flamenco_p2p.rules.queue.deadlines import is_measured_now

SMALL_STEPS: Final = 16
"""A job counts as small if it has at most this many frames and other steps."""

Machines = dict[WorkerId, int]  # The values count each machine's running or reserved tasks.


AHEAD_S: Final = 1.5 * shares.SLACK_S
"""When accounts are ranked, each machine that works for an account adds this to its used time.

Otherwise all machines would change to the account that has used the least, and soon back again.
"""
SMALL_JOBS_S: Final = 600.0
SMALL_JOBS_HALF_LIFE_S: Final = 2 * 3600.0
"""An account's small jobs go first only until they have used `SMALL_JOBS_S` of machine time.

Otherwise many small jobs would get ahead of an equally large single job. The used time halves with
this half-life.
"""
ALONE_S: Final = 45.0
_ALONE_OF_TASK: Final = 0.6
"""A second machine joins a small job only after `ALONE_S`, as the first one may finish it soon.

A machine with short tasks waits only for this share of its own task's time. Otherwise the small job
would take longer than two tasks.
"""
UNTRIED_TASK_S: Final = 60.0
"""The tasks of a job are assumed to take this long until the first one has ended.

So a machine that prefers long tasks tries a new job before a job whose tasks are known to be short.
"""
_CHARGE_EVERY_S: Final = 1.0


class QueuedJob(NamedTuple):
    created_ms: int
    id: JobId
    priority: int
    account: str
    is_small: bool = False
    max_machines: int = 0  # 0 means no limit.
    limits: tuple[str, ...] = ()
    # True while people wait for test frames; `priority` is then one above the job's own.
    is_test: bool = False

    @classmethod
    def of(cls, job: Job, account: str) -> QueuedJob:
        is_small = max(job.steps_total, job.tally.total) <= SMALL_STEPS
        most, limits = job.conditions.max_machines, job.conditions.limits
        is_test = is_measured_now(job) or renders_first_test(job)
        priority = job.priority + is_test
        return cls(job.created_ms, job.id, priority, account, is_small, most, limits, is_test)


class _Meter:
    """Measures the machine time that an account spends on one kind of job, such as urgent ones."""

    __slots__ = ("has_begun", "machines", "seconds", "since_s")

    def __init__(self, now_s: float) -> None:
        self.machines: Machines = {}
        self.seconds, self.since_s, self.has_begun = 0.0, now_s, False

    def advance(self, now_s: float) -> None:
        self.seconds += len(self.machines) * max(0.0, now_s - self.since_s)
        self.since_s = now_s


class Seats:
    """Knows which machines each job, account and limit has, and measures their time.

    A machine has a *seat* in a job while it runs one of the job's tasks, while a task is reserved
    for it, and for a moment between two tasks. A machine with several seats counts once. Only
    running tasks cost time. The caller names each seat with a key of its choice.
    """

    def __init__(self) -> None:
        self.of_job: dict[JobId, Machines] = {}
        self.of_account: dict[str, Machines] = {}
        self.of_limit: dict[str, Machines] = {}
        self.at_work: Machines = {}
        # This records when each small job got its first machine.
        self.begun_s: dict[JobId, float] = {}
        self._seats: dict[Hashable, tuple[WorkerId, QueuedJob, _Meter | None]] = {}
        self._meters: dict[tuple[str, bool, bool], _Meter] = {}

    def keep(self, key: Hashable, machine: WorkerId, job: QueuedJob) -> None:
        """Count a machine towards a job before its task begins; no time is charged for that."""
        self._take(key, machine, job, None)

    def begin(self, key: Hashable, machine: WorkerId, job: QueuedJob, now_s: float) -> None:
        """Count a machine towards a job whose task it begins, and start charging its time."""
        kind = job.account, job.priority > shares.USUAL_PRIORITY, job.is_small
        if (meter := self._meters.get(kind)) is None:
            meter = self._meters[kind] = _Meter(now_s)
        meter.advance(now_s)
        meter.has_begun = True
        if job.is_small:
            self.begun_s.setdefault(job.id, now_s)
        _add(meter.machines, machine)
        _add(self.at_work, machine)
        self._take(key, machine, job, meter)

    def _take(self, key: Hashable, machine: WorkerId, job: QueuedJob, meter: _Meter | None) -> None:
        self._seats[key] = machine, job, meter
        _add(self.of_job.setdefault(job.id, {}), machine)
        _add(self.of_account.setdefault(job.account, {}), machine)
        for name in job.limits:
            _add(self.of_limit.setdefault(name, {}), machine)

    def leave(self, key: Hashable, now_s: float) -> QueuedJob | None:
        """Free a seat; return its job, or None if there is no such seat."""
        if (seat := self._seats.pop(key, None)) is None:
            return None
        machine, job, meter = seat
        if meter is not None:
            meter.advance(now_s)
            _remove(meter.machines, machine)
            _remove(self.at_work, machine)
        _remove(self.of_account[job.account], machine)
        _remove(self.of_job[job.id], machine)
        for name in job.limits:
            _remove(self.of_limit[name], machine)
        if not self.of_job[job.id]:
            del self.of_job[job.id]
        return job

    def update(self, job: QueuedJob, now_s: float) -> None:
        """Move the count of a job's machines to its new account, priority or limits, if changed."""
        seats = list(self._seats.items()) if job.id in self.of_job else []
        for key, (machine, before, meter) in seats:
            if before.id == job.id and before != job:
                self.leave(key, now_s)
                if meter is None:
                    self.keep(key, machine, job)
                else:
                    self.begin(key, machine, job, now_s)

    def read_meters(self, now_s: float) -> tuple[list[shares.Charge], list[shares.Charge]]:
        """Return the machine time used since the last call: by all jobs, and by small jobs."""
        charges, small = [], []
        for (account, is_urgent, is_small), meter in list(self._meters.items()):
            meter.advance(now_s)
            charge = shares.Charge(
                account, meter.seconds, is_urgent, meter.has_begun and not is_small
            )
            charges.append(charge)
            if is_small:
                small.append(charge)
            meter.seconds, meter.has_begun = 0.0, False
            if not meter.machines:
                del self._meters[account, is_urgent, is_small]
        return charges, small


def count_others(machines: Machines | None, machine: WorkerId | None) -> int:
    return 0 if machines is None else len(machines) - (machine in machines)


def dequeue[P, T](lists: dict[P, dict[str, list[T]]], priority: P, account: str, job: T) -> None:
    """Remove a job from the list of its priority and account, and leave no empty lists."""
    lists[priority][account].remove(job)
    if not lists[priority][account]:
        del lists[priority][account]
    if not lists[priority]:
        del lists[priority]


def _add(machines: Machines, machine: WorkerId) -> None:
    machines[machine] = machines.get(machine, 0) + 1


def _remove(machines: Machines, machine: WorkerId) -> None:
    machines[machine] -= 1
    if not machines[machine]:
        del machines[machine]


_ByAccount = dict[str, list[QueuedJob]]  # Each list has the oldest job first.


class JobOrder:
    """Orders the jobs that may get machines.

    `limits` says how many machines each named limit allows to all its jobs together.
    """

    def __init__(self, ledger: shares.Ledger) -> None:
        self.ledger = ledger
        self.seats = Seats()
        self.jobs: dict[JobId, QueuedJob] = {}
        # If False, jobs of equal priority are served in the order of submission.
        self.is_fair = True
        self.limits: Mapping[str, int] = {}
        self._all: dict[int, _ByAccount] = {}  # The keys are priorities.
        self._small: dict[int, _ByAccount] = {}
        self._accounts = Counter[str]()
        # For each account, this is the machine time of its small jobs, and when that was last
        # updated.
        self._small_s: dict[str, tuple[float, float]] = {}
        self._terms: dict[str, tuple[float, float, float]] = {}
        self._charged_s = float("-inf")
        # For each job, this is the total time of its ended tasks, and their number.
        self._task_times: dict[JobId, tuple[float, int]] = {}

    def put(self, job: QueuedJob) -> None:
        if self.jobs.get(job.id) == job:
            return
        self._take_out(job.id)
        self.jobs[job.id] = job
        for lists in (self._all, self._small)[: 1 + job.is_small]:
            insort(lists.setdefault(job.priority, {}).setdefault(job.account, []), job)
        self._accounts[job.account] += 1
        if self._accounts[job.account] == 1:
            self._update_weights()

    def remove(self, job_id: JobId) -> None:
        self._task_times.pop(job_id, None)
        self.seats.begun_s.pop(job_id, None)
        self._take_out(job_id)

    def _take_out(self, job_id: JobId) -> None:
        if (job := self.jobs.pop(job_id, None)) is None:
            return
        for lists in (self._all, self._small)[: 1 + job.is_small]:
            dequeue(lists, job.priority, job.account, job)
        self._accounts[job.account] -= 1
        if not self._accounts[job.account]:
            del self._accounts[job.account]
            self._update_weights()

    def add_task_time(self, job: JobId, seconds: float) -> None:
        if job in self.jobs:
            total_s, count = self._task_times.get(job, (0.0, 0))
            self._task_times[job] = total_s + seconds, count + 1

    def _longest_first(self, jobs: list[QueuedJob]) -> list[QueuedJob]:
        """Sort jobs so that those with the longest tasks come first.

        Times are rounded to powers of two, so that a machine does not alternate between similar
        jobs.
        """
        return sorted(jobs, key=lambda job: -round(log2(max(1.0, self._task_s(job)))))

    def _task_s(self, job: QueuedJob) -> float:
        total_s, count = self._task_times.get(job.id, (UNTRIED_TASK_S, 1))
        return total_s / count

    def use_ledger(self, ledger: shares.Ledger, now_s: float) -> None:
        """Replace the record of used machine time with one that was recounted up to now.

        The new ledger may have been counted by another clock, so its time is set to `now_s`.
        """
        self.seats.read_meters(now_s)
        self.ledger, ledger.decayed_s = ledger, now_s
        self._update_weights()

    def charge(self, now_s: float) -> None:
        if abs(now_s - self._charged_s) < _CHARGE_EVERY_S:
            return
        self._charged_s = now_s
        charges, small = self.seats.read_meters(now_s)
        self.ledger.charge(charges, len(self.seats.at_work), now_s)
        self._terms.clear()
        for one in small:
            self._small_s[one.account] = self._small_time(one.account) + one.seconds, now_s

    def _small_time(self, account: str) -> float:
        seconds, at_s = self._small_s.get(account, (0.0, self._charged_s))
        return seconds * float(0.5 ** (max(0, self._charged_s - at_s) / SMALL_JOBS_HALF_LIFE_S))

    def goes_first(self, job: QueuedJob) -> bool:
        """Return whether a job comes before the others of its priority, because it is small."""
        return self.is_fair and job.is_small and self._small_time(job.account) < SMALL_JOBS_S

    def reached_limit(self, job: QueuedJob, machine: WorkerId | None) -> tuple[str, int] | None:
        """Return the name and size of the limit that keeps a machine from a job; None if none does.

        The name is "" for the job's own limit of machines.
        """
        if 0 < job.max_machines <= count_others(self.seats.of_job.get(job.id), machine):
            return "", job.max_machines
        for name in job.limits:
            # A limit that is no longer in the settings allows no machine, because it may have
            # stood for a number of licences.
            most = self.limits.get(name, 0)
            if count_others(self.seats.of_limit.get(name), machine) >= most:
                return name, most
        return None

    def take_turns(self, job: QueuedJob, other: QueuedJob) -> bool:
        """Return whether only their accounts' past machine time decides between two jobs."""
        is_alike = job.priority == other.priority and self.goes_first(job) == self.goes_first(other)
        return self.is_fair and is_alike and job.account != other.account

    def for_machine(
        self,
        machine: WorkerId | None,
        open_job: JobId | None,
        now_s: float,
        *,
        outside: bool = False,
    ) -> Iterator[QueuedJob]:
        """Yield the jobs in the order in which they are offered to a machine.

        The queue may change during the iteration. `open_job` is the job whose file is open on the
        machine, if that job has more tasks. `outside` says that the machine is outside the network.
        """
        self.charge(now_s)
        staying = None if open_job is None else self.jobs.get(open_job)
        in_order = self._longest_first if outside else list.copy
        for priority in sorted(self._all, reverse=True):
            if not self.is_fair:
                yield from merge(*map(list, self._all.get(priority, {}).values()))
                continue
            early: set[JobId] = set()
            for jobs in self._by_standing(self._small, priority, machine, staying):
                if jobs and self.goes_first(jobs[0]):
                    for job in in_order(jobs):
                        if staying is None or self._is_worth_leaving(staying, job, now_s):
                            early.add(job.id)
                            yield job
            for jobs in self._by_standing(self._all, priority, machine, staying):
                own = in_order(jobs)
                yield from (job for job in own if job.id not in early) if early else own

    def _is_worth_leaving(self, staying: QueuedJob, small: QueuedJob, now_s: float) -> bool:
        """Return whether a machine should leave the job `staying` to help with a small job."""
        if small.id == staying.id or small.id not in self.seats.of_job:
            return True
        alone_s = min(ALONE_S, _ALONE_OF_TASK * self._task_s(staying))
        return now_s - self.seats.begun_s.get(small.id, now_s) >= alone_s

    def _by_standing(
        self,
        lists: dict[int, _ByAccount],
        priority: int,
        machine: WorkerId | None,
        staying: QueuedJob | None,
    ) -> list[list[QueuedJob]]:
        by_account = lists.get(priority)
        if by_account is None or len(by_account) == 1:
            return [*(by_account or {}).values()]
        places, of_account = [], self.seats.of_account
        stays, slack_s = None, 0.0
        if staying is not None and staying.priority == priority:
            stays, slack_s = staying.account, max(0.0, shares.SLACK_S - self._task_s(staying))
        for account, jobs in by_account.items():
            standing, weight, used_s = self._terms.get(account) or self._terms_of(account)
            machines = of_account.get(account, ())
            ahead_s = AHEAD_S * (len(machines) - (machine in machines))
            if account == stays:
                ahead_s -= slack_s
            places.append((standing + ahead_s / weight, used_s, jobs))
        places.sort()
        return [place[2] for place in places]

    def _terms_of(self, account: str) -> tuple[float, float, float]:
        ledger, weight = self.ledger, self.ledger.weights[account]
        terms = ledger.standing(account), weight, ledger.used_s.get(account, 0.0) / weight
        self._terms[account] = terms
        return terms

    def _update_weights(self) -> None:
        self.ledger.share_between(self._accounts)
        self._terms.clear()


def why_behind(order: JobOrder, job: QueuedJob, first: QueuedJob, name: str) -> str:
    """Return a clause that says why the job `first`, titled `name`, comes before `job`."""
    if first.is_test and first.priority > job.priority:
        return f"“{name}” renders test frames"
    if first.priority > job.priority:
        return f"“{name}” has the priority {first.priority}"
    if order.goes_first(first) and not order.goes_first(job):
        return f"“{name}” is a small job"
    if not order.is_fair or first.account == job.account:
        return f"“{name}” was submitted earlier"
    pair = first.account, job.account
    who, own = map(shares.account_name, pair)
    theirs_s, own_s = (order.ledger.used_s.get(one, 0.0) for one in pair)
    weight, own_weight = (order.ledger.weights.get(one, 1.0) for one in pair)
    if weight != own_weight:
        return f"{who} is further below the agreed share than {own}"
    if own_s - theirs_s < 60:
        return f"{who} and {own} take turns"
    times = " against ".join(shares.minutes_text(seconds) for seconds in (theirs_s, own_s))
    return f"{who} has had less of the farm lately than {own} ({times})"

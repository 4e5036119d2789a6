"""Rules for machines on demand: how many to request and when, their cost, and when they leave.

A request is recorded in the ledger before it is sent, and never repeated: whatever becomes of it,
its machines count as starting until they have joined or their time is over. Only one is open at a
time.
"""

import math
from collections.abc import Collection, Mapping, Sequence
from datetime import datetime
from typing import Final, NamedTuple

import msgspec
from msgspec import Struct, structs

from flamenco_p2p.common.text import count_noun
from flamenco_p2p.common.units import describe_duration
from flamenco_p2p.farm.cluster import ClusterView
from flamenco_p2p.rules.queue.forecast import Remaining

UNMEASURED_TASK_S: Final = 10.0
"""What a task takes at least while none of its job has finished."""

HOUR_MS: Final = 3_600_000
DEFAULT_HOURS: Final = 48  # a day, for a new provider
MAX_WASTED: Final = 3
_STORE_EVERY_MS: Final = 300_000
_MAX_GAP_MS: Final = 2 * _STORE_EVERY_MS  # then there was no manager, and the machines have left
_LONGEST_DAY_MS: Final = 48 * HOUR_MS  # a later end comes from a wrong clock

MAX_FAILURES: Final = 3
KEPT_REQUESTS: Final = 10
NOTABLE_REFUSALS: Final = 2

MIN_PATIENCE_S: Final = 60.0
"""The least wait for a manager: a short idle time must not end a node during an election."""


class Waiting(NamedTuple):
    job: Remaining
    ready: int  # its waiting tasks
    machines: int  # that work on it


class Demand(NamedTuple):
    machines: int  # in addition to the present ones
    reason: str  # in sentences, also if none are needed
    duration_s: int = 0  # for which they would be busy


def demand_of(
    waiting: Sequence[Waiting],
    *,
    working: int,
    finish_within_s: float,
    room: int,
    limits: Mapping[str, int],
) -> Demand:
    """Return the fewest machines that finish the waiting jobs in time, but at most `room`.

    `working`: the machines that work on these jobs, or will next. `limits`: what jobs share.
    """
    if not waiting:
        return Demand(0, "No task waits that a temporary machine could take.")
    free, useful, needed, work_s = dict(limits), 0, 0.0, 0.0
    for job, ready, machines in waiting:
        most = min(
            ready + machines,
            job.entry.max_machines or ready + machines,
            *(free.get(name, 0) for name in job.entry.limits),
        )
        for name in job.entry.limits:
            free[name] = free.get(name, 0) - most
        seconds = _work_s(job)
        useful, work_s = useful + most, work_s + seconds
        needed += min(most, seconds / finish_within_s) if finish_within_s else most
    more = max(0, min(math.ceil(needed) - working, room))
    tasks = sum(one.ready for one in waiting)
    reason = f"{count_noun(tasks, 'task')} {'waits' if tasks == 1 else 'wait'}"
    if not working:
        reason += ", and no machine works on them."
    else:
        about = "about" if all(one.job.step_time is not None for one in waiting) else "at least"
        time = rough_duration(work_s / max(1, min(working, useful)))
        reason += f"; {count_noun(working, 'machine')} would need {about} {time}."
    if math.ceil(needed) <= working:
        reason += (
            " That is enough for provider.finish_within."
            if math.ceil(needed) < useful
            else " The waiting jobs can use no more machines."
        )
    return Demand(more, reason, round(work_s / (working + more)) if more else 0)


def _work_s(job: Remaining) -> float:
    """Return the machine time that is left. Without a measure, only what is certain counts."""
    if job.step_time is None:
        task_s = max([UNMEASURED_TASK_S, *job.running_s])
        return task_s * job.tasks
    total_s = job.step_time.usual * job.steps
    task_s = total_s / max(1, job.tasks)
    return max(0.0, total_s - sum(min(task_s, ran_s) for ran_s in job.running_s))


class Hours(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The machine time of the day that `ends_ms`: `used_ms` until `at_ms`, and `running` since."""

    ends_ms: int = 0
    used_ms: int = 0
    at_ms: int = 0
    running: int = 0
    is_spent: bool = False  # the limit is reached

    def today_ms(self, now_ms: int) -> int:
        until_ms = min(now_ms, self.at_ms + _MAX_GAP_MS)
        if now_ms >= self.ends_ms:
            return self.running * max(0, until_ms - self.ends_ms)
        return self.used_ms + self.running * max(0, until_ms - self.at_ms)

    def has_reached(self, limit: int, now_ms: int) -> bool:
        return 0 < limit * HOUR_MS <= self.today_ms(now_ms)  # 0 is no limit


def updated_hours(
    hours: Hours, now_ms: int, *, running: int, midnight_ms: int, limit: int
) -> Hours:
    """Return the hours to store; the same ones while any manager can work out the rest."""
    is_spent = hours.has_reached(limit, now_ms)
    is_due = (running or hours.at_ms > now_ms) and abs(now_ms - hours.at_ms) >= _STORE_EVERY_MS
    if (running, is_spent) == (hours.running, hours.is_spent) and not is_due:
        return hours
    return Hours(
        ends_ms=hours.ends_ms if 0 < hours.ends_ms - now_ms < _LONGEST_DAY_MS else midnight_ms,
        used_ms=hours.today_ms(now_ms), at_ms=now_ms, running=running, is_spent=is_spent,
    )  # fmt: skip


class Results(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The present workers that have `finished` a task, and those that have only `begun` some.

    `wasted`: how often in a row machines have ended so. Those that work side by side count once,
    as one event may end them all: when the first ends, the others are `excused`.
    """

    finished: frozenset[str] = frozenset()
    begun: frozenset[str] = frozenset()
    excused: frozenset[str] = frozenset()
    wasted: int = 0


def updated_results(
    results: Results,
    *,
    present: Collection[str],
    busy: Collection[str],
    finished: Collection[str],
    ended: Collection[str],
    is_needed: bool,
    has_work: bool,
) -> Results:
    """Return the results with what the temporary workers have done.

    `ended` ones are still `present`. `is_needed`: tasks wait; `has_work`: they wait or run.
    """
    all_finished, alive = results.finished.union(finished), {*present}.difference(ended)
    begun, excused = results.begun.union(busy) - all_finished, results.excused
    # Only a first task counts: one lasting machine must not excuse all others.
    wasted = results.wasted if all_finished == results.finished else 0
    if has_work and begun - alive - excused:
        wasted, excused = wasted + 1, results.begun
    begun &= alive if is_needed else {*busy}  # an idle one's task was canceled or taken over
    return Results(
        finished=all_finished & {*present}, begun=begun, excused=excused & begun, wasted=wasted
    )


class Request(Struct, frozen=True, kw_only=True, omit_defaults=True):
    id: str
    at_ms: int
    machines: int
    reason: str
    duration_s: int
    joined: int = 0
    has_worked: bool = False  # one of the machines that have joined has
    is_open: bool = True
    trouble: str = ""  # why the call failed


class Ledger(Struct, frozen=True, kw_only=True, omit_defaults=True):
    requests: tuple[Request, ...] = ()  # the last ones, newest first
    failures: int = 0  # how many in a row have brought no work
    refusals: int = 0  # how many calls in a row have certainly started no machine
    before: tuple[str, ...] = ()  # the temporary workers from before the open request
    arrived: tuple[str, ...] = ()  # and those since then
    hours: Hours = Hours()
    results: Results = Results()

    @property
    def open(self) -> Request | None:
        """The request whose machines may still come."""
        return self.requests[0] if self.requests and self.requests[0].is_open else None

    @property
    def is_stopped(self) -> bool:
        """Whether no request follows for lack of results."""
        return self.failures >= MAX_FAILURES or self.results.wasted >= MAX_WASTED


def parse_ledger(text: str) -> Ledger:
    """Return a stored ledger. One that cannot be read stops requests: some may be open."""
    try:
        return msgspec.json.decode(text or "{}", type=Ledger)
    except msgspec.DecodeError:
        return Ledger(failures=MAX_FAILURES)


def reason_to_wait(ledger: Ledger, now_ms: int, cooling_ms: int, start_ms: int) -> str:
    if ledger.is_stopped:
        return "Requests are stopped."
    if (request := ledger.open) is not None:
        missing = request.machines - request.joined
        if missing > 0:
            left = rough_duration(max(0, start_ms - abs(now_ms - request.at_ms)) / 1000)
            return (
                f"Waiting for {count_noun(missing, 'machine')} to join, for up to {left}. If none "
                "will, “Resume requests” or `flamenco-p2p provider resume` ends the wait."
            )
        return "Waiting for the first work of the new machines."
    if ledger.requests and (left_ms := cooling_ms - abs(now_ms - ledger.requests[0].at_ms)) > 0:
        return f"The next request can follow in {rough_duration(left_ms / 1000)}."
    return ""


def with_request(ledger: Ledger, request: Request, present: Collection[str]) -> Ledger:
    """Return the ledger with a new request. `present`: the temporary workers."""
    requests = (request, *ledger.requests)[:KEPT_REQUESTS]
    return structs.replace(ledger, requests=requests, before=tuple(sorted(present)), arrived=())


def with_failed_call(ledger: Ledger, id_: str, trouble: str, *, started_none: bool) -> Ledger:
    """Return the ledger after a failed call. Its machines may come, unless it `started_none`."""
    if (request := ledger.open) is None or request.id != id_:
        return ledger
    request = structs.replace(request, trouble=trouble)
    if not started_none:
        return _with(ledger, request)
    return structs.replace(_closed(ledger, request, ledger.failures), refusals=ledger.refusals + 1)


def with_machines(
    ledger: Ledger,
    *,
    present: Collection[str],
    busy: Collection[str],
    proven: Collection[str],
    is_expired: bool,
) -> Ledger:
    """Return the ledger with what has become of the open request.

    Of the temporary workers, `busy` ones have a task; `proven` ones have worked, or had no need to.
    """
    if (request := ledger.open) is None:
        return ledger
    arrived = {*ledger.arrived, *present}.difference(ledger.before)
    has_worked = request.has_worked or not arrived.isdisjoint(proven)
    request = structs.replace(request, joined=len(arrived), has_worked=has_worked)
    is_complete = request.joined >= request.machines
    if has_worked and (is_complete or is_expired):
        return _closed(ledger, request, 0)
    if (is_expired and arrived.isdisjoint(busy)) or (is_complete and arrived.isdisjoint(present)):
        return _closed(ledger, request, ledger.failures + 1)
    return structs.replace(_with(ledger, request), arrived=tuple(sorted(arrived)))


def with_usage(ledger: Ledger, hours: Hours, results: Results) -> Ledger:
    """A machine that comes late and works makes up for a failure."""
    if results.finished - ledger.results.finished and not ledger.is_stopped:
        ledger = structs.replace(ledger, failures=0)
    return structs.replace(ledger, hours=hours, results=results)


def resumed(ledger: Ledger, looked_ms: int) -> Ledger:
    """Return the ledger after a person has looked at the provider: no machine is awaited."""
    ledger = structs.replace(ledger, results=Results(finished=ledger.results.finished))
    if (request := ledger.open) is not None and request.trouble:
        return _closed(ledger, request, 0)
    if request is not None and request.joined < request.machines and request.at_ms <= looked_ms:
        return _closed(ledger, structs.replace(request, trouble="Somebody has ended the wait."), 0)
    return structs.replace(ledger, failures=0, refusals=0)


def _with(ledger: Ledger, request: Request) -> Ledger:
    return structs.replace(ledger, requests=(request, *ledger.requests[1:]))


def _closed(ledger: Ledger, request: Request, failures: int) -> Ledger:
    request = structs.replace(request, is_open=False)
    return structs.replace(
        _with(ledger, request), failures=failures, refusals=0, before=(), arrived=()
    )


def outcome_of(request: Request) -> str:
    joined = f"{request.joined} of {request.machines} joined"
    if request.is_open:
        return f"{request.trouble} {joined} so far.".strip()
    if not request.joined:
        return request.trouble or "No machine joined in time."
    if request.has_worked or request.trouble:
        return f"{joined}." if request.has_worked else f"{request.trouble} {joined}."
    return f"{joined}, but none finished a task."


def _last_outcome(ledger: Ledger) -> str:
    return next((f" {outcome_of(one)}" for one in ledger.requests if not one.is_open), "")


def stop_of(ledger: Ledger, spent_until: datetime | None) -> str:
    """Return why requests are stopped, or "". `spent_until`: if the day's hours are used up."""
    if ledger.results.wasted >= MAX_WASTED:
        return (
            f"{ledger.results.wasted} times in a row, machines have ended without finishing a "
            "task. If a task takes longer than a machine lives, let machines live longer or make "
            "tasks smaller. Then press “Resume requests” or run: flamenco-p2p provider resume"
        )
    if ledger.is_stopped:
        outcome = _last_outcome(ledger)
        return (
            f"{MAX_FAILURES} requests in a row have brought no work.{outcome} Look for machines "
            "that still run at the provider, then press “Resume requests” or run: flamenco-p2p "
            "provider resume"
        )
    if spent_until is not None:
        return (
            f"the day's machine hours are used up until {spent_until:%H:%M %Z}. Temporary "
            "machines leave after their tasks. To allow more, raise the setting “Machine hours a "
            "day”, or run: flamenco-p2p settings provider.hours_per_day HOURS"
        )
    return ""


def trouble_of(ledger: Ledger, *, is_needed: bool) -> str:
    """Return what a person should know about the last requests, or "". `is_needed`: tasks wait."""
    outcome = _last_outcome(ledger)
    if (request := ledger.open) is not None and request.trouble and not request.has_worked:
        return (
            f"The request for machines has failed. {request.trouble} Some may start anyway, so "
            "the farm waits for them. If none will, press “Resume requests” or run: flamenco-p2p "
            "provider resume"
        )
    if is_needed and request is None and ledger.refusals >= NOTABLE_REFUSALS:
        return (
            f"The provider has started no machine at the last {ledger.refusals} requests.{outcome} "
            "The farm keeps asking."
        )
    if ledger.failures:
        return f"A request for machines has brought no work, so the next is for one.{outcome}"
    return ""


def silence_of(machines: int, until: datetime) -> str:
    state = "is not responding and counts" if machines == 1 else "are not responding and count"
    return (
        f"{count_noun(machines, 'temporary machine')} {state} towards the limit until "
        f"{until:%H:%M %Z}. If {'it has' if machines == 1 else 'they have'} ended, press “Resume "
        "requests” or run: flamenco-p2p provider resume"
    )


class IdleWatch:
    """Decides when a temporary node leaves its farm. Times are steady seconds."""

    def __init__(self, leave_after_s: float, now_s: float) -> None:
        self._leave_after_s = leave_after_s
        self._busy_s = self._managed_s = now_s

    def reason_to_leave(self, now_s: float, *, is_busy: bool, has_manager: bool) -> str:
        """Return why to leave now, or "". `is_busy`: it has had a task since the last call."""
        if is_busy:
            self._busy_s = now_s
        if has_manager:
            self._managed_s = now_s
            if now_s - self._busy_s >= self._leave_after_s:
                return f"there was nothing to do for {_duration(self._leave_after_s)}"
        elif now_s - self._managed_s >= (limit_s := patience_s(self._leave_after_s)):
            return f"its manager could not be reached for {_duration(limit_s)}"
        return ""


def distinct_name(name: str, node: bytes) -> str:
    """Return a name with the random end of the node's id: machines of one image share theirs."""
    return f"{name}-{node[-3:].hex()}"


def patience_s(leave_after_s: float) -> float:
    """Return how long a temporary node waits for a manager."""
    return max(leave_after_s, MIN_PATIENCE_S)


def is_warning(status: int, body: bytes) -> bool:
    """Until a machine's end is announced, Amazon answers with 404, and Google with FALSE."""
    return status == 200 and body.strip().lower() not in (b"", b"false")


def why_alone(view: ClusterView, join: Sequence[str]) -> str:
    if view.refusals:
        return view.refusals[0]
    if view.strangers:
        other = view.strangers[0]
        return (
            f"The farm “{other.name}” at {other.url} does not admit this machine. Allow its "
            "network on a machine of the farm, in the setting “Allowed networks” or with: "
            "flamenco-p2p settings callers NETWORK…"
        )
    if len(view.nodes) > 1:
        return "The machines that answer have no manager, or another version of flamenco-p2p."
    if join:
        return f"No node answers at {', '.join(join)}."
    return "No farm was found nearby. Name one of its machines with --join HOST."


def _duration(seconds: float) -> str:
    return describe_duration(round(seconds * 1000))


def rough_duration(seconds: float) -> str:
    """Return a duration in words; from a minute on, to the minute."""
    return _duration(round(seconds / 60) * 60 if seconds >= 60 else round(seconds) or 1)

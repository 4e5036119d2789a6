"""The record of what was requested from the provider, and when another request may follow.

A request is recorded before it is sent, and never repeated: whatever becomes of it, its machines
count as starting until they have joined or their time is over. Only one request is open at a time.
"""

from __future__ import annotations

from collections.abc import Collection
from datetime import datetime
from typing import Final

import msgspec
from msgspec import Struct, structs

from flamenco_p2p.farm.text import count_noun
from flamenco_p2p.rules.provider.demand import rough_duration
from flamenco_p2p.rules.provider.usage import MAX_WASTED, Hours, Results

MAX_FAILURES: Final = 3
KEPT_REQUESTS: Final = 10
NOTABLE_REFUSALS: Final = 2
_GIVEN_UP: Final = "Somebody has ended the wait."


class Request(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """`has_worked`: one of the machines that have `joined` has. `trouble`: why the call failed."""

    id: str
    at_ms: int
    machines: int
    reason: str
    duration_s: int
    joined: int = 0
    has_worked: bool = False
    is_open: bool = True
    trouble: str = ""


class Ledger(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The last requests, newest first. `failures`: how many in a row have brought no work.

    `refusals`: how many calls in a row have certainly started no machine.
    `before` and `arrived`: the temporary workers from before the open request, and since then.
    Version 0.2.0 ignores `hours` and `results`, and drops them when it writes.
    """

    requests: tuple[Request, ...] = ()
    failures: int = 0
    refusals: int = 0
    before: tuple[str, ...] = ()
    arrived: tuple[str, ...] = ()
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
    """Return why no request may be made now, or ""."""
    if ledger.is_stopped:
        return "Requests are stopped."
    if (request := ledger.open) is not None:
        missing = request.machines - request.joined
        if missing > 0:
            left = rough_duration(max(0, start_ms - abs(now_ms - request.at_ms)) / 1000)
            return (
                f"Waiting for {count_noun(missing, 'machine')} to join, for up to {left}. If none "
                "will, `flamenco-p2p provider resume` ends the wait."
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
    """Return the ledger with these. A machine that comes late and works makes up for a failure."""
    if results.finished - ledger.results.finished and not ledger.is_stopped:
        ledger = structs.replace(ledger, failures=0)
    return structs.replace(ledger, hours=hours, results=results)


def resumed(ledger: Ledger, looked_ms: int) -> Ledger:
    """Return the ledger after a person has looked at the provider: no machine is awaited."""
    ledger = structs.replace(ledger, results=Results(finished=ledger.results.finished))
    if (request := ledger.open) is not None and request.trouble:
        return _closed(ledger, request, 0)
    if request is not None and request.joined < request.machines and request.at_ms <= looked_ms:
        return _closed(ledger, structs.replace(request, trouble=_GIVEN_UP), 0)
    return structs.replace(ledger, failures=0, refusals=0)


def _with(ledger: Ledger, request: Request) -> Ledger:
    return structs.replace(ledger, requests=(request, *ledger.requests[1:]))


def _closed(ledger: Ledger, request: Request, failures: int) -> Ledger:
    request = structs.replace(request, is_open=False)
    return structs.replace(
        _with(ledger, request), failures=failures, refusals=0, before=(), arrived=()
    )


def outcome_of(request: Request) -> str:
    """Return what has become of a request, in sentences."""
    joined = f"{request.joined} of {request.machines} joined"
    if request.is_open:
        return f"{request.trouble} {joined} so far.".strip()
    if not request.joined:
        return request.trouble or "No machine joined in time."
    if request.has_worked or request.trouble == _GIVEN_UP:
        return f"{joined}."
    return f"{joined}, but none finished a task."


def stop_of(ledger: Ledger, spent_until: datetime | None) -> str:
    """Return why the farm requests no machines, and how to go on; or "".

    `spent_until`: the end of the day, if its hours are used up.
    """
    if ledger.results.wasted >= MAX_WASTED:
        return (
            f"{ledger.results.wasted} times in a row, machines have ended without finishing a "
            "task. If a task takes longer than a machine lives, let machines live longer or make "
            "tasks smaller. Then: flamenco-p2p provider resume"
        )
    if ledger.is_stopped:
        outcome = next((f" {outcome_of(one)}" for one in ledger.requests if not one.is_open), "")
        return (
            f"{MAX_FAILURES} requests in a row have brought no work.{outcome} Look for machines "
            "that still run at the provider, then: flamenco-p2p provider resume"
        )
    if spent_until is not None:
        return (
            f"the day's machine hours are used up until {spent_until:%H:%M %Z}. Temporary machines "
            "leave after their tasks. To allow more: flamenco-p2p settings "
            "provider.hours_per_day HOURS"
        )
    return ""


def trouble_of(ledger: Ledger, *, is_needed: bool) -> str:
    """Return what a person should know about the last requests, or "". `is_needed`: tasks wait."""
    outcome = next((f" {outcome_of(one)}" for one in ledger.requests if not one.is_open), "")
    if (request := ledger.open) is not None and request.trouble and not request.has_worked:
        return (
            f"The request for machines has failed. {request.trouble} Some may start anyway, so "
            "the farm waits for them. If none will: flamenco-p2p provider resume"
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
    """Return what a person should know about temporary machines that are not connected."""
    state = "is not responding and counts" if machines == 1 else "are not responding and count"
    return (
        f"{count_noun(machines, 'temporary machine')} {state} towards the limit until "
        f"{until:%H:%M %Z}. If {'it has' if machines == 1 else 'they have'} ended: "
        "flamenco-p2p provider resume"
    )

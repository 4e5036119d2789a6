"""Decide whether a job waits for others or for a time, and say so.

Nothing of this is stored: it follows from the job's conditions and the status of the other jobs. So
a job waits again if one of those is requeued.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime
from typing import Final, NamedTuple

from flamenco_p2p.farm.conditions import Conditions, ConditionsChange, Link
from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.farm.job_reports import Code, Reason
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.farm.text import DAY_NAMES, count_noun, join_names

_ENDED: Final = "a job that has just ended"
_CONTINUE: Final = "let this job continue anyway"
_STANDSTILLS: Final = {
    JobStatus.FAILED: ("has failed", "Requeue"),
    JobStatus.CANCELED: ("was canceled", "Requeue"),
    JobStatus.PAUSED: ("", "Resume"),
    JobStatus.PAUSE_REQUESTED: ("", "Resume"),
}


class Unfinished(NamedTuple):
    """A job that is not completed. `trouble`: why it will not be by itself, or "".

    `action`: what people can do so that it goes on; "" if it does.
    """

    name: str
    trouble: str = ""
    action: str = ""

    @classmethod
    def of(cls, name: str, status: JobStatus, *, is_deleted: bool) -> Unfinished:
        """Return the record of a job with this status."""
        if is_deleted:
            return cls(name, "was deleted", "Restore")
        return cls(name, *_STANDSTILLS.get(status, ()))


def open_links(conditions: Conditions, unfinished: Mapping[JobId, Unfinished]) -> list[Link]:
    """Return the links to jobs that are not completed."""
    return [link for link in conditions.after if link.job in unfinished]


def must_wait(conditions: Conditions, unfinished: Mapping[JobId, Unfinished], now_ms: int) -> bool:
    """Return whether no task of a job may begin."""
    links = open_links(conditions, unfinished)
    return conditions.not_before_ms > now_ms or any(not link.by_frame for link in links)


def combine(submitted: ConditionsChange, of_job_type: ConditionsChange) -> ConditionsChange:
    """Return the conditions of a new job: all links and limits, and else the submitter's."""
    links = {link.job: link for link in (*(of_job_type.after or ()), *(submitted.after or ()))}
    return ConditionsChange(
        after=tuple(links.values()) or None,
        not_before_ms=submitted.not_before_ms or of_job_type.not_before_ms or None,
        max_machines=submitted.max_machines or of_job_type.max_machines or None,
        limits=tuple(sorted({*(submitted.limits or ()), *(of_job_type.limits or ())})) or None,
    )


def links_reason(
    links: Sequence[Link], unfinished: Mapping[JobId, Unfinished], circle: Sequence[Link]
) -> Reason:
    """Return for which jobs one waits. `links`: open ones; `circle`: those that lead back to it."""

    def names(some: Iterable[Link]) -> str:
        return join_names([f"“{unfinished[link.job].name}”" for link in some])

    if stuck := next((link for link in links if unfinished[link.job].trouble), None):
        _, trouble, action = unfinished[stuck.job]
        return Reason(
            code=Code.HELD_UP,
            sentence=f"It waits for {names([stuck])}, which {trouble}.",
            remedy=f"{action} that job, or {_CONTINUE}.",
        )
    if circle:
        return Reason(
            code=Code.HELD_UP,
            sentence=f"It waits for {names(circle[:1])}, which waits for it in turn.",
            remedy=f"Choose which one is first, and {_CONTINUE} if it is.",
        )
    if whole := [link for link in links if not link.by_frame]:
        return Reason(code=Code.AFTER, sentence=f"It waits for {names(whole)}.")
    return Reason(
        code=Code.AFTER,
        sentence=f"Each frame waits for the same one of {names(links)}, or for that whole job if "
        "it has no such frame.",
    )


def with_cause(reason: Reason, earlier: Iterable[Unfinished]) -> Reason:
    """Add the first of the jobs before a waiting one that will not go on by itself."""
    cause = next((one for one in earlier if one.action), None)
    if cause is None:
        return reason
    return Reason(
        code=reason.code,
        sentence=f"{reason.sentence} “{cause.name}” must be completed first, but "
        f"{cause.trouble or 'is paused'}.",
        remedy=f"{cause.action} that job.",
    )


def follows_failure(code: str, remedy: str) -> bool:
    """Return whether a reason says that an earlier job has failed, was canceled or deleted."""
    has_cause = code in (Code.AFTER, Code.NOT_BEFORE) and remedy.startswith(("Requeue", "Restore"))
    return has_cause or code == Code.HELD_UP


def start_reason(start: datetime, now: datetime) -> Reason:
    """Return that a job waits for a time."""
    return Reason(
        code=Code.NOT_BEFORE, sentence=f"It does not start before {time_text(start, now)}."
    )


def limit_reason(name: str, most: int, holders: Sequence[str | None] = ()) -> Reason:
    """Return that a job gets no more machines.

    `name`: of the shared limit; "": its own.
    `holders`: the names of the jobs that have its machines; None for this one.
    """
    machines = count_noun(most, "machine")
    if not name:
        return Reason(code=Code.LIMIT, sentence=f"It is limited to {machines}.")
    if not most:
        return Reason(
            code=Code.LIMIT,
            sentence=f"Its limit “{name}” is 0 or missing in the setting “limits”.",
            remedy="Give it a number of machines there, or remove it from the job's conditions.",
        )
    users = join_names(["this job" if one is None else f"“{one}”" for one in holders])
    return Reason(
        code=Code.LIMIT,
        sentence=f"The limit “{name}” allows {machines}, and is used up by {users or _ENDED}.",
        remedy="For more machines, raise it in the setting “limits”.",
    )


def time_text(instant: datetime, now: datetime) -> str:
    """Return "20:00", "20:00 tomorrow" or "20:00 on Monday". Both are in the same time zone."""
    days = (instant.date() - now.date()).days
    day = DAY_NAMES[instant.weekday()] if 0 < days < len(DAY_NAMES) else instant.date().isoformat()
    return f"{instant:%H:%M}" + {0: "", 1: " tomorrow"}.get(days, f" on {day}")


def describe_change(change: ConditionsChange) -> str:
    """Return which conditions were changed, for the journal."""
    parts = []
    if change.after is not None:
        parts.append(f"after {count_noun(len(change.after), 'job') if change.after else 'no job'}")
    if change.not_before_ms is not None:
        parts.append("a start time" if change.not_before_ms else "no start time")
    if (most := change.max_machines) is not None:
        parts.append(f"at most {count_noun(most, 'machine')}" if most else "any number of machines")
    if change.limits is not None:
        parts.append(f"limited by {', '.join(change.limits) or 'nothing'}")
    return ", ".join(parts)

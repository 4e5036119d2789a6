"""Decide whether a job waits for other jobs or for a time, and word the reason.

Waiting is not stored: it follows from the job's conditions and the status of the other jobs. So a
job waits again if a job that it depends on is requeued.
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime
from typing import Final, NamedTuple

from flamenco_p2p.common.text import DAY_NAMES, count_noun, join_names
from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.farm.job_reports import Code, Reason
from flamenco_p2p.farm.jobs import Conditions, ConditionsChange, JobDependency
from flamenco_p2p.farm.statuses import JobStatus

_CONTINUE: Final = "let this job continue anyway"
_STANDSTILLS: Final = {
    JobStatus.FAILED: ("has failed", "Requeue"),
    JobStatus.CANCELED: ("was canceled", "Requeue"),
    JobStatus.PAUSED: ("", "Resume"),
    JobStatus.PAUSE_REQUESTED: ("", "Resume"),
}

Frames = Mapping[int, Sequence[int]]  # This maps task numbers to their frames.


class Unfinished(NamedTuple):
    name: str
    trouble: str = ""  # This says why the job will not complete by itself.
    action: str = ""  # This says what people can do so that the job continues.
    # These words describe a job that has no `trouble`, but needs a person's `action`.
    pause: str = "is paused"

    @classmethod
    def of(
        cls, name: str, status: JobStatus, cause: Cause = Cause.OTHER, *, is_deleted: bool
    ) -> Unfinished:
        if is_deleted:
            return cls(name, "was deleted", "Restore")
        if status is JobStatus.PAUSED and cause is Cause.TEST_FRAMES:
            return cls(name, "", "Look at the test frames, then resume", "waits for approval")
        return cls(name, *_STANDSTILLS.get(status, ()))


def unmet_dependencies(
    conditions: Conditions, unfinished: Mapping[JobId, Unfinished]
) -> list[JobDependency]:
    return [one for one in conditions.after if one.job in unfinished]


def must_wait(conditions: Conditions, unfinished: Mapping[JobId, Unfinished], now_ms: int) -> bool:
    unmet = unmet_dependencies(conditions, unfinished)
    return conditions.not_before_ms > now_ms or any(not one.by_frame for one in unmet)


def combine(submitted: ConditionsChange, of_job_type: ConditionsChange) -> ConditionsChange:
    """Combine the conditions that the submitter and the job type have set for a new job.

    Dependencies and limits of both apply. For other conditions, the submitter's value wins.
    """
    by_job = {one.job: one for one in (*(of_job_type.after or ()), *(submitted.after or ()))}
    return ConditionsChange(
        after=tuple(by_job.values()) or None,
        not_before_ms=submitted.not_before_ms or of_job_type.not_before_ms or None,
        done_by_ms=submitted.done_by_ms or None,
        max_machines=submitted.max_machines or of_job_type.max_machines or None,
        limits=tuple(sorted({*(submitted.limits or ()), *(of_job_type.limits or ())})) or None,
    )


def dependency_reason(
    unmet: Sequence[JobDependency],
    unfinished: Mapping[JobId, Unfinished],
    circle: Sequence[JobDependency],
) -> Reason:
    """Return why a job waits for other jobs, in words for people.

    `unmet` are the dependencies that the job waits for. `circle` are those among them that wait for
    this job in turn.
    """

    def names(some: Iterable[JobDependency]) -> str:
        return join_names([f"“{unfinished[one.job].name}”" for one in some])

    if stuck := next((one for one in unmet if unfinished[one.job].trouble), None):
        _, trouble, action, _ = unfinished[stuck.job]
        sentence = f"It waits for {names([stuck])}, which {trouble}."
        return Reason(Code.HELD_UP, sentence, f"{action} that job, or {_CONTINUE}.")
    if circle:
        sentence = f"It waits for {names(circle[:1])}, which waits for it in turn."
        remedy = f"Choose which one is first, and {_CONTINUE} if it is."
        return Reason(Code.HELD_UP, sentence, remedy)
    if whole := [one for one in unmet if not one.by_frame]:
        return Reason(Code.AFTER, f"It waits for {names(whole)}.")
    return Reason(
        Code.AFTER,
        f"Each frame waits for the same one of {names(unmet)}, or for that whole job if "
        "it has no such frame.",
    )


def with_cause(reason: Reason, earlier: Iterable[Unfinished]) -> Reason:
    """Add to a job's reason for waiting which job in its chain of dependencies needs a person.

    `earlier` are the jobs that it waits for, even indirectly.
    """
    cause = next((one for one in earlier if one.action), None)
    if cause is None:
        return reason
    why = f"“{cause.name}” must be completed first, but {cause.trouble or cause.pause}."
    return Reason(reason.code, f"{reason.sentence} {why}", f"{cause.action} that job.")


def start_reason(start: datetime, now: datetime) -> Reason:
    return Reason(Code.NOT_BEFORE, f"It does not start before {time_text(start, now)}.")


def limit_reason(name: str, most: int, holders: Sequence[str | None] = ()) -> Reason:
    """Return the reason for a job that waits because a limit of `most` machines is reached.

    `name` is "" for the job's own limit. `holders` are the titles of the jobs that use up the
    limit, with None for the waiting job itself.
    """
    machines = count_noun(most, "machine")
    if not name:
        return Reason(Code.LIMIT, f"It is limited to {machines}.")
    if not most:
        return Reason(
            Code.LIMIT,
            f"Its limit “{name}” is 0 or missing in the setting “limits”.",
            remedy="Give it a number of machines there, or remove it from the job's conditions.",
        )
    names = ["this job" if one is None else f"“{one}”" for one in holders]
    users = join_names(names) or "a job that has just ended"
    sentence = f"The limit “{name}” allows {machines}, and is used up by {users}."
    return Reason(Code.LIMIT, sentence, "For more machines, raise it in the setting “limits”.")


def time_text(instant: datetime, now: datetime) -> str:
    """Word an instant as "20:00", "20:00 tomorrow" or "20:00 on Monday".

    `instant` and `now` must be in the same time zone.
    """
    days = (instant.date() - now.date()).days
    day = DAY_NAMES[instant.weekday()] if 0 < days < len(DAY_NAMES) else instant.date().isoformat()
    return f"{instant:%H:%M}" + {0: "", 1: " tomorrow"}.get(days, f" on {day}")


def describe_change(change: ConditionsChange) -> str:
    parts = []
    if change.after is not None:
        parts.append(f"after {count_noun(len(change.after), 'job') if change.after else 'no job'}")
    if change.not_before_ms is not None:
        parts.append("a start time" if change.not_before_ms else "no start time")
    if change.done_by_ms is not None:
        parts.append("a deadline" if change.done_by_ms else "no deadline")
    if (most := change.max_machines) is not None:
        parts.append(f"at most {count_noun(most, 'machine')}" if most else "any number of machines")
    if change.limits is not None:
        parts.append(f"limited by {', '.join(change.limits) or 'nothing'}")
    return ", ".join(parts)


class FrameMakers:
    def __init__(self, tasks: Frames) -> None:
        self._makers = defaultdict[int, list[int]](list)
        for no, frames in tasks.items():
            for frame in frames:
                self._makers[frame].append(no)

    def of(self, frames: Sequence[int]) -> set[int] | None:
        """Return the numbers of the tasks that render these frames.

        Returns None if there are no frames, or if no task renders one of them. A dependent task
        must then wait for the whole job.
        """
        if not frames or any(frame not in self._makers for frame in frames):
            return None
        return {maker for frame in frames for maker in self._makers[frame]}


class FrameGate:
    """Decides which tasks of a job may start while it follows another job frame by frame.

    A task waits for those tasks of the other job that render one of its frames. If it has no
    frames, or a frame that the other job lacks, it waits for that whole job. `done` are the
    completed tasks of the other job.
    """

    def __init__(self, own: Frames, other: Frames, done: Iterable[int]) -> None:
        makers = FrameMakers(other)
        self._needs = {no: needs for no, frames in own.items() if (needs := makers.of(frames))}
        self._needed_by = defaultdict[int, list[int]](list)
        for no, needs in self._needs.items():
            for maker in needs:
                self._needed_by[maker].append(no)
        self._done = set(done)

    def allows(self, no: int) -> bool:
        return no in self._needs and self._needs[no] <= self._done

    def update(self, other_no: int, *, is_done: bool) -> Sequence[int]:
        """Note whether a task of the awaited job is done; return the tasks that waited for it."""
        if not is_done:
            self._done.discard(other_no)
            return ()
        self._done.add(other_no)
        return self._needed_by.get(other_no, ())

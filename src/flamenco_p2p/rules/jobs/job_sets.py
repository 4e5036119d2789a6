"""Rules for sets of jobs: their state, which jobs an action affects, and their notification.

A set has no record of its own: everything follows from its jobs.
"""

from collections.abc import Collection, Sequence
from typing import Final

from msgspec.structs import replace

from flamenco_p2p.common.jobs.progress import states_text
from flamenco_p2p.farm.ids import parse_id
from flamenco_p2p.farm.job_reports import JobState
from flamenco_p2p.farm.jobs import Job, JobSpec
from flamenco_p2p.farm.journal import JournalEntry, Requester
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.rules.jobs.job_summary import job_state
from flamenco_p2p.rules.jobs.status import ENDED_STATUSES, JOB_ACTIONS, SCHEDULABLE, JobAction

ARRIVAL_MS: Final = 10 * 60_000
"""A set of jobs expects its remaining jobs for this long after its newest job was submitted."""

OF_SET: Final = "set"  # These two topics exist only in notifications, not in the stored journal.
_OF_MEMBER: Final = "job of a set"
_ID_DIGITS: Final = 32

_PAUSED: Final = frozenset({JobStatus.PAUSED, JobStatus.PAUSE_REQUESTED})
_UNSUCCESSFUL: Final = frozenset({JobStatus.FAILED, JobStatus.CANCELED})
_NEWS: Final = {
    JobState.APPROVAL: ("to-look-at", "waits for approval of the test frames of"),
    JobState.FAILED: ("failed", "could not finish"),
    JobState.DONE: ("completed", "finished"),
}


def expected_until_ms(arrived: Sequence[Job], size: int) -> int:
    """Return until when a set expects more jobs to arrive; 0 if it has all `size` jobs.

    `arrived` has its jobs, oldest first, including the deleted ones.
    """
    return arrived[-1].created_ms + ARRIVAL_MS if len(arrived) < size else 0


def affected_statuses(requested: JobStatus, present: Collection[JobStatus]) -> frozenset[JobStatus]:
    """Return the statuses of those jobs of a set to which a requested status applies.

    For example, pausing a set does not revive a canceled job.
    """
    match JOB_ACTIONS.get(requested):
        case JobAction.PAUSE:
            return SCHEDULABLE
        case JobAction.RUN:
            return _PAUSED
        # Only failed and canceled jobs are requeued, unless all jobs are completed. A job treats
        # its frames in the same way.
        case JobAction.REQUEUE:
            return ENDED_STATUSES if {*present} == {JobStatus.COMPLETED} else _UNSUCCESSFUL
        case _:
            return SCHEDULABLE | _PAUSED


def is_same_combination(one: JobSpec, other: JobSpec) -> bool:
    """Return whether two jobs of one file have the same camera, variant and so on."""
    first, second = (spec.in_set.labels if spec.in_set else {} for spec in (one, other))
    return all(first.get(axis) == second.get(axis) for axis in {*first, *second} - {"file"})


def with_set_entries(
    entries: Sequence[JournalEntry], sets: Sequence[Sequence[Job]], since_ms: int, now_ms: int
) -> list[JournalEntry]:
    """Prepare journal entries for notifications, so that a set is reported once, as a whole.

    Entries about single jobs of sets are marked, and an entry is added for each set that has
    stopped between `since_ms` and `now_ms`. `sets` has the jobs of each set, oldest first,
    including the deleted ones.
    """
    members = {job.id for jobs in sets for job in jobs}
    # News that a deadline is in danger stays unmarked, so that it is sent before the set has ended.
    marked = [
        replace(one, topic=_OF_MEMBER) if one.about in members and one.deed != "deadline" else one
        for one in entries
    ]
    added = (_set_entry(jobs, entries) for jobs in sets)
    return [*marked, *(one for one in added if one and since_ms <= one.at_ms <= now_ms)]


def is_unsent(entry: JournalEntry, sent: Collection[str]) -> bool:
    """Return whether people must still be notified of a journal entry.

    `sent` has the ids, in hexadecimal, of the entries that were sent.
    """
    own = entry.id.hex()
    # The id of a set's entry ends with a time, which may become earlier if a job is deleted. So the
    # entry counts as sent if one with the same or a later time was sent.
    if entry.topic == OF_SET:
        return not any(one.startswith(own[:_ID_DIGITS]) and one >= own for one in sent)
    return entry.topic != _OF_MEMBER and own not in sent


def _set_entry(arrived: Sequence[Job], entries: Sequence[JournalEntry]) -> JournalEntry | None:
    """Return the journal entry for a set that has stopped, or None if it goes on.

    The entry's time is when the notification is due.
    """
    jobs = [job for job in arrived if not job.is_deleted]
    states = [job_state(job, 0) for job in jobs]
    state = next((one for one in _NEWS if one in states), None)
    if state is None or not _has_stopped(jobs, states) or not (member := jobs[-1].spec.in_set):
        return None
    ids = {job.id for job in jobs}
    # Only the journal tells when a job began to wait for approval.
    times = [one.at_ms for one in entries if one.about in ids]
    stopped_ms = max(times + [job.ended_ms or 0 for job in jobs])
    deed, verb = _NEWS[state]
    if state is JobState.DONE and states.count(state) < member.size:
        deed, verb = "", "finished a part of"
    return JournalEntry(
        id=(parse_id(member.id) or b"") + stopped_ms.to_bytes(8, "big"),
        at_ms=max(stopped_ms, expected_until_ms(arrived, member.size)),
        what=f"{verb} the set “{member.name}” ({states_text(states, member.size)})",
        about=jobs[states.index(state)].id,
        asker=Requester("", ""), who="", topic=OF_SET, deed=deed,
    )  # fmt: skip


def _has_stopped(jobs: Sequence[Job], states: Sequence[JobState]) -> bool:
    """Return whether each job has ended, waits for approval, or waits for a job that is stuck."""
    stuck = {job.id for job in jobs if job.status in _UNSUCCESSFUL}
    for job, state in zip(jobs, states, strict=True):
        if state is JobState.APPROVAL or any(one.job in stuck for one in job.conditions.after):
            stuck.add(job.id)
        elif job.status not in ENDED_STATUSES:
            return False
    return True

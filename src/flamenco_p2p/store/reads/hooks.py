"""Finds the events for hooks in the farm's tables: in attempts, and in the journal."""

import sqlite3
from collections import defaultdict
from collections.abc import Collection
from typing import Final, NamedTuple

import msgspec

from flamenco_p2p.farm.files import OutputFile
from flamenco_p2p.farm.hooks import (
    PROGRESS_PREFIX,
    HookEvent,
    HookProgress,
    Position,
    StoredEvent,
)
from flamenco_p2p.farm.journal import JournalEntry, Requester
from flamenco_p2p.rules.hooks import Lineage, after_index
from flamenco_p2p.rules.journal import describe_action, describe_requester, job_end_id
from flamenco_p2p.store.database import queries
from flamenco_p2p.store.farm_state import load_metadata, meta_value

FILES, HOOKS = queries("files"), queries("hooks")

_EVENTS_BY_DEED: Final = {
    "submitted": HookEvent.JOB_SUBMITTED, "to-look-at": HookEvent.TEST_FRAMES_READY,
    "completed": HookEvent.JOB_COMPLETED, "failed": HookEvent.JOB_FAILED,
    "canceled": HookEvent.JOB_CANCELED,
}  # fmt: skip


class LogState(NamedTuple):
    """How far the farm's tables are in the log, as hooks need to know it.

    `applied` is the index of the last applied entry, and `lineage` has the generations of the log.
    `merged_index` and `merged_ms` say when events from another part of a split farm were last
    merged.
    """

    applied: int
    lineage: Lineage
    merged_index: int
    merged_ms: int


class EndedAttempt(NamedTuple):
    """The facts about an ended attempt that a hook is told.

    `results` are the files that the farm copies, and `outputs` the paths that were written in a
    shared folder. `is_undelivered` is true while the results are on their way to the output folder.
    """

    task: str
    worker: str
    message: str
    commands: bytes
    results: list[OutputFile]
    outputs: list[str]
    is_undelivered: bool


def log_state(db: sqlite3.Connection) -> LogState:
    base = load_metadata(db)
    lineage = tuple((one.generation_id.hex(), one.fork_index) for one in base.lineage)
    merged = (meta_value(db, key) or 0 for key in ("events_merged_index", "events_merged_ms"))
    return LogState(base.index, lineage, *merged)


def progress_text(db: sqlite3.Connection, hook: str) -> str:
    (text,) = db.execute(HOOKS["setting"], (PROGRESS_PREFIX + hook,)).fetchone() or ("",)
    return text or ""


def stored_progress(db: sqlite3.Connection, hook: str) -> tuple[str, HookProgress] | None:
    """Return a hook's progress as stored text and decoded; None if it is missing or unreadable."""
    text = progress_text(db, hook)
    try:
        return text, msgspec.json.decode(text, type=HookProgress)
    except msgspec.DecodeError:
        return None


def next_events(
    db: sqlite3.Connection, progress: HookProgress, events: Collection[HookEvent], limit: int
) -> dict[str, list[StoredEvent]]:
    """Return by job the next events that a hook has not received, at most `limit` for each job."""
    scanned = after_index(progress.scanned)
    delivered = defaultdict(
        lambda: scanned, {job: one.delivered for job, one in progress.jobs.items()}
    )
    found: dict[str, list[StoredEvent]] = defaultdict(list)
    first_index = min([scanned, *delivered.values()]).log_index
    for index, at_ms, id_, about, deed in db.execute(HOOKS["of_jobs"], (first_index,)):
        position, job, event = Position(index, 1, at_ms, id_), about.hex(), _EVENTS_BY_DEED[deed]
        if event in events and at_ms >= progress.since_ms and position > delivered[job]:
            found[job].append(StoredEvent(position, event, job, 0))
    # All jobs are searched after a merge, which may bring a job's attempts later than its row.
    merged_index = meta_value(db, "events_merged_index") or 0
    after = 0 if merged_index > progress.scanned else progress.scanned
    changed = (job.hex() for (job,) in db.execute(HOOKS["changed_jobs"], (after,)))
    wanted = {"events": msgspec.json.encode([*events]).decode(), "since_ms": progress.since_ms}
    for job in {*changed, *progress.jobs}:
        values = wanted | delivered[job]._asdict() | {"job": bytes.fromhex(job), "limit": limit}
        for index, at_ms, id_, task, kind in db.execute(HOOKS["of_tasks"], values):
            found[job].append(
                StoredEvent(Position(index, 0, at_ms, id_), HookEvent(kind), job, task)
            )
        if HookEvent.JOB_COMPLETED in events and 0 < merged_index >= delivered[job].log_index:
            end = _completion_by_merge(db, bytes.fromhex(job))
            if end is not None and end.at_ms >= progress.since_ms and end > delivered[job]:
                found[job].append(StoredEvent(end, HookEvent.JOB_COMPLETED, job, 0))
    return {job: sorted(of_job)[:limit] for job, of_job in found.items()}


def completions_by_merge(db: sqlite3.Connection, since_ms: int) -> list[JournalEntry]:
    """Return journal entries for the jobs that were completed by a merge since `since_ms`.

    Such a job was finished in neither part of a split farm, but in both together. The stored
    journal has no entries about these completions.
    """
    entries, farm = [], Requester("", "")
    for job, name in db.execute(HOOKS["completed_since"], (since_ms,)).fetchall():
        if (end := _completion_by_merge(db, job)) is not None and end.at_ms >= since_ms:
            topic, what = describe_action("completed", name, "")
            entry = JournalEntry(
                id=bytes.fromhex(end.id), at_ms=end.at_ms, asker=farm, who=describe_requester(farm),
                what=what, topic=topic, deed="completed", about=job, name=name,
            )  # fmt: skip
            entries.append(entry)
    return entries


def _completion_by_merge(db: sqlite3.Connection, job: bytes) -> Position | None:
    """Return the position of a job's completion if only a merge has completed it; otherwise None.

    A merge writes no journal entry, as its rows must not depend on the order of merges.
    """
    if (row := db.execute(HOOKS["completion"], (job,)).fetchone()) is None:
        return None
    since, index, at_ms = row
    id_ = job_end_id(job, since, "completed")
    is_written = db.execute(HOOKS["name_in_journal"], (id_,)).fetchone() is not None
    return None if is_written else Position(index, 1, at_ms, id_.hex())


def ended_attempt(db: sqlite3.Connection, event: StoredEvent) -> EndedAttempt | None:
    """Return the attempt that an event is about; None if its job was deleted."""
    key = (bytes.fromhex(event.job), event.task, bytes.fromhex(event.position.id))
    if (row := db.execute(HOOKS["attempt"], key).fetchone()) is None:
        return None
    name, away, message, is_current, commands, worker = row
    results = [OutputFile(*row) for row in db.execute(FILES["results_of_attempt"], (*key, ""))]
    outputs = [path for (path,) in db.execute(HOOKS["outputs"], key)]
    return EndedAttempt(name, worker, message, commands, results, outputs, away and is_current)


def has_undelivered(db: sqlite3.Connection, job: bytes) -> bool:
    return db.execute(HOOKS["any_undelivered"], (job,)).fetchone() is not None


def is_arriving(db: sqlite3.Connection, job: bytes) -> bool:
    """Return whether a job is still being merged from another part of a split farm."""
    return db.execute(HOOKS["is_arriving"], (job,)).fetchone() is not None


def name_in_journal(db: sqlite3.Connection, event: StoredEvent) -> str:
    """Return the name that a job had at the time of an event, as the journal records it."""
    row = db.execute(HOOKS["name_in_journal"], (bytes.fromhex(event.position.id),)).fetchone()
    return "" if row is None else str(row[0])

"""How decisions about the farm, its nodes, workers and tags change the tables."""

from __future__ import annotations

import hashlib

from msgspec import UNSET, structs

from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm.errors import Conflict, ProgramTooOld, Refused, Unfitting, Unknown
from flamenco_p2p.farm.events import (
    FarmIdAdded,
    LevelRaised,
    NodeChanged,
    SettingsChanged,
    StateHashAgreed,
    TagChanged,
    TrustedNetworkAdded,
)
from flamenco_p2p.farm.ids import TagId
from flamenco_p2p.farm.levels import DEVICE_NEEDS
from flamenco_p2p.farm.statuses import WorkerStatus
from flamenco_p2p.farm.workers import TEMPORARY_MARK, InstalledBlender, StatusRequest, Tag
from flamenco_p2p.features.hooks.records import PROGRESS_PREFIX
from flamenco_p2p.rules.workers import worker_status as rules
from flamenco_p2p.store.apply.tasks import return_tasks
from flamenco_p2p.store.apply.unit_of_work import UnitOfWork
from flamenco_p2p.store.database import level_of, newest_level, queries, raise_level
from flamenco_p2p.store.rows import WorkerRow, forget_oldest

FARM = queries("farm")
HOOKS = queries("hooks")
WORKERS = queries("workers")


def found_farm(work: UnitOfWork, decision: d.CreateFarm | d.AcceptFarmMerge) -> None:
    """Record the id of this farm, or of one that was merged into it."""
    work.db.execute(FARM["insert_farm"], (decision.farm, work.mod, decision.name, work.now_ms))
    work.emit(FarmIdAdded(farm=decision.farm, name=decision.name))


def admit_node(work: UnitOfWork, decision: d.AdmitNode) -> None:
    """Record a machine and its public key."""
    work.db.execute(
        FARM["insert_node"],
        (decision.node, work.mod, decision.name, decision.public_key, work.stamp),
    )
    work.emit(NodeChanged(node=decision.node, name=decision.name, public_key=decision.public_key))


def add_trusted_network(work: UnitOfWork, decision: d.AddTrustedNetwork) -> None:
    """Record a network on which new nodes may join by themselves."""
    work.db.execute(FARM["insert_trusted_network"], (decision.fingerprint, work.mod))
    work.emit(TrustedNetworkAdded(fingerprint=decision.fingerprint))


def raise_farm_level(work: UnitOfWork, decision: d.RaiseLevel) -> None:
    """Raise the tables to a level, unless they have it."""
    if decision.level > newest_level():
        raise ProgramTooOld("The farm has been taken into use by a newer version of this program.")
    raise_level(work.db, decision.level)
    work.forget_rows()  # a migration may have changed them
    work.emit(LevelRaised(level=level_of(work.db)))


def check_state(work: UnitOfWork, decision: d.CheckConsistency) -> None:
    """Request the hash of the rows, or publish what it must be; change nothing."""
    if decision.hash:
        work.emit(StateHashAgreed(index=decision.index, hash=decision.hash))
    else:
        work.hash_requested = True


def change_settings(work: UnitOfWork, decision: d.ChangeSettings) -> None:
    """Store settings; keys and values are not checked here."""
    stored = dict(work.db.execute(FARM["settings"]).fetchall())
    for key, value in sorted(decision.values.items()):
        work.db.execute(FARM["set_setting"], (key, work.mod, value, work.stamp))
    work.has_effect = work.has_changed(
        {key: stored.get(key) for key in decision.values}, decision.values
    )
    if work.has_effect:
        work.emit(SettingsChanged(values=decision.values))


def change_access(work: UnitOfWork, decision: d.ChangeAccess) -> None:
    """Store who may use the farm."""
    for key, value in sorted(decision.rows.items()):
        work.db.execute(FARM["set_setting"], (key, work.mod, value, work.stamp))
    for key in decision.deleted:
        work.db.execute(FARM["delete_setting"], (key,))
    work.emit(SettingsChanged(values={**decision.rows, **dict.fromkeys(decision.deleted)}))


def save_hook_progress(work: UnitOfWork, decision: d.SaveHookProgress) -> None:
    """Store a hook's progress, unless another node has changed it."""
    key = PROGRESS_PREFIX + decision.hook
    (stored,) = work.db.execute(HOOKS["setting"], (key,)).fetchone() or (None,)
    if stored == decision.progress:
        work.has_effect = False  # the request is repeated
        return
    if decision.previous not in (b"", hashlib.sha256((stored or "").encode()).digest()):
        raise Conflict("The hook has gone on elsewhere.")
    work.db.execute(FARM["set_setting"], (key, work.mod, decision.progress, work.stamp))


def forget_requests(work: UnitOfWork, decision: d.ForgetRequests) -> None:
    """Delete old answers to requests, the oldest journal entries, and old temporary workers."""
    if decision.before > work.hlc:
        raise Refused("A request cannot be forgotten before it was made.")
    work.db.execute(FARM["forget_requests"], (decision.before,))
    forget_oldest(work.db)
    if work.fair_failures:
        work.db.execute(WORKERS["forget_temporary"], (decision.before >> 16, TEMPORARY_MARK))
        work.forget_rows()


# --- How decisions about workers and tags change the tables.


def register_worker(work: UnitOfWork, decision: d.RegisterWorker) -> None:
    """Add a worker; it has no status until it signs on."""
    if WorkerRow.load(work.db, decision.worker) is not None:
        return
    work.db.execute(
        WORKERS["insert"],
        (
            decision.worker, work.mod, decision.secret_digest, decision.platform, decision.name,
            decision.address, ",".join(decision.task_types), b"[]", decision.node, work.stamp,
            work.now_ms,
        ),
    )  # fmt: skip
    work.save_worker(work.worker(decision.worker))


def sign_on_worker(work: UnitOfWork, decision: d.SignOnWorker) -> None:
    """Record that a worker is here, and what it can do."""
    worker = work.worker(decision.worker)
    before = worker.status
    worker.name, worker.address = decision.name, decision.address
    worker.software, worker.task_types = decision.software, decision.task_types
    worker.can_restart = decision.can_restart
    worker.blenders = tuple(_known_to_all(work, one) for one in decision.blenders)
    worker.can_fetch = decision.can_fetch
    worker.node, worker.stamp = decision.node, work.stamp
    worker.status, worker.status_stamp = WorkerStatus.STARTING, work.stamp
    work.save_worker(worker, before)


def _known_to_all(work: UnitOfWork, blender: InstalledBlender) -> InstalledBlender:
    """Return what all members of the farm know about a Blender."""
    if work.fair_failures or blender.devices is UNSET:
        return blender
    devices = structs.replace(blender.devices, missing_features=())
    return structs.replace(blender, devices=devices if work.level >= DEVICE_NEEDS else UNSET)


def set_worker_status(work: UnitOfWork, decision: d.SetWorkerStatus) -> None:
    """Record the status that a worker reports, or that it has stopped reporting."""
    worker = work.worker(decision.worker)
    before = worker.status
    worker.status, worker.status_stamp = decision.status, work.stamp
    request = rules.request_after_report(decision.status, worker.requested)
    if decision.status is WorkerStatus.ERROR and not work.last_write_wins:
        request = None
    _update_request(work, worker, request)
    if rules.loses_tasks(decision.status):
        return_tasks(work, worker.id, decision.activity)
    work.save_worker(worker, before)


def _update_request(work: UnitOfWork, worker: WorkerRow, request: StatusRequest | None) -> None:
    """Set what remains of a request; people's request in another branch of history wins."""
    if request != worker.requested:
        worker.requested = request
        worker.requested_stamp = work.derived_stamp(worker.requested_stamp)


def sign_off_worker(work: UnitOfWork, decision: d.SignOffWorker) -> None:
    """Record that a worker leaves, and the status that it takes when it is back."""
    worker = work.worker(decision.worker)
    before = worker.status
    _update_request(work, worker, rules.request_after_sign_off(before, worker.requested))
    worker.status, worker.status_stamp = WorkerStatus.OFFLINE, work.stamp
    return_tasks(work, worker.id, decision.activity)
    work.save_worker(worker, before)


def request_worker_status(work: UnitOfWork, decision: d.RequestWorkerStatus) -> None:
    """Record the status that people request of a worker."""
    worker = work.worker(decision.worker)
    if decision.status is WorkerStatus.RESTART and not worker.can_restart:
        raise Unfitting(
            "This worker cannot restart by itself.",
            remedy="Start it under a service manager, with a restart exit code.",
        )
    request = StatusRequest(status=decision.status, is_lazy=decision.is_lazy)
    before = worker.open_request(last_write_wins=work.last_write_wins)
    worker.requested = (
        request if work.last_write_wins else rules.request_after_change(worker.status, request)
    )
    worker.requested_stamp = work.stamp
    work.has_effect = work.has_changed(
        before, worker.open_request(last_write_wins=work.last_write_wins)
    )
    work.save_worker(worker)


def remove_worker(work: UnitOfWork, decision: d.RemoveWorker) -> None:
    """Delete a worker; its row stays as a tombstone."""
    worker = work.worker(decision.worker)
    return_tasks(work, worker.id, "Its worker was deleted")
    worker.deleted_ms = work.now_ms
    work.save_worker(worker)


def set_worker_tags(work: UnitOfWork, decision: d.SetWorkerTags) -> None:
    """Replace a worker's tags; ignore those that do not exist.

    It keeps its deleted tags: nobody sees them, but some jobs may still require them.
    """
    worker = work.worker(decision.worker)
    tags = frozenset(
        {tag for tag in decision.tags if _tag_exists(work, tag)}
        | {tag for tag in worker.tags if not _tag_exists(work, tag)}
    )
    is_change = work.has_changed(worker.tags, tags)
    worker.tags, worker.tags_stamp = tags, work.stamp
    if is_change:
        work.save_worker(worker)
    else:
        work.record_unchanged(worker)


def _tag_exists(work: UnitOfWork, tag: TagId) -> bool:
    row = work.db.execute(WORKERS["tag"], (tag,)).fetchone()
    return row is not None and row[2] is None


def set_sleep_schedule(work: UnitOfWork, decision: d.SetSleepSchedule) -> None:
    """Set when a worker sleeps."""
    worker = work.worker(decision.worker)
    work.has_effect = work.has_changed(worker.sleep, decision.schedule)
    worker.sleep, worker.sleep_stamp = decision.schedule, work.stamp
    work.save_worker(worker)


def save_tag(work: UnitOfWork, decision: d.SaveTag) -> None:
    """Create or rename a tag. Its name must be unique at that time."""
    stored = work.db.execute(WORKERS["tag"], (decision.tag,)).fetchone()
    if stored is not None and stored[2] is not None:
        raise Conflict("This tag was deleted.", remedy="Create a new one.")
    if work.db.execute(WORKERS["tag_by_name"], (decision.name, decision.tag)).fetchone():
        raise Conflict(f"There is a tag “{decision.name}” already.", remedy="Choose another name.")
    work.db.execute(
        WORKERS["save_tag"],
        (decision.tag, work.mod, decision.name, decision.description, work.stamp),
    )
    previous = stored[:2] if stored is not None else None
    work.has_effect = work.has_changed(previous, (decision.name, decision.description))
    if work.has_effect:
        tag = Tag(id=decision.tag, name=decision.name, description=decision.description)
        work.emit(TagChanged(tag=tag))


def remove_tag(work: UnitOfWork, decision: d.RemoveTag) -> None:
    """Delete a tag; its row stays as a tombstone.

    Jobs that require it still run only on the workers that had it.
    """
    stored = work.db.execute(WORKERS["tag"], (decision.tag,)).fetchone()
    if stored is None or stored[2] is not None:
        raise Unknown("There is no such tag.", remedy="Look at the list of tags.")
    work.db.execute(WORKERS["remove_tag"], (work.mod, work.now_ms, decision.tag))
    work.emit(TagChanged(tag=Tag(id=decision.tag, name=stored[0]), removed=True))

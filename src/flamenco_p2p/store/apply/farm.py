"""How decisions about the farm, its nodes, workers and tags change the tables."""

import hashlib
from collections.abc import Mapping

from msgspec import structs

from flamenco_p2p.common.errors import Conflict, Refused, Unfitting, Unknown
from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm import events
from flamenco_p2p.farm.hooks import PROGRESS_PREFIX
from flamenco_p2p.farm.ids import TagId
from flamenco_p2p.farm.statuses import WorkerStatus
from flamenco_p2p.farm.workers import StatusRequest, Tag
from flamenco_p2p.rules.journal import MAX_ENTRIES
from flamenco_p2p.rules.workers import worker_status as rules
from flamenco_p2p.store import schema
from flamenco_p2p.store.apply.tasks import return_tasks
from flamenco_p2p.store.apply.unit_of_work import UnitOfWork
from flamenco_p2p.store.database import queries
from flamenco_p2p.store.fields import STAMP
from flamenco_p2p.store.rows import LoadedRow, WorkerRow

FARM, HOOKS = queries("farm"), queries("hooks")


class _TagRow(schema.Tags, LoadedRow):
    pass


def add_farm_id(work: UnitOfWork, decision: d.CreateFarm | d.AcceptFarmMerge) -> None:
    work.insert(
        schema.Farms, "IGNORE", farm_id=decision.farm, name=decision.name, founded_ms=work.now_ms
    )
    work.emit(events.FarmIdAdded(farm=decision.farm, name=decision.name))


def admit_node(work: UnitOfWork, decision: d.AdmitNode) -> None:
    node, name, key = decision.node, decision.name, decision.public_key
    work.insert(schema.Nodes, "REPLACE", node_id=node, name=name, public_key=key, stamp=work.stamp)
    work.emit(events.NodeChanged(node=node, name=name, public_key=key))


def add_trusted_network(work: UnitOfWork, decision: d.AddTrustedNetwork) -> None:
    work.insert(schema.TrustedNetworks, "IGNORE", fingerprint=decision.fingerprint)
    work.emit(events.TrustedNetworkAdded(fingerprint=decision.fingerprint))


def check_consistency(work: UnitOfWork, decision: d.CheckConsistency) -> None:
    """Have this node hash its rows or, if the decision has a hash, publish that one for comparison.

    The tables do not change.
    """
    if decision.hash:
        work.emit(events.StateHashAgreed(index=decision.index, hash=decision.hash))
    else:
        work.hash_requested = True


def change_settings(work: UnitOfWork, decision: d.ChangeSettings) -> None:
    """Store settings; keys and values are not checked here."""
    stored = dict(work.db.execute(FARM["settings"]).fetchall())
    _store_settings(work, decision.values)
    before = {key: stored.get(key) for key in decision.values}
    work.has_effect = before != decision.values
    if work.has_effect:
        work.emit(events.SettingsChanged(values=decision.values))


def change_access(work: UnitOfWork, decision: d.ChangeAccess) -> None:
    _store_settings(work, decision.rows)
    for key in decision.deleted:
        work.db.execute(FARM["delete_setting"], (key,))
    work.emit(events.SettingsChanged(values={**decision.rows, **dict.fromkeys(decision.deleted)}))


def save_hook_progress(work: UnitOfWork, decision: d.SaveHookProgress) -> None:
    key = PROGRESS_PREFIX + decision.hook
    (stored,) = work.db.execute(HOOKS["setting"], (key,)).fetchone() or (None,)
    if stored == decision.progress:
        work.has_effect = False  # This is a repeated request; its progress is already stored.
        return
    if decision.previous not in (b"", hashlib.sha256((stored or "").encode()).digest()):
        raise Conflict("The hook has gone on elsewhere.")
    _store_settings(work, {key: decision.progress})


def _store_settings(work: UnitOfWork, values: Mapping[str, str | None]) -> None:
    for key, value in values.items():
        work.insert(schema.Settings, "REPLACE", key=key, value=value, stamp=work.stamp)


def forget_requests(work: UnitOfWork, decision: d.ForgetRequests) -> None:
    """Delete old answers to requests, the oldest journal entries, and old temporary workers."""
    if decision.before > work.hlc:
        raise Refused("A request cannot be forgotten before it was made.")
    work.db.execute(FARM["forget_requests"], (decision.before,))
    work.db.execute(FARM["forget_oldest"], (MAX_ENTRIES,))
    work.db.execute(FARM["forget_temporary"], (decision.before >> 16,))
    work.forget_rows()


def register_worker(work: UnitOfWork, decision: d.RegisterWorker) -> None:
    fields = structs.asdict(decision)
    fields |= {name: work.stamp for name, one in WorkerRow.FIELDS.items() if one.kind is STAMP}
    if work.insert(WorkerRow, "IGNORE", id=fields.pop("worker"), blenders=(), **fields):
        work.save_worker(work.worker(decision.worker))


def sign_on_worker(work: UnitOfWork, decision: d.SignOnWorker) -> None:
    worker = work.worker(decision.worker)
    before = worker.status
    worker.name, worker.address = decision.name, decision.address
    worker.software, worker.task_types = decision.software, decision.task_types
    worker.can_restart = decision.can_restart
    worker.blenders = decision.blenders
    worker.can_fetch, worker.is_temporary = decision.can_fetch, decision.is_temporary
    worker.node, worker.stamp = decision.node, work.stamp
    worker.set(work.stamp, status=WorkerStatus.STARTING)
    work.save_worker(worker, before)


def set_worker_status(work: UnitOfWork, decision: d.SetWorkerStatus) -> None:
    worker = work.worker(decision.worker)
    before = worker.status
    worker.set(work.stamp, status=decision.status)
    _update_request(work, worker, rules.request_after_report(decision.status, worker.request))
    if rules.loses_tasks(decision.status):
        return_tasks(work, worker.id, decision.activity, None, decision.heard_ms, decision.notice)
    work.save_worker(worker, before)


def _update_request(work: UnitOfWork, worker: WorkerRow, request: StatusRequest | None) -> None:
    """Update a worker's status request after the worker has acted on it.

    The change is dated only just after the old request. So if a person has made a later request in
    another part of a split farm, that request wins when the parts merge.
    """
    if request != worker.request:
        worker.set_request(request, work.derived_stamp(worker.requested_stamp))


def sign_off_worker(work: UnitOfWork, decision: d.SignOffWorker) -> None:
    worker = work.worker(decision.worker)
    before = worker.status
    _update_request(work, worker, rules.request_after_sign_off(before, worker.request))
    worker.set(work.stamp, status=WorkerStatus.OFFLINE)
    return_tasks(work, worker.id, decision.activity)
    work.save_worker(worker, before)


def request_worker_status(work: UnitOfWork, decision: d.RequestWorkerStatus) -> None:
    worker = work.worker(decision.worker)
    if decision.status is WorkerStatus.RESTART and not worker.can_restart:
        raise Unfitting(
            "This worker cannot restart by itself.",
            remedy="Start it under a service manager, with a restart exit code.",
        )
    request = StatusRequest(status=decision.status, is_lazy=decision.is_lazy)
    before = worker.open_request()
    worker.set_request(request, work.stamp)
    work.has_effect = before != worker.open_request()
    work.save_worker(worker)


def remove_worker(work: UnitOfWork, decision: d.RemoveWorker) -> None:
    """Delete a worker; its row stays as a tombstone."""
    worker = work.worker(decision.worker)
    return_tasks(work, worker.id, "Its worker was deleted")
    worker.deleted_ms = work.now_ms
    work.save_worker(worker)


def set_worker_tags(work: UnitOfWork, decision: d.SetWorkerTags) -> None:
    """Set a worker's tags.

    The worker keeps its deleted tags. Nobody sees them, but jobs may still require them.
    """
    worker = work.worker(decision.worker)
    tags = frozenset(
        {tag for tag in decision.tags if _tag_exists(work, tag)}
        | {tag for tag in worker.tags if not _tag_exists(work, tag)}
    )
    is_change = worker.tags != tags
    worker.set(work.stamp, tags=tags)
    if is_change:
        work.save_worker(worker)
    else:
        work.record_unchanged(worker)


def _tag_exists(work: UnitOfWork, tag: TagId) -> bool:
    row = _TagRow.load(work.db, tag)
    return row is not None and row.deleted_ms is None


def set_sleep_schedule(work: UnitOfWork, decision: d.SetSleepSchedule) -> None:
    worker = work.worker(decision.worker)
    work.has_effect = worker.sleep != decision.schedule
    worker.set(work.stamp, sleep=decision.schedule)
    work.save_worker(worker)


def save_tag(work: UnitOfWork, decision: d.SaveTag) -> None:
    stored = _TagRow.load(work.db, decision.tag)
    if stored is not None and stored.deleted_ms is not None:
        raise Conflict("This tag was deleted.", remedy="Create a new one.")
    if work.db.execute(FARM["tag_by_name"], (decision.name, decision.tag)).fetchone():
        raise Conflict(f"There is a tag “{decision.name}” already.", remedy="Choose another name.")
    texts = {"name": decision.name, "description": decision.description}
    work.insert(schema.Tags, "REPLACE", tag_id=decision.tag, stamp=work.stamp, **texts)
    previous = (stored.name, stored.description) if stored is not None else None
    work.has_effect = previous != (decision.name, decision.description)
    if work.has_effect:
        work.emit(events.TagChanged(tag=Tag(id=decision.tag, **texts)))


def remove_tag(work: UnitOfWork, decision: d.RemoveTag) -> None:
    """Mark a tag as deleted. Jobs that require it still run only on the workers that had it."""
    stored = _TagRow.load(work.db, decision.tag)
    if stored is None or stored.deleted_ms is not None:
        raise Unknown("There is no such tag.", remedy="Look at the list of tags.")
    work.update(schema.Tags, tag_id=decision.tag, deleted_ms=work.now_ms)
    work.emit(events.TagChanged(tag=Tag(id=decision.tag, name=stored.name), removed=True))

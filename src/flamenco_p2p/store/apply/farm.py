"""How decisions about the farm itself change the tables: its nodes, networks and settings."""

from __future__ import annotations

import hashlib

from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm.errors import Conflict, ProgramTooOld, Refused
from flamenco_p2p.farm.events import (
    FarmIdAdded,
    LevelRaised,
    NodeChanged,
    SettingsChanged,
    StateHashAgreed,
    TrustedNetworkAdded,
)
from flamenco_p2p.farm.hooks import PROGRESS_PREFIX
from flamenco_p2p.farm.workers import TEMPORARY_MARK
from flamenco_p2p.store.apply.unit_of_work import UnitOfWork
from flamenco_p2p.store.database import level_of, newest_level, queries, raise_level
from flamenco_p2p.store.journal import forget_oldest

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

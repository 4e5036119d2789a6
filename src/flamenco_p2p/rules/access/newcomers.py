"""Decide which machine is a newcomer to a locked farm, and which of its rows are merged.

A newcomer's history was written outside the farm. It lacks what has let the machine in (its
admission or, after its removal, the unlock), or a removed machine has unlocked it. The farm never
merges into such a history, and takes from it only the jobs that it does not have.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable
from itertools import chain, starmap
from typing import Any

from flamenco_p2p.farm.access import Access, Admission
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.rules.cluster.row_merge import JOB_TABLES, TABLE_MERGES, Row


def record_of(access: Access, node: NodeId) -> tuple[str, ...]:
    """Return the admissions of a node and the unlocks that a history has."""
    own = map(_admission, access.admissions.get(node, ()))
    return (*own, *starmap(_unlock, sorted(access.unlocks)))


def _admission(one: Admission) -> str:
    return f"{one.lock}+{one.key.hex():.16}"


def _unlock(lock: str, key: str) -> str:
    return f"{lock}-{key:.16}"


def is_newcomer(access: Access, node: NodeId, record: Collection[str]) -> bool:
    """Return whether a node whose own history has this `record_of` it is new to the farm.

    A machine that was off when the farm was locked lacks its admission, too, but did not apply.
    """
    if unknown := {*record}.difference(record_of(access, node)):
        removed = (one for one in chain(*access.admissions.values()) if one.removed)
        if any(_unlock(one.lock, one.key.hex()) in unknown for one in removed):
            return True
    for one in reversed(access.admissions.get(node, ())):
        if _admission(one) in record:
            unlocks = {_unlock(lock, key) for lock, key in access.unlocks if lock == one.lock}
            has_new_key = any(name.startswith(f"{one.lock}+") for name in unknown)
            return one.removed and unlocks.isdisjoint(record) and not has_new_key
        if one.machine.applied and one.lock in access.locks:
            return True
    return False


def ended_by_others(access: Access, key: bytes) -> frozenset[str]:
    """Return the locks that no removed machine has ended, nor the one with this key."""
    removed = (one for one in chain(*access.admissions.values()) if one.removed or one.key == key)
    return access.ended - {
        one.lock for one in removed if (one.lock, one.key.hex()) in access.unlocks
    }


def presumed_record(access: Access, node: NodeId, *, is_member: bool) -> tuple[str, ...]:
    """Return the record of a node of version 0.2.0, which sends none."""
    if is_member:
        return record_of(access, node)
    return tuple(_admission(one) for one in access.admissions.get(node, ()) if one.removed)


class NewcomerRows:
    """Selects from one payload of a newcomer; tables come in the order of `TABLE_MERGES`.

    `exists`: whether the farm has a job, a worker or a tag, by table and id. `arriving`: the jobs
    that earlier payloads have begun, which do not exist yet.
    """

    def __init__(
        self, node: NodeId, exists: Callable[[str, bytes], bool], arriving: Iterable[bytes]
    ) -> None:
        self._node = node
        self._exists = exists
        self.jobs = set(arriving)

    def select(self, table: str, rows: list[Row]) -> list[Row]:
        """Return the rows that are merged: its own jobs, and tags and workers, which jobs name."""
        if table in ("jobs", "workers", "worker_tags"):
            rows = [row for row in rows if not self._exists(table, row[0])]
        if table == "jobs":
            # A deleted one may be the farm's, which only another of its branches has so far.
            self.jobs -= {row[0] for row in rows}
            self.jobs |= {row[0] for row in rows if not _is_deleted(_named(table, row))}
        if table in JOB_TABLES:
            return [row for row in rows if row[0] in self.jobs]
        if table == "journal":
            return [row for row in rows if _named(table, row)["about"] in self.jobs]
        if table == "workers":
            return [self._worker(_named(table, row)) for row in rows]
        return rows if table == "worker_tags" else []

    def _worker(self, worker: dict[str, Any]) -> Row:
        """Return the worker of another machine as deleted: its password must not let it in."""
        if worker["node_id"] != self._node and worker["deleted_ms"] is None:
            worker["deleted_ms"] = worker["updated_ms"]
        return tuple(worker.values())


def _named(table: str, row: Row) -> dict[str, Any]:
    return dict(zip(TABLE_MERGES[table].columns, row, strict=True))


def _is_deleted(job: dict[str, Any]) -> bool:
    return bool(job["binned"] or job["delete_requested_ms"])

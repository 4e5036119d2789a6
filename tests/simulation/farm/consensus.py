"""Stands in for the consensus core, whose heartbeats would take most of the time.

It does to the real tables what the core does: the machines that reach each other form a part with
one log; a machine with other history sends its changed rows, and then gets the part's tables.
Any change of the network may interrupt this. tests/simulation/consensus checks the core itself.
"""

import asyncio
import random
import sqlite3
import tempfile
from collections import deque
from functools import cache
from pathlib import Path
from unittest.mock import patch

from msgspec import msgpack

from flamenco_p2p import clock
from flamenco_p2p.cluster.replication.pending import AppliedTables, Proposals
from flamenco_p2p.common.errors import NotManager, Refused
from flamenco_p2p.farm.cluster import Contact, NodeView
from flamenco_p2p.farm.decisions import Envelope, MergeRows
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.raft.effects import Proposed
from flamenco_p2p.raft.generation_order import common_index
from flamenco_p2p.raft.types import AbsorbedPayload, Entry, EntryKind
from flamenco_p2p.store import database, farm_state
from flamenco_p2p.store.payloads import collect_changes, latest_hlc
from flamenco_p2p.store.reads.farm import FarmReads
from flamenco_p2p.wire.cluster.decisions import encode_batch
from tests.simulation.farm.reached import states_of_merge
from tests.simulation.farm.virtual_time import now_s

COMMIT_S = 0.004
LAG_S = 0.007
NOTICED_S = 3.0  # a machine that does not answer


def _connect():
    real = sqlite3.connect
    with patch.object(sqlite3, "connect", lambda *a, **k: real(*a, **k, cached_statements=1000)):
        return database._connect(":memory:")


@cache
def _new_farm():
    """Return the first entry of each run, and the tables after it."""
    entry = Entry(1, b"first", 1, EntryKind.WORK, encode_batch(NodeId(bytes(16)), []))
    with tempfile.TemporaryDirectory() as folder:
        state = farm_state.FarmState(Path(folder, "farm.db"))
        state.apply([entry])
        state.db.backup(db := _connect())
        state.close()
    return entry, db


class Disk:
    """The log and the tables of a machine. An entry is applied when it is appended."""

    _unused = []  # noqa: RUF012 -- connections of earlier runs: preparing statements is slow

    def __init__(self):
        entry, tables = _new_farm()
        if not self._unused:
            self._unused.append(db := _connect())
            tables.backup(db)
        self.db = self._unused.pop()
        self.install([entry], tables)

    def install(self, log, tables):
        self.log = [*log]
        for name in database.table_names(tables):
            self.db.execute(f"DELETE FROM {name}")  # noqa: S608 -- from the schema
            if rows := tables.execute(f"SELECT * FROM {name}").fetchall():  # noqa: S608
                marks = ", ".join("?" * len(rows[0]))
                self.db.executemany(f"INSERT INTO {name} VALUES ({marks})", rows)  # noqa: S608
        self.open()

    def close(self):
        self._unused.append(self.db)

    def open(self):
        with patch.object(farm_state, "open_tables", lambda db: db):
            self.state = farm_state.FarmState(self.db)

    @property
    def history(self):
        return self.state.base


class Reads(FarmReads):
    def __init__(self, disk):
        super().__init__(Path())
        self._disk = disk

    async def ask(self, question):
        return await asyncio.get_running_loop().run_in_executor(None, question, self._disk.db)


class Part:
    """A generation. Its members reach the leader, and have the beginning of its log."""

    def __init__(self, generation, leader, inherited_wait_s):
        self.generation, self.leader, self.inherited_wait_s = generation, leader, inherited_wait_s
        self.members = []

    def append(self, kind, payload=b""):
        leader = self.leader.replica
        leader.apply([Entry(len(leader.disk.log) + 1, self.generation, 1, kind, payload)])
        for node in self.members:
            if node is not self.leader:
                node.process.later(LAG_S, node.replica.catch_up, self)


class Replica:
    """A node's copy of the farm's data, for one process. Implements `Proposer`."""

    def __init__(self, node, disk, bus):
        self._node, self.disk = node, disk
        disk.open()
        self.part = None
        self.clock = clock.HybridClock(disk.state.last_hlc)
        self.tables = AppliedTables(bus, node.process.spawn)
        self.tables.on_opened(disk.history, 0)
        self._proposals = Proposals(node.id, self.clock, self._append, lambda: self.leads)
        self._unpublished = deque()

    @property
    def leads(self):
        return self.part is not None and self.part.leader is self._node

    async def propose(self, decision, *, request=None):
        if not self.leads:
            raise NotManager
        outcome = ": outcome unknown"
        try:
            applied = await self._proposals.propose(decision, request)
            outcome = ""
        except Refused as error:
            outcome = f": refused. {error.problem}"
            raise
        finally:
            self._node.note_decision(decision, outcome)
        return applied

    def _append(self, proposal):
        index = len(self.disk.log) + 1
        self._proposals.on_proposed(
            Proposed(
                ticket=proposal.ticket, index=index, generation_id=self.part.generation, term=1
            )
        )
        self.part.append(proposal.kind, proposal.payload)

    def catch_up(self, part):
        if part is self.part and (entries := part.leader.replica.disk.log[len(self.disk.log) :]):
            self.apply(entries)

    def apply(self, entries):
        """As with the writing thread, readers see a change before its events are published."""
        self.disk.log += entries
        self._unpublished.append((entries, *self.disk.state.apply(entries)))
        self.clock.observe(self.disk.state.last_hlc)
        self._node.on_tables_changed()
        self._node.process.later(COMMIT_S, self._publish)

    def _publish(self):
        if self._unpublished:
            entries, outcomes, events = self._unpublished.popleft()
            self.tables.on_applied(entries, events)
            self._proposals.on_applied(entries, outcomes)

    def install(self, source):
        self._unpublished.clear()
        self.disk.install(source.log, source.db)
        self.clock.observe(self.disk.state.last_hlc)
        self._node.on_tables_changed()
        self.tables.on_replaced(self.disk.history, self._node.reload)

    def enter(self, part):
        self.part = part
        part.members.append(self._node)
        self._node.on_part_changed()

    def leave(self):
        self.part.members.remove(self._node)
        self.part = None
        self._proposals.fail_all()
        self._node.on_part_changed()


class Network:
    """Knows who reaches whom, and forms the parts."""

    def __init__(self, machines, record, process, seed):
        self._machines, self._record, self._process = machines, record, process
        self._seed, self._generations = seed, 0
        self._sides = dict.fromkeys(machines, 0)
        self._parts, self._forming = [], []
        self._views, self._heard_s = {}, {}

    @property
    def is_settled(self):
        return all(one.done() for one in self._forming)

    def reaches(self, one, other):
        return bool(one.node and other.node) and self._sides[one] == self._sides[other]

    def split(self, away):
        side = max(self._sides.values()) + 1
        self.change(lambda: self._sides.update(dict.fromkeys(away, side)))

    def join(self):
        self.change(lambda: self._sides.update(dict.fromkeys(self._sides, 0)))

    def change(self, action):
        """Split, join, crash or start something, and form the parts anew."""
        before = self._connections()
        action()
        after = self._connections()
        self._heard_s |= dict.fromkeys(before, now_s())
        self._views = {}
        self._process.later(NOTICED_S + 0.001, self._forget_views)
        for one in self._machines:
            if any(pair[0] is one for pair in after - before):
                one.node.process.later(0, one.node.transfers.on_reconnected)
        for task in self._forming:
            task.cancel()
        for part in [*self._parts]:
            leader = part.leader
            for node in [*part.members]:
                is_gone = not (node.process.is_alive and leader.process.is_alive)
                if is_gone or not self.reaches(leader.machine, node.machine):
                    node.replica.leave()
            if not part.members:
                self._parts.remove(part)
        on = [one for one in self._machines if one.node]
        sides = sorted({self._sides[one] for one in on})
        groups = ([one.node for one in on if self._sides[one] == side] for side in sides)
        self._forming = [self._process.spawn(self._form(group)) for group in groups]

    def _connections(self):
        return {(a, b) for a in self._machines for b in self._machines if self.reaches(a, b)}

    async def _form(self, nodes):
        rng = random.Random(f"{self._seed} {[one.name for one in nodes]}")
        parts = [one for one in self._parts if one.leader in nodes]
        if len(parts) == 1 and len(parts[0].members) == len(nodes):
            return
        await asyncio.sleep(rng.uniform(0.3, 2) if self._generations else 0)
        if not parts:
            newest = max(nodes, key=lambda one: (len(one.replica.disk.log), rng.random()))
            is_whole = len(nodes) == len(self._machines)
            parts = [self._found(newest, 0 if is_whole else rng.choice((0, 0, 0, 8)))]
        part = max(parts, key=lambda one: len(one.members) + rng.uniform(0, 2))
        for other in (one for one in parts if one is not part):
            self._record.say(other.leader.name, f"seals its part, to join {part.leader.name}")
            self._parts.remove(other)
            for node in [*other.members]:
                node.replica.leave()
        for node in sorted(nodes, key=lambda one: -len(one.replica.disk.log)):
            if node.replica.part is None:
                await self._admit(node, part, rng)
        if len(nodes) == len(self._machines):
            part.leader.process.later(0, part.leader.management.release_inherited_jobs)

    def _found(self, leader, inherited_wait_s):
        self._generations += 1
        self._parts.append(part := Part(b"%d" % self._generations, leader, inherited_wait_s))
        self._record.say(leader.name, "leads a new part")
        leader.replica.enter(part)
        part.append(EntryKind.NOOP)
        return part

    async def _admit(self, node, part, rng):
        own, leader = node.replica.disk, part.leader.replica
        common = common_index(own.history.segments, leader.disk.history.segments)
        if common == own.history.index:
            self._record.say(node.name, f"follows {part.leader.name}", is_detail=True)
            node.replica.enter(part)
            node.replica.catch_up(part)
            return
        generation = own.history.segments[-1].generation_id
        known = max(common, dict(leader.disk.history.absorbed_generations).get(generation, 0))
        if known < own.history.index:
            self._record.say(node.name, f"sends its rows to {part.leader.name}")
            self._record.counts.update(states_of_merge(own.log[common:], leader.disk.log[common:]))
            self._record.counts["merges that were interrupted"] += 1
            for rows in [*collect_changes(own.db, known, rng.choice((1500, 200_000, 200_000)))]:
                await asyncio.sleep(0.1)
                leader.clock.observe(latest_hlc(rows))
                merge = Envelope(leader.clock.stamp(), MergeRows(payload=rows))
                part.append(EntryKind.WORK, encode_batch(part.leader.id, [merge]))
            absorbed = AbsorbedPayload(generation, own.history.index)
            part.append(EntryKind.ABSORBED, msgpack.encode(absorbed))
            self._record.counts["merges that were interrupted"] -= 1
        await asyncio.sleep(rng.uniform(0.05, 0.5))
        self._record.say(node.name, f"gets the tables of {part.leader.name}")
        node.replica.install(leader.disk)
        node.replica.enter(part)

    # --- as the nodes see it

    def _forget_views(self):
        self._views = {}

    def view_of(self, node):
        part = node.replica.part
        key = node, part
        if key not in self._views:
            self._views[key] = [self._view(node.machine, one, part) for one in self._machines]
        return self._views[key]

    def _view(self, viewer, other, part):
        contact = Contact.SILENT
        if other.node is None and self._sides[viewer] == self._sides[other]:
            contact = Contact.ENDED
        elif self.reaches(viewer, other) or now_s() < self._heard_s[viewer, other] + NOTICED_S:
            contact = Contact.RESPONDS
        role = "leader" if part and part.leader.machine is other else "voter"
        return NodeView(
            id=other.id, name=other.name, url=other.name, public_url=other.name,
            role=role, contact=contact,
            online=contact is Contact.RESPONDS,
        )  # fmt: skip

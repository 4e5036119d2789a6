"""People lock and unlock the farm, remove laptops, misuse them outside, and let them return.

The rules of `rules.access` are the real ones, but for the selection of a newcomer's rows, which
needs real tables (tests/unit/store/merge/test_newcomers). Owners misuse a laptop once it has heard
of its removal: before that, it is one of the farm's machines for all that it can reach.
"""

from dataclasses import dataclass, field
from functools import partial

from msgspec import structs

from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.farm.lock import Access, AdmittedMachine
from flamenco_p2p.raft.types import EntryKind
from flamenco_p2p.rules import lock as newcomers
from flamenco_p2p.rules import lock as rows
from tests.simulation.consensus.checks.while_running import Violation
from tests.simulation.consensus.machine import FARM
from tests.simulation.consensus.workload import Operation

PAUSE_S = (0.2, 2.0)
RETURN_S = 90.0


@dataclass
class LockState:
    """What one machine knows. `removed_by`: the locks that it has heard to have removed it."""

    key: bytes
    outside: bool = False
    is_stranger: bool = False
    known: rows.KnownLock | None = None
    access: Access = field(default_factory=Access)
    admitted: frozenset[bytes] | None = None
    removed_by: frozenset[str] = frozenset()
    introduced: frozenset[bytes] = frozenset()
    seen: tuple = ()

    def accepts(self, other):
        locks = other.known.locks if other.known else ()
        admits = self.admitted is None or other.key in self.admitted | self.introduced
        return admits and self.removed_by.isdisjoint(locks) and not self.is_stranger


class Locks:
    """The farm's owner, who repeats each request until it shows, and the owners of laptops."""

    def __init__(self, env, workload):
        self._env, self._workload, self._rng = env, workload, env.world.rng("locks")
        self._states = [LockState(self._rng.randbytes(32)) for _ in env.machines]
        self._laptops = env.machines[1 : self._rng.choice((2, 3))]
        if self._rng.random() < 0.3:
            self._states[1].outside = self._states[1].is_stranger = True
        self._asked = {}  # all rows of the farm's owner
        self._is_ending = False
        env.network.admits = self._admits
        env.after_step = self._follow_tables
        workload.is_outside = lambda machine: self._states[machine.number].outside
        env.world.after(3.0, self._act)

    def _admits(self, source, target):
        one, other = self._states[source], self._states[target]
        return one.accepts(other) and other.accepts(one)

    def _follow_tables(self, machine):
        """Do what `cluster.membership.lock_state` does, and check the lock."""
        state, stored = self._states[machine.number], machine.disk.database.live.access
        if state.seen == (stored, machine.starts, state.known):
            return
        in_tables = rows.parse_access(stored)
        state.access = access = rows.valid_access(in_tables, state.known, state.key)
        if state.known is None or not rows.is_ahead_of(state.known, access):
            state.known = rows.known_lock(access, state.key, ())
        state.seen = stored, machine.starts, state.known
        state.removed_by -= newcomers.ended_by_others(access, state.key)
        state.introduced -= access.removed
        state.admitted = rows.admitted_keys(access, state.known)
        record, wanted = newcomers.record_of(in_tables, machine.id), rows.parse_access(self._asked)
        has_all = {*newcomers.record_of(wanted, machine.id)} == {*record}
        if state.outside and record and has_all and state.key not in wanted.removed:
            state.outside = False
            self._env.checks.counts["returns"] += 1
        if machine not in self._laptops and not stored.keys() <= self._asked.keys():
            unasked = stored.keys() - self._asked.keys()
            raise Violation("the lock stays as it is", f"{machine.name} has {unasked}")
        is_newcomer = partial(newcomers.is_newcomer, access)
        machine.process(structs.replace(FARM, record=record, is_newcomer=is_newcomer))

    def _act(self):
        self._env.world.after(self._rng.uniform(*PAUSE_S), self._act)
        wanted = rows.parse_access(self._asked)
        for machine, state in zip(self._env.machines, self._states, strict=True):
            state.introduced = rows.introduced_keys(
                state.access, dict(self._introductions(machine))
            )
        for laptop in self._laptops:
            if laptop.awake:
                self._use_laptop(laptop, self._states[laptop.number], wanted)
        managers = [
            one
            for one, state in zip(self._env.machines, self._states, strict=True)
            if one.awake and one.status.accepts_proposals and not state.outside
            if not newcomers.is_newcomer(wanted, one.id, newcomers.record_of(state.access, one.id))
        ]
        if managers:
            manager = self._rng.choice(managers)
            stored = manager.disk.database.live.access
            if self._asked.keys() <= stored.keys():
                self._asked |= self._next_request(manager, wanted)
            self._propose(manager, {k: v for k, v in self._asked.items() if k not in stored})

    def _introductions(self, to):
        for machine, state in zip(self._env.machines, self._states, strict=True):
            if machine.status.leader and self._env.network.reaches(machine.number, to.number):
                manager = self._states[self._env.names.number(machine.status.leader)]
                if rows.may_introduce(state.access, manager.key):
                    yield state.key, manager.key

    def _next_request(self, manager, wanted):
        laptop, dice = self._rng.choice(self._laptops), self._rng.random()
        state = self._states[laptop.number]
        inside = {
            one.key: _machine(machine)
            for machine, one in zip(self._env.machines, self._states, strict=True)
            if not one.outside
        }
        if not wanted.locks:
            is_wanted = self._states[1].is_stranger or (dice < 0.4 and not self._is_ending)
            lock = f"lock{len(self._asked)}"
            locking = rows.locking(lock, inside) | rows.naming(lock, "farm", len(self._asked))
            return locking if is_wanted else {}
        if not state.outside and state.key not in wanted.machines.keys() | wanted.removed:
            return rows.admitting(wanted.locks, state.key, _machine(laptop))  # it was just joining
        if self._states[1].is_stranger and not all(
            one.known or one.outside for one in self._states
        ):
            return {}  # a machine that has missed the lock is open to everybody
        if state.outside and state.key not in wanted.machines and (dice < 0.15 or self._is_ending):
            state.key, state.removed_by = self._rng.randbytes(32), frozenset()
            return rows.admitting(wanted.locks, state.key, _machine(laptop, applied=True))
        if self._is_ending or any(
            one.outside and one.key in wanted.machines for one in self._states
        ):
            return {}
        if dice > 0.9:
            return rows.unlocking(wanted.locks, self._states[manager.number].key)
        # As the manual says, a machine that was off knows neither a new lock nor new machines.
        if laptop is not manager and state.key in wanted.machines and all(
            one.outside or (one.access.locks == wanted.locks and one.admitted >= {*wanted.machines})
            for one in self._states
        ):  # fmt: skip
            return rows.removing(wanted.locks, state.key)
        return {}

    def _use_laptop(self, laptop, state, wanted):
        member = self._rng.choice([one for one in self._env.machines if one not in self._laptops])
        farm = self._states[member.number].access
        if state.key in farm.removed & wanted.removed and not state.outside:
            laptop.note("hears of its removal")
            state.outside, state.removed_by = True, farm.locks
        elif state.outside and state.key in farm.machines and state.key in wanted.machines:
            state.known, state.is_stranger = rows.known_lock(farm, state.key, ()), False
        elif state.outside and state.access.locks and laptop.status.accepts_proposals:
            self._propose(laptop, rows.unlocking(state.access.locks, state.key))
            self._env.checks.counts["unlocks outside"] += 1

    def _propose(self, manager, access):
        if access:
            manager.note(f"is asked for {[name[7:30] for name in access]}")
            key = ("access", *(part for row in access.items() for part in row))
            number = len(self._workload.operations) + 1
            self._workload.send(
                manager, Operation(number, EntryKind.WORK, key, (1,), stamped=False)
            )

    def _restart_laptops(self):
        """Help a machine for which the manager is still a removed one, as the manual says."""
        for laptop in self._laptops:
            if any(self._states[laptop.number].key in one.access.removed for one in self._states):
                laptop.crash()
                self._env.world.after(15.0, laptop.start)

    def bring_all_back(self):
        """Let time pass until no machine is outside, and say which changes may be lost."""
        self._is_ending, world = True, self._env.world
        until_s = world.now + RETURN_S
        world.after(RETURN_S / 2, self._restart_laptops)
        while any(
            one.outside or one.key not in (one.admitted or [one.key]) or one.seen[0] != self._asked
            for one in self._states
        ):
            world.run(world.now + 0.5)
            if world.now > until_s:
                raise Violation("machines return", f"outside: {[s.outside for s in self._states]}")
        laptops, operations = {one.name for one in self._laptops}, self._workload.operations
        deleted = {one.key[1] for one in operations if one.key[0] == "gone"}
        for one in operations:
            is_new_job = one.key[0] == "job" and one.key[1] not in deleted
            if one.acknowledged_by in laptops and not is_new_job:
                one.acknowledged_at = None  # it may have been the only machine that had it


def _machine(machine, *, applied=False):
    return AdmittedMachine(node=format_id(machine.id), name=machine.name, applied=applied)

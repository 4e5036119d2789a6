"""Faults exactly at steps of the protocol, which random faults seldom hit.

A machine crashes or is cut off when a vote is stored, a leader is elected, voters change, a
generation begins, is sealed or absorbed, a node is accepted, or a snapshot is installed.
"""

from typing import TYPE_CHECKING

from flamenco_p2p.raft.effects import Persist
from flamenco_p2p.raft.messages import Envelope, JoinAccepted
from flamenco_p2p.raft.types import NO_MEMBER, EntryKind

if TYPE_CHECKING:
    from tests.simulation.consensus.machine import Environment, Machine

CHANCES = {
    "vote": 0.2, "lead": 0.15, EntryKind.VOTERS: 0.25, EntryKind.GENESIS: 0.15, EntryKind.SEAL: 0.3,
    EntryKind.ABSORBED: 0.3, "granted": 0.15, "install": 0.2,
}  # fmt: skip


class StepFaults:
    """Called at each of these steps. `on`: whether faults may happen."""

    def __init__(self, *, on: bool) -> None:
        self.on = on

    def attach(self, env: Environment) -> None:
        """Set the environment."""
        self._env = env
        self._rng = env.world.rng("hooks")

    def on_persist(self, machine: Machine, write: Persist) -> None:
        """Handle a write, before it happens."""
        if write.hard_state is not None and write.hard_state.voted_for not in (
            NO_MEMBER,
            write.hard_state.member_id,
        ):
            self._maybe_fault(machine, "vote")
        for entry in write.entries:
            if entry.kind in CHANCES:
                self._maybe_fault(machine, entry.kind)

    def on_leader(self, machine: Machine) -> None:
        """Handle a new leader."""
        self._maybe_fault(machine, "lead")

    def on_install(self, machine: Machine) -> None:
        """Handle a snapshot, before it is installed."""
        self._maybe_fault(machine, "install")

    def on_receive(self, machine: Machine, envelope: Envelope) -> None:
        """Handle a message, before the core receives it."""
        if type(envelope.body) is JoinAccepted:
            self._maybe_fault(machine, "granted")

    def _maybe_fault(self, machine: Machine, step: str | EntryKind) -> None:
        rng = self._rng
        if rng.random() > CHANCES[step]:
            return
        name = step if isinstance(step, str) else step.name.lower()
        self._env.world.note(machine.name, f"a fault at: {name}")
        dice = rng.random()
        if dice < 0.4:
            self._cut_off(machine)
        else:
            # At once: nothing of this step was stored or sent. A little later: some of it was.
            delay = 0.0 if dice < 0.6 else rng.uniform(0, 0.06)
            self._env.world.after(delay, self._crash, machine, machine.starts)

    def _crash(self, machine: Machine, starts: int) -> None:
        if machine.starts == starts:
            machine.crash()
            downtime_s = self._rng.choice((0.02, 0.5, 3.0)) * self._env.options.reach
            self._env.world.after(self._rng.uniform(0, downtime_s) + 0.005, machine.start)

    def _cut_off(self, machine: Machine) -> None:
        """Cut a machine off from some or all others."""
        others = [other.number for other in self._env.machines if other is not machine]
        unreachable = self._rng.sample(others, self._rng.randint(min(1, len(others)), len(others)))
        number = machine.number
        restore = self._env.network.cut(
            [(number, b) for b in unreachable] + [(b, number) for b in unreachable]
        )
        seconds = self._rng.choice((0.3, 4.0, 15.0)) * self._env.options.reach
        self._env.world.after(self._rng.uniform(0.05, seconds + 0.05), restore)

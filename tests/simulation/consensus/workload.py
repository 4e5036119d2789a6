"""Simulated clients: what they request, and what was acknowledged.

People and workers on random machines submit jobs, complete and re-render tasks, set registers and
delete jobs, through the leader that their machine knows. All requests are recorded.
"""

from dataclasses import dataclass
from random import Random
from typing import TYPE_CHECKING

from flamenco_p2p.raft.types import EntryKind
from tests.simulation.consensus.state import Key, Rows, Value

if TYPE_CHECKING:
    from tests.simulation.consensus.machine import Environment, Machine

TASKS = 4
REGISTERS = 5
QUIET_S = (6.0, 20.0)  # long enough for rare heartbeats


@dataclass(slots=True)
class Operation:
    """One command. `stamped`: the leader puts a timestamp before `value`.

    `written`: the row in the log. `acknowledged_at`: when the client was answered. `outside`: it
    was sent to a machine that is not in the farm.
    """

    number: int
    kind: EntryKind
    key: Key
    value: Value
    stamped: bool
    written: tuple[Key, Value] = ((), ())
    acknowledged_at: float | None = None
    acknowledged_by: str = ""
    outside: bool = False

    def rows(self, stamp: int) -> Rows:
        """Return the rows of the log entry."""
        self.written = (self.key, (stamp, *self.value) if self.stamped else self.value)
        return [self.written]


class Workload:
    """All clients."""

    def __init__(self, env: Environment) -> None:
        self.operations: list[Operation] = []
        self.busy = True
        self.is_outside = lambda _machine: False
        self._env = env
        self._rng: Random = env.world.rng("clients")
        self._pace = env.options.client_s
        self._jobs: list[int] = []
        self._quiet_share = self._rng.choice((0.0, 0.0, 0.03))
        # a farm can stay unused for a while
        self._unused_until_s = self._rng.choice((0.0, 0.0, 6.0))

    def start(self) -> None:
        """Start the clients."""
        self._env.world.after(0.2, self._send_request)

    def _send_request(self) -> None:
        env, rng = self._env, self._rng
        pause_s = rng.uniform(*(QUIET_S if rng.random() < self._quiet_share else self._pace))
        env.world.after(pause_s, self._send_request)
        if not self.busy:
            return
        client_machine = rng.choice(env.machines)
        manager = self._manager(client_machine)
        if manager is not None:
            self.send(manager, self._random_operation(client_machine))

    def send(self, manager: Machine, operation: Operation) -> None:
        """Send a request, and record it."""
        operation.outside = self.is_outside(manager)
        self.operations.append(operation)
        manager.propose(operation)

    def _manager(self, client_machine: Machine) -> Machine | None:
        """Return the machine that the client's machine takes for the manager, if reachable."""
        if not client_machine.awake or client_machine.status.leader is None:
            return None
        number = self._env.names.number(client_machine.status.leader)
        if number is None:
            return None
        manager = self._env.machines[number]
        if manager is not client_machine and not (
            manager.awake and self._env.network.reaches(client_machine.number, number)
        ):
            return None
        return manager

    def _random_operation(self, client_machine: Machine) -> Operation:
        rng = self._rng
        dice = rng.random()
        number = len(self.operations) + 1
        if self._env.world.now < self._unused_until_s:
            return Operation(
                number, EntryKind.SETUP, ("register", -1 - client_machine.number), (number,), True
            )
        if dice < 0.2 or not self._jobs:
            self._jobs.append(number)
            return Operation(number, EntryKind.WORK, ("job", number), (1,), stamped=False)
        if dice < 0.4:
            return Operation(
                number,
                EntryKind.WORK,
                ("register", rng.randrange(REGISTERS)),
                (number,),
                stamped=True,
            )
        job = rng.choice(self._jobs[-20:])
        if dice < 0.43:
            return Operation(number, EntryKind.WORK, ("gone", job), (), stamped=True)
        key: Key = ("task", job, rng.randrange(TASKS))
        epoch = client_machine.disk.database.live.rows.get(key, (0, 0))[0]
        value = (epoch + 1, 0) if dice < 0.5 else (epoch, 1)
        return Operation(number, EntryKind.WORK, key, value, stamped=False)

"""A simulated machine: its disk, its clocks, and its node.

The node can start, crash, stall, sleep and leave. While it stalls, events wait or are lost.
"""

from collections.abc import Callable
from dataclasses import dataclass
from random import Random

from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.raft.core import Core
from flamenco_p2p.raft.effects import (
    ConnectionChanged,
    Event,
    FarmIdentity,
    Health,
    LeaveCancelled,
    LeaveRequested,
    LogCompacted,
    Persisted,
    RaftStatus,
    Received,
)
from flamenco_p2p.raft.initial_state import InitialState
from flamenco_p2p.raft.messages import Envelope
from flamenco_p2p.raft.types import NEVER_VOTES, NO_MEMBER, GenerationId, MemberId
from tests.simulation.consensus.checks.while_running import Checks
from tests.simulation.consensus.disk import Disk
from tests.simulation.consensus.driver import Driver
from tests.simulation.consensus.faults.protocol_step_faults import StepFaults
from tests.simulation.consensus.network import Network
from tests.simulation.consensus.options import Options
from tests.simulation.consensus.transcript import Names
from tests.simulation.consensus.workload import Operation
from tests.simulation.consensus.world import World

FARM = FarmIdentity(farms=(b"farm-tag",), name="farm")
WALL_EPOCH_MS = 1_800_000_000_000
REDISCOVERY_WAIT_S = 2.0
CHECKPOINTS_S = (1, 6)
DISCONNECTED_S = (0.001, 0.1)
TICKS_S = (0.02, 0.03)
INITIAL_STATUS = Core(
    node=NodeId(bytes(16)), initial_state=InitialState(), rng=Random(0), now=0.0
).status


@dataclass
class Environment:
    """What all machines share."""

    world: World
    network: Network
    step_faults: StepFaults
    options: Options
    names: Names
    machines: list[Machine]
    checks: Checks
    after_step: Callable[[Machine], None] = lambda _: None


class Machine:
    """One machine. `number`: its index in `env.machines`."""

    def __init__(self, env: Environment, number: int, node: NodeId) -> None:
        self.env = env
        self.number = number
        self.id = node
        self.name = f"n{number}"
        self.status: RaftStatus = INITIAL_STATUS
        self.leads_since: tuple[GenerationId, int] | None = None
        self.durable_mid: MemberId = NO_MEMBER
        self.starts = 0
        self.leaving = False
        self.rng = env.world.rng(f"machine {number}")
        self.disk = Disk(env.world, self.name, env.options, self._stored)
        self.wall_skew_ms = 0
        self.version = 0
        self.way_back = None  # of a canary: its former version, and what its disk had
        self._driver: Driver | None = None
        self._inbox: list[Event] = []
        self._drift = 1 + self.rng.uniform(-env.options.drift, env.options.drift)
        self._lost_s = 0.0  # time that the monotonic clock did not count
        self._stopped_at: float | None = None  # since when the monotonic clock stands still
        self._busy_until = 0.0
        self._kept_share = 1.0
        self._weight = self.rng.randint(0, 3)

    @property
    def up(self) -> bool:
        """Whether the node runs."""
        return self._driver is not None

    @property
    def awake(self) -> bool:
        """Whether the node runs and is not stalled."""
        return self.up and self.env.world.now >= self._busy_until

    @property
    def mid(self) -> MemberId:
        """The node's present member id."""
        hard_state = self.disk.written.hard_state
        return hard_state.member_id if hard_state is not None else NO_MEMBER

    def clock(self) -> float:
        """Return the monotonic clock, in seconds."""
        return self.env.world.now * self._drift - self._lost_s

    def wall_ms(self) -> int:
        """Return the wall clock."""
        return WALL_EPOCH_MS + int(self.env.world.now * 1000) + self.wall_skew_ms

    def note(self, what: str) -> None:
        """Add a line to the transcript."""
        self.env.world.note(self.name, what)

    def detail(self, what: str) -> None:
        """Add a line to the verbose transcript."""
        self.env.world.detail(self.name, what)

    # --- start and stop

    def start(self) -> None:
        """Start the node."""
        if self.up:
            return
        self.starts += 1
        self.leaving = False
        self._busy_until, self._stopped_at = 0.0, None
        self._lost_s = self.rng.uniform(-1000, 0)
        is_new = self.disk.written.hard_state is None
        listen_s = 1.2 + self.rng.uniform(0, 0.6) if is_new else REDISCOVERY_WAIT_S
        initial_state = self.disk.initial_state(listen_s=listen_s)
        self.note(
            f"starts with {initial_state.snapshot.index} applied, "
            f"{len(initial_state.entries)} entries after it"
        )
        core = Core(node=self.id, initial_state=initial_state, rng=self.rng, now=self.clock())
        self._driver = Driver(self, core)
        self.process(FARM)
        self._report_health(self.starts)
        for other in self._others():
            self.env.world.after(
                self.rng.uniform(*DISCONNECTED_S), other._report_health, other.starts
            )
        self._tick(self.starts)
        self.env.world.after(self.rng.uniform(*CHECKPOINTS_S), self._checkpoint, self.starts)

    def crash(self, *, clean: bool = False) -> None:
        """Stop the node; `clean`: its disk finishes all writes first."""
        if not self.up:
            return
        self.note("stops" if clean else "crashes")
        self.starts += 1
        self._driver = None
        self._inbox = []
        self.status = INITIAL_STATUS
        self.leads_since = None
        self.disk.crash(clean=clean)
        if self.rng.random() < 0.7:  # otherwise its power failed, and no connection is closed
            self.report_connections(connected=False)
        self.env.checks.on_synced(self)

    def report_connections(self, *, connected: bool) -> None:
        """Tell the other machines that their connections to this one have opened or ended."""
        for other in self._others():
            if self.env.network.reaches(self.number, other.number):
                delay_s = self.rng.uniform(*DISCONNECTED_S)
                other.later(delay_s, ConnectionChanged(self.id, connected))
                self.env.world.after(delay_s, other._report_health, other.starts)

    def _others(self) -> list[Machine]:
        return [machine for machine in self.env.machines if machine is not self]

    def report_health(self) -> None:
        self._report_health(self.starts)

    def _report_health(self, start: int) -> None:
        """Tell the core how fit this machine is. It is isolated while all others are off."""
        isolated = not any(other.up for other in self._others())
        weight = self._weight if self.way_back is None else NEVER_VOTES
        health = Health(weight=weight, zone=f"z{self.number % 2}", isolated=isolated)
        self._deliver(start, health)

    def stall(self, seconds: float, *, clock_stops: bool = False, keeps: float = 1.0) -> None:
        """Do nothing for a while; the share `keeps` of the messages waits, the others are lost."""
        if not self.up:
            return
        world = self.env.world
        self.note(f"stalls for {seconds:.1f} s")
        self._busy_until = max(self._busy_until, world.now + seconds)
        self._kept_share = keeps
        if clock_stops and self._stopped_at is None:
            self._stopped_at = world.now
        world.after(seconds, self._wake, self.starts)

    def wake_now(self) -> None:
        """End a stall."""
        if self.up and not self.awake:
            self._busy_until = self.env.world.now
            self._wake(self.starts)

    def leave(self) -> None:
        """Begin to leave the farm."""
        if self.awake:
            self.leaving = True
            self.note("wants to leave")
            self.process(LeaveRequested())

    def _wake(self, start: int) -> None:
        """Handle the waiting events; after sleep, also report that the node is back."""
        if start != self.starts or not self.awake:
            return
        inbox, self._inbox = self._inbox, []
        if self._stopped_at is not None:
            self._lost_s += (self.env.world.now - self._stopped_at) * self._drift
            self._stopped_at = None
            inbox.append(LeaveCancelled())
        self.note(f"continues with {len(inbox)} waiting events")
        for event in inbox:
            if self.starts == start:
                self.process(event)

    def _tick(self, start: int) -> None:
        if start != self.starts:
            return
        if self._driver is not None and self.awake:
            self._driver.tick()
            self.env.after_step(self)
        self.env.world.after(self.rng.uniform(*TICKS_S), self._tick, start)

    def _checkpoint(self, start: int) -> None:
        if start != self.starts:
            return
        if self.awake:
            first = self.disk.checkpoint(cut=self.rng.random() < 0.5)
            if first is not None:
                self.process(LogCompacted(first))
        self.env.world.after(self.rng.uniform(*CHECKPOINTS_S), self._checkpoint, start)

    # --- events

    def receive(self, envelope: Envelope) -> None:
        """Receive a message from the network."""
        if self._driver is not None:
            self._queue_or_process(Received(envelope))

    def later(self, delay_s: float, event: Event) -> None:
        """Pass an event to the core after a while, if the node still runs then."""
        self.env.world.after(delay_s, self._deliver, self.starts, event)

    def propose(self, operation: Operation) -> None:
        """Propose an operation of a client."""
        if self._driver is not None:
            self._driver.propose(operation)

    def _deliver(self, start: int, event: Event) -> None:
        if start == self.starts:
            self._queue_or_process(event)

    def _stored(self, token: int) -> None:
        self._queue_or_process(Persisted(token))

    def _queue_or_process(self, event: Event) -> None:
        if self.env.world.now < self._busy_until:
            if type(event) is not Received or self.rng.random() < self._kept_share:
                self._inbox.append(event)
        else:
            self.process(event)

    def process(self, event: Event) -> None:
        """Pass an event to the core now."""
        if self._driver is not None:
            self._driver.process(event)
            self.env.after_step(self)

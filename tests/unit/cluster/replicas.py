"""Replicas of one farm in one process, with real files and an in-memory network."""

import asyncio
import shutil
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from pathlib import Path

from flamenco_p2p.cluster.persistence.recovery import RAFT_DB, SNAPSHOT_FOLDER, RecoveredState
from flamenco_p2p.cluster.persistence.version_change import VERSION_FILE, own_version
from flamenco_p2p.cluster.replication.consistency_check import ConsistencyCheck
from flamenco_p2p.cluster.replication.replica import Replica
from flamenco_p2p.cluster.snapshots import SnapshotSchedule, SnapshotStore
from flamenco_p2p.common.errors import FarmError, NotManager
from flamenco_p2p.event_bus import EventBus
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.decisions import Applied
from flamenco_p2p.farm.events import Event
from flamenco_p2p.farm.ids import JobId, NodeId, new_job_id
from flamenco_p2p.farm.jobs import JobSpec
from flamenco_p2p.raft import effects as e
from flamenco_p2p.raft.initial_state import InitialState
from flamenco_p2p.raft.types import GenerationId, SnapshotMetadata
from flamenco_p2p.store.reads.farm import FarmReads, ReaderLock
from flamenco_p2p.store.snapshots import FARM_DB, check_snapshot
from flamenco_p2p.wire.cluster.peer_protocol import StateHash
from tests.unit.store.new_tables import create_farm_tables, create_log

EMPTY_SLICE = b"\x92\x90\x90"
WITHIN_S = 60.0


def node_id(number: int) -> NodeId:
    """Return the id of a node."""
    return NodeId(b"node of the test"[:15] + bytes((number,)))


def job_id(number: int) -> JobId:
    """Return the id of a job; ids are ordered by number."""
    return new_job_id(1_700_000_000_000 + number, bytes(10))


def begin_job(number: int, name: str = "a job") -> jd.BeginJob:
    """Return the decision that begins a job."""
    spec = JobSpec(
        name=name, type="x", priority=50, settings=b"{}", metadata={}, submitter_platform="linux"
    )
    return jd.BeginJob(job=job_id(number), spec=spec)


class Network:
    """Delivers messages between members in order and without delay, or drops them.

    `cut` has the members that are disconnected.
    """

    def __init__(self) -> None:
        self.members: dict[NodeId, Member] = {}
        self.cut: set[NodeId] = set()
        self.changed = asyncio.Event()

    def deliver(self, sender: NodeId, to: NodeId, data: bytes) -> None:
        """Deliver a message if both members are connected."""
        if to in self.members and not self.cut & {sender, to}:
            asyncio.get_running_loop().call_soon(self._arrive, sender, to, data)

    def _arrive(self, sender: NodeId, to: NodeId, data: bytes) -> None:
        if to in self.members:
            self.members[to].replica.receive(sender, data)

    async def until[T](self, condition: Callable[[], T | None]) -> T:
        """Wait until `condition` returns a value that is true, and return the value."""
        async with asyncio.timeout(WITHIN_S):
            while not (value := condition()):
                self.changed.clear()
                await self.changed.wait()
        return value

    async def leader(self) -> Member:
        """Wait for a leader that accepts proposals, and return it."""
        return await self.until(
            lambda: next(
                (m for m in self.members.values() if m.replica.status.accepts_proposals), None
            )
        )

    async def voters(self, count: int) -> Member:
        """Wait until the farm has this number of voters, and return the leader."""

        def leader_of_voters() -> Member | None:
            return next(
                (
                    m for m in self.members.values()
                    if m.replica.status.accepts_proposals and len(m.replica.status.voters) == count
                ),
                None,
            )  # fmt: skip

        return await self.until(leader_of_voters)


class Member:
    """The replica of one node with its dependencies."""

    def __init__(self, network: Network, folder: Path, number: int) -> None:
        self.id = node_id(number)
        self.folder = folder
        self.network = network
        self.bus = EventBus()
        self.events: list[Event] = []
        self.bus.subscribe(self._on_event)
        self.reader_lock = ReaderLock()
        self.reads = FarmReads(folder / "farm.db", self.reader_lock)
        self.snapshots = SnapshotStore(
            folder / "farm.db", folder / SNAPSHOT_FOLDER, self.reader_lock
        )
        self.replica = Replica(
            folder,
            self.id,
            bus=self.bus,
            reader_lock=self.reader_lock,
            reads=self.reads,
            fetch=self._fetch,
        )
        self.recovered: RecoveredState
        self.installed_snapshots = 0
        self.due_snapshots = 0
        self.consistency_check = ConsistencyCheck(
            self.id, self.replica, send=self._send_hash, connected=self._connected,
            hand_over=self._hand_over, replace_tables=self._replace_tables,
        )  # fmt: skip
        self.bus.subscribe(self.consistency_check.on_event)
        self.mismatches = 0  # how often this member has replaced its rows
        self.error: FarmError | None = None
        self.on_status_changed: Callable[[], None] = lambda: None

    def _on_event(self, event: Event) -> None:
        self.events.append(event)
        self.network.changed.set()

    # --- listener of the replica

    def on_status(self, status: e.RaftStatus) -> None:
        """Call the test's callback."""
        self.on_status_changed()
        self.network.changed.set()

    async def on_snapshot_installed(self) -> None:
        """Reset what depends on the replaced tables."""
        self.snapshots.reset()
        self.consistency_check.reset()
        self.installed_snapshots += 1
        self.network.changed.set()

    def on_snapshot_due(self) -> None:
        """Count the call."""
        self.due_snapshots += 1
        self.network.changed.set()

    def on_own_state_hash(self, index: int, state: bytes) -> None:
        """Pass the hash to the consistency check."""
        self.consistency_check.on_own_hash(index, state)

    def fail(self, error: FarmError) -> None:
        """Record the error that ended the replica."""
        self.error = error
        self.network.changed.set()

    async def _hand_over(self) -> None:
        self.replica.step(e.LeaveRequested())
        await self.network.until(lambda: self.replica.status.has_left or None)
        self.replica.step(e.LeaveCancelled())
        await self.network.until(lambda: self.replica.status.leader)

    async def _replace_tables(self, min_index: int) -> None:
        self.mismatches += 1
        self.network.changed.set()
        schedule = SnapshotSchedule(
            self.id, self.folder, store=self.snapshots, replica=self.replica, url_of=lambda _: ""
        )
        schedule._fetch_into = lambda _, *wanted: self._fetch(*wanted)
        await schedule.replace_tables(min_index)

    # --- network

    def _connected(self) -> frozenset[NodeId]:
        return frozenset(self.network.members.keys() - self.network.cut - {self.id})

    def _send_hash(self, node: NodeId, state_hash: StateHash) -> None:
        if node in self._connected():
            self.network.members[node].consistency_check.on_peer_hash(self.id, state_hash)

    def send(self, node: NodeId, data: bytes, *, droppable: bool) -> None:
        """Send a message to a member."""
        self.network.deliver(self.id, node, data)

    def broadcast(self, data: bytes, but: frozenset[NodeId]) -> None:
        """Send a message to all other members."""
        for node in [*self.network.members]:
            if node != self.id and node not in but:
                self.network.deliver(self.id, node, data)

    async def _fetch(
        self, source: NodeId, generation_id: GenerationId, min_index: int
    ) -> tuple[SnapshotMetadata, Path]:
        source_member = self.network.members[source]
        await source_member.has_applied(min_index)
        snapshot = await source_member.snapshots.get_or_make(generation_id, min_index)
        path = self.folder / "incoming.db"
        await asyncio.to_thread(shutil.copyfile, snapshot.path, path)
        return await asyncio.to_thread(check_snapshot, path, snapshot.sha256), path

    # --- helpers for tests

    async def jobs(self) -> list[JobId]:
        """Return the ids of the jobs in the tables."""
        return [job.id for job in await self.reads.jobs()]

    async def add_job(self, number: int, name: str = "a job") -> Applied:
        """Add a job without tasks to the farm."""
        await self.replica.propose(begin_job(number, name))
        await self.replica.propose(jd.AddTasks(job=job_id(number), slice=1, payload=EMPTY_SLICE))
        return await self.replica.propose(jd.CompleteJob(job=job_id(number), task_count=0))

    async def has_applied(self, index: int) -> None:
        """Wait until this member has applied the log up to an index."""
        assert await self.replica.wait_applied(index, WITHIN_S)


def create_databases_if_empty(folder: Path) -> None:
    """Spare a new node the migrations, a third of its start."""
    folder.mkdir(parents=True, exist_ok=True)
    if not any(folder.iterdir()):
        create_log(folder / RAFT_DB)
        create_farm_tables(folder / FARM_DB)
        (folder / VERSION_FILE).write_text(own_version())


@asynccontextmanager
async def up(network: Network, folder: Path, number: int = 1) -> AsyncIterator[Member]:
    """Run a member while the context lasts; the end is as abrupt as a kill."""
    member = Member(network, folder, number)
    try:
        await asyncio.to_thread(create_databases_if_empty, folder)
        member.recovered = recovered = await member.replica.open()
        await member.snapshots.load(recovered.snapshot)
        member.replica.compaction.newest_snapshot = member.snapshots.newest
        initial_state = InitialState(
            hard_state=recovered.hard_state, snapshot=recovered.snapshot, entries=recovered.entries,
            first_index=recovered.first_index,
            may_found_farm=not network.members,
        )  # fmt: skip
        network.members[member.id] = member
        member.replica.start(initial_state, member, member)
        async with asyncio.TaskGroup() as group:
            tasks = [
                group.create_task(coroutine)
                for coroutine in (member.replica.run(), member.consistency_check.run())
            ]
            try:
                yield member
            finally:
                network.members.pop(member.id)
                for task in tasks:
                    task.cancel()
    finally:
        await member.replica.close()
        await member.reads.close()


@asynccontextmanager
async def alone(folder: Path) -> AsyncIterator[Member]:
    """Run the only member of a farm while the context lasts; it leads."""
    network = Network()
    async with up(network, folder) as member:
        yield await network.leader()
        assert member.id in network.members


def share_farm_identity(*members: Member) -> None:
    """Give the members the same farm identity."""
    for member in members:
        member.replica.step(e.FarmIdentity((b"the farm",), "Paper"))


async def retry_on_leader[T](network: Network, act: Callable[[Member], Awaitable[T]]) -> T:
    """Call `act` with the leader; retry with the next one while it is not the manager."""
    while True:
        leader = await network.leader()
        try:
            return await act(leader)
        except NotManager:
            await asyncio.sleep(0)

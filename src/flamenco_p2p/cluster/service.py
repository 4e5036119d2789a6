"""This node's part in the cluster: builds its parts, connects them, starts and stops them."""

import asyncio
import logging
import random
import secrets
from collections.abc import AsyncIterator, Callable, Coroutine
from contextlib import asynccontextmanager

from msgspec import structs

from flamenco_p2p import __version__, clock
from flamenco_p2p.cluster.lock.applicant import Applicant
from flamenco_p2p.cluster.manager_role import LeaderDuties, ManagerRole
from flamenco_p2p.cluster.membership import Membership
from flamenco_p2p.cluster.network.connection import Connection
from flamenco_p2p.cluster.network.discovery import Discovery
from flamenco_p2p.cluster.network.transport import Transport
from flamenco_p2p.cluster.persistence import recovery
from flamenco_p2p.cluster.replication.consistency_check import ConsistencyCheck
from flamenco_p2p.cluster.replication.replica import Replica
from flamenco_p2p.cluster.snapshots import SnapshotSchedule, SnapshotServer, SnapshotStore
from flamenco_p2p.cluster.status import ClusterStatus
from flamenco_p2p.cluster.upkeep import LEAVE_TIMEOUT_S, Departure, Upkeep
from flamenco_p2p.common import errors
from flamenco_p2p.common.errors import FarmError, NodeRestarting
from flamenco_p2p.config import ALL_INTERFACES, Config, parse_host
from flamenco_p2p.data_folder import DataFolder, Identity
from flamenco_p2p.event_bus import EventBus
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.raft import effects as e
from flamenco_p2p.raft.initial_state import InitialState
from flamenco_p2p.raft.types import node_id_of
from flamenco_p2p.store.reads.farm import FarmReads, ReaderLock
from flamenco_p2p.store.snapshots import FARM_DB, DamagedDatabase
from flamenco_p2p.system.background import background
from flamenco_p2p.system.power import watch_power
from flamenco_p2p.wire.cluster.announcements import LIFE_BYTES, Announcement
from flamenco_p2p.wire.cluster.peer_protocol import Address, Greeting

log = logging.getLogger(__name__)

DISCOVERY_WAIT_S = 1.2
DISCOVERY_JITTER_S = 0.6
REDISCOVERY_WAIT_S = 2.0
STALE_S, STALE_TAKEOVER_DELAY_S = 3600.0, 15.0
OLD_S, OLD_TAKEOVER_DELAY_S = 86_400.0, 60.0


class ClusterService:
    """Runs this node's part in the cluster, and passes events between its components.

    It is the listener of both the transport and the replica.
    """

    def __init__(
        self,
        config: Config,
        data: DataFolder,
        own: Identity,
        bus: EventBus,
        port: Callable[[], int],
    ) -> None:
        self._config, self._data, self._node = config, data, own.node
        self._folder = folder = data.path
        reader_lock = ReaderLock()
        self.reads = FarmReads(
            folder / FARM_DB, reader_lock, on_invalid_data=self.on_unreadable_tables,
            repair=lambda damage: self.replica.rebuild_tables(damage),
        )  # fmt: skip
        self.replica: Replica = Replica(
            folder, own.node, bus, reader_lock, self.reads, machine=f"“{config.name}”",
            fetch=lambda *wanted: self._snapshot_schedule.fetch_snapshot(*wanted),
            is_temporary=lambda node: self.membership.is_temporary(node),
        )  # fmt: skip
        self.membership = membership = Membership(config, own, self.replica, folder, port)
        self.transport = membership.transport = Transport(
            own.node, membership, self, random.Random(),  # noqa: S311 -- pauses, not secrets
            applied=lambda: self.replica.applied_index, disk_full=lambda: self.replica.disk_full,
        )  # fmt: skip
        self.lock, self.applicant = membership.lock, Applicant(membership, self._renew_key)
        self.lock.listen(self._on_access_changed)
        self.status = ClusterStatus(membership, lambda: self.applicant.note)
        self._upkeep = Upkeep(membership)
        self.departure = Departure(membership, self.fail)
        self.leader_duties = LeaderDuties(membership, self.status)
        store = SnapshotStore(folder / FARM_DB, folder / recovery.SNAPSHOT_FOLDER, reader_lock)
        self._snapshot_schedule: SnapshotSchedule = SnapshotSchedule(
            own.node, folder / "incoming", store, self.replica, self.status.url_of
        )
        self.snapshots = SnapshotServer(self._snapshot_schedule.find_snapshot)
        self.consistency_check = ConsistencyCheck(
            own.node, self.replica, self.transport.send_hash, self.transport.connected,
            self.departure.hand_over, self._snapshot_schedule.replace_tables,
        )  # fmt: skip
        self.data_loss = recovery.DataLossNotice(folder)
        # These events of the transport and the replica go straight to the one component that needs
        # them.
        self.on_locked_out = self.applicant.on_locked_out
        self.on_state_hash = self.consistency_check.on_peer_hash
        self.on_own_state_hash = self.consistency_check.on_own_hash
        self.on_snapshot_due = self._snapshot_schedule.request_snapshot
        self._started_empty = False  # True if this node has started without the data of any farm.
        self._manager_role: ManagerRole
        self._receive_ephemeral_state: Callable[[bytes], None]
        # This is called when a peer is reachable again, or the farm's data was replaced.
        self.on_reconnected: Callable[[], None] = lambda: None
        self.failure: asyncio.Future[FarmError] = asyncio.get_running_loop().create_future()

    async def open(self) -> None:
        await self.membership.address_book.load()
        has_left = await asyncio.to_thread((self._folder / recovery.LEFT_FARM_MARK).exists)
        await asyncio.to_thread(self.lock.read_file, has_left=has_left)
        opened = await self.replica.open()
        await self._snapshot_schedule.load(opened.snapshot)
        self._started_empty = opened.hard_state is None
        self.replica.start(self._initial_state(opened), self.transport, self)
        await asyncio.to_thread(self.data_loss.load)
        self.replica.bus.subscribe(self.membership.on_event)
        if not self._config.temporary:  # Its rows differ, as it gets no secrets.
            self.replica.bus.subscribe(self.consistency_check.on_event)
        self.replica.bus.subscribe(self.lock.on_event)
        await self.membership.load()
        await self.lock.load()
        await self.membership.networks.load()
        if self.replica.way_back.is_open:
            self._upkeep.report_health()  # Before the first tick, the core must know not to lead.

    async def close(self) -> None:
        await self.reads.close()
        await self.replica.close()

    @asynccontextmanager
    async def running(
        self, manager_role: ManagerRole, receive_ephemeral_state: Callable[[bytes], None]
    ) -> AsyncIterator[None]:
        """Take part in the farm while the context lasts, then hand over this node's roles.

        The API must be served already, as other nodes connect through it.
        """
        self._manager_role, self._receive_ephemeral_state = manager_role, receive_ephemeral_state
        host = "127.0.0.1" if self._config.host in ALL_INTERFACES else self._config.host
        self.transport.relay.own_address = Address(host, self.membership.port())
        self.status.url = f"http://{host}:{self.membership.port()}"
        book = self.membership.address_book
        for node in book.nodes():
            # The address that is added last is dialled first.
            for address in reversed(book.addresses(node)):
                self.transport.add_address(node, *address)
        parts = (
            self.replica, self.transport, self._upkeep, book, self.lock, self.applicant,
            self.leader_duties, self._snapshot_schedule, self.consistency_check, self.data_loss,
        )  # fmt: skip
        role = self.leader_duties.run_manager(manager_role)
        neighbours = self.membership.neighbours.run(is_locked=lambda: self.lock.connector.locked)
        runs = (*(part.run() for part in parts), role, neighbours, *self._discovery_tasks())
        async with background(*runs):
            yield
            await self.departure.leave(LEAVE_TIMEOUT_S)
            await self._snapshot_schedule.make_final_backup()

    def _discovery_tasks(self) -> list[Coroutine[None, None, None]]:
        config, departure = self._config, self.departure
        if config.solo:
            return []
        for named in config.join:
            self.transport.connect_to(*parse_host(named))
        power = watch_power(
            departure.before_sleep, departure.after_sleep, departure.before_shutdown
        )
        if not config.discovery:
            return [power]
        discovery = Discovery(
            self._announcement(),
            self.membership.on_node_announced,
            config.host,
            is_alone=lambda: not self.transport.connected(),
            is_trusted=self.membership.networks.is_safe,
        )
        return [power, discovery.run()]

    def _announcement(self) -> Announcement:
        # The names of the node and the farm stay empty, as everybody on the network can read them.
        return Announcement(
            node=self._node, life=secrets.token_bytes(LIFE_BYTES), name="", farm="",
            version=__version__, port=self.membership.port(),
        )  # fmt: skip

    def _initial_state(self, opened: recovery.RecoveredState) -> InitialState:
        """Return the state from disk with which the consensus core starts.

        It includes how long to look for other nodes first, if there may be any. A node with old
        data also waits longer before it takes over a farm without a majority, so that others go
        first.
        """
        is_new = opened.hard_state is None
        voters = {node_id_of(voter) for voter in opened.snapshot.voters}
        is_alone = voters == {self._node} and not self.membership.address_book.nodes()
        if self.membership.founds_farm or (is_alone and not is_new):
            listen_s = 0.0
        elif is_new:
            listen_s = DISCOVERY_WAIT_S + random.uniform(0, DISCOVERY_JITTER_S)  # noqa: S311 -- no secret
        else:
            listen_s = REDISCOVERY_WAIT_S
        age_s = clock.now_ms() / 1000 - (opened.last_hlc >> 16) / 1000
        takeover_delay_s = 0.0
        if not is_new and len(voters) > 1 and age_s > STALE_S:
            takeover_delay_s = OLD_TAKEOVER_DELAY_S if age_s > OLD_S else STALE_TAKEOVER_DELAY_S
        return structs.replace(
            opened, may_found_farm=not self._config.temporary,
            listen_s=listen_s, extra_takeover_delay_s=takeover_delay_s,
        )  # fmt: skip

    def on_raft(self, node: NodeId, data: bytes) -> None:
        self.replica.receive(node, data)

    def on_ephemeral_state(self, node: NodeId, data: bytes) -> None:
        if self.replica.status.leader == node:
            self._receive_ephemeral_state(data)

    def on_peer(self, peer: Connection, *, up: bool) -> None:
        log.info("%s %s", peer.name, "is connected" if up else "is disconnected")
        self.membership.on_peer(peer, up=up)
        self._follow_introductions()
        self._upkeep.report_health()
        if peer.is_same_version:
            self.replica.step(e.ConnectionChanged(peer.node, connected=up))
        if up:
            self.leader_duties.maintenance_due.set()
            self.on_reconnected()
        self.status.notify_changed()

    def on_way_changed(self) -> None:
        self.on_reconnected()
        self.status.notify_changed()

    def on_connection_refused(self, node: NodeId) -> None:
        self.membership.on_connection_refused(node)
        self._upkeep.report_health()

    def on_greeting(self, greeting: Greeting) -> None:
        if self.membership.is_renamed(greeting):
            self.leader_duties.maintenance_due.set()
        self.membership.on_whole_greeting(greeting)
        self._follow_introductions()

    def announce_name(self) -> None:
        """Let the manager record this machine's present name."""
        self.transport.greet_again()
        self.leader_duties.maintenance_due.set()
        self.status.notify_changed()

    def _follow_introductions(self) -> None:
        if self.lock.connector.locked:
            self.lock.set_managers(self.membership.introductions())

    def on_duplicate_id(self, node: NodeId) -> None:
        self._data.forget_identity()
        why = "Another machine uses this node's identity, because the data folder was copied."
        self.fail(NodeRestarting(why, remedy="This node restarts with a new identity."))

    def _on_access_changed(self) -> None:
        self.membership.on_access_changed()
        relay, was_outside = self.transport.relay, self.membership.is_outside
        relay.outside = self.lock.access.outside_nodes()
        relay.is_outside = self.membership.is_outside = self.lock.is_outside
        if was_outside != self.lock.is_outside:
            self._upkeep.report_health()
        self.transport.on_access_changed()
        self.membership.introduce_manager()

    async def _renew_key(self) -> None:
        await asyncio.to_thread(self._data.renew_key)
        why = "The farm has removed this machine's key."
        self.fail(NodeRestarting(why, remedy="This node restarts with a new one."))

    def on_status(self, status: e.RaftStatus) -> None:
        log.info(
            "%s of generation %s (%d), term %d; leader %s; %d voters%s",
            status.role.value, status.generation_id.hex()[:6], status.depth, status.term,
            status.leader.hex()[:6] if status.leader else "unknown", len(status.voters),
            "; sealed" if status.sealed else "",
        )  # fmt: skip
        leader = status.leader
        if self._started_empty and leader is not None and leader != self._node:
            self.data_loss.resolve()
        self.departure.notify_status()
        self.membership.introduce_manager()
        self._upkeep.choose_connections()
        self.leader_duties.notify_status()
        self.status.notify_changed()

    async def on_snapshot_installed(self) -> None:
        self._snapshot_schedule.store.reset()
        self.consistency_check.reset()
        self.data_loss.resolve()
        await self.membership.load()
        await self.lock.load()
        await self._manager_role.reload()
        self.on_reconnected()

    async def repair_or_restart(self, damage: str) -> bool:
        """Rebuild damaged tables, or else restart the node; return whether the rebuild worked."""
        if await self.replica.rebuild_tables(damage):
            return True
        await self.on_unreadable_tables(DamagedDatabase(damage))
        return False

    async def on_unreadable_tables(self, error: Exception) -> FarmError | None:
        """Restart the node because of unreadable tables, so that its start checks them.

        Return the error that the failed readers should raise; with None, they raise their own.
        """
        log.critical("this node's tables cannot be read", exc_info=error)
        if not await asyncio.to_thread(recovery.mark_untrusted, self._folder, error):
            return errors.InternalError(
                f"A row in this machine's database is invalid ({error}), and neither its snapshots "
                "nor its log can repair it.",
                remedy=f"{errors.how_to_report()} If other machines have the "
                "farm's data, start this one with another data folder (--data-dir).",
            )
        restart = NodeRestarting(
            "The database on this machine's disk is damaged.",
            remedy="The damaged files are kept in the folder “attic”, and the data comes from the "
            "log, a snapshot or other machines. If this happens again, replace the disk.",
        )
        self.fail(restart)
        return restart

    def fail(self, error: FarmError) -> None:
        if not self.failure.done():
            self.failure.set_result(error)

"""Build the parts of a node, start them in order, and stop them in reverse order."""

import asyncio
import gc
from collections.abc import AsyncIterator, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import AsyncExitStack, asynccontextmanager
from functools import partial
from importlib import import_module
from pathlib import Path
from typing import TYPE_CHECKING

from msgspec import Struct

from flamenco_p2p import clock
from flamenco_p2p.api.access import NetworkAccess
from flamenco_p2p.api.app import make_app
from flamenco_p2p.api.request_context import Farm
from flamenco_p2p.api.server import HttpServer
from flamenco_p2p.bundled_files import bundled_folder
from flamenco_p2p.client.lines import open_lines
from flamenco_p2p.cluster.joining import join_by_address
from flamenco_p2p.cluster.network.discovery import UDP_PORT
from flamenco_p2p.cluster.service import ClusterService
from flamenco_p2p.cluster.status import ClusterStatus
from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.common.machine.own_folders import delete_tree, own_folders_in
from flamenco_p2p.compiler.job_compiler import JobCompiler
from flamenco_p2p.config import Config, configured_secrets, os_name, parse_host
from flamenco_p2p.data_folder import DataFolder
from flamenco_p2p.event_bus import EventBus
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.devices import DeviceNeed
from flamenco_p2p.farm.events import LifeCycle
from flamenco_p2p.farm.ids import JobId, WorkerId, format_id
from flamenco_p2p.farm.network_obstacle import NetworkObstacle
from flamenco_p2p.farm.software import UpdateOrder
from flamenco_p2p.features.power.service import PowerService
from flamenco_p2p.features.provider.temporary_node import TemporaryNode
from flamenco_p2p.features.removal.service import RemovalService
from flamenco_p2p.features.software.context import SoftwareContext
from flamenco_p2p.features.software.service import SoftwareService
from flamenco_p2p.files.artifacts.previews import Previews, Thumbnails
from flamenco_p2p.files.artifacts.store import ArtifactFolder, ArtifactStore
from flamenco_p2p.files.artifacts.task_logs import TaskLogs
from flamenco_p2p.files.blobs.store import BlobStore
from flamenco_p2p.files.folders import OWN_STORAGE, make_private
from flamenco_p2p.integrations.context import HookContext
from flamenco_p2p.integrations.service import Integrations
from flamenco_p2p.manager.files.artifact_sync import ArtifactSync, connected_members
from flamenco_p2p.manager.files.shaman_storage import ShamanStorage
from flamenco_p2p.manager.manager import Management
from flamenco_p2p.manager.missing_nodes import MissingNodes
from flamenco_p2p.manager.settings import Settings
from flamenco_p2p.rules.cluster.network_interfaces import why_unreachable
from flamenco_p2p.rules.firewalls.remedies import MDNS_PORT
from flamenco_p2p.store.integrity_check import IntegrityCheck
from flamenco_p2p.store.local.digests import DigestCache
from flamenco_p2p.store.local.output_folders import OutputFolders
from flamenco_p2p.store.reads.history import TaskHistory
from flamenco_p2p.submit import job_sources
from flamenco_p2p.submit.context import SubmissionContext
from flamenco_p2p.submit.submissions import Submissions
from flamenco_p2p.submit.upload_targets import LocalUploadTarget
from flamenco_p2p.system import resources
from flamenco_p2p.system.background import background
from flamenco_p2p.system.disk import PRIVATE_FOLDER_MODE
from flamenco_p2p.system.firewall.watch import FirewallWatch
from flamenco_p2p.system.networks import Networks, host_names, url_for_others
from flamenco_p2p.transfers.file_locations import Peer
from flamenco_p2p.transfers.transfer_service import TransferService, TransferSettings

if TYPE_CHECKING:
    from flamenco_p2p.worker.programs import Programs
    from flamenco_p2p.worker.service import WorkerService
    from flamenco_p2p.worker.video.pool import SegmentEncoders

FILE_THREADS = 4
RETURN_MEMORY_EVERY_S = 30.0


class RunningNode(Struct, frozen=True):
    url: str  # on this machine
    port: int
    port_was_taken: bool
    worker: WorkerService | None
    cluster: ClusterStatus
    fatal_error: asyncio.Future[FarmError]  # the node must be restarted after it
    stop_requested: asyncio.Event  # by this machine's user
    update: asyncio.Future[UpdateOrder | None]  # see `Updater.ready`
    removal: RemovalService
    blender_news: asyncio.Queue[str]  # see `Embedded.news`
    temporary: TemporaryNode | None = None


@asynccontextmanager
async def running_node(config: Config, folder: DataFolder) -> AsyncIterator[RunningNode]:
    """Run a node inside this context. Raises `FarmError` if it cannot start."""
    async with AsyncExitStack() as stack:
        # These imports take a while, and would stall the event loop later.
        await asyncio.to_thread(import_module, "flamenco_p2p.worker.process")  # hooks need it
        if config.worker:
            await asyncio.to_thread(import_module, "flamenco_p2p.worker.service")
            await asyncio.to_thread(import_module, "flamenco_p2p.worker.video.ahead")
        node = _Node(config, folder, stack)
        await node.open_cluster()
        await node.open_artifacts()
        await node.open_manager()
        await node.open_transfers()
        await node.open_software()
        await node.open_submissions()
        node.open_power()
        node.open_firewall_watch()
        await node.serve_api()
        await node.take_part()
        gc.freeze()  # the garbage collector checks long-lived objects less often
        gc.set_threshold(50_000, 20, 50)
        node.bus.publish([LifeCycle(starting=True)])
        try:
            server, cluster = node.server, node.cluster
            yield RunningNode(
                server.url, server.port, config.port not in (0, server.port), node.worker,
                cluster.status, cluster.failure, node.stop_requested, node.software.updater.ready,
                node.removal, node.software.copies.embedded.news, node.temporary,
            )  # fmt: skip
        finally:
            await node.stop()


class _Node:
    """The parts of a node. Each step uses those of the steps before; `stack` closes them."""

    def __init__(self, config: Config, folder: DataFolder, stack: AsyncExitStack) -> None:
        self.config = config
        self.folder = folder
        self.stack = stack
        self.own_storage = folder.path / OWN_STORAGE
        self.bus = EventBus()
        self.server = HttpServer(config.host, config.port)
        self.worker: WorkerService | None = None
        self.temporary: TemporaryNode | None = None
        self.stop_requested = asyncio.Event()
        self.removal = RemovalService(lambda: self.server.url, self.stop_requested.set)

    async def open_cluster(self) -> None:
        await asyncio.to_thread(make_private, self.folder.path)
        identity = await asyncio.to_thread(self.folder.identity)
        self.id = identity.node
        self.connector = open_lines(self.id, identity.private_key)
        self.token = await asyncio.to_thread(self.folder.token)
        self.secrets = self.token, identity.private_key.hex(), *configured_secrets(self.config)
        self.cluster = ClusterService(
            self.config, self.folder, identity, bus=self.bus, port=lambda: self.server.port
        )
        self.stack.push_async_callback(self.cluster.close)
        await self.cluster.open()
        self.reads = self.cluster.reads

    async def open_artifacts(self) -> None:
        self.files = files = ArtifactFolder(self.folder.path / "job-files")
        self.logs, self.previews = TaskLogs(files, self.bus), Previews(files, self.bus)
        self.thumbnails, parts = Thumbnails(files, self.bus), ArtifactStore(files)
        for one in (self.logs, self.previews, self.thumbnails, parts):
            self.stack.push_async_callback(one.close)
        await asyncio.to_thread(self.previews.load)
        self.artifact_sync = ArtifactSync(
            node=self.id, parts=parts, logs=self.logs, previews=self.previews,
            thumbnails=self.thumbnails, removed=self.reads.removed_jobs,
            members=lambda: connected_members(self.cluster.status.other_nodes()),
            renderers=TaskHistory(self.reads).renderers, stamp=self.cluster.replica.stamp,
        )  # fmt: skip

    async def open_manager(self) -> None:
        """Load the manager, which follows the farm until this node is elected."""
        cluster, reads = self.cluster, self.reads
        own_scripts = Path(self.config.job_types or self.folder.path / "job-types")
        bundled_scripts = await asyncio.to_thread(bundled_folder, "jobtypes")
        self.compiler = JobCompiler([own_scripts, bundled_scripts])
        self.stack.push_async_callback(self.compiler.close)
        self.settings = Settings(
            cluster.replica, reads, platform=os_name(), own_storage=str(self.own_storage),
            own_secrets=self.secrets,
        )  # fmt: skip
        cluster.membership.allows_caller = self.settings.allows_caller
        networks = cluster.membership.networks
        self.settings.listen(lambda: networks.distrust(self.settings.distrusted_networks()))
        # If the farm has no shared storage, Shaman and the file transfers use the same store here.
        self.blobs = BlobStore(
            self.own_storage / "file-store", self.id.hex(), self._threads(FILE_THREADS, "files")
        )
        shaman = ShamanStorage(self.settings, reads, self.blobs)
        self.management = Management(
            proposer=cluster.replica, reads=reads, bus=self.bus, logs=self.logs,
            thumbnails=self.thumbnails, compiler=self.compiler, settings=self.settings,
            shaman=shaman, publish=cluster.transport.broadcast_ephemeral_state,
            nodes=cluster.status.nodes, cards_of=cluster.membership.cards_of,
            wake_machines=cluster.membership.wake_machines,
            is_provisional=lambda: cluster.status.view().provisional,
        )  # fmt: skip
        from flamenco_p2p.worker.process import ProcessRegistry

        hooks = HookContext(
            node=self.id, data_dir=self.folder.path, reads=reads, settings=self.settings,
            output_folders=lambda: self.output_folders, url=lambda: self.server.url,
            public_url=self._manager_url,
            commands=ProcessRegistry(self.folder.path / "hooks" / "commands"),
        )  # fmt: skip
        self.integrations = Integrations(
            hooks, self.config, self.bus, cluster, self.management, previews=self.previews,
            mail_thread=self._threads(1, "mail"), port=lambda: self.server.port,
            may_call=NetworkAccess(Networks(), cluster.status, self.settings),
        )  # fmt: skip
        self.management.duties = (self.artifact_sync, *self.integrations.duties)
        await self.management.reload()

    def _manager_url(self) -> str:
        """Return the address of the manager's page for other machines, or else of this one's."""
        manager = self.cluster.status.manager()
        for node in self.cluster.status.other_nodes():
            if manager is not None and node.id == manager.id and node.public_url:
                return node.public_url.rstrip("/")
        return url_for_others(self.config.host, self.server.url)

    async def open_transfers(self) -> None:
        folder, management = self.folder.path, self.management
        self.output_folders = await asyncio.to_thread(OutputFolders, folder / "homes.db")
        self.stack.callback(self.output_folders.close)
        settings = TransferSettings(
            node=self.id, platform=os_name(), folder=folder / "work",
            jobs=self.own_storage / "jobs", url=lambda: self.server.url,
            percent=lambda: self.config.disk_percent,
            shared_folders=lambda: self.settings.named_folders,
            keeps_raw_passes=lambda: self.settings.now.raw_passes,
            job_title=management.live_state.title, on_reverted=self._note_reverted,
            to_local=lambda path: self.settings.variables.translate_path(os_name(), path),
        )  # fmt: skip
        self.transfers = TransferService(
            settings, self.blobs, self.output_folders, self.management.context.files,
            lambda: _reachable(self.cluster.status.other_nodes()),
            lambda: management.manager.upcoming(self.id),
            self.cluster.status.temporary_nodes, lambda: self.cluster.transport.relay.outside,
            lambda: _reachable(self.cluster.status.other_versions()),
        )  # fmt: skip
        await self.stack.enter_async_context(self.transfers)
        self.transfers.listen(self.bus)
        self.cluster.on_reconnected = self.transfers.on_reconnected
        self.transfers.location_reporter.missed_waits = lambda: self.cluster.replica.missed_waits
        management.shaman.find_needed_blobs = self.transfers.disk_cache.retention.find

    def _note_reverted(self, job: JobId) -> None:
        folder, digests = self.folder.path / job_sources.FOLDER, self.submissions.context.digests
        job_sources.JobSources(folder, digests).note_reverted(format_id(job))

    async def open_software(self) -> None:
        context = SoftwareContext(
            node=self.id, config=self.config, data_dir=self.folder.path, settings=self.settings,
            cluster=self.cluster.status, live_state=self.management.live_state,
            blobs=self.blobs, transfers=self.transfers, worker=lambda: self.worker,
            is_submitting=lambda: self.submissions.is_busy,
        )  # fmt: skip
        self.software = SoftwareService(context)
        await self.software.load(self.bus)
        coordinator = self.software.coordinator
        self.cluster.leader_duties.holds_inherited_jobs = lambda: coordinator.awaits_other_versions

    async def open_submissions(self) -> None:
        folder, node = self.folder.path, format_id(self.id)
        digests = await asyncio.to_thread(DigestCache, folder / "digests.db", clock.now_ms())
        self.stack.callback(digests.close)
        self.submissions = Submissions(
            SubmissionContext(
                url=lambda: self.server.url,
                shared_folders=lambda: self.settings.shared_folders,
                shared_paths_differ=lambda: self.settings.variables.has_differing_folders(),
                target=LocalUploadTarget(self.blobs, node, self.transfers.disk_cache),
                add_retouches=self.output_folders.add_retouches,
                retouches_among=self.output_folders.retouches_among,
                register_output_folder=lambda output: {
                    "home": node,
                    "home_id": self.output_folders.add(output),
                },
                find_output_folder=self.output_folders.folder,
                digests=digests,
                sources=folder / job_sources.FOLDER,
                outlasts=True,
                blob_path=self.blobs.path,
                workspaces=self.transfers.workspaces,
                blender_for_keys=self._blender_for_keys,
                denoises_on_gpu=lambda: self.config.denoise_on_gpu,
                runs_scripts=lambda: (
                    self.worker is not None and self.worker.runs_scripts(self.settings.variables)
                ),
                folder=await asyncio.to_thread(_without_leftovers, folder / "submitting"),
                start_blender=self._start_blender,
                waiting_blender=lambda argv: (
                    None if self.worker is None else self.worker.waiting_blender(argv)
                ),
                head_start=partial(self.transfers.head_start.offering, self.management.would_begin),
            )
        )

    async def _blender_for_keys(self, named: str, saved_by: tuple[int, int]) -> Sequence[str]:
        from flamenco_p2p.worker.own_blenders import blender_for_keys

        return await blender_for_keys(self.folder.path, named, saved_by)

    async def _start_blender(self, version: tuple[int, int], need: DeviceNeed) -> None:
        if self.worker is not None:
            variables = self.settings.variables
            await self.worker.start_blender_early(version, need, variables, is_own=True)
        self.transfers.head_start.announce(self.management.would_begin, version, need)

    def open_power(self) -> None:
        self.power = PowerService(
            self.id, self.folder.path, self.config, self.cluster,
            self.management.context, lambda: self.server.url, lambda: self.submissions.is_busy,
            self.integrations.waiting_receiver,
        )  # fmt: skip
        self.bus.subscribe(self.power.on_event)
        self.cluster.status.power_plan = self.power.plan_of

    def open_firewall_watch(self) -> None:
        membership = self.cluster.membership

        def hosts() -> list[str]:
            book = membership.address_book
            known = [one.host for node in membership.nodes for one in book.addresses(node)]
            return [*known, *(parse_host(one)[0] for one in self.config.join)]

        def on_obstacle(obstacle: NetworkObstacle | None) -> None:
            self.management.live_state.is_firewalled = obstacle is not None

        self.firewall = FirewallWatch(
            node=self.id,
            view=self.cluster.status.view,
            nearby=lambda: membership.networks.nearby,
            host=self.config.host,
            member_hosts=hosts,
            port=lambda: self.server.port,
            udp_ports=(MDNS_PORT, UDP_PORT),
            joins=bool(self.config.join),
            on_obstacle=on_obstacle,
        )
        membership.networks.listen(self.firewall.check_soon)

    async def serve_api(self) -> None:
        """Answer requests, and tell this machine's commands where."""
        config, cluster = self.config, self.cluster
        checks = cluster.data_loss, cluster.consistency_check
        self.missing_nodes = MissingNodes(
            self.id, cluster.status.other_nodes, self.reads, self.management.context.files,
            self.management.live_state, config.host,
        )  # fmt: skip
        self.bus.subscribe(self.missing_nodes.on_event)
        watched = (*checks, *self.integrations.parts, self.transfers, self.missing_nodes)
        farm = Farm(
            management=self.management,
            reads=self.reads,
            compiler=self.compiler,
            bus=self.bus,
            files=self.files,
            logs=self.logs,
            thumbnails=self.thumbnails,
            previews=self.previews,
            config=config,
            node_id=self.id,
            host_names=await host_names(config.names),
            cluster=cluster.status,
            transport=cluster.transport,
            snapshots=cluster.snapshots,
            artifact_replication=self.artifact_sync,
            token=self.token,
            departure=cluster.departure,
            stop=self.stop_requested.set,
            worker=lambda: self.worker,
            problems=lambda: tuple(line for one in watched for line in one.problem.splitlines()),
            missing_nodes=self.missing_nodes,
            firewall=self.firewall,
            apply_settings=self._apply_settings,
            join_by_address=partial(join_by_address, cluster.membership),
            channels=self.integrations.channels,
            submissions=self.submissions,
            transfers=self.transfers,
            output_folders=self.output_folders,
            blobs=self.blobs,
            software=self.software,
            power=self.power,
            removal=self.removal,
            lock=cluster.lock,
            applicant=cluster.applicant,
            url=lambda: self.server.url,
        )
        await self.stack.enter_async_context(
            self.server.running(make_app(farm), self.connector.own.server_context)
        )
        await asyncio.to_thread(self.folder.write_address, self.server.url)

    def _apply_settings(self) -> None:
        self.cluster.announce_name()
        if self.worker is not None:
            self.worker.apply_settings()

    async def take_part(self) -> None:
        """Join the farm, and start all background work, the worker last."""
        cluster, management, transfers = self.cluster, self.management, self.transfers
        integrity_check = IntegrityCheck(
            self.reads,
            period_ms=lambda: self.settings.now.database_check_period_ms,
            on_damage=cluster.repair_or_restart,
        )
        await self.stack.enter_async_context(cluster.running(management, management.receive))
        parts = (
            management, self.artifact_sync, *self.integrations.parts, integrity_check,
            self.submissions, transfers, self.software, self.missing_nodes, self.power,
            self.removal,
        )  # fmt: skip
        copied = await self.software.copies.load()
        group = await self.stack.enter_async_context(background(*(one.run() for one in parts)))
        await self.stack.enter_async_context(background(_return_free_memory()))
        if not (self.config.solo or why_unreachable(self.config.host)):
            await self.stack.enter_async_context(background(self.firewall.run()))
        if self.config.worker:
            from flamenco_p2p.worker.service import WorkerService

            self.worker = WorkerService(
                self.config, self.folder.path / "worker", self.id, self.server.url,
                file_provider=transfers.task_files, more_programs=copied,
                segment_encoders=await self._encode_ahead(),
            )  # fmt: skip
            transfers.disk_cache.retention.unreported_since_s = self.worker.unreported_since_s
            if self.config.temporary:
                self.temporary = TemporaryNode(
                    self.config, self.id, cluster.status, management.live_state,
                    management.context.files, self.worker, self.server.port,
                )  # fmt: skip
                self.bus.subscribe(self.temporary.on_event)
            group.create_task((self.temporary or self.worker).run())
            follow = cluster.status.follow_managers(self.worker.meet_new_manager)
            await self.stack.enter_async_context(background(follow))

    async def _encode_ahead(self) -> SegmentEncoders:
        """Encode previews while their frames are rendered; return the encoders for the worker."""
        from flamenco_p2p.worker.video.ahead import EncodingAhead
        from flamenco_p2p.worker.video.pool import SegmentEncoders

        state, encoders = self.management.live_state, SegmentEncoders(self.folder.path)

        def programs_of(worker: WorkerId) -> Programs | None:
            is_own = state.is_awake(worker) and state.worker(worker).node == self.id
            return self.worker.found_programs if self.worker and is_own else None

        files = self.management.context.files
        ahead = EncodingAhead(self.id, files, self.blobs, encoders, programs_of)
        self.bus.subscribe(ahead.on_event)
        await self.stack.enter_async_context(background(ahead.run()))
        return encoders

    async def stop(self) -> None:
        """Stop what needs the other parts until its end, and end the requests that wait."""
        if self.worker is not None:
            await (self.temporary or self.worker).stop()
        await self.integrations.mqtt.close()
        self.bus.publish([LifeCycle(starting=False)])
        self.bus.close()
        self.management.wake_ups.shut_down()

    def _threads(self, count: int, name: str) -> ThreadPoolExecutor:
        threads = ThreadPoolExecutor(count, name)
        self.stack.push_async_callback(asyncio.to_thread, threads.shutdown)
        return threads


async def _return_free_memory() -> None:
    while True:
        await clock.aligned_sleep(RETURN_MEMORY_EVERY_S)
        resources.return_free_memory()


def _without_leftovers(folder: Path) -> Path:
    for leftover in own_folders_in(folder):
        delete_tree(leftover, ignore_errors=True)
    folder.mkdir(mode=PRIVATE_FOLDER_MODE, parents=True, exist_ok=True)
    return folder


def _reachable(nodes: Iterable[NodeView]) -> list[Peer]:
    return [Peer(id=one.id, name=one.name, url=one.url) for one in nodes if one.online and one.url]

"""A machine, and the node that runs on it: the real parts, put together as in `node.py`."""

import asyncio
from unittest.mock import patch

from flamenco_p2p.common.errors import FarmError, TemporarilyUnavailable
from flamenco_p2p.event_bus import EventBus
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.files.artifacts.previews import Thumbnails
from flamenco_p2p.files.artifacts.store import ArtifactFolder
from flamenco_p2p.files.blobs.store import BlobStore
from flamenco_p2p.manager.files.shaman_storage import ShamanStorage
from flamenco_p2p.manager.manager import Management
from flamenco_p2p.manager.settings import Settings
from flamenco_p2p.store.local.output_folders import OutputFolders
from flamenco_p2p.transfers import transfer_service
from flamenco_p2p.transfers.file_locations import Peer
from tests.simulation.farm import stand_ins
from tests.simulation.farm.consensus import Disk, Reads, Replica
from tests.simulation.farm.virtual_time import Process, now_s
from tests.simulation.farm.worker import Worker

RETRY_S = 0.25
WITHDRAWN = "SELECT job_id FROM jobs WHERE desired = 'canceled' OR binned OR delete_requested_ms"


class Machine:
    """What outlasts a crash. `node`: None while it is off."""

    def __init__(self, world, hardware):
        self.world, self.hardware, self.name = world, hardware, hardware.name
        self.id = NodeId(self.name.encode().ljust(16, b"."))
        self.folder = world.folder / self.name
        self.disk = Disk()
        self.output_folders = OutputFolders(self.folder / "homes.db")
        self.node = self.worker_id = None
        self.outbox, self.fails_next = [], False
        self.withdrawn_s = {}  # since when its tables say that a job is canceled or deleted

    def start(self):
        self.node = Node(self)

    def crash(self):
        self.node.process.kill()
        self.node = None

    def close(self):
        self.disk.close()
        self.output_folders.close()


class Node:
    """It also serves as the `Farm` of the API's handlers."""

    def __init__(self, machine):
        self.machine, self.name, self.id = machine, machine.name, machine.id
        self.node_id, self.output_folders = machine.id, machine.output_folders
        self._network, self._record = machine.world.network, machine.world.record
        self._firewalls = machine.world.firewalls
        self.process = Process(machine.hardware.ahead_ms, machine.hardware.thread_s)
        self.process.node = self
        self._part_changed, self._is_loaded = asyncio.Event(), asyncio.Event()
        self._managed = None  # the part that it manages
        self.fetching_s = {}  # since when its worker tries to get the files of each job
        self._answers = {}  # for which it waits

        bus, storage = EventBus(), machine.folder / "storage"
        self.replica, self.reads = Replica(self, machine.disk, bus), Reads(machine.disk)
        self.blobs = BlobStore(storage / "file-store", self.name, None)
        settings = Settings(self.replica, self.reads, platform="linux", own_storage=str(storage))
        self.management = management = Management(
            proposer=self.replica, reads=self.reads, bus=bus, logs=stand_ins.NoLogs(),
            thumbnails=Thumbnails(ArtifactFolder(machine.folder / "job-files"), bus),
            compiler=stand_ins.Compiler(), settings=settings,
            shaman=ShamanStorage(settings, self.reads, self.blobs), publish=self._broadcast,
            nodes=lambda: self._network.view_of(self),
        )  # fmt: skip
        transfer_settings = transfer_service.TransferSettings(
            node=self.id, platform="linux", folder=machine.folder / "work", jobs=storage / "jobs",
            url=str, percent=lambda: 50, job_title=management.live_state.title,
        )  # fmt: skip
        with patch.multiple(
            transfer_service, Downloader=stand_ins.Downloader, DiskCache=stand_ins.DiskCache,
            LocationReporter=stand_ins.LocationReporter, StallReporter=stand_ins.StallReporter,
        ):  # fmt: skip
            self.transfers = transfer_service.TransferService(
                transfer_settings, self.blobs, self.output_folders, management.context.files,
                self._members, lambda: management.manager.upcoming(self.id),
            )  # fmt: skip
        self.transfers.downloader.node = self.transfers.location_reporter.node = self
        self.transfers.stall_reporter.node, self.bus = self, bus
        self.transfers.listen(bus)
        self.process.spawn(self._run())

    @property
    def manager(self):
        return self.management.manager

    @property
    def is_managing(self):
        return self.replica.leads and self._managed is self.replica.part

    def _members(self):
        views = self._network.view_of(self)
        return [
            Peer(one.id, one.name, one.url) for one in views if one.online and one.id != self.id
        ]

    def peers(self):
        """Return the other nodes that it really reaches."""
        others = (one for one in self.machine.world.machines if one is not self.machine)
        connected = (one for one in others if self._network.reaches(self.machine, one))
        return [one.node for one in connected if self._firewalls.lets_through(self.machine, one)]

    async def _run(self):
        await self.management.reload()
        for work in (self.management.run(), self.transfers.run()):
            self.process.spawn(work)
        if self.machine.hardware.frame_s:
            self.process.spawn(Worker(self).run())
        while await self._part_changed.wait():
            self._part_changed.clear()
            await self._take_role()

    async def _take_role(self):
        part = self.replica.part if self.replica.leads else None
        if self._managed not in (None, part):
            self._managed = None
            await self.management.stop_managing()
        if part is not None and self._managed is None:
            await self.replica.tables.wait(len(self.machine.disk.log), 10)
            await self.management.start_managing(part.inherited_wait_s)
            self._managed = part

    async def reload(self):
        await self.management.reload()
        self.transfers.on_reconnected()

    def on_part_changed(self):
        self._part_changed.set()
        for answer in self._answers:
            if not answer.done():
                answer.set_result(TemporarilyUnavailable("The connection was lost."))

    def on_tables_changed(self):
        machine = self.machine
        jobs = (job for (job,) in machine.disk.db.execute(WITHDRAWN))
        machine.withdrawn_s = {job: machine.withdrawn_s.get(job, now_s()) for job in jobs}
        if studio := machine.world.studio:
            studio.numbers.check(machine)

    def note_decision(self, decision, outcome):
        names = {one.id: one.name for one in self._record.jobs.values()}
        names |= {one.worker_id: one.name for one in self.machine.world.machines}
        fields = ("job", "task", "tasks", "again", "worker", "desired", "status", "activity")
        values = [getattr(decision, one, "") for one in fields]
        values += [f"{names.get(one.job)}:{one.task}={one.how.name}" for one in _held(decision)]
        details = " ".join(str(names.get(one, one)) for one in values if one)
        kind = type(decision).__name__
        self._record.counts[f"decision {kind}"] += not outcome
        self._record.say(self.name, f"  {kind} {details}{outcome}", is_detail=True)

    def _broadcast(self, message):
        for node in self.replica.part.members if self.replica.leads else ():
            if node is not self:
                node.process.later(0, node.management.receive, message)

    async def call(self, handler):
        """Return what a handler answers on the manager. Repeat it, as forwarding does."""
        while True:
            part = self.replica.part
            if (
                part is not None
                and part.leader.is_managing
                and self._firewalls.lets_ask_manager(self.machine, part.leader.machine)
            ):
                self._answers[answer := asyncio.get_running_loop().create_future()] = None
                part.leader.process.spawn(part.leader._serve(handler, answer))
                try:
                    result = await answer
                finally:
                    del self._answers[answer]
                if not isinstance(result, TemporarilyUnavailable):
                    await self.replica.tables.wait(part.leader.replica.tables.index, 1)
                    if isinstance(result, FarmError):
                        raise result
                    return result
            await asyncio.sleep(RETRY_S)

    async def _serve(self, handler, answer):
        try:
            result = await handler(self)
        except FarmError as error:
            result = error
        if not answer.done():
            answer.set_result(result)


def _held(decision):
    return getattr(decision, "held", ())

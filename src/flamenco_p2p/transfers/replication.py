"""Keep second copies of undelivered results and of the input files of active jobs.

If only one reachable node has such files, the other nodes take turns to copy them, in the order of
`rules/files/placement`. If one node fails, the next one follows. This module also downloads the
files of the worker's next jobs in advance, and checks that the files that this node has reported
still exist.
"""

import asyncio
import logging
import math
from collections.abc import Awaitable, Callable, Collection, Iterable, Sequence
from functools import partial
from itertools import filterfalse, islice
from typing import Final

from msgspec import structs

from flamenco_p2p import clock
from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.farm.events import FileLocationChanged, ResultsUndelivered
from flamenco_p2p.farm.files import JOB_INPUTS, Blob, Checkout, FileLocation, ReplicaState
from flamenco_p2p.farm.ids import JobId, NodeId, TaskKey
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.rules.files.placement import replica_rank
from flamenco_p2p.store.reads.files import UndeliveredResults
from flamenco_p2p.system.background import FailureLog
from flamenco_p2p.transfers.context import TransferContext, TransferPart

log = logging.getLogger(__name__)

CHECK_EVERY_S: Final = 20.0
SOON_S: Final = 1.0  # Replication waits this long, as a delivery may make it unnecessary.
TURN_S: Final = 20.0  # Each node has this long to make a replica before the next node tries.
IDLE_TIMEOUT_S: Final = 5.0
VERIFY_EVERY_S: Final = 600.0
MERGE_S: Final = 60.0  # The tables of a split farm are merged within this time of a reconnection.
JOBS_AHEAD: Final = 2  # Files are fetched in advance for the current job and the next one.


_Rank = Callable[[bytes, Collection[NodeId], NodeId | None], int | None]


class _ReplicaQueue:
    """Remembers since when replicas have been missing, to tell whose turn it is."""

    def __init__(self, rank: _Rank) -> None:
        self._rank = rank
        self._since_s: dict[FileLocation, float] = {}
        self._missing: set[FileLocation] = set()

    def is_my_turn(
        self, location: FileLocation, holders: Collection[NodeId], artist_node: NodeId | None
    ) -> bool:
        key = b"%b %d %d" % (location.job, location.task, location.epoch)
        if (rank := self._rank(key, holders, artist_node)) is None:
            return False
        self._missing.add(location)
        now_s = clock.steady_s()
        return now_s - self._since_s.setdefault(location, now_s) >= rank * TURN_S

    def end_round(self) -> None:
        """Forget replicas that are no longer missing."""
        self._since_s = {location: self._since_s[location] for location in self._missing}
        self._missing = set()


class Replicator(TransferPart):
    """Makes replicas on this node.

    `upcoming` returns the jobs of which this node's worker gets tasks next. `temporary` returns the
    nodes that are soon gone, and so keep no replicas. `outside` returns the nodes outside the local
    network, which are the last choice for a replica.
    """

    def __init__(
        self,
        context: TransferContext,
        upcoming: Callable[[], Iterable[Job]],
        temporary: Callable[[], Collection[NodeId]],
        outside: Callable[[], Collection[NodeId]],
    ) -> None:
        super().__init__(context)
        self._upcoming = upcoming
        self._recently_verified: set[FileLocation] = set()
        self._last_reset_s = clock.steady_s()
        self._reconnected_s = -math.inf

        def rank(key: bytes, holders: Collection[NodeId], artist: NodeId | None) -> int | None:
            return replica_rank(
                key, self._node, self._up(), holders, artist, temporary(), outside()
            )

        self._inputs, self._results = _ReplicaQueue(rank), _ReplicaQueue(rank)
        self._new_inputs, self._new_results = asyncio.Event(), asyncio.Event()

    def on_event(self, event: ResultsUndelivered | FileLocationChanged) -> None:
        wake_up = self._new_results if isinstance(event, ResultsUndelivered) else self._new_inputs
        wake_up.set()

    def expect_merge(self) -> None:
        """Check the results again, as a split farm has reconnected and its parts may now merge."""
        self._reconnected_s = clock.steady_s()
        self._new_results.set()

    async def run(self) -> None:
        async with asyncio.TaskGroup() as group:
            group.create_task(_run_periodically(self.replicate_inputs, self._new_inputs))
            group.create_task(_run_periodically(self.replicate_results, self._new_results))

    async def replicate_inputs(self) -> None:
        for job in await self._files.jobs_with_files():
            location = FileLocation(job.job, JOB_INPUTS, 0, ReplicaState.HELD)
            holders = () if job.ended else await self._files.locations(job.job)
            if not job.ended:
                await self._verify(location, holders, partial(self._has_inputs, job.checkout))
            if self._inputs.is_my_turn(location, holders, None):
                await self._copy_inputs(job.job, job.checkout)
        self._inputs.end_round()
        await self._prefetch_inputs()

    async def _verify(
        self,
        held: FileLocation,
        holders: Collection[NodeId],
        is_here: Callable[[], Awaitable[bool]],
    ) -> None:
        """Correct the farm's record of whether this node has some files.

        The files may be missing although this node has reported them. Or they may be here although
        no reachable node has reported them. That happens when the artist has submitted the same
        files again, and in a copy of the data folder of a machine that is gone.
        """
        is_reported = self._node in holders
        if not (is_reported or self._up().isdisjoint(holders)) or held in self._recently_verified:
            return
        self._recently_verified.add(held)
        if await is_here() != is_reported:
            what = "a job's files" if held.task == JOB_INPUTS else "a task's results"
            log.warning("%s are %s here", what, "missing" if is_reported else "only")
            self._report(structs.replace(held, how=ReplicaState.GONE) if is_reported else held)

    async def _has_inputs(self, checkout: Checkout) -> bool:
        blobs = self._retention.manifest_blobs(checkout.manifest)
        return await asyncio.to_thread(all, map(self._blobs.has, blobs))

    async def _has_results(self, task: TaskKey) -> bool:
        files = await self._files.outputs(task)
        return await asyncio.to_thread(all, (self._blobs.has(file.blob) for file in files))

    async def _prefetch_inputs(self) -> None:
        """Download the input files of the next job, if they fit without deleting anything."""
        for job in list(islice(self._upcoming(), JOBS_AHEAD)):
            checkout = job.spec.checkout
            if checkout is not None and self._node not in await self._files.locations(job.id):
                if await self._disk_cache.spare_bytes() >= checkout.size_bytes:
                    await self._copy_inputs(job.id, checkout)
                return

    async def _copy_inputs(self, job: JobId, checkout: Checkout) -> None:
        manifest = checkout.manifest
        with self._disk_cache.keep_incoming():
            if await self._copy([manifest]) and await self._copy(
                await asyncio.to_thread(list, self._retention.manifest_blobs(manifest))
            ):
                self._report(FileLocation(job, JOB_INPUTS, 0, ReplicaState.HELD))

    async def _withdraw_losing_results(self) -> None:
        """After two parts of a split farm have merged, report the results that this node now lacks.

        Both parts may have rendered a task. Only one result counts now, perhaps not this node's.
        """
        for held in await self._files.held_and_rendered_twice(self._node):
            if not await self._has_results(TaskKey(held.job, held.task)):
                self._report(structs.replace(held, how=ReplicaState.GONE))

    async def replicate_results(self) -> None:
        if clock.steady_s() - self._reconnected_s < MERGE_S:
            await self._withdraw_losing_results()
        if clock.steady_s() - self._last_reset_s > VERIFY_EVERY_S:
            self._recently_verified, self._last_reset_s = set(), clock.steady_s()
        async for page in self._files.undelivered_pages():
            for results in page:
                location = FileLocation(*results.task, results.epoch, ReplicaState.HELD)
                artist_node = results.checkout.submitting_node
                is_here = partial(self._has_results, results.task)
                await self._verify(location, results.holders, is_here)
                if artist_node == self._node:
                    continue  # `delivery` downloads the results of this machine's own jobs.
                is_my_turn = self._results.is_my_turn(location, results.holders, artist_node)
                if is_my_turn and await self._copy_results(results):
                    self._report(location)
        self._results.end_round()

    async def _copy_results(self, results: UndeliveredResults) -> bool:
        made = await self._files.results_of(results.task)
        if any(one.state.completion.kept for one in made):
            # A frame kept from an earlier version has its second copy in that version's folder.
            return False
        with self._disk_cache.keep_incoming():
            return await self._copy([one.file.blob for one in made])

    async def _copy(self, blobs: Sequence[Blob]) -> bool:
        """Download blobs; return whether it succeeded. If not, the next node takes its turn."""
        try:
            # `touch` also marks the blobs that are here as just used, so that they are kept.
            missing = await asyncio.to_thread(list, filterfalse(self._blobs.touch, set(blobs)))
            async with self._disk_cache.room_for(missing, is_urgent=False):
                await self._downloader.fetch(blobs, idle_timeout_s=IDLE_TIMEOUT_S)
        except FarmError as error:
            log.debug("cannot make a replica here: %s", error)
            return False
        return True


async def _run_periodically(action: Callable[[], Awaitable[None]], wake_up: asyncio.Event) -> None:
    failures = FailureLog("making replicas")
    while True:
        start_s = clock.steady_s()
        with failures:
            await action()
        # Rest ten times as long as the action took, to leave the database to other readers.
        rested_s = clock.steady_s() + max(SOON_S, 10 * (clock.steady_s() - start_s))
        await clock.aligned_wait(wake_up, CHECK_EVERY_S)
        await clock.sleep_until(rested_s)
        wake_up.clear()

"""The life of a temporary node: it joins, renders, hands over its results, and ends by itself.

Somebody pays for the machine, so no state of the farm or the network keeps it waiting for ever.
"""

import asyncio
import logging
from contextlib import suppress
from dataclasses import dataclass
from http import HTTPStatus
from typing import TYPE_CHECKING, Final

import aiohttp
from yarl import URL

from flamenco_p2p import clock
from flamenco_p2p.client.connection import new_session
from flamenco_p2p.cluster.status import ClusterStatus
from flamenco_p2p.common.errors import FarmError, Refused
from flamenco_p2p.common.units import parse_duration
from flamenco_p2p.config import Config
from flamenco_p2p.farm.events import TaskLeaseChanged
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.farm.statuses import WorkerStatus
from flamenco_p2p.farm.workers import Worker
from flamenco_p2p.features.provider.rules import IdleWatch, is_warning, patience_s, why_alone
from flamenco_p2p.manager.live_state import LiveState
from flamenco_p2p.store.reads.files import FileReads

if TYPE_CHECKING:
    from flamenco_p2p.worker.service import WorkerService

log = logging.getLogger(__name__)

ROUND_S: Final = 1.0
_POLL_S: Final = 0.2
_SIGN_OFF_S: Final = 5.0
_START_S: Final = 600.0  # for the search for Blender, which is no idle time
_NOT_STARTED: Final = (WorkerStatus.STARTING, WorkerStatus.OFFLINE)
_STALLED_S: Final = 120.0  # without another result being copied

WARNING_INTERVAL_S: Final = 2.0  # Google's warning comes 30 seconds before the end
_TIMEOUT_S: Final = 3.0
_READ_BYTES: Final = 4096
_EXPECTED: Final = (HTTPStatus.OK, HTTPStatus.NO_CONTENT, HTTPStatus.NOT_FOUND)


@dataclass(eq=False)
class TemporaryNode:
    """`reason`: why the node should end; an error if it could not work for the farm at all."""

    config: Config
    node: NodeId
    cluster: ClusterStatus
    live_state: LiveState
    files: FileReads
    worker: WorkerService
    port: int

    def __post_init__(self) -> None:
        self._leave_after_s = parse_duration(self.config.leave_after) / 1000
        self._had_task = self._is_ending = False
        self._task: asyncio.Task[None] | None = None
        self.has_worker = False
        self.reason: asyncio.Future[str | FarmError] = asyncio.get_running_loop().create_future()

    def on_event(self, event: TaskLeaseChanged) -> None:
        """Note tasks that begin and end between two rounds."""
        worker = self.live_state.workers.get(event.worker)
        self._had_task |= worker is not None and worker.node == self.node

    async def run(self) -> None:
        """Run the worker once the farm can use it, and set `reason` in time."""
        if self._is_ending:
            return
        self._task = asyncio.current_task()
        async with asyncio.TaskGroup() as group:
            if self.config.warning_url:
                group.create_task(self._watch_provider())
            if (error := await self._join()) is not None:
                self._leave(error)
            elif not self._is_ending:
                self.has_worker = True
                group.create_task(self._watch_work())
                await self.worker.run()

    def _leave(self, reason: str | FarmError) -> None:
        if not self.reason.done():
            log.info("this temporary node leaves: %s", reason)
            self.reason.set_result(reason)

    async def _join(self) -> FarmError | None:
        """Return why this node is of no use to a farm, if it is not."""
        manager = await self.cluster.wait_for_manager(patience_s(self._leave_after_s))
        if manager is None:
            why = why_alone(self.cluster.view(), self.config.join)
            return Refused(
                "This temporary node could not join a farm.", remedy=why, is_for_other_machine=True
            )
        return None

    async def _watch_provider(self) -> None:
        await wait_for_warning(self.config.warning_url)
        self._leave("the provider has announced the end of this machine")

    async def _watch_work(self) -> None:
        watch, reason = IdleWatch(self._leave_after_s, clock.steady_s()), ""
        starts_until_s = clock.steady_s() + _START_S
        while not reason:
            await clock.aligned_sleep(ROUND_S)
            is_starting = clock.steady_s() < starts_until_s
            if any(one.status not in _NOT_STARTED for one in self._own_workers()):
                starts_until_s = clock.steady_s()
            is_busy = self._had_task or any(map(self._is_at_work, self._own_workers()))
            self._had_task = False
            has_manager = self.cluster.manager() is not None
            reason = watch.reason_to_leave(
                clock.steady_s(), is_busy=is_busy or is_starting, has_manager=has_manager
            )
        self._leave(reason)

    def _own_workers(self) -> list[Worker]:
        return [one for one in self.live_state.workers.values() if one.node == self.node]

    def _is_at_work(self, worker: Worker) -> bool:
        present = self.live_state.availability.get(worker.id)
        repeats_frame = present is not None and present.second_attempt is not None
        return repeats_frame or bool(self.live_state.claims.leases_of(worker.id))

    async def stop(self) -> None:
        """Stop rendering, and stay while permanent machines copy the results that they lack."""
        self._is_ending = True
        if self.has_worker:
            await self.worker.stop()
            await self._hand_over_results()
        if self._task is not None:
            self._task.cancel()

    async def _hand_over_results(self) -> None:
        if await self.cluster.wait_for_manager(_SIGN_OFF_S) is None:
            return
        with suppress(TimeoutError):  # the worker's last results come before its sign-off
            async with asyncio.timeout(_SIGN_OFF_S):
                while any(one.status is not WorkerStatus.OFFLINE for one in self._own_workers()):  # noqa: ASYNC110
                    await asyncio.sleep(_POLL_S)
        if left := await self._results_only_here():
            log.warning("waiting until the farm has copied the results of %d tasks", left)
        progress_s = clock.steady_s()
        while left and clock.steady_s() - progress_s < _STALLED_S:
            await asyncio.sleep(_POLL_S)
            before, left = left, await self._results_only_here()
            progress_s = clock.steady_s() if left < before else progress_s
        if left:
            log.warning(
                "the results of %d tasks were not copied; the farm renders them again", left
            )

    async def _results_only_here(self) -> int:
        """Return the number of tasks with undelivered results that no permanent machine has."""
        permanent = {one.id for one in self.cluster.nodes() if not one.temporary}
        count = 0
        async for page in self.files.undelivered_pages():
            count += sum(
                self.node in one.holders and permanent.isdisjoint(one.holders) for one in page
            )
        return count


async def wait_for_warning(url: str) -> None:
    """Return once the address warns. One that fails is no warning, and is logged once."""
    headers, logged = {"Metadata-Flavor": "Google"}, ""
    async with new_session(timeout=aiohttp.ClientTimeout(total=_TIMEOUT_S)) as session:
        while True:
            problem = ""
            try:
                async with session.get(url, headers=headers, allow_redirects=False) as response:
                    if is_warning(response.status, await response.content.read(_READ_BYTES)):
                        return
                if response.status == HTTPStatus.UNAUTHORIZED and (
                    token := await _amazon_token(session, URL(url))
                ):
                    headers["X-aws-ec2-metadata-token"] = token
                elif response.status not in _EXPECTED:
                    problem = f"status {response.status}"
            except (aiohttp.ClientError, OSError, ValueError) as error:
                problem = type(error).__name__
            if problem and problem != logged:
                logged = problem
                log.warning("the provider's warnings cannot be read at %s: %s", url, problem)
            await asyncio.sleep(WARNING_INTERVAL_S)


async def _amazon_token(session: aiohttp.ClientSession, url: URL) -> str:
    """Return the token that Amazon's metadata service requires; "" for other addresses."""
    if not url.path.startswith("/latest/meta-data/"):
        return ""
    lifetime = {"X-aws-ec2-metadata-token-ttl-seconds": "21600"}
    async with session.put(
        url.with_path("/latest/api/token"), headers=lifetime, allow_redirects=False
    ) as response:
        return (await response.text()).strip() if response.status == HTTPStatus.OK else ""

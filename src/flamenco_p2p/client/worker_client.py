"""The farm's API for workers, with one method per route.

Three calls are long polls: they send `Prefer: wait`, and the farm answers as soon as there is news.
Every method raises `FarmUnreachable`, `FarmSaid` or `StrangeAnswer`.
"""

from collections.abc import Sequence
from typing import Any, Final

from msgspec import UNSET

from flamenco_p2p import routes
from flamenco_p2p.client.answers import AssignedTask, NothingToDo, StateWanted
from flamenco_p2p.client.base_client import BaseClient, Reply
from flamenco_p2p.client.connection import Answer
from flamenco_p2p.clock import steady_s
from flamenco_p2p.farm.ids import format_task_id
from flamenco_p2p.farm.workers import Availability
from flamenco_p2p.wire.blender_versions import InstalledBlender
from flamenco_p2p.wire.files.artifacts import NewThumbnail, NewThumbnails
from flamenco_p2p.wire.route import Query, Route
from flamenco_p2p.wire.tasks import MayKeepRunning
from flamenco_p2p.wire.workers import (
    AvailabilityReport,
    RegisteredWorker,
    WorkerRegistration,
    WorkerSignOn,
)

_HELD_ANSWER_S: Final = 1.0  # slower answers were delayed by the farm, whatever their headers say


class WorkerClient(BaseClient):
    """A client for `async with`. Set a worker's credentials with `speak_for`."""

    def speak_for(self, worker: str, secret: str) -> None:
        """Use a worker's id and secret from now on."""
        self._node.credentials = (worker, secret)

    async def register(
        self,
        *,
        name: str,
        platform: str,
        secret: str,
        task_types: Sequence[str],
        idempotency_key: str,
    ) -> RegisteredWorker:
        """Register, once per key (a UUID). `platform` is `linux`, `windows` or `darwin`."""
        body = WorkerRegistration(
            name=name, platform=platform, secret=secret, supported_task_types=tuple(task_types)
        )
        return await self.call(routes.REGISTER_WORKER, body=body, key=idempotency_key)

    async def sign_on(
        self,
        *,
        name: str,
        software: str,
        task_types: Sequence[str],
        can_restart: bool,
        blenders: Sequence[InstalledBlender],
        node: str | None,
        can_fetch: bool,
        is_temporary: bool = False,
    ) -> StateWanted:
        """`node`: the id of the worker's node. `can_fetch`: it can download the files of jobs."""
        body = WorkerSignOn(
            name=name,
            supported_task_types=tuple(task_types),
            software_version=software,
            can_restart=can_restart,
            blenders=tuple(blenders),
            can_fetch=can_fetch,
            is_temporary=is_temporary or UNSET,
            node=node or "",
        )
        return (await self.send(routes.SIGN_ON, body=body)).answer.read_as(StateWanted)

    async def sign_off(self, *, limit_s: float) -> None:
        """Sign off; the farm requeues the worker's task."""
        await self.send(routes.SIGN_OFF, limit_s=limit_s)

    async def state_changed(self, status: str) -> None:
        await self.send(routes.WORKER_STATE_CHANGED, body={"status": status})

    async def state(self, *, wait_s: int) -> StateWanted | NothingToDo:
        """Ask for the status that the worker shall take."""
        answer, held = await self._long_poll(routes.WORKER_STATE, wait_s=wait_s)
        return NothingToDo(held) if answer.status == 204 else answer.read_as(StateWanted)

    async def report_availability(self, availability: Availability) -> None:
        """Report for whom this worker renders."""
        body = AvailabilityReport(
            takes=availability.takes,
            reason=availability.reason,
            person=availability.person,
            held=tuple(map(format_task_id, availability.held)),
        )
        await self.call(routes.REPORT_AVAILABILITY, body=body)

    async def schedule_task(
        self, *, wait_s: int, running: Sequence[str] = ()
    ) -> AssignedTask | StateWanted | NothingToDo:
        """Ask for a task. `running`: the ids of tasks beside which it shall run."""
        query = {"running": ",".join(running) or None}
        answer, held = await self._long_poll(routes.SCHEDULE_TASK, wait_s=wait_s, query=query)
        if answer.status == 204:
            return NothingToDo(held)
        return answer.read_as(StateWanted) if answer.status == 423 else answer.read_as(AssignedTask)

    async def next_task(
        self, task: str, batch: int = 1, *, is_early: bool = False
    ) -> AssignedTask | None:
        """Reserve the task that this worker will get after its present one.

        `batch`: how many frames of the same job it wants to render in one go. `is_early`: it still
        renders the present task.
        """
        query = {"batch": batch, "early": is_early}
        return await self._further_task(routes.RESERVE_NEXT_TASK, task, query)

    async def task_beside(
        self, task: str, batch: int, *, slot: int, is_cold: bool
    ) -> AssignedTask | None:
        """Ask for another task of the same job, for the further Blender in a slot."""
        query: Query = {"batch": batch, "slot": slot, "cold": "true" if is_cold else "false"}
        return await self._further_task(routes.GET_TASK_BESIDE, task, query)

    async def may_i_run(
        self, task: str, *, wait_s: int, nonstop_s: int | None = None
    ) -> tuple[MayKeepRunning, bool]:
        """Ask whether to continue the task; also return whether the farm delayed its answer."""
        query = None if nonstop_s is None else {"nonstop_s": str(nonstop_s)}
        answer, held = await self._long_poll(
            routes.MAY_WORKER_RUN, task, wait_s=wait_s, query=query
        )
        return Reply(routes.MAY_WORKER_RUN, answer).record, held

    async def task_update(self, task: str, update: bytes) -> None:
        """Send a report on a task. `update`: the JSON body."""
        await self.send(routes.TASK_UPDATE, task, body=update)

    async def output_produced(self, task: str, jpeg: bytes) -> None:
        """Upload a preview picture of the task's output."""
        await self.call(routes.TASK_OUTPUT_PRODUCED, task, body=jpeg)

    async def keep_thumbnails(self, thumbnails: Sequence[NewThumbnail]) -> None:
        await self.call(routes.STORE_THUMBNAILS, body=NewThumbnails(thumbnails=[*thumbnails]))

    async def _further_task(
        self, route: Route[None, Any], task: str, query: Query
    ) -> AssignedTask | None:
        answer = (await self.send(route, task, query=query)).answer
        return answer.read_as(AssignedTask) if answer.status == 200 else None

    async def _long_poll(
        self, route: Route[None, Any], *ids: str, wait_s: int, query: Query | None = None
    ) -> tuple[Answer, bool]:
        began_s, headers = steady_s(), {"Prefer": f"wait={wait_s}"}
        reply = await self.send(route, *ids, query=query, headers=headers, limit_s=wait_s + 15.0)
        applied = reply.answer.headers.get("Preference-Applied", "")
        return reply.answer, applied.startswith("wait") or steady_s() - began_s >= _HELD_ANSWER_S

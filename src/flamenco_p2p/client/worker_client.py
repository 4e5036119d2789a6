"""The farm's API for workers, with one method per route.

Three calls are long polls: they send `Prefer: wait`, and the farm answers as soon as there is news.
Flamenco's own manager answers at once. Every method raises `FarmUnreachable`, `FarmSaid` or
`StrangeAnswer`.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final

from flamenco_p2p.client.answers import (
    AssignedTask,
    MayKeepRunning,
    NothingToDo,
    RegisteredWorker,
    StateWanted,
)
from flamenco_p2p.client.base_client import BaseClient
from flamenco_p2p.client.connection import Answer, as_json
from flamenco_p2p.clock import steady_s
from flamenco_p2p.farm.ids import format_task_id
from flamenco_p2p.farm.workers import Availability
from flamenco_p2p.wire.blender_versions import InstalledBlender
from flamenco_p2p.wire.files.artifacts import NewThumbnail, NewThumbnails

_HELD_ANSWER_S: Final = 1.0  # slower answers were delayed by the farm, whatever their headers say
_SIGN_ON_LIMIT_S: Final = 60.0  # nodes hold the request while there is no manager
_UPLOAD_LIMIT_S: Final = 60.0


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
        body = {
            "name": name,
            "platform": platform,
            "secret": secret,
            "supported_task_types": task_types,
        }
        path, headers = "/api/v3/worker/register-worker", {"Idempotency-Key": idempotency_key}
        return await self._ask(RegisteredWorker, path, body, headers=headers)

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
    ) -> StateWanted:
        """Sign on.

        `node`: the id of the worker's node. `can_fetch`: whether this machine can download the
        files of jobs.
        """
        body: dict[str, Any] = {
            "name": name,
            "supported_task_types": task_types,
            "software_version": software,
            "can_restart": can_restart,
            "blenders": blenders,
            "can_fetch": can_fetch,
        }
        if node is not None:
            body["node"] = node
        return await self._ask(
            StateWanted, "/api/v3/worker/sign-on", body, limit_s=_SIGN_ON_LIMIT_S
        )

    async def sign_off(self, *, limit_s: float) -> None:
        """Sign off; the farm requeues the worker's task."""
        await self._write("/api/v3/worker/sign-off", limit_s=limit_s)

    async def state_changed(self, status: str) -> None:
        """Report the worker's new status."""
        await self._write("/api/v3/worker/state-changed", {"status": status})

    async def state(self, *, wait_s: int) -> StateWanted | NothingToDo:
        """Ask for the status that the worker shall take."""
        answer, held = await self._long_poll("GET", "state", wait_s)
        if answer.must_be(200, 204).status == 204:
            return NothingToDo(held)
        return answer.read_as(StateWanted)

    async def report_availability(self, availability: Availability) -> None:
        """Report for whom this worker renders. Older managers give it all tasks nevertheless."""
        body = {
            "takes": availability.takes,
            "reason": availability.reason,
            "person": availability.person,
            "held": [format_task_id(task) for task in availability.held],
        }
        answer = await self._node.call(
            "POST", "/api/p2p/v1/worker/availability", body=as_json(body)
        )
        answer.must_be(204, 404, 405)

    async def schedule_task(
        self, *, wait_s: int, running: Sequence[str] = ()
    ) -> AssignedTask | StateWanted | NothingToDo:
        """Ask for a task. `running`: the ids of tasks beside which it shall run."""
        beside = f"?running={','.join(running)}" if running else ""
        answer, held = await self._long_poll("POST", f"task{beside}", wait_s)
        match answer.must_be(200, 204, 423).status:
            case 204:
                return NothingToDo(held)
            case 423:
                return answer.read_as(StateWanted)
            case _:
                return answer.read_as(AssignedTask)

    async def next_task(
        self, task: str, batch: int = 1, *, is_early: bool = False
    ) -> AssignedTask | None:
        """Ask for the task that this worker will get after its present one.

        `batch`: how many frames of the same job it wants to render in one go. `is_early`: it still
        renders the present task.
        """
        route = f"/api/p2p/v1/worker/task/{task}/next?batch={batch}{'&early=true' * is_early}"
        answer = await self._node.call("POST", route)
        if answer.status in (204, 404):  # older managers do not know the question
            return None
        return answer.must_be(200).read_as(AssignedTask)

    async def task_beside(self, task: str, batch: int = 1) -> AssignedTask | None:
        """Ask for another task of the same job, to run it at the same time as this one."""
        route = f"/api/p2p/v1/worker/task/{task}/beside?batch={batch}"
        answer = await self._node.call("POST", route)
        if answer.status in (204, 404):  # older managers give only one task
            return None
        return answer.must_be(200).read_as(AssignedTask)

    async def may_i_run(self, task: str, *, wait_s: int) -> tuple[MayKeepRunning, bool]:
        """Ask whether to continue the task; also return whether the farm delayed its answer."""
        answer, held = await self._long_poll("GET", f"task/{task}/may-i-run", wait_s)
        return answer.must_be(200).read_as(MayKeepRunning), held

    async def task_update(self, task: str, update: bytes) -> None:
        """Send a report on a task. `update`: the JSON body."""
        answer = await self._node.call("POST", f"/api/v3/worker/task/{task}", body=update)
        answer.must_be(204)

    async def output_produced(self, task: str, jpeg: bytes) -> None:
        """Upload a preview picture of the task's output."""
        answer = await self._node.call(
            "POST",
            f"/api/v3/worker/task/{task}/output-produced",
            body=jpeg,
            kind="image/jpeg",
            limit_s=_UPLOAD_LIMIT_S,
        )
        answer.must_be(202)

    async def keep_still(self, task: str, digits: str, picture: bytes) -> None:
        """Upload a frame's thumbnail. `digits`: the frame number in its file's name."""
        answer = await self._node.call(
            "POST",
            f"/api/p2p/v1/worker/task/{task}/stills/{digits}",
            body=picture,
            kind="image/webp" if picture.startswith(b"RIFF") else "image/jpeg",
        )
        answer.must_be(202)

    async def keep_thumbnails(self, thumbnails: Sequence[NewThumbnail]) -> None:
        """Upload the thumbnails of several frames."""
        if len(thumbnails) > 1:
            body = as_json(NewThumbnails(thumbnails=[*thumbnails]))
            answer = await self._node.call("POST", "/api/p2p/v1/worker/thumbnails", body=body)
            if answer.must_be(202, 404, 405).status == 202:  # older managers take only single ones
                return
        for thumbnail in thumbnails:
            await self.keep_still(thumbnail.task, thumbnail.digits, thumbnail.picture)

    async def _long_poll(self, method: str, route: str, wait_s: int) -> tuple[Answer, bool]:
        began = steady_s()
        answer = await self._node.call(
            method,
            f"/api/v3/worker/{route}",
            headers={"Prefer": f"wait={wait_s}"},
            limit_s=wait_s + 15.0,
        )
        applied = answer.headers.get("Preference-Applied", "")
        held = applied.startswith("wait") or steady_s() - began >= _HELD_ANSWER_S
        return answer, held

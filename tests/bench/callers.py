"""Simulated submitters and workers that use Flamenco's API, one method per request.

Workers wait for tasks with a long poll (`Prefer: wait=…`). A manager without long polls answers at
once and is asked again every `POLL_S`, so its results include half of that time on average.
"""

import asyncio
import base64
import math
import secrets
import time
from typing import Any

from tests.bench.http import Answer, Connection, Failed

POLL_S = 0.005
LONG_POLL_S = 30
ASK_AGAIN_S = 1.0
CHATTER = "".join(f"Fra:{n} Mem:9M | Rendered {n}/5 Tiles\n" for n in range(1, 6))
TASK_TYPES = ["blender", "ffmpeg", "file-management", "misc"]


class Submitter:
    """Submits and controls jobs."""

    def __init__(self, url: str) -> None:
        self._connection = Connection(url)

    async def submit(
        self, job_type: str, settings: dict[str, Any], *, name: str = "bench", priority: int = 50,
        key: str = "", person: str = "",
    ) -> dict[str, Any]:  # fmt: skip
        """Submit a job; return the manager's answer. `key`: identifies repeated attempts."""
        job = {
            "name": name, "type": job_type, "priority": priority, "settings": settings,
            "metadata": {"project": "bench"}, "submitter_platform": "linux", "submitter": person,
        }  # fmt: skip
        header = f"Idempotency-Key: {key}\r\n" if key else ""
        answer = await self._connection.ask("POST", "/api/v3/jobs", job, header, within_s=300)
        created: dict[str, Any] = answer.json()
        return created

    async def sleeps(self, count: int, *, priority: int = 50, key: str = "") -> str:
        """Submit a job of one echo and then `count` sleeps; return its id."""
        settings = {"message": "bench", "sleep_duration_seconds": 0, "sleep_repeats": count}
        job = await self.submit("echo-sleep-test", settings, priority=priority, key=key)
        return str(job["id"])

    async def frames(self, count: int, *, priority: int = 50) -> str:
        """Submit a job that renders `count` frames and a video; return its id."""
        settings = {
            "frames": f"1-{count}", "chunk_size": 1, "render_output_root": "/render",
            "render_output_path": "/render/{timestamp}/######", "blendfile": "/bench.blend",
            "fps": 24.0, "format": "PNG", "image_file_extension": ".png", "has_previews": False,
            "scene": "Scene",
        }  # fmt: skip
        job = await self.submit("simple-blender-render", settings, priority=priority)
        return str(job["id"])

    async def get(self, path: str) -> Any:
        """Return the JSON at a path of the API."""
        return (await self._connection.ask("GET", path)).json()

    async def cancel(self, job: str) -> None:
        """Cancel a job, unless it has ended already."""
        body = {"status": "cancel-requested", "reason": "bench"}
        await self._connection.ask("POST", f"/api/v3/jobs/{job}/setstatus", body)

    async def requeue(self, job: str) -> None:
        """Requeue all tasks of a job."""
        body = {"status": "requeueing", "reason": "bench"}
        await self._connection.ask("POST", f"/api/v3/jobs/{job}/setstatus", body, within_s=300)

    async def delete(self, job: str) -> None:
        """Request the deletion of a job."""
        await self._connection.ask("DELETE", f"/api/v3/jobs/{job}")

    async def delete_ended(self, until: str) -> None:
        """Request the deletion of all jobs that have ended and not changed since `until`."""
        selection = {"last_updated_max": until}
        answer = await self._connection.ask("DELETE", "/api/v3/jobs/mass-delete", selection)
        if answer.status != 204:
            raise Failed(answer.status, answer.body)

    async def is_there(self, job: str) -> bool:
        """Return whether the manager still has a job."""
        return (await self._connection.ask("GET", f"/api/v3/jobs/{job}")).status == 200

    def close(self) -> None:
        """Close the connection."""
        self._connection.close()


class PretendedWorker:
    """A simulated worker with one task at a time, which it completes at once."""

    def __init__(self, url: str, name: str) -> None:
        self._connection = Connection(url)
        self._name = name
        self._headers = ""
        self.id = ""

    async def arrive(self, **details: object) -> None:
        """Register, sign on with these further `details`, and report as awake."""
        secret = secrets.token_hex(32)
        body: dict[str, Any] = {
            "name": self._name, "secret": secret, "platform": "linux",
            "supported_task_types": TASK_TYPES,
        }  # fmt: skip
        registered = await self._connection.ask("POST", "/api/v3/worker/register-worker", body)
        self.id = registered.json()["uuid"]
        encoded = base64.b64encode(f"{self.id}:{secret}".encode()).decode()
        self._headers = f"Authorization: Basic {encoded}\r\n"
        sign_on = {
            "name": self._name, "software_version": "bench", "supported_task_types": TASK_TYPES
        }  # fmt: skip
        (await self._ask("POST", "sign-on", sign_on | details)).json()
        await self._done("state-changed", {"status": "awake"})

    async def next_task(self, wait_s: int = 0) -> dict[str, Any] | None:
        """Return the next task, or None if there is none within `wait_s`."""
        header = f"Prefer: wait={wait_s}\r\n" if wait_s else ""
        answer = await self._ask("POST", "task", None, header)
        if answer.status == 204:
            if wait_s and b"preference-applied" not in answer.head:
                await asyncio.sleep(POLL_S)
            return None
        task: dict[str, Any] = answer.json()
        return task

    async def wait_for_task(self) -> dict[str, Any]:
        """Wait for the next task, without a limit."""
        while (task := await self.next_task(LONG_POLL_S)) is None:
            pass
        return task

    async def go_on(self, task: dict[str, Any], seconds: float) -> None:
        """Work on a task for some time, and ask meanwhile whether to continue, as workers do."""
        end = time.perf_counter() + seconds
        while (left_s := end - time.perf_counter()) > 0:
            wait_s = min(LONG_POLL_S, math.ceil(left_s))
            path = f"task/{task['uuid']}/may-i-run"
            answer = await self._ask("GET", path, None, f"Prefer: wait={wait_s}\r\n")
            if not answer.json()["mayKeepRunning"]:
                raise Failed(answer.status, answer.body)
            if b"preference-applied" not in answer.head:
                await asyncio.sleep(min(ASK_AGAIN_S, left_s))

    async def complete(self, task: dict[str, Any]) -> None:
        """Report a task as completed."""
        update = {"taskStatus": "completed", "activity": "done"}
        if attempt := task.get("attempt"):
            update["attempt"] = attempt
        await self._done(f"task/{task['uuid']}", update)

    async def chatter(self, task: dict[str, Any]) -> None:
        """Report some lines of log and a finished step of a task."""
        update = {"activity": "bench", "log": CHATTER, "steps_completed": 1}
        if attempt := task.get("attempt"):
            update["attempt"] = attempt
        await self._done(f"task/{task['uuid']}", update)

    async def leave(self) -> None:
        """Sign off and close the connection."""
        await self._done("sign-off", None)
        self.close()

    def close(self) -> None:
        """Close the connection."""
        self._connection.close()

    async def _done(self, what: str, body: Any) -> None:
        answer = await self._ask("POST", what, body)
        if answer.status != 204:
            raise Failed(answer.status, answer.body)

    async def _ask(self, method: str, what: str, body: Any, headers: str = "") -> Answer:
        path = f"/api/v3/worker/{what}"
        return await self._connection.ask(method, path, body, self._headers + headers)

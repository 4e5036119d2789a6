"""The methods of `FarmClient` for job types, jobs and tasks."""

from __future__ import annotations

from collections.abc import AsyncGenerator, Mapping, Sequence
from typing import Any, Final
from urllib.parse import quote

from flamenco_p2p.client.answers import Job, TaskLog
from flamenco_p2p.client.base_client import AS_OF_NOW, AnyJson, BaseClient
from flamenco_p2p.client.connection import as_json

_SUBMIT_LIMIT_S: Final = 120.0  # a job of 100,000 tasks, on a slow machine


class JobMethods(BaseClient):
    """Submits, shows and controls jobs and their tasks."""

    # Job types

    async def job_types(self) -> list[AnyJson]:
        """Return all job types, sorted by name."""
        return list((await self._read("/api/v3/jobs/types"))["job_types"])

    async def job_type(self, name: str) -> AnyJson:
        """Return a job type with its settings."""
        return await self._read(f"/api/v3/jobs/type/{quote(name, safe='')}")

    # Jobs

    async def submit_job(
        self, job: bytes | Mapping[str, Any], *, idempotency_key: str | None = None
    ) -> Job:
        """Submit a job. Calls with the same key, a UUID, create only one job."""
        body = job if isinstance(job, bytes) else as_json(job)
        headers = {} if idempotency_key is None else {"Idempotency-Key": idempotency_key}
        answer = await self._node.call(
            "POST", "/api/v3/jobs", body=body, headers=headers, limit_s=_SUBMIT_LIMIT_S
        )
        return answer.must_be(200).read_as(Job)

    async def jobs(self, query: Mapping[str, str | int] | None = None) -> list[AnyJson]:
        """Return jobs, oldest first: all, or those that match `status`, `search`, `limit`, …"""
        jobs = list((await self._read("/api/v3/jobs", query=query))["jobs"])
        if not query:  # the plain list is in the order of the ids, which submitters may choose
            # Times differ in their number of digits, and "Z" would come after any digit.
            jobs.sort(key=lambda job: job.get("created", "").removesuffix("Z"))
        return jobs

    async def job_counts(self) -> AnyJson:
        """Return the number of jobs in each status."""
        return dict((await self._read("/api/p2p/v1/jobs/counts"))["jobs"])

    async def job(self, job: str) -> Job:
        """Return a job."""
        return (await self._node.call("GET", f"/api/v3/jobs/{job}")).must_be(200).read_as(Job)

    async def job_now(self, job: str) -> AnyJson:
        """Return all fields of a job, with the changes that any node has confirmed."""
        return await self._read(f"/api/v3/jobs/{job}", AS_OF_NOW)

    async def job_details(self, job: str) -> AnyJson:
        """Return a job with its tasks by status, its workers and its estimated end."""
        return await self._read(f"/api/p2p/v1/jobs/{job}")

    async def job_outlook(self, job: str, priority: int) -> AnyJson:
        """Return when a job would be done with a priority, and which other jobs later."""
        return await self._read(f"/api/p2p/v1/jobs/{job}/outlook", query={"priority": priority})

    async def why_job(self, job: str) -> AnyJson:
        """Return the `reasons` why a job waits."""
        return await self._read(f"/api/p2p/v1/jobs/{job}/why")

    async def job_errors(self, job: str) -> AnyJson:
        """Return the different errors of a job."""
        return await self._read(f"/api/p2p/v1/jobs/{job}/errors")

    async def doubtful_frames(self, job: str) -> list[AnyJson]:
        """Return the frames of a job that look wrong: each with `frame` and `fault`."""
        answer = await self._read(f"/api/p2p/v1/jobs/{job}/doubtful-frames")
        return list(answer["frames"])

    async def machine_time(self, job: str) -> AnyJson:
        """Return how long machines worked on a job, and on the last job with the same file."""
        return await self._read(f"/api/p2p/v1/jobs/{job}/machine-time")

    async def said_in_logs(self, job: str, text: str) -> AsyncGenerator[AnyJson, None]:
        """Yield the tasks of a job whose logs contain a text; upper and lower case are the same."""
        query: dict[str, str | int] = {"text": text}
        while True:
            page = await self._read(f"/api/p2p/v1/jobs/{job}/logs", query=query)
            for task in page["tasks"]:
                yield task
            if not page.get("next"):
                return
            query["after"] = page["next"]

    async def set_job_status(self, job: str, status: str, reason: str) -> None:
        """Request the status `cancel-requested`, `pause-requested` or `requeueing`."""
        await self._write(f"/api/v3/jobs/{job}/setstatus", {"status": status, "reason": reason})

    async def set_job_priority(self, job: str, priority: int) -> None:
        """Set a job's priority, 0 to 100. Jobs with a higher one come first."""
        await self._write(f"/api/v3/jobs/{job}/setpriority", {"priority": priority})

    async def allow_cpu(self, job: str) -> None:
        """Let machines without a suitable graphics card render a job with their processor."""
        await self._write(f"/api/p2p/v1/jobs/{job}/allow-cpu")

    async def repair_job(self, job: str, kind: str) -> None:
        """Carry out a repair that the job offers: remove a cause, and render what is missing."""
        await self._write(f"/api/p2p/v1/jobs/{job}/repair", {"kind": kind})

    async def dismiss_failure(self, job: str) -> None:
        """Let the failure of a job need no attention any more."""
        await self._write(f"/api/p2p/v1/jobs/{job}/dismiss")

    async def set_job_overrides(self, job: str, overrides: AnyJson) -> None:
        """Render what is left of a job with these overrides instead of its earlier ones."""
        await self._write(f"/api/p2p/v1/jobs/{job}/overrides", {"overrides": overrides}, "PUT")

    async def set_job_conditions(self, job: str, conditions: AnyJson) -> None:
        """Change a job's `after`, `not_before`, `max_machines` or `limits`."""
        await self._write(f"/api/p2p/v1/jobs/{job}/conditions", conditions)

    async def continue_job(self, job: str) -> None:
        """Let a job no longer wait for the jobs that hold it up; if none does, for anything."""
        await self._write(f"/api/p2p/v1/jobs/{job}/continue")

    async def set_job_tag(self, job: str, tag: str | None) -> None:
        """Give a job only to workers with the tag of this id; None: to all workers."""
        await self._write(f"/api/v3/jobs/{job}/settag", {} if tag is None else {"id": tag})

    async def job_blocklist(self, job: str) -> list[AnyJson]:
        """Return the workers that get no more tasks of a job, and of which type."""
        answer = await self._node.call("GET", f"/api/v3/jobs/{job}/blocklist")
        return answer.must_be(200).read_as(list[AnyJson])

    async def clear_job_blocklist(self, job: str, entries: Sequence[AnyJson]) -> None:
        """Remove entries from a job's blocklist."""
        await self._write(f"/api/v3/jobs/{job}/blocklist", entries, "DELETE")

    async def ask_for_frames(self, job: str, frames: str) -> AnyJson:
        """Re-render or add frames of a job; return the ids of `requeued` and `added` tasks."""
        path = f"/api/p2p/v1/jobs/{job}/frames"
        return await self._ask(AnyJson, path, {"frames": frames}, limit_s=_SUBMIT_LIMIT_S)

    async def bin_job(self, job: str) -> None:
        """Delete a job. For some days it can be restored."""
        await self._write(f"/api/p2p/v1/jobs/{job}/bin")

    async def restore_job(self, job: str) -> None:
        """Restore a deleted job."""
        await self._delete(f"/api/p2p/v1/jobs/{job}/bin")

    async def delete_job(self, job: str, *, lose_results: bool = False) -> None:
        """Delete a job permanently; it disappears a little later.

        If it has undelivered results, it stays until they are delivered. `lose_results`: delete
        them, too.
        """
        await self._delete(f"/api/v3/jobs/{job}{'?lose_results=true' if lose_results else ''}")

    async def undelivered_results(self, job: str) -> list[str]:
        """Return the paths of a job's results that are not delivered yet."""
        preview = await self._read(f"/api/v3/jobs/{job}/what-would-delete-do")
        return list(preview.get("undelivered", ()))

    # Tasks

    async def job_tasks(
        self, job: str, query: Mapping[str, str | int] | None = None
    ) -> list[AnyJson]:
        """Return a job's tasks without their commands: all, or by `status`, `after`, `limit`, …"""
        return list((await self._read(f"/api/v3/jobs/{job}/tasks", query=query))["tasks"])

    async def task(self, task: str) -> AnyJson:
        """Return a task with its commands and the workers that failed it."""
        return await self._read(f"/api/v3/tasks/{task}")

    async def running(self) -> list[AnyJson]:
        """Return all running tasks; those that seem stuck come first."""
        return list((await self._read("/api/p2p/v1/running"))["tasks"])

    async def why_task(self, task: str) -> AnyJson:
        """Return the `reasons` why a task waits."""
        return await self._read(f"/api/p2p/v1/tasks/{task}/why")

    async def set_task_status(self, task: str, status: str, reason: str) -> None:
        """Request the status `queued` or `canceled`."""
        await self._write(f"/api/v3/tasks/{task}/setstatus", {"status": status, "reason": reason})

    async def try_elsewhere(self, task: str) -> None:
        """Take a running task from its worker and give it to another one."""
        await self._write(f"/api/p2p/v1/tasks/{task}/elsewhere")

    async def task_attempts(self, task: str) -> list[AnyJson]:
        """Return all attempts at a task, oldest first."""
        return list((await self._read(f"/api/p2p/v1/tasks/{task}/attempts"))["attempts"])

    async def attempt_log(self, task: str, attempt: str) -> str:
        """Return an attempt's part of the task's log; empty if there is none."""
        path = f"/api/p2p/v1/tasks/{task}/attempts/{attempt}/log"
        answer = (await self._node.call("GET", path)).must_be(200, 204)
        return answer.body.decode("utf-8", "replace")

    async def task_log_tail(self, task: str) -> str:
        """Return the last lines of a task's log, about 2 kB; empty if there is no log."""
        answer = await self._node.call("GET", f"/api/v3/tasks/{task}/logtail")
        return answer.must_be(200, 204).body.decode("utf-8", "replace")

    async def task_log(self, task: str) -> TaskLog | None:
        """Return the address of a task's whole log; None if there is none."""
        answer = (await self._node.call("GET", f"/api/v3/tasks/{task}/log")).must_be(200, 204)
        return None if answer.status == 204 else answer.read_as(TaskLog)

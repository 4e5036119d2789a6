"""The methods of `FarmClient` for job types, jobs and tasks."""

from collections.abc import AsyncGenerator, Mapping, Sequence
from typing import Any

from flamenco_p2p import routes
from flamenco_p2p.client.answers import Job, TaskLog
from flamenco_p2p.client.base_client import AnyJson, BaseClient


class JobMethods(BaseClient):
    # Job types

    async def job_types(self) -> list[AnyJson]:
        """Return all job types, sorted by name."""
        return list((await self._json(routes.GET_JOB_TYPES))["job_types"])

    async def script_digests(self) -> dict[str, str]:
        """Return the digest of each job type's script, by the type's name."""
        states = await self.call(routes.FETCH_JOB_TYPE_STATES)
        return {one.name: one.digest for one in states.job_types}

    async def job_type(self, name: str) -> AnyJson:
        return await self._json(routes.GET_JOB_TYPE, name)

    # Jobs

    async def submit_job(
        self, job: bytes | Mapping[str, Any], *, idempotency_key: str | None = None
    ) -> Job:
        """Submit a job. Calls with the same key, a UUID, create only one job."""
        reply = await self.send(routes.SUBMIT_JOB, body=job, key=idempotency_key)
        return reply.answer.read_as(Job)

    async def jobs(self, query: Mapping[str, str | int] | None = None) -> list[AnyJson]:
        """Return jobs, oldest first: all, or those that match `status`, `search`, `limit`, …"""
        jobs = list((await self._json(routes.FETCH_JOBS, query=query))["jobs"])
        if not query:  # the plain list is in the order of the ids, which submitters may choose
            # Times differ in their number of digits, and "Z" would come after any digit.
            jobs.sort(key=lambda job: job.get("created", "").removesuffix("Z"))
        return jobs

    async def job_counts(self) -> AnyJson:
        """Return the number of jobs in each status."""
        return dict((await self._json(routes.FETCH_JOB_COUNTS))["jobs"])

    async def job(self, job: str) -> Job:
        return (await self.send(routes.FETCH_JOB, job)).answer.read_as(Job)

    async def job_now(self, job: str) -> AnyJson:
        """Return all fields of a job, with the changes that any node has confirmed."""
        return await self._json(routes.FETCH_JOB, job, fresh=True)

    async def job_details(self, job: str) -> AnyJson:
        """Return a job with its tasks by status, its workers and its estimated end."""
        return await self._json(routes.FETCH_JOB_DETAILS, job)

    async def job_outlook(self, job: str, priority: int) -> AnyJson:
        """Return when a job would be done with a priority, and which other jobs later."""
        return await self._json(routes.FETCH_PRIORITY_OUTLOOK, job, query={"priority": priority})

    async def why_job(self, job: str) -> AnyJson:
        """Return the `reasons` why a job waits."""
        return await self._json(routes.EXPLAIN_WAITING_JOB, job)

    async def job_errors(self, job: str) -> AnyJson:
        return await self._json(routes.FETCH_JOB_ERRORS, job)

    async def doubtful_frames(self, job: str) -> list[AnyJson]:
        """Return the frames of a job that look wrong: each with `frame` and `fault`."""
        return list((await self._json(routes.FETCH_DOUBTFUL_FRAMES, job))["frames"])

    async def machine_time(self, job: str) -> AnyJson:
        """Return how long machines worked on a job, and on the last job with the same file."""
        return await self._json(routes.FETCH_MACHINE_TIME, job)

    async def said_in_logs(self, job: str, text: str) -> AsyncGenerator[AnyJson]:
        """Yield the tasks of a job whose logs contain a text; upper and lower case are the same."""
        async for page in self.pages(routes.SEARCH_JOB_LOGS, job, query={"text": text}):
            for task in page.json["tasks"]:
                yield task

    async def set_job_status(self, job: str, status: str, reason: str) -> None:
        """Request the status `cancel-requested`, `pause-requested` or `requeueing`."""
        await self.send(routes.SET_JOB_STATUS, job, body={"status": status, "reason": reason})

    async def set_job_priority(self, job: str, priority: int) -> None:
        """Set a job's priority, 0 to 100. Jobs with a higher one come first."""
        await self.send(routes.SET_JOB_PRIORITY, job, body={"priority": priority})

    async def edit_job(self, job: str, **values: object) -> None:
        """Change some properties of a job; see `JobEdit` in the API reference."""
        await self.send(routes.EDIT_JOB, job, body=values)

    async def allow_cpu(self, job: str) -> None:
        """Let machines without a suitable graphics card render a job with their processor."""
        await self.send(routes.ALLOW_CPU, job)

    async def repair_job(self, job: str, kind: str) -> None:
        """Apply a repair that the job offers: fix the cause, and render what is missing."""
        await self.send(routes.REPAIR_JOB, job, body={"kind": kind})

    async def dismiss_failure(self, job: str) -> None:
        await self.send(routes.DISMISS_FAILURE, job)

    async def set_job_overrides(self, job: str, overrides: AnyJson) -> None:
        """Render what is left of a job with these overrides instead of its earlier ones."""
        await self.send(routes.SET_OVERRIDES, job, body={"overrides": overrides})

    async def set_job_conditions(self, job: str, conditions: AnyJson) -> None:
        """Change a job's `after`, `not_before`, `max_machines` or `limits`."""
        await self.send(routes.SET_CONDITIONS, job, body=conditions)

    async def continue_job(self, job: str) -> None:
        """Stop waiting for the jobs that block this one; if none does, for anything."""
        await self.send(routes.CONTINUE_ANYWAY, job)

    async def set_job_tag(self, job: str, tag: str | None) -> None:
        """Give a job only to workers with the tag of this id; None: to all workers."""
        await self.send(routes.SET_JOB_TAG, job, body={} if tag is None else {"id": tag})

    async def job_blocklist(self, job: str) -> list[AnyJson]:
        """Return the workers that get no more tasks of a job, and of which type."""
        return (await self.send(routes.FETCH_JOB_BLOCKLIST, job)).answer.read_as(list[AnyJson])

    async def clear_job_blocklist(self, job: str, entries: Sequence[AnyJson]) -> None:
        await self.send(routes.REMOVE_JOB_BLOCKLIST, job, body=entries)

    async def ask_for_frames(self, job: str, frames: str) -> AnyJson:
        """Re-render or add frames of a job; return the ids of `requeued` and `added` tasks."""
        return await self._json(routes.RERENDER_FRAMES, job, body={"frames": frames})

    async def bin_job(self, job: str) -> None:
        """Delete a job. For some days it can be restored."""
        await self.send(routes.SOFT_DELETE_JOB, job)

    async def restore_job(self, job: str) -> None:
        await self.send(routes.RESTORE_JOB, job)

    async def delete_job(self, job: str, *, lose_results: bool = False) -> None:
        """Delete a job permanently, a little later: after its delivery, unless `lose_results`."""
        await self.send(routes.DELETE_JOB, job, query={"lose_results": lose_results})

    async def undelivered_results(self, job: str) -> list[str]:
        """Return the paths of a job's results that are not delivered yet."""
        return (await self.call(routes.PREVIEW_DELETION, job)).undelivered

    # Tasks

    async def job_tasks(
        self, job: str, query: Mapping[str, str | int] | None = None
    ) -> list[AnyJson]:
        """Return a job's tasks without their commands: all, or by `status`, `after`, `limit`, …"""
        return list((await self._json(routes.FETCH_JOB_TASKS, job, query=query))["tasks"])

    async def task(self, task: str) -> AnyJson:
        """Return a task with its commands and the workers that failed it."""
        return await self._json(routes.FETCH_TASK, task)

    async def running(self) -> list[AnyJson]:
        """Return all running tasks; those that seem stuck come first."""
        return list((await self._json(routes.FETCH_RUNNING))["tasks"])

    async def why_task(self, task: str) -> AnyJson:
        """Return the `reasons` why a task waits."""
        return await self._json(routes.EXPLAIN_WAITING_TASK, task)

    async def set_task_status(self, task: str, status: str, reason: str) -> None:
        """Request the status `queued` or `canceled`."""
        await self.send(routes.SET_TASK_STATUS, task, body={"status": status, "reason": reason})

    async def try_elsewhere(self, task: str) -> None:
        """Take a running task from its worker and give it to another one."""
        await self.send(routes.TRY_TASK_ELSEWHERE, task)

    async def task_attempts(self, task: str) -> list[AnyJson]:
        """Return all attempts at a task, oldest first."""
        return list((await self._json(routes.FETCH_TASK_ATTEMPTS, task))["attempts"])

    async def attempt_log(self, task: str, attempt: str) -> str:
        """Return an attempt's part of the task's log; empty if there is none."""
        return await self.call(routes.FETCH_ATTEMPT_LOG, task, attempt) or ""

    async def task_log_tail(self, task: str) -> str:
        """Return the last lines of a task's log, about 2 kB; empty if there is no log."""
        return await self.call(routes.FETCH_TASK_LOG_TAIL, task) or ""

    async def task_log(self, task: str) -> TaskLog | None:
        """Return the address of a task's whole log; None if there is none."""
        answer = (await self.send(routes.FETCH_TASK_LOG_INFO, task)).answer
        return None if answer.status == 204 else answer.read_as(TaskLog)

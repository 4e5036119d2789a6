"""The manager's own lines in task logs: which worker got a task, and how its status changed.

The first line of each attempt names it, so that files/artifacts/task_logs finds its part.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from flamenco_p2p import clock
from flamenco_p2p.farm.events import TaskChanged, TaskLeaseChanged
from flamenco_p2p.farm.ids import AttemptId, JobId
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.files.artifacts.task_logs import attempt_marker
from flamenco_p2p.manager.context import ManagerContext, ManagerPart


class TaskLogNotes(ManagerPart):
    """Writes these lines while `is_managing`."""

    def __init__(self, context: ManagerContext) -> None:
        super().__init__(context)
        self._left_out: list[JobId] = []

    @contextmanager
    def leaving_out(self, job: JobId) -> Iterator[None]:
        """Write no lines about a job meanwhile: its tasks have ended long ago, in another farm."""
        self._left_out.append(job)
        try:
            yield
        finally:
            self._left_out.remove(job)

    def on_event(self, event: TaskLeaseChanged | TaskChanged) -> None:
        """Write a line if the event belongs into a task's log."""
        if not self.is_managing:
            return  # only the manager writes logs
        match event:
            case TaskLeaseChanged(worker=worker_id, task=task, attempt=attempt) if attempt:
                worker = self._live_state.workers.get(worker_id)
                name = worker.name if worker is not None else "?"
                self._logs.append_buffered(task, assignment_note(name, attempt))
            case TaskChanged(key=key) if key.job in self._left_out:
                pass
            case TaskChanged(key=key, status=status, previous=before) if (
                before is not None and status is not TaskStatus.ACTIVE and status is not before
            ):
                self._logs.append_buffered(key, f"{_timestamp()} {before} → {status}")
            case _:
                pass


def assignment_note(worker_name: str, attempt: AttemptId) -> str:
    """Return the first line of an attempt."""
    return f"{_timestamp()} assigned to worker {worker_name} {attempt_marker(attempt)}"


def _timestamp() -> str:
    return clock.local_now().isoformat(timespec="seconds")

"""The tasks that workers are running, in the API."""

from __future__ import annotations

from msgspec import Struct


class RunningTask(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A task that a worker is running.

    `ran_s`: seconds since it started. `silent_s`: seconds since it last reported anything.
    `usual_s`: how long a step usually takes in this job, if known. `stuck`: why somebody should
    look at the task, in a sentence.
    """

    task_id: str
    job_id: str
    name: str
    job_name: str
    worker_id: str
    worker_name: str
    ran_s: float
    silent_s: float
    usual_s: float = 0
    stuck: str = ""


class RunningTasks(Struct, frozen=True, kw_only=True):
    """All running tasks: those that seem stuck come first, then those that have run longest."""

    tasks: list[RunningTask]

"""Routes that move jobs and workers between Flamenco's manager and a farm."""

from __future__ import annotations

from flamenco_p2p.features.lock.records import Role
from flamenco_p2p.features.migration import wire
from flamenco_p2p.wire.route import Route, Routing

# fmt: off
FIND_KNOWN_IDS = Route[wire.IdList, wire.IdList](
    "POST", "/api/p2p/v1/imports/known", "features.migration.handlers.find_known_ids",
    "Find out which of these jobs, workers and tags the farm has, or has deleted.",
    Role.EVERYTHING, Routing.MANAGER_READ, read_only=True, body_name="list of ids")
IMPORT_WORKER = Route[wire.MovedWorker, None](
    "POST", "/api/p2p/v1/imports/workers", "features.migration.handlers.import_worker",
    "Keep tags and a sleep schedule for the next worker with this name.",
    Role.EVERYTHING, Routing.MANAGER_WRITE, body_name="imported worker")
IMPORT_JOB = Route[wire.JobImportStep, None](
    "POST", "/api/p2p/v1/imports/jobs/{job_id}", "features.migration.handlers.import_job",
    "Add a job with its tasks and their states, in steps; an existing job stays as it is.",
    Role.EVERYTHING, Routing.MANAGER_WRITE, limit_s=120, body_name="imported job")
EXPORT_TASKS = Route[None, wire.MovedTasks](
    "GET", "/api/p2p/v1/exports/jobs/{job_id}/tasks", "features.migration.handlers.export_tasks",
    "Get a page of a job's tasks with their commands and dependencies.",
    Role.EVERYTHING, Routing.MANAGER_READ,
    query={"after": "The number of the last task of the previous page."})

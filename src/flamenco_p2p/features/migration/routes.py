"""Operations that move jobs and workers between Flamenco's manager and a farm."""

from __future__ import annotations

from typing import Final

from flamenco_p2p.api.operations.definition import Operation, RoutingPolicy
from flamenco_p2p.features.lock.records import Role
from flamenco_p2p.features.migration.wire import IdList, JobImportStep, MovedTasks, MovedWorker

# fmt: off
MIGRATION: Final[tuple[Operation, ...]] = (
    Operation("features.migration.handlers.find_known_ids", "POST", "/api/p2p/v1/imports/known",
              "Find out which of these jobs, workers and tags the farm has, or has deleted.",
              {200: IdList}, body=IdList, routing=RoutingPolicy.MANAGER_READ, read_only=True,
              role=Role.EVERYTHING),
    Operation("features.migration.handlers.import_worker", "POST", "/api/p2p/v1/imports/workers",
              "Keep tags and a sleep schedule for the next worker with this name.",
              {204: None}, body=MovedWorker, routing=RoutingPolicy.MANAGER_WRITE,
              role=Role.EVERYTHING),
    Operation("features.migration.handlers.import_job", "POST", "/api/p2p/v1/imports/jobs/{job_id}",
              "Add a job with its tasks and their states, in steps; an existing job stays as it "
              "is.",
              {204: None}, body=JobImportStep, routing=RoutingPolicy.MANAGER_WRITE,
              role=Role.EVERYTHING),
    Operation("features.migration.handlers.export_tasks", "GET",
              "/api/p2p/v1/exports/jobs/{job_id}/tasks",
              "Get a page of a job's tasks with their commands and dependencies.",
              {200: MovedTasks}, routing=RoutingPolicy.MANAGER_READ,
              query={"after": "The number of the last task of the previous page."},
              role=Role.EVERYTHING),
)
# fmt: on

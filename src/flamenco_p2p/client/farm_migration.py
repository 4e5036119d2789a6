"""The methods of `FarmClient` for `import` and `export`."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from flamenco_p2p.client.base_client import AnyJson, BaseClient
from flamenco_p2p.client.connection import as_json
from flamenco_p2p.features.migration.wire import (
    MAX_IDS_AT_ONCE,
    IdList,
    JobImportStep,
    MovedTask,
    MovedTasks,
    MovedWorker,
)

_STEP_LIMIT_S: Final = 120.0


class MigrationMethods(BaseClient):
    """Moves jobs, workers and tags between Flamenco's manager and a farm."""

    async def known_ids(self, ids: Sequence[str]) -> set[str]:
        """Return those ids of jobs, workers and tags that the farm has, or has deleted."""
        known: set[str] = set()
        for start in range(0, len(ids), MAX_IDS_AT_ONCE):
            body = {"ids": ids[start : start + MAX_IDS_AT_ONCE]}
            known.update((await self._ask(IdList, "/api/p2p/v1/imports/known", body)).ids)
        return known

    async def import_tag(self, tag: str, name: str, description: str) -> None:
        """Create a worker tag with this id."""
        body = as_json({"id": tag, "name": name, "description": description})
        (await self._node.call("POST", "/api/v3/worker-mgt/tags", body=body)).must_be(200)

    async def import_worker(self, worker: MovedWorker) -> None:
        """Keep tags and a sleep schedule for the next worker with this name."""
        await self._write("/api/p2p/v1/imports/workers", worker)

    async def import_job(self, job: str, step: JobImportStep) -> None:
        """Carry out a step of importing a job."""
        await self._write(f"/api/p2p/v1/imports/jobs/{job}", step, limit_s=_STEP_LIMIT_S)

    async def whole_tasks(self, job: str) -> list[MovedTask]:
        """Return all tasks of a job with their commands and dependencies."""
        tasks: list[MovedTask] = []
        while True:
            path = f"/api/p2p/v1/exports/jobs/{job}/tasks?after={tasks[-1].number if tasks else 0}"
            page = (await self._node.call("GET", path)).must_be(200).read_as(MovedTasks).tasks
            if not page:
                return tasks
            tasks += page

    async def configuration_file(self) -> AnyJson:
        """Return the farm's settings as Flamenco's configuration file has them, without secrets."""
        return await self._read("/api/v3/configuration/file")

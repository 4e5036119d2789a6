"""The methods of `FarmClient` for `import` and `export`."""

from collections.abc import Sequence
from itertools import batched

from flamenco_p2p import routes
from flamenco_p2p.client.base_client import AnyJson, BaseClient
from flamenco_p2p.wire import migration as wire


class MigrationMethods(BaseClient):
    async def known_ids(self, ids: Sequence[str]) -> set[str]:
        """Return those ids of jobs, workers and tags that the farm has, or has deleted."""
        known: set[str] = set()
        for some in batched(ids, wire.MAX_IDS_AT_ONCE):
            page = wire.IdList(ids=list(some))
            known.update((await self.call(routes.FIND_KNOWN_IDS, body=page)).ids)
        return known

    async def import_tag(self, tag: str, name: str, description: str) -> None:
        """Create a worker tag with this id."""
        body = {"id": tag, "name": name, "description": description}
        await self.send(routes.CREATE_TAG, body=body)

    async def import_worker(self, worker: wire.MovedWorker) -> None:
        """Keep tags and a sleep schedule for the next worker with this name."""
        await self.send(routes.IMPORT_WORKER, body=worker)

    async def import_job(self, job: str, step: wire.JobImportStep) -> None:
        await self.send(routes.IMPORT_JOB, job, body=step)

    async def whole_tasks(self, job: str) -> list[wire.MovedTask]:
        """Return all tasks of a job with their commands and dependencies."""
        tasks: list[wire.MovedTask] = []
        query = {"after": 0}
        while page := (await self.call(routes.EXPORT_TASKS, job, query=query)).tasks:
            tasks += page
            query["after"] = page[-1].number
        return tasks

    async def configuration_file(self) -> AnyJson:
        """Return the farm's settings as Flamenco's configuration file has them, without secrets."""
        return await self._json(routes.GET_CONFIGURATION_FILE)

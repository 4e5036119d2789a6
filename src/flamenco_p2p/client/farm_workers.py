"""The methods of `FarmClient` for workers and their tags."""

from collections.abc import Iterable, Mapping
from typing import Any

from flamenco_p2p import routes
from flamenco_p2p.client.base_client import AnyJson, BaseClient


class WorkerMethods(BaseClient):
    # Workers

    async def workers(self, query: Mapping[str, str | int] | None = None) -> list[AnyJson]:
        """Return workers: all, or those that match `status`, `tag`, `search`, `limit`, …"""
        return list((await self._json(routes.FETCH_WORKERS, query=query))["workers"])

    async def worker(self, worker: str) -> AnyJson:
        return await self._json(routes.FETCH_WORKER, worker)

    async def request_worker_status(self, worker: str, status: str, *, lazy: bool) -> None:
        """Request another status for a worker. `lazy`: the worker finishes its task first."""
        body = {"status": status, "is_lazy": lazy}
        await self.send(routes.REQUEST_WORKER_STATUS_CHANGE, worker, body=body)

    async def machine_use(self, node: str) -> AnyJson:
        """Return when a node's machine renders for others."""
        return await self._json(routes.FETCH_USE, node)

    async def change_machine_use(self, node: str, values: Mapping[str, Any]) -> AnyJson:
        """Change when a node's machine renders for others; return all values."""
        return await self._json(routes.CHANGE_USE, node, body=dict(values))

    async def delete_worker(self, worker: str) -> None:
        """Delete a worker and requeue its tasks."""
        await self.send(routes.DELETE_WORKER, worker)

    async def set_worker_tags(self, worker: str, tags: Iterable[str]) -> None:
        """Replace a worker's tags by those with these ids."""
        await self.send(routes.SET_WORKER_TAGS, worker, body={"tag_ids": list(tags)})

    async def set_sleep_schedule(self, worker: str, schedule: AnyJson) -> None:
        """Set a worker's sleep schedule, in the form that `worker` returns as `sleep_schedule`."""
        await self.send(routes.SET_SLEEP_SCHEDULE, worker, body=schedule)

    async def preview_sleep_schedule(self, schedule: AnyJson) -> AnyJson:
        """Return what a sleep schedule means in `words`, and its effect `now`."""
        return await self._json(routes.PREVIEW_SLEEP_SCHEDULE, body=schedule)

    # Tags

    async def tags(self) -> list[AnyJson]:
        """Return all worker tags, sorted by name."""
        tags = (await self._json(routes.FETCH_TAGS))["tags"]
        return sorted(tags, key=lambda tag: tag["name"])

    async def create_tag(self, name: str, description: str) -> AnyJson:
        return await self._json(routes.CREATE_TAG, body={"name": name, "description": description})

    async def update_tag(self, tag: str, name: str, description: str | None) -> None:
        """Rename a tag. Without a description it keeps its present one."""
        body = {"name": name} | ({} if description is None else {"description": description})
        await self.send(routes.UPDATE_TAG, tag, body=body)

    async def delete_tag(self, tag: str) -> None:
        """Delete a tag. Its jobs still go only to workers that had it."""
        await self.send(routes.DELETE_TAG, tag)

"""The methods of `FarmClient` for workers and their tags."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from flamenco_p2p.client.base_client import AnyJson, BaseClient
from flamenco_p2p.client.connection import as_json


class WorkerMethods(BaseClient):
    """Shows and controls workers and their tags."""

    # Workers

    async def workers(self, query: Mapping[str, str | int] | None = None) -> list[AnyJson]:
        """Return workers: all, or those that match `status`, `tag`, `search`, `limit`, …"""
        return list((await self._read("/api/v3/worker-mgt/workers", query=query))["workers"])

    async def worker(self, worker: str) -> AnyJson:
        """Return a worker with its task and tags."""
        return await self._read(f"/api/v3/worker-mgt/workers/{worker}")

    async def request_worker_status(self, worker: str, status: str, *, lazy: bool) -> None:
        """Request another status for a worker. `lazy`: the worker finishes its task first."""
        body = {"status": status, "is_lazy": lazy}
        await self._write(f"/api/v3/worker-mgt/workers/{worker}/setstatus", body)

    async def machine_use(self, node: str) -> AnyJson:
        """Return when a node's machine renders for others."""
        return await self._read(f"/api/p2p/v1/nodes/{node}/use")

    async def change_machine_use(self, node: str, values: Mapping[str, Any]) -> AnyJson:
        """Change when a node's machine renders for others; return all values."""
        answer = await self._node.call(
            "PUT", f"/api/p2p/v1/nodes/{node}/use", body=as_json(dict(values))
        )
        return answer.must_be(200).read_as(dict[str, Any])

    async def delete_worker(self, worker: str) -> None:
        """Delete a worker and requeue its tasks."""
        await self._delete(f"/api/v3/worker-mgt/workers/{worker}")

    async def set_worker_tags(self, worker: str, tags: Iterable[str]) -> None:
        """Replace a worker's tags by those with these ids."""
        body = {"tag_ids": list(tags)}
        await self._write(f"/api/v3/worker-mgt/workers/{worker}/settags", body)

    async def set_sleep_schedule(self, worker: str, schedule: AnyJson) -> None:
        """Set a worker's sleep schedule, in the form that `worker` returns as `sleep_schedule`."""
        await self._write(f"/api/v3/worker-mgt/workers/{worker}/sleep-schedule", schedule)

    async def preview_sleep_schedule(self, schedule: AnyJson) -> AnyJson:
        """Return what a sleep schedule means in `words`, and its effect `now`."""
        return await self._ask(AnyJson, "/api/p2p/v1/sleep-schedules/preview", schedule)

    # Tags

    async def tags(self) -> list[AnyJson]:
        """Return all worker tags, sorted by name."""
        tags = (await self._read("/api/v3/worker-mgt/tags"))["tags"]
        return sorted(tags, key=lambda tag: tag["name"])

    async def create_tag(self, name: str, description: str) -> AnyJson:
        """Create a worker tag."""
        body = {"name": name, "description": description}
        return await self._ask(AnyJson, "/api/v3/worker-mgt/tags", body)

    async def update_tag(self, tag: str, name: str, description: str | None) -> None:
        """Rename a tag. Without a description it keeps its present one."""
        body = {"name": name} | ({} if description is None else {"description": description})
        await self._write(f"/api/v3/worker-mgt/tag/{tag}", body, "PUT")

    async def delete_tag(self, tag: str) -> None:
        """Delete a tag. Its jobs still go only to workers that had it."""
        await self._delete(f"/api/v3/worker-mgt/tag/{tag}")

"""The methods of `FarmClient` for hooks."""

from collections.abc import Mapping
from typing import Any

from flamenco_p2p import routes
from flamenco_p2p.client.base_client import AnyJson, BaseClient


class HookMethods(BaseClient):
    async def hooks(self) -> list[AnyJson]:
        """Return all hooks, with the number of their `waiting` events and their `trouble`."""
        return list((await self._json(routes.FETCH_HOOKS))["hooks"])

    async def save_hook(self, name: str, hook: Mapping[str, Any]) -> None:
        """Add or replace a hook: `address`, and optionally `events`, `headers`, `node`, …"""
        await self.send(routes.SAVE_HOOK, name, body=dict(hook))

    async def delete_hook(self, name: str) -> None:
        await self.send(routes.DELETE_HOOK, name)

    async def skip_hook_events(self, name: str) -> None:
        """Leave out the events at which a hook fails."""
        await self.send(routes.SKIP_HOOK_EVENTS, name)

    async def report_hook_progress(self, name: str, report: object) -> None:
        """Store how far a hook has come; for the node that runs it."""
        await self.send(routes.REPORT_HOOK_PROGRESS, name, body=report)

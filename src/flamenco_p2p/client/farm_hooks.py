"""The methods of `FarmClient` for hooks."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any
from urllib.parse import quote

from flamenco_p2p.client.base_client import AnyJson, BaseClient


class HookMethods(BaseClient):
    """Shows and changes hooks."""

    async def hooks(self) -> list[AnyJson]:
        """Return all hooks, with the number of their `waiting` events and their `trouble`."""
        return list((await self._read("/api/p2p/v1/hooks"))["hooks"])

    async def save_hook(self, name: str, hook: Mapping[str, Any]) -> None:
        """Add or replace a hook: `address`, and optionally `events`, `headers`, `node`, …"""
        await self._write(_path(name), dict(hook), "PUT")

    async def delete_hook(self, name: str) -> None:
        """Delete a hook with its waiting events."""
        await self._delete(_path(name))

    async def skip_hook_events(self, name: str) -> None:
        """Leave out the events at which a hook fails."""
        await self._write(f"{_path(name)}/skip")

    async def report_hook_progress(self, name: str, report: object) -> None:
        """Store how far a hook has come; for the node that runs it."""
        await self._write(f"{_path(name)}/progress", report, "PUT")


def _path(name: str) -> str:
    return f"/api/p2p/v1/hooks/{quote(name, safe='')}"

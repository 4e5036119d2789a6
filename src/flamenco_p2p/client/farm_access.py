"""Requests about a locked farm."""

from __future__ import annotations

from collections.abc import Sequence
from urllib.parse import quote

from flamenco_p2p.client.base_client import AnyJson, BaseClient
from flamenco_p2p.features.lock.wire import ACCESS_PATH, JOIN_PATH

_JOIN_LIMIT_S = 90.0


class AccessMethods(BaseClient):
    """The part of `FarmClient` that decides who may use the farm."""

    async def access(self) -> AnyJson:
        """Return whether the farm is `locked`; its `machines`, `links` and waiting `requests`."""
        return await self._read(ACCESS_PATH)

    async def lock(self, machines: Sequence[str] | None = None) -> AnyJson:
        """Lock the farm, unless it has others than these machines; the answer may have a `link`."""
        return await self._ask(AnyJson, f"{ACCESS_PATH}/lock", {"machines": machines})

    async def unlock(self) -> None:
        """Unlock the farm; its links end."""
        await self._write(f"{ACCESS_PATH}/unlock", {})

    async def admit(self, request: str) -> None:
        """Let in a machine or worker that asks to join, by the id of its request."""
        await self._write(f"{ACCESS_PATH}/requests/{quote(request)}", {})

    async def decline(self, request: str) -> None:
        """Decline a request to join."""
        await self._delete(f"{ACCESS_PATH}/requests/{quote(request)}")

    async def remove_machine(self, key: str) -> None:
        """Remove an admitted machine for good, by its id in `access`."""
        await self._delete(f"{ACCESS_PATH}/machines/{quote(key)}")

    async def create_code(self, *, outside: bool = False) -> AnyJson:
        """Return a `code` with which one machine can join."""
        return await self._ask(AnyJson, f"{ACCESS_PATH}/codes", {"outside": outside})

    async def join(self, code: str, address: str = "") -> str:
        """Let the node, which must be on this machine, join a locked farm; return its name."""
        body = {"code": code, "address": address}
        return str((await self._ask(AnyJson, JOIN_PATH, body, limit_s=_JOIN_LIMIT_S))["name"])

    async def add_link(self, name: str, role: str = "look") -> AnyJson:
        """Make a link with the role look, submit or everything; return its `id` and `url`."""
        return await self._ask(AnyJson, f"{ACCESS_PATH}/links", {"name": name, "role": role})

    async def revoke_link(self, link: str) -> None:
        """Revoke a link by its id."""
        await self._delete(f"{ACCESS_PATH}/links/{quote(link)}")

"""Requests about a locked farm."""

from collections.abc import Sequence

from flamenco_p2p import routes
from flamenco_p2p.client.base_client import AnyJson, BaseClient
from flamenco_p2p.wire.lock import Joining


class AccessMethods(BaseClient):
    async def access(self) -> AnyJson:
        """Return whether the farm is `locked`; its `machines`, `links` and waiting `requests`."""
        return await self._json(routes.FETCH_ACCESS)

    async def lock(self, machines: Sequence[str] | None = None) -> AnyJson:
        """Lock the farm, unless it has others than these machines; the answer may have a `link`."""
        return await self._json(routes.LOCK_FARM, body={"machines": machines})

    async def unlock(self) -> None:
        """Unlock the farm; its links end."""
        await self.send(routes.UNLOCK_FARM)

    async def admit(self, request: str) -> None:
        """Let in a machine or worker that asks to join, by the id of its request."""
        await self.send(routes.ADMIT_APPLICANT, request)

    async def decline(self, request: str) -> None:
        await self.send(routes.DECLINE_APPLICANT, request)

    async def remove_machine(self, key: str) -> None:
        """Remove an admitted machine for good, by its id in `access`."""
        await self.send(routes.REMOVE_MACHINE, key)

    async def create_code(self, *, outside: bool = False) -> AnyJson:
        """Return a `code` with which one machine can join."""
        return await self._json(routes.CREATE_CODE, body={"outside": outside})

    async def join(self, code: str, address: str = "") -> str:
        """Let the node, which must be on this machine, join a locked farm; return its name."""
        joined = await self.call(routes.JOIN_FARM, body=Joining(code=code, address=address))
        return joined.name

    async def add_link(self, name: str, role: str = "look") -> AnyJson:
        """Make a link with the role look, submit or everything; return its `id` and `url`."""
        return await self._json(routes.ADD_LINK, body={"name": name, "role": role})

    async def revoke_link(self, link: str) -> None:
        await self.send(routes.REVOKE_LINK, link)

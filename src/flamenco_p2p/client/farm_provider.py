"""The methods of `FarmClient` for machines on demand."""

from collections.abc import Mapping
from typing import Any

from flamenco_p2p import routes
from flamenco_p2p.client.base_client import AnyJson, BaseClient
from flamenco_p2p.wire.provider import FailedCall, MachineRequest, RequestClaim


class ProviderMethods(BaseClient):
    async def provider(self) -> AnyJson:
        """Return how many machines the queue could use, and what was requested."""
        return await self._json(routes.FETCH_PROVIDER)

    async def set_provider(self, provider: Mapping[str, Any]) -> None:
        """Set the `address` that is asked for machines, and the `node` that calls it."""
        await self.send(routes.SET_PROVIDER, body=dict(provider))

    async def delete_provider(self) -> None:
        await self.send(routes.DELETE_PROVIDER)

    async def resume_provider(self) -> None:
        """Go on after failed requests, and forget silent temporary machines."""
        await self.send(routes.RESUME_PROVIDER)

    async def claim_machine_request(self, node: str) -> MachineRequest | None:
        """Return the request that is due, once; for the node that calls the provider."""
        return await self.call(routes.CLAIM_MACHINE_REQUEST, body=RequestClaim(node=node))

    async def report_failed_call(self, request: str, call: FailedCall) -> None:
        """Store why a request has failed; for the node that calls the provider."""
        await self.send(routes.REPORT_FAILED_CALL, request, body=call)

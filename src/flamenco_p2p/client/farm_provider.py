"""The methods of `FarmClient` for machines on demand."""

from __future__ import annotations

from collections.abc import Mapping
from http import HTTPStatus
from typing import Any, Final

from flamenco_p2p.client.base_client import AnyJson, BaseClient
from flamenco_p2p.client.connection import as_json
from flamenco_p2p.features.provider.wire import FailedCall, MachineRequest

_PATH: Final = "/api/p2p/v1/provider"


class ProviderMethods(BaseClient):
    """Shows and sets the provider of machines."""

    async def provider(self) -> AnyJson:
        """Return how many machines the queue could use, and what was requested."""
        return await self._read(_PATH)

    async def set_provider(self, provider: Mapping[str, Any]) -> None:
        """Set the `address` that is asked for machines, and the `node` that calls it."""
        await self._write(_PATH, dict(provider), "PUT")

    async def delete_provider(self) -> None:
        """Ask for no more machines."""
        await self._delete(_PATH)

    async def resume_provider(self) -> None:
        """Go on after failed requests, and forget silent temporary machines."""
        await self._write(f"{_PATH}/resume")

    async def claim_machine_request(self, node: str) -> MachineRequest | None:
        """Return the request that is due, once; for the node that calls the provider."""
        answer = await self._node.call("POST", f"{_PATH}/requests", body=as_json({"node": node}))
        if answer.status == HTTPStatus.NO_CONTENT:
            return None
        return answer.must_be(200).read_as(MachineRequest)

    async def report_failed_call(self, request: str, call: FailedCall) -> None:
        """Store why a request has failed; for the node that calls the provider."""
        await self._write(f"{_PATH}/requests/{request}/failure", call, "PUT")

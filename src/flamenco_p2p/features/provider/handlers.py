"""Handlers for machines on demand."""

from functools import partial

from aiohttp import web
from msgspec.structs import replace

from flamenco_p2p.api.access import failure_for
from flamenco_p2p.api.request_context import Farm
from flamenco_p2p.farm.hooks import Hook
from flamenco_p2p.farm.ids import RequestId
from flamenco_p2p.wire import provider as wire


async def fetch_provider(request: web.Request, farm: Farm) -> wire.ProviderStatus:
    status, shown = await farm.manager.provider.status(), partial(failure_for, request)
    return replace(
        status, summary=shown(status.summary), trouble=shown(status.trouble),
        requests=[replace(one, outcome=shown(one.outcome)) for one in status.requests],
    )  # fmt: skip


async def set_provider(farm: Farm, body: Hook, key: RequestId) -> None:
    await farm.manager.provider.save(body, key)


async def delete_provider(farm: Farm, key: RequestId) -> None:
    await farm.manager.provider.delete(key)


async def resume_provider(farm: Farm) -> None:
    await farm.manager.provider.resume()


async def claim_machine_request(farm: Farm, body: wire.RequestClaim) -> wire.MachineRequest | None:
    return await farm.manager.provider.claim(body.node)


async def report_failed_call(farm: Farm, name: str, body: wire.FailedCall) -> None:
    await farm.manager.provider.record_failure(name, body)

"""Handlers for machines on demand."""

from __future__ import annotations

from functools import partial

from aiohttp import web
from msgspec.structs import replace

from flamenco_p2p.api.middleware.network_access import failure_for
from flamenco_p2p.api.request_context import FARM, read_record, request_id
from flamenco_p2p.features.hooks.records import Hook
from flamenco_p2p.features.provider.wire import (
    FailedCall,
    MachineRequest,
    ProviderStatus,
    RequestClaim,
)


async def fetch_provider(request: web.Request) -> ProviderStatus:
    """GET /api/p2p/v1/provider"""
    status, shown = await request.app[FARM].manager.provider.status(), partial(failure_for, request)
    return replace(
        status, summary=shown(status.summary), trouble=shown(status.trouble),
        requests=[replace(one, outcome=shown(one.outcome)) for one in status.requests],
    )  # fmt: skip


async def set_provider(request: web.Request) -> None:
    """PUT /api/p2p/v1/provider"""
    hook = await read_record(request, Hook, "provider")
    await request.app[FARM].manager.provider.save(hook, request_id(request))


async def delete_provider(request: web.Request) -> None:
    """DELETE /api/p2p/v1/provider"""
    await request.app[FARM].manager.provider.delete(request_id(request))


async def resume_provider(request: web.Request) -> None:
    """POST /api/p2p/v1/provider/resume"""
    await request.app[FARM].manager.provider.resume()


async def claim_machine_request(request: web.Request) -> MachineRequest | None:
    """POST /api/p2p/v1/provider/requests"""
    claim = await read_record(request, RequestClaim, "claim")
    return await request.app[FARM].manager.provider.claim(claim.node)


async def report_failed_call(request: web.Request) -> None:
    """PUT /api/p2p/v1/provider/requests/{name}/failure"""
    call = await read_record(request, FailedCall, "failure")
    await request.app[FARM].manager.provider.record_failure(request.match_info["name"], call)

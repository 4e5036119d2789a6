"""Handlers for the versions of the machines, and their update."""

from __future__ import annotations

from typing import Final

from aiohttp import web

from flamenco_p2p.api.request_context import FARM, read_record, request_id
from flamenco_p2p.api.response_cache import cached_json_response
from flamenco_p2p.farm.software import FarmUpdate, UpdateRequest
from flamenco_p2p.wire.json import encode

CACHE_TTL_S: Final = 0.5


async def fetch_update(request: web.Request) -> web.Response:
    """GET /api/p2p/v1/update"""
    farm = request.app[FARM]

    async def report() -> bytes:
        return encode(await farm.software.coordinator.report())

    key = ("update", farm.manager.settings.now.update_to)
    return await cached_json_response(request, key, report, CACHE_TTL_S)


async def start_update(request: web.Request) -> FarmUpdate:
    """POST /api/p2p/v1/update"""
    wanted = await read_record(request, UpdateRequest, "update")
    coordinator = request.app[FARM].software.coordinator
    await coordinator.start(wanted.source, request_id(request))
    return await coordinator.report()


async def cancel_update(request: web.Request) -> None:
    """DELETE /api/p2p/v1/update"""
    await request.app[FARM].software.coordinator.cancel(request_id(request))

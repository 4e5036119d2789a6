"""Handlers for the machines' versions and updates, and for nodes that copy programs."""

from __future__ import annotations

from typing import Final

from aiohttp import web

from flamenco_p2p.api.peers import require_peer
from flamenco_p2p.api.request_context import FARM, read_record, request_id
from flamenco_p2p.api.streaming import cached_json_response
from flamenco_p2p.features.software.records import (
    FarmUpdate,
    MachineSoftware,
    UpdateOrder,
    UpdateRequest,
)
from flamenco_p2p.features.software.service import SoftwareService
from flamenco_p2p.wire.files.peers import PortablePrograms, Storing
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


# --- Handlers for other nodes that copy this machine's programs, or lead its update.


async def describe_software(request: web.Request) -> MachineSoftware:
    """GET /api/p2p/v1/peer/software"""
    return await _software(request).own_software()


async def list_portable_programs(request: web.Request) -> PortablePrograms:
    """GET /api/p2p/v1/peer/software/portable"""
    offered = await _software(request).offers.programs()
    return PortablePrograms([one.program for one in offered])


async def store_program(request: web.Request) -> Storing:
    """POST /api/p2p/v1/peer/software/listings/{program}"""
    return await _software(request).offers.listing(request.match_info["program"])


async def update_node(request: web.Request) -> MachineSoftware:
    """POST /api/p2p/v1/peer/software/update"""
    software = _software(request)
    software.updater.begin(await read_record(request, UpdateOrder, "order"))
    return await software.own_software()


def _software(request: web.Request) -> SoftwareService:
    require_peer(request)
    return request.app[FARM].software

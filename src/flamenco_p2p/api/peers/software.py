"""Handlers for other nodes that copy this machine's programs, or lead its update."""

from __future__ import annotations

from aiohttp import web

from flamenco_p2p.api.peers.transport import require_peer
from flamenco_p2p.api.request_context import FARM, read_record
from flamenco_p2p.farm.software import MachineSoftware, UpdateOrder
from flamenco_p2p.software.service import SoftwareService
from flamenco_p2p.wire.files.folder_listing import PortablePrograms, Storing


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

"""Handlers for the machines' versions and updates, and for nodes that copy programs."""

from __future__ import annotations

from typing import Final

from aiohttp import web

from flamenco_p2p.api.request_context import Farm, read_record, request_id
from flamenco_p2p.api.streaming import cached_json_response
from flamenco_p2p.features.software.records import (
    FarmUpdate,
    MachineSoftware,
    PortablePrograms,
    Storing,
    UpdateOrder,
    UpdateRequest,
)

CACHE_TTL_S: Final = 0.5


async def fetch_update(request: web.Request, farm: Farm) -> web.Response:
    key = ("update", farm.manager.settings.now.update_to)
    return await cached_json_response(request, key, farm.software.coordinator.report, CACHE_TTL_S)


async def start_update(request: web.Request, farm: Farm, body: UpdateRequest) -> FarmUpdate:
    coordinator = farm.software.coordinator
    await coordinator.start(body.source, request_id(request))
    return await coordinator.report()


async def cancel_update(request: web.Request, farm: Farm) -> None:
    await farm.software.coordinator.cancel(request_id(request))


# --- Handlers for other nodes that copy this machine's programs, or lead its update.


async def describe_software(farm: Farm) -> MachineSoftware:
    return await farm.software.own_software()


async def list_portable_programs(farm: Farm) -> PortablePrograms:
    offered = await farm.software.offers.programs()
    return PortablePrograms([one.program for one in offered])


async def store_program(request: web.Request, farm: Farm) -> Storing:
    return await farm.software.offers.listing(request.match_info["program"])


async def update_node(request: web.Request, farm: Farm) -> MachineSoftware:
    software = farm.software
    software.updater.begin(await read_record(request, UpdateOrder, "order"))
    return await software.own_software()

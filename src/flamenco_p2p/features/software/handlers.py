"""Handlers for the machines' versions and updates, and for nodes that copy programs."""

import asyncio
from typing import Final

from aiohttp import web

from flamenco_p2p.api.other_nodes import forward_to_node
from flamenco_p2p.api.request_context import Farm, request_id
from flamenco_p2p.api.streaming import cached_json_response
from flamenco_p2p.farm import software as records

CACHE_TTL_S: Final = 0.5


async def fetch_update(request: web.Request, farm: Farm) -> web.Response:
    if (answer := await _passed_to_newer_node(request, farm)) is not None:
        return answer
    key = ("update", farm.manager.settings.now.update_to)
    return await cached_json_response(request, key, farm.software.coordinator.report, CACHE_TTL_S)


async def start_update(
    request: web.Request, farm: Farm, body: records.UpdateRequest
) -> records.FarmUpdate | web.Response:
    if (answer := await _passed_to_newer_node(request, farm)) is not None:
        return answer
    coordinator = farm.software.coordinator
    await coordinator.start(body.source, request_id(request))
    return await coordinator.report()


async def cancel_update(request: web.Request, farm: Farm) -> web.Response | None:
    if (answer := await _passed_to_newer_node(request, farm)) is not None:
        return answer
    await farm.software.coordinator.cancel(request_id(request))
    return None


async def undo_update(request: web.Request, farm: Farm) -> records.FarmUpdate | web.Response:
    if (answer := await _passed_to_newer_node(request, farm)) is not None:
        return answer
    coordinator = farm.software.coordinator
    await coordinator.undo(request_id(request))
    return await coordinator.report()


async def _passed_to_newer_node(request: web.Request, farm: Farm) -> web.Response | None:
    """Return the answer of a node with a newer version; None if this version is the newest."""
    node = await farm.software.coordinator.newer_node()
    return None if node is None else await forward_to_node(request, node)


async def undo_node_update(farm: Farm) -> records.MachineSoftware:
    await farm.software.updater.go_back()
    return await farm.software.own_software()


async def describe_software(farm: Farm) -> records.MachineSoftware:
    return await farm.software.own_software()


async def list_portable_programs(farm: Farm) -> records.PortablePrograms:
    offered = await farm.software.offers.programs()
    return records.PortablePrograms([one.program for one in offered])


async def store_program(request: web.Request, farm: Farm) -> records.Storing:
    return await farm.software.offers.listing(request.match_info["program"])


async def update_node(farm: Farm, body: records.UpdateOrder) -> records.MachineSoftware:
    farm.software.updater.begin(body)
    return await farm.software.own_software()


async def fetch_blender(farm: Farm) -> None:
    farm.require_worker()
    farm.software.copies.fetch_embedded()


async def fetch_download(request: web.Request, farm: Farm) -> None:
    giving = await asyncio.to_thread(lambda: farm.software.giving)
    await giving.fetch(request.match_info["system"])

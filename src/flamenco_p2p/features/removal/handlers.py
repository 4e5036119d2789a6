"""Handlers that remove this machine's node, or keep it without the add-on."""

import asyncio
import secrets

from aiohttp import web

from flamenco_p2p import routes
from flamenco_p2p.api.access import require_own_user
from flamenco_p2p.api.request_context import Farm
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.errors import Conflict, FarmError, NotAllowed
from flamenco_p2p.features.removal.leaving import leave_for_good, leaving_costs
from flamenco_p2p.features.removal.rules import RemovalOrder
from flamenco_p2p.system.connection_owner import is_of_another_user
from flamenco_p2p.wire.farm_info import LeavingCosts, Removal


async def keep_node(request: web.Request, farm: Farm) -> None:
    await _require_owner(request, "decide whether it stays")
    await farm.removal.keep()


async def fetch_leaving_costs(request: web.Request, farm: Farm) -> LeavingCosts:
    async with FarmClient(farm.url()) as client:
        return await leaving_costs(client, with_results=request.query.get("results") == "true")


async def remove_node(request: web.Request, farm: Farm) -> Removal:
    host, port = await _require_owner(request, "remove it")
    lose_results = request.query.get("lose_results") == "true"

    async def leave() -> None:
        try:
            async with FarmClient(farm.url()) as client:
                if not lose_results and (warning := (await leaving_costs(client)).warning):
                    raise Conflict(warning)
                await leave_for_good(client, farm.token, lose_results=lose_results)
        except FarmError as error:
            if not lose_results:  # the page offers to remove it anyway, and repeats nothing
                raise Conflict(error.problem, error.remedy) from error

    order = RemovalOrder(host, port, f"{routes.REMOVE_NODE.path}/{secrets.token_hex(16)}")
    return Removal(report=await farm.removal.remove(leave, order))


async def _require_owner(request: web.Request, deed: str) -> tuple[str, int]:
    """Return the address at which the caller has reached this node. Raises `NotAllowed`."""
    await require_own_user(request, deed)
    client, server = request.get_extra_info("peername"), request.get_extra_info("sockname")
    if not (client and server) or await asyncio.to_thread(is_of_another_user, client, server):
        raise NotAllowed(
            f"Only the user who runs this node can {deed}.",
            remedy="Open its page as that user, in a browser that does not run as administrator.",
        )
    return server[0], server[1]

"""Refuse requests for another node that had this address before, or has the usual port."""

from __future__ import annotations

from aiohttp import web
from aiohttp.typedefs import Handler

from flamenco_p2p.api.request_context import FARM
from flamenco_p2p.farm.errors import WrongNode
from flamenco_p2p.farm.ids import parse_id
from flamenco_p2p.wire.cluster.peer_protocol import ADDRESSEE_HEADER


@web.middleware
async def addressee_middleware(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Raise `WrongNode` if the request names another node as its addressee."""
    addressee = request.headers.get(ADDRESSEE_HEADER)
    if addressee is not None and parse_id(addressee) != request.app[FARM].node_id:
        raise WrongNode("Another node has this address.", remedy="Start the one that you mean.")
    return await handler(request)

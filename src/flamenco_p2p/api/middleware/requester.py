"""Record who requests a change, for the farm's journal.

The journal gets the machine, and the name in the header `From`. That name is not checked; in a
locked farm, the name of the link stands for the machine.
"""

from __future__ import annotations

from typing import Final
from urllib.parse import unquote, urlsplit

from aiohttp import hdrs, web
from aiohttp.typedefs import Handler

from flamenco_p2p.api.operations.table import routing_of
from flamenco_p2p.api.request_context import FARM, caller_of, context_of, entry_node_of
from flamenco_p2p.farm.journal import CURRENT_REQUESTER, Requester
from flamenco_p2p.rules.cluster.network_interfaces import parse_ip
from flamenco_p2p.wire.route import Routing

MAX_NAME_LENGTH: Final = 80


@web.middleware
async def requester_middleware(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Make the requester known to the decisions of this request."""
    if routing_of(request.match_info.route.name) is not Routing.MANAGER_WRITE:
        return await handler(request)
    token = CURRENT_REQUESTER.set(Requester(_requester_name(request), _requester_machine(request)))
    try:
        return await handler(request)
    finally:
        CURRENT_REQUESTER.reset(token)  # further requests of this connection share the context


def _requester_name(request: web.Request) -> str:
    name = unquote(request.headers.get(hdrs.FROM, ""))
    return "".join(char for char in name if char.isprintable())[:MAX_NAME_LENGTH].strip()


def _requester_machine(request: web.Request) -> str:
    """Return the machine's name if it belongs to the farm, otherwise its address."""
    farm, context = request.app[FARM], context_of(request)
    if (link := farm.lock.access.links.get(caller_of(request).link)) is not None:
        return f"the link “{link.name}”"
    nodes = farm.cluster.view().nodes
    if parse_ip(context.client_address).is_loopback:
        entry_node = entry_node_of(request)
        return next((node.name for node in nodes if node.id == entry_node), farm.node_name)
    names = [node.name for node in nodes if urlsplit(node.url).hostname == context.client_address]
    return names[0] if names else context.client_address

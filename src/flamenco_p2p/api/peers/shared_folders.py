"""Handler for other nodes that compare their shared folders with this node's."""

from __future__ import annotations

from aiohttp import web

from flamenco_p2p.api.peers.transport import require_peer
from flamenco_p2p.api.request_context import FARM
from flamenco_p2p.farm.errors import Unknown
from flamenco_p2p.farm.ids import NodeId, parse_id
from flamenco_p2p.wire.cluster.peer_protocol import NODE_HEADER
from flamenco_p2p.wire.files.shared_folders import SharedFolder, render_view


async def view_shared_folder(request: web.Request) -> SharedFolder:
    """GET /api/p2p/v1/peer/shared-folder?name=…"""
    require_peer(request)
    asking = NodeId(parse_id(request.headers[NODE_HEADER]) or b"")
    storage = request.app[FARM].transfers.shared_storage
    view = await storage.view(request.query.get("name", ""), asking)
    if view is None:
        raise Unknown("This machine does not have this folder.")
    return render_view(view)

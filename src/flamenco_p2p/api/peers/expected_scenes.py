"""Handler for other nodes on which a scene is being submitted."""

from __future__ import annotations

from aiohttp import web

from flamenco_p2p.api.peers.transport import require_peer
from flamenco_p2p.api.request_context import FARM, read_record
from flamenco_p2p.wire.files.peer_blobs import ExpectedScene


async def expect_scene(request: web.Request) -> None:
    """POST /api/p2p/v1/peer/expected-scenes"""
    require_peer(request)
    farm, scene = request.app[FARM], await read_record(request, ExpectedScene, "scene")
    if (worker := farm.worker()) is not None:
        variables = farm.manager.settings.variables
        await worker.start_blender_early(scene.saved_by, scene.device, variables, is_own=False)

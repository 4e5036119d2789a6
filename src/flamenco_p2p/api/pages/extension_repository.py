"""Serve Blender's add-on, for download and for drag and drop into Blender.

With the index, this node is a Blender extension repository: Blender 4.2 and newer install the
add-on from it, and find updates.
"""

from __future__ import annotations

import asyncio
from typing import Final
from urllib.parse import urlencode

from aiohttp import web

from flamenco_p2p.api.local_user import is_from_this_machine
from flamenco_p2p.api.request_context import FARM, json_response
from flamenco_p2p.distribution.addon_archive import Archive, addon_archive
from flamenco_p2p.farm.errors import Unknown

REPOSITORY_PATH: Final = "/blender"
INDEX_FILE: Final = "index.json"


def drag_and_drop_link() -> str:
    """Return a link that installs the add-on when dropped into Blender; browsers download it."""
    archive = addon_archive()
    query = {"repository": f"./{INDEX_FILE}", "blender_version_min": archive.oldest_extension}
    return f"{REPOSITORY_PATH}/{archive.name}?{urlencode(query)}"


async def serve_index(request: web.Request) -> web.Response:
    """GET /blender/index.json"""
    return json_response((await _archive_for(request)).repository_index())


async def _archive_for(request: web.Request) -> Archive:
    """Return the add-on that finds this node again from the client's machine."""
    if is_from_this_machine(request):
        # Its address may change, and the folder has the token of this machine's user.
        return await asyncio.to_thread(addon_archive, str(request.app[FARM].files.root.parent))
    return await asyncio.to_thread(addon_archive, "", str(request.url.origin()))


async def serve_archive(request: web.Request) -> web.Response:
    """GET /blender/flamenco_p2p-….zip"""
    archive = await _archive_for(request)
    if request.match_info["name"] != archive.name:
        raise Unknown(
            "This node does not have that version of the add-on.",
            remedy=f"Download {REPOSITORY_PATH}/{archive.name} instead.",
        )
    return web.Response(body=archive.content, content_type="application/zip")


async def redirect_to_archive(_: web.Request) -> web.Response:
    """GET /flamenco-addon.zip, the address of Flamenco's add-on"""
    raise web.HTTPTemporaryRedirect(
        f"{REPOSITORY_PATH}/{(await asyncio.to_thread(addon_archive)).name}"
    )


def add_routes(router: web.UrlDispatcher) -> None:
    """Add the routes of this module."""
    router.add_get(f"{REPOSITORY_PATH}/{INDEX_FILE}", serve_index)
    router.add_get(f"{REPOSITORY_PATH}/{{name}}", serve_archive)
    router.add_get("/flamenco-addon.zip", redirect_to_archive)

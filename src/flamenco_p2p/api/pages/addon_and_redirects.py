"""Serve Blender's add-on and the icons, and redirect the addresses of Flamenco's manager.

By serving `index.json`, this node is a Blender extension repository. Blender 4.2 and newer install
the add-on from it, and find updates.
"""

import asyncio
from collections.abc import Mapping
from pathlib import Path
from typing import Final
from urllib.parse import urlencode

from aiohttp import web
from aiohttp.typedefs import Handler

from flamenco_p2p import __version__
from flamenco_p2p.api.access import is_from_this_machine
from flamenco_p2p.api.request_context import (
    FARM,
    REFERENCE_PATH,
    json_response,
    shown_farm_name,
)
from flamenco_p2p.common.errors import Unknown
from flamenco_p2p.distribution.archives import Archive, addon_archive
from flamenco_p2p.wire.cluster import ssdp

REPOSITORY_PATH: Final = "/blender"
INDEX_FILE: Final = "index.json"

ICONS: Final = Path(__file__).parents[2] / "icons"

VIEW_REDIRECTS: Final[Mapping[str, str]] = {
    "jobs": "jobs", "workers": "machines", "tags": "machines", "settings": "settings",
}  # fmt: skip
"""Maps each view of Flamenco's page to the matching view here. Others lead to the first view."""

_ICONS: Final[Mapping[str, str]] = {
    "favicon.ico": "image/vnd.microsoft.icon",
    "favicon.png": "image/png",
}


def drag_and_drop_link() -> str:
    """Return a link that installs the add-on when dropped into Blender; browsers download it."""
    archive = addon_archive()
    query = {"repository": f"./{INDEX_FILE}", "blender_version_min": archive.oldest_extension}
    return f"{REPOSITORY_PATH}/{archive.name}?{urlencode(query)}"


async def serve_index(request: web.Request) -> web.Response:
    return json_response((await _archive_for(request)).repository_index())


async def _archive_for(request: web.Request) -> Archive:
    """Return the add-on's archive, configured to find this node from the client's machine."""
    if is_from_this_machine(request):
        # An add-on on this machine finds the node through the data folder, because that folder has
        # the user's token, and the node's address may change.
        return await asyncio.to_thread(addon_archive, str(request.app[FARM].files.root.parent))
    return await asyncio.to_thread(addon_archive, "", str(request.url.origin()))


async def serve_archive(request: web.Request) -> web.Response:
    archive = await _archive_for(request)
    if request.match_info["name"] != archive.name:
        raise Unknown(
            "This node does not have that version of the add-on.",
            remedy=f"Download {REPOSITORY_PATH}/{archive.name} instead.",
        )
    return web.Response(body=archive.content, content_type="application/zip")


async def redirect_to_archive(_: web.Request) -> web.Response:
    raise web.HTTPTemporaryRedirect(
        f"{REPOSITORY_PATH}/{(await asyncio.to_thread(addon_archive)).name}"
    )


async def redirect_flamenco_page(request: web.Request) -> web.Response:
    view, _, rest = request.match_info.get("path", "").partition("/")
    raise web.HTTPTemporaryRedirect(
        f"/{VIEW_REDIRECTS[view]}/{rest}".rstrip("/") if view in VIEW_REDIRECTS else "/"
    )


async def device_description(request: web.Request) -> web.Response:
    farm = request.app[FARM]
    settings = farm.manager.settings.now
    if not settings.autodiscoverable:
        raise Unknown(
            "Automatic discovery of this farm is off.", remedy="Turn on `autodiscoverable`."
        )
    name = shown_farm_name(request)
    body = ssdp.device_description(name, __version__)
    return web.Response(body=body, content_type="application/xml", charset="UTF-8")


async def reject_socket_io(_: web.Request) -> web.Response:
    raise Unknown(
        "This farm does not support Socket.IO.",
        remedy="Get the same events from /api/p2p/v1/events; see /docs/events.md.",
    )


def add_routes(router: web.UrlDispatcher) -> None:
    router.add_get("/app", redirect_flamenco_page)
    router.add_get("/app/{path:.*}", redirect_flamenco_page)
    router.add_get(f"{REPOSITORY_PATH}/{INDEX_FILE}", serve_index)
    router.add_get(f"{REPOSITORY_PATH}/{{name}}", serve_archive)
    router.add_get("/flamenco-addon.zip", redirect_to_archive)
    router.add_get("/flamenco3-addon.zip", _moved_to("/flamenco-addon.zip"))
    router.add_get(REFERENCE_PATH, _moved_to(f"{REFERENCE_PATH}/"))
    for name in _ICONS:
        router.add_get(f"/{name}", serve_icon)
    router.add_get(ssdp.DESCRIPTION_PATH, device_description)
    router.add_route("*", "/socket.io/", reject_socket_io)


async def serve_icon(request: web.Request) -> web.StreamResponse:
    name = request.rel_url.name
    return web.FileResponse(ICONS / name, headers={"Content-Type": _ICONS[name]})


def _moved_to(target: str) -> Handler:
    async def moved(_: web.Request) -> web.StreamResponse:
        raise web.HTTPPermanentRedirect(target)

    return moved

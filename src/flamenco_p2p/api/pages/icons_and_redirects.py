"""Serve icons, and redirect addresses of Flamenco's web page and add-on."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Final

from aiohttp import web
from aiohttp.typedefs import Handler

from flamenco_p2p.api.operations.table import REFERENCE_PATH
from flamenco_p2p.api.pages import extension_repository
from flamenco_p2p.api.request_context import FARM, is_stranger
from flamenco_p2p.farm.errors import Unknown
from flamenco_p2p.features.lock.wire import LOCKED_NAME
from flamenco_p2p.wire.cluster import ssdp

ICONS: Final = Path(__file__).parents[2] / "icons"

VIEW_REDIRECTS: Final[Mapping[str, str]] = {
    "jobs": "jobs", "workers": "machines", "tags": "machines", "settings": "settings",
}  # fmt: skip
"""The views of Flamenco's page, and ours for them. Other addresses lead to our first view."""


async def redirect_flamenco_page(request: web.Request) -> web.Response:
    """GET /app/ and below"""
    view, _, rest = request.match_info.get("path", "").partition("/")
    raise web.HTTPTemporaryRedirect(
        f"/{VIEW_REDIRECTS[view]}/{rest}".rstrip("/") if view in VIEW_REDIRECTS else "/"
    )


async def device_description(request: web.Request) -> web.Response:
    """GET /upnp/description.xml"""
    farm = request.app[FARM]
    settings = farm.manager.settings.now
    if not settings.autodiscoverable:
        raise Unknown(
            "Automatic discovery of this farm is off.", remedy="Turn on `autodiscoverable`."
        )
    name = LOCKED_NAME if is_stranger(request) else farm.name
    body = ssdp.device_description(name, farm.version)
    return web.Response(body=body, content_type="application/xml", charset="UTF-8")


async def reject_socket_io(_: web.Request) -> web.Response:
    """Any method /socket.io/"""
    raise Unknown(
        "This farm does not support Socket.IO.",
        remedy="Get the same events from /api/p2p/v1/events; see /docs/events.md.",
    )


def add_routes(router: web.UrlDispatcher) -> None:
    """Add the routes of this module and of the add-on."""
    router.add_get("/app", redirect_flamenco_page)
    router.add_get("/app/{path:.*}", redirect_flamenco_page)
    extension_repository.add_routes(router)
    router.add_get("/flamenco3-addon.zip", _moved_to("/flamenco-addon.zip"))
    router.add_get(REFERENCE_PATH, _moved_to(f"{REFERENCE_PATH}/"))
    for name, kind in _ICONS.items():
        router.add_get(f"/{name}", _icon_handler(name, kind))
    router.add_get(ssdp.DESCRIPTION_PATH, device_description)
    router.add_route("*", "/socket.io/", reject_socket_io)


_ICONS: Final[Mapping[str, str]] = {
    "favicon.ico": "image/vnd.microsoft.icon",
    "favicon.png": "image/png",
}


def _icon_handler(name: str, kind: str) -> Handler:
    async def icon(_: web.Request) -> web.StreamResponse:
        return web.FileResponse(ICONS / name, headers={"Content-Type": kind})

    return icon


def _moved_to(target: str) -> Handler:
    async def moved(_: web.Request) -> web.StreamResponse:
        raise web.HTTPPermanentRedirect(target)

    return moved

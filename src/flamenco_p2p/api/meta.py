"""Handlers for the farm's version and status, and for the API's description."""

from __future__ import annotations

import asyncio
import re
from typing import Final

from aiohttp import hdrs, web

from flamenco_p2p.api.operations.flamenco_openapi import flamenco_document
from flamenco_p2p.api.operations.openapi import openapi_document
from flamenco_p2p.api.request_context import FARM, is_stranger
from flamenco_p2p.wire.access import LOCKED_NAME
from flamenco_p2p.wire.farm_info import FarmStatusReport, FlamencoVersion

_FLAMENCOS_ADDON: Final = re.compile(r"Flamenco/([0-9][\w.+-]{0,40}) \(Blender add-on\)")


async def get_version(request: web.Request) -> FlamencoVersion:
    """GET /api/v3/version; Flamenco's add-on submits only to a manager of its own version."""
    farm = request.app[FARM]
    settings = farm.manager.settings.now
    addon = _FLAMENCOS_ADDON.match(request.headers.get(hdrs.USER_AGENT, ""))
    is_set = farm.manager.settings.stored("short_version") is not None
    version = settings.short_version if is_set or addon is None else addon[1]
    return FlamencoVersion(
        version=f"{version} (flamenco-p2p {farm.version})",
        shortversion=version,
        name=LOCKED_NAME if is_stranger(request) else farm.name,
        git=f"flamenco-p2p-{farm.version}",
    )


async def get_farm_status(request: web.Request) -> FarmStatusReport:
    """GET /api/v3/status"""
    manager = request.app[FARM].manager
    headline, jobs = manager.state_sync.overview()
    return FarmStatusReport(status=manager.housekeeping.status, headline=headline, jobs=jobs)


async def get_openapi(request: web.Request) -> web.Response:
    """GET /api/p2p/v1/openapi"""
    body = openapi_document(request.app[FARM].version)
    return web.Response(body=body, content_type="application/json")


async def get_flamenco_openapi(request: web.Request) -> web.Response:
    """GET /api/v3/openapi3.json"""
    body = await asyncio.to_thread(flamenco_document, request.app[FARM].version)
    return web.Response(body=body, content_type="application/json")

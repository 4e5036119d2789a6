"""Handlers for hooks."""

from __future__ import annotations

from aiohttp import web
from msgspec.structs import replace

from flamenco_p2p.api.middleware.network_access import failure_for
from flamenco_p2p.api.request_context import FARM, read_record, request_id
from flamenco_p2p.features.hooks.records import Hook
from flamenco_p2p.features.hooks.wire import HookList, HookReport


async def fetch_hooks(request: web.Request) -> HookList:
    """GET /api/p2p/v1/hooks"""
    hooks = await request.app[FARM].manager.hooks.shown()
    return HookList(
        hooks=[replace(one, trouble=failure_for(request, one.trouble)) for one in hooks]
    )


async def save_hook(request: web.Request) -> None:
    """PUT /api/p2p/v1/hooks/{name}"""
    hook = await read_record(request, Hook, "hook")
    await request.app[FARM].manager.hooks.save(_name(request), hook, request_id(request))


async def delete_hook(request: web.Request) -> None:
    """DELETE /api/p2p/v1/hooks/{name}"""
    await request.app[FARM].manager.hooks.delete(_name(request), request_id(request))


async def skip_hook_events(request: web.Request) -> None:
    """POST /api/p2p/v1/hooks/{name}/skip"""
    await request.app[FARM].manager.hooks.skip(_name(request), request_id(request))


async def report_hook_progress(request: web.Request) -> None:
    """PUT /api/p2p/v1/hooks/{name}/progress"""
    report = await read_record(request, HookReport, "progress")
    await request.app[FARM].manager.hooks.report(_name(request), report)


def _name(request: web.Request) -> str:
    return request.match_info["name"]

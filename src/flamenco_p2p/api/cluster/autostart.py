"""Handlers for the start of this machine's node at login; only for browsers on this machine."""

from __future__ import annotations

import asyncio

from aiohttp import web

from flamenco_p2p.api.local_user import is_from_this_machine
from flamenco_p2p.api.request_context import FARM, read_record
from flamenco_p2p.autostart import switch
from flamenco_p2p.farm.errors import NotAllowed
from flamenco_p2p.wire.farm_info import Autostart


async def fetch_autostart(request: web.Request) -> Autostart:
    """GET /api/p2p/v1/node/autostart"""
    _require_this_machine(request)
    return await asyncio.to_thread(switch.read_state)


async def set_autostart(request: web.Request) -> Autostart:
    """PUT /api/p2p/v1/node/autostart"""
    _require_this_machine(request)
    wanted = await read_record(request, Autostart, "setting")
    if wanted.is_on:
        data_dir = request.app[FARM].files.root.parent
        await asyncio.to_thread(switch.switch_on, data_dir, at_boot=wanted.at_boot)
    else:
        await asyncio.to_thread(switch.switch_off)
    return await asyncio.to_thread(switch.read_state)


def _require_this_machine(request: web.Request) -> None:
    if not is_from_this_machine(request):
        raise NotAllowed(
            "What a machine starts can only be changed on that machine.",
            remedy="Open the page of its own node there.",
        )

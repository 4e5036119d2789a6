"""Tell the doctor on another machine whether this node can connect to it.

The node connects only to the address of the caller, so nobody can make it probe other machines.
"""

from __future__ import annotations

import asyncio
from typing import Final

from aiohttp import web

from flamenco_p2p.api.operations.query_parameters import parse_number
from flamenco_p2p.farm.errors import NotAllowed, Refused
from flamenco_p2p.system_errors import connection_error_text
from flamenco_p2p.wire.farm_info import Reach

CONNECT_TIMEOUT_S: Final = 3.0
_LARGEST_PORT: Final = 65535


async def check_reachability(request: web.Request) -> Reach:
    """GET /api/p2p/v1/doctor/reach?port=…[&host=…]

    `host`, if given, must be the address of the caller.
    """
    caller = request.remote or ""
    if request.query.get("host", caller) != caller:
        raise NotAllowed(
            f"This node connects only back to the caller, {caller}.",
            remedy="Omit `host`, or send the request from that machine.",
        )
    port = parse_number(request.query.get("port", ""))
    if not port or port > _LARGEST_PORT:
        raise Refused(
            "The `port` must be a number from 1 to 65535.", remedy="Example: `port=8080`."
        )
    return await _try_connect(caller, port)


async def _try_connect(address: str, port: int) -> Reach:
    try:
        async with asyncio.timeout(CONNECT_TIMEOUT_S):
            _, writer = await asyncio.open_connection(address, port)
    except TimeoutError:
        return Reach(address=address, reached=False, why="no answer")
    except OSError as error:
        return Reach(address=address, reached=False, why=connection_error_text(error))
    writer.close()
    return Reach(address=address, reached=True)

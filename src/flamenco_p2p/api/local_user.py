"""Recognise requests from this machine's user.

They come from this machine, with the token in the node's data folder.
"""

from __future__ import annotations

import asyncio
import ipaddress
import secrets
import sys
from contextlib import suppress
from itertools import islice
from pathlib import Path
from typing import Final
from weakref import WeakKeyDictionary

from aiohttp import HttpVersion11, hdrs, web

from flamenco_p2p.api.request_context import FARM, caller_of
from flamenco_p2p.farm.errors import NotAllowed
from flamenco_p2p.features.lock.records import Role
from flamenco_p2p.rules.cluster.network_interfaces import parse_ip
from flamenco_p2p.system.tools import runs_on, user_id


def is_local_user(request: web.Request) -> bool:
    """Return whether a request comes from this machine's user."""
    return is_from_this_machine(request) and has_valid_token(request)


def is_from_this_machine(request: web.Request) -> bool:
    """Return whether a request comes from this machine, at whichever of its addresses."""
    if request.remote is None or request.transport is None or request.secure:  # TLS: a node
        return False
    if (caller := caller_of(request)).checked and caller.role is not Role.MACHINE:
        return False  # a link or a proxy
    own_end = request.transport.get_extra_info("sockname")
    return parse_ip(request.remote).is_loopback or own_end[0] == request.remote


def has_valid_token(request: web.Request) -> bool:
    """Return whether a request has the token in this node's data folder, from any machine."""
    token = request.app[FARM].token
    # aiohttp keeps headers that are not UTF-8 in this way.
    authorization = request.headers.get(hdrs.AUTHORIZATION, "").encode(errors="surrogateescape")
    return bool(token and secrets.compare_digest(authorization, f"Bearer {token}".encode()))


def require_local_user(request: web.Request) -> None:
    """Raise `NotAllowed` unless a request comes from this machine's user."""
    if not is_local_user(request):
        raise NotAllowed(
            "Only this machine's user may do that.",
            remedy="Run the `flamenco-p2p` command on the machine itself, as the user who runs "
            "its node.",
        )


# --- Tell the node's own user from others whose requests come from its machine.
# A reverse proxy there makes every stranger look local. Most of them say so in a header. On Linux
# the system names the user at the other end of a connection, which also reveals the silent ones.

_PROXY_HEADERS: Final = (
    "Forwarded", "Via", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", "X-Real-IP",
)  # fmt: skip
_READINGS: Final = 3  # a line may be missed while the list changes
_ANSWERS: Final[WeakKeyDictionary[asyncio.BaseTransport, bool]] = WeakKeyDictionary()

End = tuple[str, int]


def is_proxied(request: web.Request) -> bool:
    """Return whether a request shows signs of a proxy; nginx speaks HTTP/1.0 by default."""
    return request.version < HttpVersion11 or any(one in request.headers for one in _PROXY_HEADERS)


async def is_own_user(request: web.Request) -> bool:
    """Return whether a request from this machine is from the node's user, as far as is known."""
    if (transport := request.transport) is None:
        return False
    if not runs_on("linux"):
        return True
    if transport not in _ANSWERS:
        client, server = (transport.get_extra_info(end)[:2] for end in ("peername", "sockname"))
        is_own = await asyncio.to_thread(_is_own_socket, client, server)
        _ANSWERS[transport] = is_own and not transport.is_closing()
    return _ANSWERS[transport]


def _is_own_socket(client: End, server: End) -> bool:
    """Return whether the client's end of a connection belongs to this user. Blocks."""
    lists_sockets = False
    for table in ("tcp", "tcp6") * _READINGS:
        wanted = _as_listed(client, table), _as_listed(server, table)
        with suppress(OSError), Path("/proc/net", table).open(encoding="ascii") as lines:
            for line in islice(lines, 1, None):
                lists_sockets = True
                _, own, other, _, _, _, _, user, _, inode, *_ = line.split()
                if (own, other) == wanted and inode != "0":  # closed ones seem to be root's
                    return int(user) == user_id()
    return not lists_sockets  # some sandboxes do not even list this node's port


def _as_listed(end: End, table: str) -> str:
    packed = ipaddress.ip_address(end[0].partition("%")[0]).packed
    if table == "tcp6" and len(packed) == 4:
        packed = bytes(10) + b"\xff\xff" + packed
    words = (int.from_bytes(packed[at : at + 4], sys.byteorder) for at in range(0, len(packed), 4))
    return "".join(f"{word:08X}" for word in words) + f":{end[1]:04X}"

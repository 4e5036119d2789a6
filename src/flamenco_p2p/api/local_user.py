"""Recognise requests from this machine's user.

They come from this machine, with the token in the node's data folder.
"""

from __future__ import annotations

import secrets

from aiohttp import hdrs, web

from flamenco_p2p.api.request_context import FARM, caller_of
from flamenco_p2p.farm.access import Role
from flamenco_p2p.farm.errors import NotAllowed
from flamenco_p2p.rules.cluster.network_interfaces import parse_ip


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

"""Refuse changes by read-only visitors: machines outside the farm, if a setting says so.

They have the role `look`. A locked farm has no such visitors; there, links have roles.
"""

from __future__ import annotations

from typing import Final

from aiohttp import web
from aiohttp.typedefs import Handler

from flamenco_p2p.api.local_user import has_valid_token
from flamenco_p2p.api.middleware.cross_origin import SAFE_METHODS
from flamenco_p2p.api.operations.table import OPERATIONS
from flamenco_p2p.api.request_context import Farm, caller_of, context_of
from flamenco_p2p.farm.access import Role
from flamenco_p2p.farm.errors import NotAllowed
from flamenco_p2p.networks import Networks
from flamenco_p2p.rules.cluster.network_interfaces import parse_ip
from flamenco_p2p.rules.secrets import without_quotes

WRITE_OPERATIONS: Final = frozenset(
    op.operation_id
    for op in OPERATIONS
    if op.method not in SAFE_METHODS and not op.worker_auth and not op.read_only
)


class ReadOnlyVisitors:
    """Recognises read-only visitors, and refuses their changes."""

    def __init__(self, farm: Farm, networks: Networks) -> None:
        self._farm = farm
        self._networks = networks

    def is_read_only(self, request: web.Request) -> bool:
        """Return whether a request comes from a read-only visitor."""
        if (caller := caller_of(request)).checked:
            return caller.role <= Role.LOOK
        manager, address = self._farm.manager, context_of(request).client_address
        return manager.settings.now.visitors_read_only and not (
            parse_ip(address).is_loopback
            or self._networks.is_own(address)
            or self._farm.cluster.is_member_address(address)
            or any(worker.address == address for worker in manager.live_state.workers.values())
        )

    @web.middleware
    async def middleware(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        """Raise `NotAllowed` for changes by read-only visitors."""
        if has_valid_token(request):
            context_of(request).client_address = "127.0.0.1"  # the token makes it a local client
        is_change = request.match_info.route.name in WRITE_OPERATIONS
        if is_change and not caller_of(request).checked and self.is_read_only(request):
            raise NotAllowed(
                "This machine is a read-only visitor and cannot change anything.",
                remedy="Use one of the farm's own machines. There you can also allow changes by "
                "visitors: flamenco-p2p settings guests_only_look false",
            )
        return await handler(request)


READ_ONLY_VISITORS: web.AppKey[ReadOnlyVisitors] = web.AppKey(
    "read_only_visitors", ReadOnlyVisitors
)


def only_looks(request: web.Request) -> bool:
    """Return whether the caller has the role `look`, as a visitor or by a link."""
    return request.app[READ_ONLY_VISITORS].is_read_only(request)


def failure_for(request: web.Request, failure: str) -> str:
    """Return why a hook, provider or notification has failed, as the caller may read it."""
    return without_quotes(failure) if only_looks(request) else failure

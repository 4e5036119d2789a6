"""Decide which machines may use the API.

Allowed are this machine, its networks, those of the farm's members, and those in the setting
`callers`. The request must address this machine by one of its names, and must not come from a page
of another site. The nodes of a locked farm, and those with a code for it, may be anywhere.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Callable
from urllib.parse import urlsplit

from aiohttp import web
from aiohttp.typedefs import Handler, Middleware

from flamenco_p2p.api.middleware.cross_origin import CrossOriginPolicy
from flamenco_p2p.api.middleware.host_names import HostNames
from flamenco_p2p.api.request_context import caller_of
from flamenco_p2p.cluster.status import ClusterStatus
from flamenco_p2p.farm.errors import NotAllowed
from flamenco_p2p.manager.settings import Settings
from flamenco_p2p.networks import Networks


class NetworkAccess:
    """Decides whether an IP address may use the farm."""

    def __init__(self, networks: Networks, cluster: ClusterStatus, settings: Settings) -> None:
        self._networks = networks
        self._cluster = cluster
        self._settings = settings

    def __call__(self, address: str) -> bool:
        """Return whether an address is on this machine's networks, on the farm's, or allowed."""
        return (
            self._networks.has(address)
            or self._settings.allows_caller(address)  # first: there may be hundreds of members
            or self._cluster.is_member_address(address)
            or any(
                is_on_same_network(address, urlsplit(node.url).hostname or "")
                for node in self._cluster.view().nodes
                if node.online
            )
        )


def is_on_same_network(address: str, host: str) -> bool:
    """Return whether an address is on a member's private network, assuming the usual size.

    Neighbours of a public address are strangers.
    """
    try:
        ip, member_ip = (ipaddress.ip_address(text.partition("%")[0]) for text in (address, host))
    except ValueError:
        return False
    prefix = 24 if member_ip.version == 4 else 64
    return member_ip.is_private and ip in ipaddress.ip_network(
        f"{member_ip}/{prefix}", strict=False
    )


def network_access_middleware(
    origins: CrossOriginPolicy, names: HostNames, is_allowed: Callable[[str], bool]
) -> Middleware:
    """Return the middleware."""

    @web.middleware
    async def check_access(request: web.Request, handler: Handler) -> web.StreamResponse:
        remote = request.remote
        caller = caller_of(request)
        has_code = caller.checked and caller.key and request.match_info.route.name == "joinWithCode"
        if remote is not None and not (caller.via or has_code or is_allowed(remote)):
            raise NotAllowed(
                f"{remote} is not on an allowed network.",
                remedy="Use a machine on one of the farm's networks, or allow this network on a "
                "machine of the farm: flamenco-p2p settings callers NETWORK…",
            )
        if not await names.accepts(request.host, request.headers):
            raise NotAllowed(
                f"“{request.host}” is not known as a name of this machine.",
                remedy="Use its IP address, its host name, or a name that ends in .local, .lan or "
                ".internal. Or add this name to the setting `names` in the file flamenco-p2p.toml "
                "in the node's data folder, and restart the node.",
            )
        if origins.is_cross_site(request):
            raise NotAllowed(
                "Web pages of other sites cannot use this farm.",
                remedy="Use the farm's own page, or a program. A reverse proxy must pass on the "
                "header `Host` unchanged, with its port, and the node's setting `names` must "
                "contain the proxy's name.",
            )
        return await handler(request)

    return check_access

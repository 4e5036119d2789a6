"""Decide which machines and web pages may use the API, who may only read, and who is local.

A caller must be on this machine, on one of its networks or trusted VPNs, on the network of another
member, or on a network in the setting `callers`. The request must address this machine by one of
its names, and must not come from a page of another site. The nodes of a locked farm, and machines
with a code to join it, may be on any network.
"""

import asyncio
import ipaddress
import secrets
import socket
import sys
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from functools import lru_cache
from itertools import islice
from pathlib import Path
from typing import Final
from urllib.parse import urlsplit
from weakref import WeakKeyDictionary

from aiohttp import HttpVersion11, hdrs, web
from aiohttp.typedefs import Handler, Middleware

from flamenco_p2p import clock
from flamenco_p2p.api.request_context import FARM, Farm, caller_of, context_of
from flamenco_p2p.cluster.status import ClusterStatus
from flamenco_p2p.common.errors import NotAllowed
from flamenco_p2p.farm.ids import NodeId, parse_id
from flamenco_p2p.farm.lock import Role
from flamenco_p2p.manager.settings import Settings
from flamenco_p2p.routes import ROUTES
from flamenco_p2p.rules.cluster.network_interfaces import is_private, parse_ip, private_network_of
from flamenco_p2p.rules.secrets import without_quotes
from flamenco_p2p.system.networks import Networks
from flamenco_p2p.system.tools import runs_on, user_id
from flamenco_p2p.wire.cluster.peer_protocol import NODE_HEADER

LOOKUP_TIMEOUT_S: Final = 5.0
REMEMBER_S: Final = 3600.0
MAX_ALIASES: Final = 100

# These domains do not exist on the Internet; see RFC 6761, 6762 (with appendix G) and 8375.
_PRIVATE_DOMAINS: Final = (
    *(".local", ".localhost", ".localdomain", ".home.arpa", ".internal", ".intranet"),
    *(".private", ".corp", ".home", ".lan"),
)
# These headers reveal a browser. A page can change some, but cannot make its browser omit them all.
_HEADERS_OF_BROWSERS: Final = ("Origin", "Referer", "Sec-Fetch-Site", "Accept-Language")

SAFE_METHODS: Final = frozenset({hdrs.METH_GET, hdrs.METH_HEAD, hdrs.METH_OPTIONS})
CROSS_ORIGIN_ROUTES: Final = frozenset({"getVersion"})
"""Routes that pages of all sites may request, without reading the response. The farm's page uses
them to find another node when its own node is off."""

_DEV_SERVER_PORT: Final = 8081
_ALLOWED_METHODS: Final = "POST,GET,OPTIONS,PUT,DELETE"
_ALLOWED_HEADERS: Final = (
    "Accept,Accept-Encoding,Accept-Language,Authorization,Cache-Control,Content-Language,"
    "Content-Length,Content-Type,Idempotency-Key,Origin,Prefer,X-CSRF-Token,X-Requested-With"
)
_DEFAULT_PORTS: Final = {"http": ":80", "https": ":443"}

WRITE_OPERATIONS: Final = frozenset(
    op.operation_id
    for op in ROUTES
    if op.method not in SAFE_METHODS and not op.worker_auth and not op.read_only
)

_PROXY_HEADERS: Final = (
    "Forwarded", "Via", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", "X-Real-IP",
)  # fmt: skip
# The system's list of sockets is read this many times, as a line may be missed if the list changes
# during a read.
_READINGS: Final = 3
_USERS: Final[WeakKeyDictionary[asyncio.BaseTransport, int | None]] = WeakKeyDictionary()

Endpoint = tuple[str, int]


@dataclass(eq=False)
class NetworkAccess:
    """Decides whether a caller may use the farm, by its IP address and the key it has proved."""

    _networks: Networks
    _cluster: ClusterStatus
    _settings: Settings

    def __call__(self, address: str, key: bytes = b"") -> bool:
        return (
            self._networks.has(address)
            # The setting is checked first, as checking hundreds of members is slower.
            or self._settings.allows_caller(address)
            or self._cluster.is_admitted_in_vpn(address, key)
            or self._cluster.is_member_address(address)
            or any(
                is_on_same_network(address, urlsplit(node.public_url).hostname or "")
                for node in self._cluster.view().nodes
                if node.online
            )
        )

    def remedy_for(self, address: str, headers: Mapping[str, str]) -> str:
        """Return advice for a caller whose network is refused.

        If the caller is a member of the farm, the refusal is recorded, so that this node's page
        offers to allow the network.
        """
        if self._cluster.networks.is_in_vpn(address):
            return "If that VPN is yours, press “Trust This Network” in that machine's Settings."
        node = parse_id(headers.get(NODE_HEADER, ""))
        network = private_network_of(address)
        if node is None or not self._cluster.record_refusal(NodeId(node), address):
            return (
                f"On one of the farm's machines, add {network or address} to “Allowed networks” "
                "in the page's Settings, or run there: flamenco-p2p settings callers NETWORK…"
            )
        allow = "Press “Allow” on the page of that machine, or see `flamenco-p2p status` there. "
        lock = "A locked farm lets its machines in from anywhere; lock it there."
        return allow + lock if network else lock


def is_on_same_network(address: str, host: str) -> bool:
    """Return whether `address` is on the same private network as `host`.

    The network is assumed to be a /24, or a /64 for IPv6. If `host` is a public address, the answer
    is False, because its neighbours are strangers.
    """
    try:
        # The address range that all mesh VPNs share does not count as private here.
        return is_private(host) and private_network_of(host) == private_network_of(address)
    except ValueError:
        return False


def network_access_middleware(
    origins: CrossOriginPolicy, names: HostNames, access: NetworkAccess
) -> Middleware:
    @web.middleware
    async def check_access(request: web.Request, handler: Handler) -> web.StreamResponse:
        remote = request.remote
        caller = caller_of(request)
        has_code = caller.checked and caller.key and request.match_info.route.name == "joinWithCode"
        if remote is not None and not (caller.via or has_code or access(remote, caller.key)):
            remedy = access.remedy_for(remote, request.headers)
            raise NotAllowed(
                f"{remote} is not on an allowed network.", remedy=remedy, is_for_other_machine=True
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


@lru_cache(maxsize=100)
def is_local_host_name(host: str, names: frozenset[str]) -> bool:
    """Return whether a Host header names a machine of this network, not a site on the Internet."""
    name = _name_in(host)
    try:
        ipaddress.ip_address(name.partition("%")[0])
    except ValueError:
        return "." not in name or name.endswith(_PRIVATE_DOMAINS) or name in names
    return True


class HostNames:
    """Decides whether the `Host` header of a request really names this machine.

    This prevents DNS rebinding: a page whose domain points at this machine sends that domain, and
    its browser lets it read the responses. Only browsers can be misled in this way, and only with a
    domain that anybody can register.

    `names` are the known names of this machine, in lower case. `is_own` returns whether an IP
    address belongs to this machine.
    """

    def __init__(self, names: frozenset[str], is_own: Callable[[str], bool]) -> None:
        self._names = names
        self._is_own = is_own
        self._resolved_s: dict[str, float] = {}

    async def accepts(self, host: str, headers: Mapping[str, str]) -> bool:
        """Return whether `host` is a name of this machine.

        A program that is not a browser may also use any name that resolves to this machine.
        """
        if is_local_host_name(host, self._names):
            return True
        if any(name in headers for name in _HEADERS_OF_BROWSERS):
            return False
        is_browser = headers.get("User-Agent", "").startswith("Mozilla/")
        return not is_browser and await self._is_alias(_name_in(host))

    async def _is_alias(self, name: str) -> bool:
        now_s, resolved_s = clock.steady_s(), self._resolved_s.get(name)
        if resolved_s is not None and now_s - resolved_s < REMEMBER_S:
            return True
        try:
            async with asyncio.timeout(LOOKUP_TIMEOUT_S):
                found = await asyncio.get_running_loop().getaddrinfo(
                    name, None, type=socket.SOCK_STREAM
                )
        except OSError, ValueError:
            # If the name server fails, keep the last answer. Flamenco's worker quits when refused.
            is_alias = resolved_s is not None
        else:
            addresses = [str(where[0]).partition("%")[0] for *_, where in found]
            is_alias = any(self._is_own(one) or one.startswith("127.") for one in addresses)
        self._resolved_s.pop(name, None)
        if is_alias and len(self._resolved_s) < MAX_ALIASES:
            self._resolved_s[name] = now_s
        return is_alias


def _name_in(host: str) -> str:
    name = host if host.endswith("]") else host.rsplit(":", 1)[0]
    return name.strip("[]").rstrip(".").lower()


class CrossOriginPolicy:
    """Tells the requests of the farm's own page from those of other sites' pages.

    Browsers send `Origin` with each WebSocket, each write and each event stream of another site.
    They send `Sec-Fetch-Site` with every request, but only over HTTPS or on the same machine.
    Requests for pictures and scripts over plain HTTP have neither header, so the response forbids
    the browser to use it on another site.

    The policy applies to every route, WebSockets and event streams included. As in Flamenco, the
    only other origin that may use the API is a web developer's server on port 8081 of this machine.
    `names` are the names of this machine, in lower case.
    """

    def __init__(self, networks: Networks, names: frozenset[str]) -> None:
        self._networks = networks
        self._names = names

    def is_cross_site(self, request: web.Request) -> bool:
        """Return whether a page of another site sends a request; followed links do not count."""
        headers = request.headers
        if self._is_dev_server(headers.get(hdrs.ORIGIN) or headers.get(hdrs.REFERER, "")):
            return False
        origin, site = headers.get(hdrs.ORIGIN), headers.get("Sec-Fetch-Site", "none")
        if site in ("none", "same-origin"):
            return origin is not None and not (
                _is_same_host(origin, request.host)
                # A reverse proxy may have put another address into `Host`.
                or (site == "same-origin" and _host_of(origin) in self._names)
            )
        if origin is not None or request.method not in SAFE_METHODS:
            return True
        purpose = headers.get("Sec-Fetch-Mode"), headers.get("Sec-Fetch-Dest")
        is_followed = purpose == ("navigate", "document")
        return not is_followed and request.match_info.route.name not in CROSS_ORIGIN_ROUTES

    async def add_cors_headers(self, request: web.Request, response: web.StreamResponse) -> None:
        headers = response.headers
        headers.setdefault(hdrs.VARY, hdrs.ORIGIN)
        origin = request.headers.get(hdrs.ORIGIN, "")
        if self._is_dev_server(origin):
            headers[hdrs.ACCESS_CONTROL_ALLOW_ORIGIN] = origin
            if request.method == hdrs.METH_OPTIONS:
                headers[hdrs.ACCESS_CONTROL_ALLOW_METHODS] = _ALLOWED_METHODS
                headers[hdrs.ACCESS_CONTROL_ALLOW_HEADERS] = _ALLOWED_HEADERS
        elif request.match_info.route.name not in CROSS_ORIGIN_ROUTES and not self._is_dev_server(
            request.headers.get(hdrs.REFERER, "")
        ):
            headers["Cross-Origin-Resource-Policy"] = "same-origin"

    def _is_dev_server(self, page: str) -> bool:
        try:
            url = urlsplit(page)
            port = url.port
        except ValueError:
            return False
        host = url.hostname or ""
        return (
            url.scheme == "http"
            and port == _DEV_SERVER_PORT
            and (host == "localhost" or self._networks.is_own(host))
        )


def _is_same_host(origin: str, host: str) -> bool:
    """Return whether an origin is the address in the header `Host`; default ports are optional."""
    scheme, _, address = origin.lower().partition("://")
    port = _DEFAULT_PORTS.get(scheme, "")
    return bool(port) and address.removesuffix(port) == host.lower().removesuffix(port)


def _host_of(origin: str) -> str:
    try:
        return urlsplit(origin).hostname or "?"
    except ValueError:
        return "?"


class ReadOnlyVisitors:
    """Refuses changes from computers outside the farm, if a setting makes them read-only.

    A locked farm has no such visitors. There, the role of each access link decides.
    """

    def __init__(self, farm: Farm, networks: Networks) -> None:
        self._farm = farm
        self._networks = networks

    def is_read_only(self, request: web.Request) -> bool:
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
        if has_valid_token(request):
            # With the token, a client counts as local.
            context_of(request).client_address = "127.0.0.1"
        is_change = request.match_info.route.name in WRITE_OPERATIONS
        if is_change and not caller_of(request).checked and self.is_read_only(request):
            raise NotAllowed(
                "This machine is a read-only visitor and cannot change anything.",
                remedy="Use one of the farm's own machines. There you can also switch off the "
                "setting “Read-only for other computers”, or run: flamenco-p2p settings "
                "guests_only_look false",
            )
        return await handler(request)


READ_ONLY_VISITORS: Final = web.AppKey("read_only_visitors", ReadOnlyVisitors)


def only_looks(request: web.Request) -> bool:
    """Return whether the caller may only look, as a read-only visitor or by its access link."""
    return request.app[READ_ONLY_VISITORS].is_read_only(request)


def failure_for(request: web.Request, failure: str) -> str:
    """Return the message of a failed hook, provider or notification, as this caller may read it.

    A caller who may only look gets it without what the failing program or server has said.
    """
    return without_quotes(failure) if only_looks(request) else failure


def is_local_user(request: web.Request) -> bool:
    return is_from_this_machine(request) and has_valid_token(request)


def host_with_zone(transport: asyncio.BaseTransport | None) -> str:
    """Return the caller's IP address, with its IPv6 zone if it has one.

    Only the zone tells on which network a link-local address is.
    """
    match transport and transport.get_extra_info("peername"):
        case (host, _, _, zone) if zone:
            return f"{host.partition('%')[0]}%{zone}"
        case (host, *_):
            return str(host)
        case _:
            return ""


def is_from_this_machine(request: web.Request) -> bool:
    """Return whether a request comes from this machine, at whichever of its addresses."""
    # Only other nodes connect with TLS.
    if request.secure:
        return False
    if (caller := caller_of(request)).checked and caller.role is not Role.MACHINE:
        return False  # The caller has come by an access link or through a proxy.
    return is_local_connection(request)


def is_local_connection(request: web.Request) -> bool:
    if request.remote is None or request.transport is None:
        return False
    own_end = request.transport.get_extra_info("sockname")
    return parse_ip(request.remote).is_loopback or own_end[0] == request.remote


def has_valid_token(request: web.Request) -> bool:
    """Return whether a request has the token in this node's data folder, from any machine."""
    token = request.app[FARM].token
    # aiohttp keeps header bytes that are not UTF-8 as surrogates.
    authorization = request.headers.get(hdrs.AUTHORIZATION, "").encode(errors="surrogateescape")
    return bool(token and secrets.compare_digest(authorization, f"Bearer {token}".encode()))


def require_local_user(request: web.Request) -> None:
    if not is_local_user(request):
        raise NotAllowed(
            "Only this machine's user may do that.",
            remedy="Run the `flamenco-p2p` command on the machine itself, as the user who runs "
            "its node.",
        )


def is_proxied(request: web.Request) -> bool:
    """Return whether a request shows signs of a proxy.

    HTTP/1.0 is such a sign, because nginx uses it by default.
    """
    return request.version < HttpVersion11 or any(one in request.headers for one in _PROXY_HEADERS)


async def require_own_user(request: web.Request, deed: str) -> None:
    """Raise `NotAllowed` unless the caller is this node's user, on its machine."""
    if not is_from_this_machine(request) or is_proxied(request) or not await is_own_user(request):
        raise NotAllowed(
            f"Only the user who runs this node can {deed}.",
            remedy="Open its page on its machine, as that user.",
        )


async def is_own_user(request: web.Request) -> bool:
    """Return whether a request from this machine is from the node's user, as far as is known.

    A reverse proxy on this machine makes every stranger look local. Most proxies add a header that
    reveals them. On Linux, the system names the user at the other end of a connection, which also
    reveals the proxies without such a header. On other systems, the answer is True.
    """
    if request.transport is None:
        return False
    return not runs_on("linux") or await _user_of(request.transport) == user_id()


async def is_other_service(request: web.Request) -> bool:
    """Return whether a local connection is from a program that no logged-in person runs.

    Such a program may hand over callers from elsewhere, as Tailscale does without a tunnel device.
    """
    if request.transport is None or await is_own_user(request):
        return False
    user = await _user_of(request.transport)
    # Services run as root, whether or not an administrator is logged in.
    return not user or not await asyncio.to_thread(Path("/run/user", str(user)).is_dir)


async def _user_of(transport: asyncio.BaseTransport) -> int | None:
    if transport not in _USERS:
        client, server = (transport.get_extra_info(end)[:2] for end in ("peername", "sockname"))
        user = await asyncio.to_thread(_user_of_socket, client, server)
        _USERS[transport] = None if transport.is_closing() else user
    return _USERS[transport]


def _user_of_socket(client: Endpoint, server: Endpoint) -> int | None:
    """Return the id of the user who has the client's end of a connection. Blocks."""
    lists_sockets = False
    for table in ("tcp", "tcp6") * _READINGS:
        wanted = _as_listed(client, table), _as_listed(server, table)
        with suppress(OSError), Path("/proc/net", table).open(encoding="ascii") as lines:
            for line in islice(lines, 1, None):
                lists_sockets = True
                _, own, other, _, _, _, _, user, _, inode, *_ = line.split()
                # A closed socket has the inode 0, and is listed as if it were root's.
                if (own, other) == wanted and inode != "0":
                    return int(user)
    # Some sandboxes list no sockets at all. There, the caller is assumed to be this user.
    return None if lists_sockets else user_id()


def _as_listed(end: Endpoint, table: str) -> str:
    packed = ipaddress.ip_address(end[0].partition("%")[0]).packed
    if table == "tcp6" and len(packed) == 4:
        packed = bytes(10) + b"\xff\xff" + packed
    words = (int.from_bytes(packed[at : at + 4], sys.byteorder) for at in range(0, len(packed), 4))
    return "".join(f"{word:08X}" for word in words) + f":{end[1]:04X}"


def require_peer(request: web.Request) -> None:
    if caller_of(request).role is Role.NODE:
        return
    node, farm = parse_id(request.headers.get(NODE_HEADER, "")), request.app[FARM]
    if node is None or not farm.transport.is_called_by(NodeId(node), request.remote or ""):
        raise NotAllowed(
            "Only nodes that are connected to this one may do this.",
            remedy="Connect first, from the same address.",
        )

"""In a locked farm, find out who calls, and refuse what their role does not allow.

The node that first gets a request identifies the caller, and names the caller if it forwards the
request. A route without a declared role is refused for everybody. On a network that it does not
trust, an open farm treats all callers but its members as a locked farm treats strangers.
"""

import asyncio
import re
from collections.abc import AsyncIterator
from contextlib import suppress
from typing import Final
from weakref import WeakKeyDictionary

from aiohttp import hdrs, web
from aiohttp.typedefs import Handler
from msgspec import structs

from flamenco_p2p import clock, routes
from flamenco_p2p.api import request_context
from flamenco_p2p.api.access import (
    SAFE_METHODS,
    has_valid_token,
    host_with_zone,
    is_from_this_machine,
    is_local_connection,
    is_other_service,
    is_own_user,
    is_proxied,
)
from flamenco_p2p.api.middleware import error_response
from flamenco_p2p.api.request_context import CALLER, FORWARDED, Farm, role_of
from flamenco_p2p.api.server import LINK_KEY
from flamenco_p2p.api.streaming import disconnect
from flamenco_p2p.client.connection import Connection
from flamenco_p2p.common.errors import FarmError, Locked, NotAllowed
from flamenco_p2p.farm.ids import WorkerId, parse_id
from flamenco_p2p.farm.lock import Caller, Role
from flamenco_p2p.rules.lock import closed_network, find_link, is_still_valid, refusal
from flamenco_p2p.system.background import background
from flamenco_p2p.wire.cluster.peer_protocol import NODE_HEADER
from flamenco_p2p.wire.lock import (
    CALLER_HEADER,
    CLOSED_HEADER,
    LOCKED_HEADER,
    PROOF_HEADER,
    parse_caller,
)

USE_RESOLUTION_MS: Final = 600_000
_COOKIE_AGE_S: Final = 400 * 86_400  # Browsers allow no longer life for a cookie.
_REPORT_PAUSE_S: Final = 1.0
_WHOLE_KEY: Final = "[0-9a-f]{32}"
_BAD_LINK: Final = (
    '<!doctype html><html lang="en"><meta name="viewport" content="width=device-width">'
    '<title>Locked farm</title><p>This link {}.<p><a href="/">Go to the farm</a>'
)


class Gate:
    """Checks the caller of each request, and ends running requests whose caller has lost access."""

    def __init__(self, farm: Farm) -> None:
        self._farm = farm
        self._lock = farm.lock
        self._running: dict[int, web.Request] = {}
        self._used_links: set[str] = set()
        self._link_was_used = asyncio.Event()
        self._hosts: WeakKeyDictionary[asyncio.BaseTransport, str] = WeakKeyDictionary()
        farm.lock.listen(self._cut_requests)
        farm.cluster.networks.listen(self._cut_strangers)

    @web.middleware
    async def middleware(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        if LINK_KEY in request and _opens_page(request):
            return self._open_link(request)
        caller = request[CALLER] = await self._identify(request)
        if caller.checked and (error := self._refusal(request, caller)) is not None:
            response = error_response(error.status, str(error))
            if isinstance(error, Locked) and not caller.via:
                response.headers[LOCKED_HEADER] = "1"
            if not self._lock.connector.locked:
                response.headers[CLOSED_HEADER] = "1"
            return response
        self._running[id(request)] = request
        try:
            return await handler(request)
        finally:
            del self._running[id(request)]

    def _open_link(self, request: web.Request) -> web.Response:
        """Answer a browser that opens an access link, usually by storing its key in a cookie.

        An incomplete key gets an error page. So does an invalid key that would replace a valid one.
        """
        access, key = self._lock.access, request[LINK_KEY]
        if not self._lock.connector.locked or find_link(access, key):
            return _remember_link(request)
        if not re.fullmatch(_WHOLE_KEY, key):
            problem = "is not complete. It ends with /as/ and 32 letters and digits"
        elif find_link(access, request.cookies.get(_cookie_name(request), "")):
            problem = "is no longer valid. This browser keeps the one that it has"
        else:  # The link may be so new that this node does not know it yet.
            return _remember_link(request)
        return web.Response(status=401, text=_BAD_LINK.format(problem), content_type="text/html")

    async def _identify(self, request: web.Request) -> Caller:
        await self._check_networks(request.transport)
        connector, headers = self._lock.connector, request.headers
        key = connector.own.signer_of(headers.get(PROOF_HEADER, "")) if request.secure else b""
        has_token = has_valid_token(request)
        is_here = is_from_this_machine(request) and not is_proxied(request)
        # Even an open farm identifies callers, as it may be locked while the request runs.
        if not connector.locked:
            if has_token or (is_here and await is_own_user(request)):
                return Caller(role=Role.MACHINE, key=key)
            await self._refuse_handed_over(request)
            return Caller(key=key, checked=self._is_stranger(request, key))
        if key and connector.admits(key):
            if FORWARDED in headers:
                return parse_caller(headers.get(CALLER_HEADER, ""), via=key)
            return Caller(role=Role.NODE, key=key, via=key, checked=True)
        if LINK_KEY in request:
            return self._link_caller(request[LINK_KEY])
        if has_token or (is_here and (_is_for_workers(request) or await is_own_user(request))):
            return Caller(role=Role.MACHINE, checked=True)
        scheme, _, bearer = headers.get(hdrs.AUTHORIZATION, "").partition(" ")
        link_key = bearer if scheme == "Bearer" else request.cookies.get(_cookie_name(request), "")
        return structs.replace(self._link_caller(link_key), key=key)

    async def _check_networks(self, transport: asyncio.BaseTransport | None) -> None:
        """Check this machine's networks for each new connection, as it may have joined another."""
        if transport is not None and transport not in self._hosts:
            self._hosts[transport] = host = host_with_zone(transport)
            await self._lock.connector.policy.look_before_meeting(host)

    async def _refuse_handed_over(self, request: web.Request) -> None:
        """Raise `NotAllowed` for a caller who may only seem to be on this machine."""
        if not is_local_connection(request) or not await is_other_service(request):
            return
        address, farm = request.remote or "", self._farm
        if farm.cluster.networks.is_safe(address) or farm.manager.settings.allows_caller(address):
            return
        raise NotAllowed(
            f"Another account of this machine calls from {address}, as a VPN or a proxy would.",
            remedy="Use the machine's address on a trusted network. Or let everybody in who comes "
            f"this way: add {address} to “Allowed networks” in the page's Settings.",
        )

    def _is_stranger(self, request: web.Request, key: bytes) -> bool:
        host = self._hosts.get(request.transport) if request.transport else request.remote
        return not host or self._lock.connector.policy.is_stranger(key, host)

    def _link_caller(self, link_key: str) -> Caller:
        access = self._lock.access
        if (link := find_link(access, link_key)) is None:
            return Caller(checked=True)
        if clock.now_ms() - access.used_ms.get(link, 0) > USE_RESOLUTION_MS:
            self._used_links.add(link)
            self._link_was_used.set()
        return Caller(role=Role[access.links[link].role.upper()], link=link, checked=True)

    def _refusal(self, request: web.Request, caller: Caller) -> NotAllowed | None:
        error = self._refusal_by_lock(request, caller)
        if self._lock.connector.locked:
            return error
        # Only a locked farm makes applicants wait for approval. An open farm's manager would let in
        # whoever asks, so a stranger's request to join is refused here.
        asks_to_join = request.method not in SAFE_METHODS and not _is_for_workers(request)
        return closed_network() if error or asks_to_join else None

    def _refusal_by_lock(self, request: web.Request, caller: Caller) -> NotAllowed | None:
        if not caller.via and (FORWARDED in request.headers or NODE_HEADER in request.headers):
            return refusal(caller, Role.NODE)  # The refusal tells a node that it has to encrypt.
        if LINK_KEY in request and not caller.link:
            return Locked("This link was revoked, or is not complete.", remedy="Ask for a new one.")
        if _is_for_workers(request):
            return None if self._may_be_worker(request, caller) else refusal(Caller(), Role.LOOK)
        return refusal(caller, role_of(request.match_info.route))

    def _may_be_worker(self, request: web.Request, caller: Caller) -> bool:
        """Return whether a worker's request may go on to the manager, which checks its password.

        The password of a node's own worker is accepted only on that node's machine. It may have
        crossed the network unencrypted while the farm was open.
        """
        if caller.role >= Role.MACHINE:
            return True
        try:
            login, _ = request_context.worker_credentials(request)
        except NotAllowed:
            return False
        worker = self._farm.manager.live_state.workers.get(WorkerId(parse_id(login) or b""))
        return worker is None or worker.node is None

    def _cut_requests(self) -> None:
        """End the running requests of callers who have lost their access to the locked farm.

        Streams, downloads and the calls of removed nodes are ended. Other changes are short, and
        still get their answer.
        """
        if (admitted := self._lock.connector.admitted) is None:
            return
        for request in self._running.values():
            caller, route = request[CALLER], request.match_info.route
            if request.method != hdrs.METH_GET:
                stays = not caller.via or caller.via in admitted
            elif caller.checked:
                stays = is_still_valid(caller, self._lock.access, admitted)
            else:  # `Transport` replaces the nodes' plaintext connections itself, without a gap.
                is_exempt = route.name == "peer" or _is_for_workers(request)
                stays = is_exempt or caller.role >= role_of(route)
            if not stays:
                disconnect(request)

    def _cut_strangers(self) -> None:
        """End the running requests from a network that is no longer trusted."""
        for request in self._running.values():
            caller = request[CALLER]
            is_by_network = not caller.checked and caller.role is Role.OPEN
            if is_by_network and self._is_stranger(request, caller.key):
                disconnect(request)

    async def reporting_context(self, _: web.Application) -> AsyncIterator[None]:
        async with background(self._report_used_links()):
            yield

    async def _report_used_links(self) -> None:
        while True:
            await self._link_was_used.wait()
            self._link_was_used.clear()
            # After a failure, the link is reported again when any link is next used.
            with suppress(FarmError):
                async with Connection(self._farm.url()) as node:
                    for link in tuple(self._used_links):
                        await node.call("POST", routes.RECORD_LINK_USE.url(link))
                        self._used_links.discard(link)
            await asyncio.sleep(_REPORT_PAUSE_S)


def _is_for_workers(request: web.Request) -> bool:
    return request.match_info.route.name in request_context.WORKER_ROUTES


def _opens_page(request: web.Request) -> bool:
    accept = request.headers.get(hdrs.ACCEPT, "")
    return request.method == hdrs.METH_GET and accept.startswith("text/html")


def _remember_link(request: web.Request) -> web.Response:
    """Return a redirect that moves an access link's key from the browser's address into a cookie.

    Requests for pictures and streams can send the key only as a cookie. The page reads the cookie,
    too, in order to continue on another node.
    """
    path = "/" + request.raw_path.lstrip("/\\")
    response = web.Response(status=303, headers={hdrs.LOCATION: path})
    response.headers[hdrs.CACHE_CONTROL] = "no-store"
    if request[LINK_KEY].isascii() and request[LINK_KEY].isalnum():
        name = _cookie_name(request)
        response.set_cookie(name, request[LINK_KEY], max_age=_COOKIE_AGE_S, samesite="Lax")
    return response


def _cookie_name(request: web.Request) -> str:
    """Return the name of the cookie for an access link.

    The name contains the port, since browsers send a machine's cookies to all of its ports.
    """
    port = request.host.rpartition(":")[2]
    return f"farm-link-{port if port.isascii() and port.isdecimal() else ''}"

"""Small middlewares: errors, addressee, version, OPTIONS, indented JSON, secrets, requester.

Errors are sent as JSON, with two exceptions. A browser that may not open a page gets the reason as
plain text. And while the farm has no manager, workers get a response that they can cope with, as
`Routing` describes.
"""

import logging
from contextlib import suppress
from typing import Final
from urllib.parse import unquote, urlsplit

import msgspec
from aiohttp import hdrs, web
from aiohttp.typedefs import Handler
from msgspec import UNSET

from flamenco_p2p import __version__
from flamenco_p2p.api import request_context
from flamenco_p2p.api.request_context import FARM, context_of, empty_response, routing_of
from flamenco_p2p.common import errors
from flamenco_p2p.common.errors import FarmError, NotAllowed, TemporarilyUnavailable, WrongNode
from flamenco_p2p.common.handshake import VERSION_HEADER, other_version, read_caller
from flamenco_p2p.farm.ids import parse_id
from flamenco_p2p.farm.journal import CURRENT_REQUESTER, Requester
from flamenco_p2p.rules.cluster.network_interfaces import parse_ip
from flamenco_p2p.rules.secrets import Secrets
from flamenco_p2p.wire.cluster.peer_protocol import ADDRESSEE_HEADER
from flamenco_p2p.wire.farm_info import Error
from flamenco_p2p.wire.json import BadBody, decode
from flamenco_p2p.wire.route import Routing
from flamenco_p2p.wire.tasks import KEEP_RUNNING

log = logging.getLogger(__name__)

HTTP_ERROR_MESSAGES = {
    404: "There is nothing at this address.",
    405: "This address does not support that method.",
    413: "The request is too large.",
}

_REPORTS: Final = frozenset({"taskUpdate", "reportAvailability"})
_OUTPUT_FIELDS: Final = frozenset(
    {"log", "activity", "reason", "batch", "batch_logs", "notices", "error", "values"}
)

MAX_NAME_LENGTH: Final = 80


@web.middleware
async def error_middleware(request: web.Request, handler: Handler) -> web.StreamResponse:
    try:
        return await handler(request)
    except TemporarilyUnavailable as error:
        return _unavailable_response(request, error)
    except FarmError as error:
        is_page = request.headers.get("Accept", "").startswith("text/html,application/xhtml+xml")
        if is_page and isinstance(error, NotAllowed):
            headers = {"X-Content-Type-Options": "nosniff"}
            return web.Response(status=error.status, text=f"{error}\n", headers=headers)
        body = Error(
            code=error.status,
            message=str(error),
            is_for_other_machine=error.is_for_other_machine or UNSET,
        )
        return request_context.json_response(body, status=error.status)
    except web.HTTPException as error:
        if error.status < 400:
            raise
        response = error_response(error.status, HTTP_ERROR_MESSAGES.get(error.status, error.reason))
        if "Allow" in error.headers:
            response.headers["Allow"] = error.headers["Allow"]
        return response
    except Exception as error:
        if isinstance(error, ConnectionError) and request_context.client_disconnected(request):
            return empty_response()  # The client is gone, so nobody receives this.
        log.exception("%s %s failed", request.method, request.path)
        return error_response(500, str(errors.unexpected("The node has an internal error", error)))


def _unavailable_response(request: web.Request, error: TemporarilyUnavailable) -> web.Response:
    # A node that forwarded the request gets the error, and chooses the response for its client.
    if error.status == 503 and not context_of(request).forwarded:
        match routing_of(request.match_info.route.name):
            case Routing.WORKER_POLL:
                return empty_response()
            case Routing.WORKER_KEEP_ALIVE:
                return request_context.json_response(KEEP_RUNNING)
            case Routing.WORKER_REPORT:
                if request.transport is not None:
                    request.transport.close()
                return empty_response()
            case _:
                pass
    response = error_response(error.status, str(error))
    response.headers["Retry-After"] = "1"
    return response


def error_response(status: int, message: str) -> web.Response:
    return request_context.json_response(Error(code=status, message=message), status=status)


@web.middleware
async def addressee_middleware(request: web.Request, handler: Handler) -> web.StreamResponse:
    addressee = request.headers.get(ADDRESSEE_HEADER)
    if addressee is not None and parse_id(addressee) != request.app[FARM].node_id:
        raise WrongNode("Another node has this address.", remedy="Start the one that you mean.")
    return await handler(request)


@web.middleware
async def version_middleware(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Refuse this program's commands, scripts, add-ons and nodes if they have another version."""
    if (caller := read_caller(request.headers)) is not None:
        kind, version = caller
        route = request.match_info.route
        if version != __version__ and not request_context.works_across_versions(route):
            raise other_version(kind, version, __version__, f"{request.scheme}://{request.host}")
    return await handler(request)


async def add_version_header(_: web.Request, response: web.StreamResponse) -> None:
    response.headers[VERSION_HEADER] = __version__


@web.middleware
async def options_middleware(request: web.Request, handler: Handler) -> web.StreamResponse:
    if request.method != hdrs.METH_OPTIONS:
        return await handler(request)
    response = web.Response(status=204)
    no_such_method = request.match_info.http_exception
    if isinstance(no_such_method, web.HTTPMethodNotAllowed):
        # For a fixed path such as /jobs/types, aiohttp would also list the methods of
        # /jobs/{job_id}.
        methods_of_path = {
            route.method
            for route in request.app.router.routes()
            if route.resource is not None and route.resource.canonical == request.path
        }
        methods = {*(methods_of_path or no_such_method.allowed_methods), hdrs.METH_OPTIONS}
        response.headers[hdrs.ALLOW] = ",".join(sorted(methods))
    return response


@web.middleware
async def pretty_json_middleware(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Indent JSON if the query has `pretty`. `stream_json_list` indents long lists itself."""
    response = await handler(request)
    if (
        "pretty" in request.query
        and isinstance(response, web.Response)
        and isinstance(response.body, bytes)
        and response.content_type == "application/json"
    ):
        response.body = msgspec.json.format(response.body.strip(), indent=2) + b"\n"
    return response


@web.middleware
async def masking_middleware(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Mask secrets, such as passwords, in the body of a worker's report.

    Each node on the way does this, as only the worker's own node knows that machine's secrets.
    """
    if request.match_info.route.name in _REPORTS and request.content_type == "application/json":
        with suppress(NotAllowed, BadBody, RecursionError):  # The handler refuses such requests.
            _, password = request_context.worker_credentials(request)
            report = decode(await request_context.read_json(request), object, "report")
            secrets = request.app[FARM].manager.settings.secrets.including(password)
            if (masked := _masked(report, secrets)) != report:
                context_of(request).body = msgspec.json.encode(masked)
    return await handler(request)


def _masked(value: object, secrets: Secrets, field: str = "") -> object:
    match value:
        case str():
            return secrets.mask(value, follows_cut=field == "log")
        case list():
            return [_masked(one, secrets) for one in value]
        case dict():
            keys = value.keys() if field == "values" else _OUTPUT_FIELDS.intersection(value)
            return value | {key: _masked(value[key], secrets, key) for key in keys}
        case _:
            return value


@web.middleware
async def requester_middleware(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Note who has sent a change, so that the journal can name them for the resulting decisions.

    The journal gets the caller's machine, and the name in the header `From`. That name is not
    checked. In a locked farm, the name of the caller's access link stands for the machine.
    """
    if routing_of(request.match_info.route.name) is not Routing.MANAGER_WRITE:
        return await handler(request)
    name = "".join(filter(str.isprintable, unquote(request.headers.get(hdrs.FROM, ""))))
    requester = Requester(name[:MAX_NAME_LENGTH].strip(), _requester_machine(request))
    token = CURRENT_REQUESTER.set(requester)
    try:
        return await handler(request)
    finally:
        # Later requests on this connection must not inherit this requester.
        CURRENT_REQUESTER.reset(token)


def _requester_machine(request: web.Request) -> str:
    """Return how the journal names a caller's machine: by access link, node name, or address."""
    farm, context = request.app[FARM], context_of(request)
    if (link := farm.lock.access.links.get(request_context.caller_of(request).link)) is not None:
        return f"the link “{link.name}”"
    nodes = farm.cluster.view().nodes
    if parse_ip(context.client_address).is_loopback:
        entry_node = request_context.entry_node_of(request)
        return next((node.name for node in nodes if node.id == entry_node), farm.config.name)
    names = [
        node.name for node in nodes if urlsplit(node.public_url).hostname == context.client_address
    ]
    return names[0] if names else context.client_address

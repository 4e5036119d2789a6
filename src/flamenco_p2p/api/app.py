"""The web application of a node: its routes and middlewares."""

import asyncio
import inspect
from collections.abc import Awaitable, Callable
from importlib import import_module
from typing import Any, Final

from aiohttp import hdrs, web
from aiohttp.typedefs import Handler

from flamenco_p2p.api import (  # noqa: F401 -- see `handler`
    access,
    events,
    membership,
    middleware,
    trust,
)
from flamenco_p2p.api import request_context as context
from flamenco_p2p.api.forwarding import Forwarding, add_age_header
from flamenco_p2p.api.lock_gate import Gate
from flamenco_p2p.api.other_nodes import forward_to_node, monitoring_context, named_node
from flamenco_p2p.api.pages import addon_and_redirects, farm_page
from flamenco_p2p.api.problem_report import reporter_context
from flamenco_p2p.api.request_context import FARM, Farm
from flamenco_p2p.api.streaming import EVENT_STREAM_TYPE, RESPONSE_CACHE, ResponseCache
from flamenco_p2p.bundled_files import was_replaced
from flamenco_p2p.common.errors import InternalError
from flamenco_p2p.routes import ROUTES
from flamenco_p2p.system.networks import Networks
from flamenco_p2p.wire.files.artifacts import URL_PREFIX
from flamenco_p2p.wire.route import EventStream, Only, Route, Routing

PAGES: Final = {
    "/api/v3/openapi3.json": "meta.get_flamenco_openapi",
    context.REFERENCE_PATH + "/{path:.*}": "pages.api_reference.serve_reference",
    context.DOWNLOADS_PATH: "pages.installers.get_page",
    context.DOWNLOADS_PATH + "/{name}": "pages.installers.serve_installer",
    context.DOWNLOADS_PATH + ".sh": "pages.installers.serve_script",
    context.DOWNLOADS_PATH + ".ps1": "pages.installers.serve_script",
    "/docs": "pages.documentation.list_documents",
    "/docs/{name}": "pages.documentation.serve_document",
}
"""The handler of each page that is not part of the API."""

ARGUMENTS: Final[dict[str, Callable[[web.Request], object]]] = {
    "request": lambda request: request,
    "farm": lambda request: request.app[FARM],
    "key": context.request_id,
    "job_id": lambda request: context.read_job_id(request.match_info["job_id"]),
    "name": lambda request: request.match_info["name"],
    "set_id": context.set_in_path,
    "task_id": context.task_in_path,
}
"""Supplies a handler's arguments by their names. `body` and `worker` are supplied separately."""

_ROUTE_OF_HANDLER: Final = {route.handler: route for route in ROUTES}
EMPTY_RESPONSES = {
    (op.operation_id, code) for op in ROUTES for code, body in op.answers.items() if not body
}


def route_of(path: str) -> str:
    """Return a route's path in aiohttp's syntax, with variables that also match names with braces.

    By default, aiohttp's variables match no braces.
    """
    return path.replace("}", ":[^/]+}")


def make_app(farm: Farm) -> web.Application:
    forwarding = Forwarding(farm)
    networks = Networks()
    network_access = access.NetworkAccess(networks, farm.cluster, farm.manager.settings)
    visitors = access.ReadOnlyVisitors(farm, networks)
    origins = access.CrossOriginPolicy(networks, farm.host_names)
    names = access.HostNames(farm.host_names, networks.is_own)
    access_middleware = access.network_access_middleware(origins, names, network_access)
    gate = Gate(farm)
    app = web.Application(
        middlewares=[
            middleware.pretty_json_middleware,
            middleware.error_middleware,
            # The check of the addressed node's id may come before the lock's check of the caller.
            # It reveals nothing, as nodes announce their ids to everybody.
            middleware.addressee_middleware,
            gate.middleware,
            access_middleware,
            middleware.version_middleware,
            middleware.options_middleware,
            visitors.middleware,
            middleware.masking_middleware,
            trust.choice_middleware,
            forwarding.middleware,
            middleware.requester_middleware,
        ],
        handler_args={"access_log": None, "auto_decompress": False},
    )
    app[FARM], app[access.READ_ONLY_VISITORS], app[RESPONSE_CACHE] = farm, visitors, ResponseCache()
    app[context.CONVERTING] = asyncio.Lock()
    for route in ROUTES:
        add_route(app, route)
    for path, function in PAGES.items():
        app.router.add_get(path, handler(function))
    artifacts = handler("files.artifacts.serve_artifact")
    app.router.add_get(URL_PREFIX + "/{path:.+}", artifacts, name=context.ARTIFACT_ROUTE)
    addon_and_redirects.add_routes(app.router)
    farm_page.add_routes(app)
    app.cleanup_ctx.extend(
        (
            forwarding.client.session_context,
            monitoring_context,
            gate.reporting_context,
            reporter_context,
        )
    )
    app.on_response_prepare.extend(
        (
            _remove_content_type,
            add_age_header,
            middleware.add_version_header,
            disable_proxy_buffering,
            origins.add_cors_headers,
        )
    )
    return app


def add_route(app: web.Application, route: Route[Any, Any]) -> None:
    path, handle = route_of(route.path), handler(route.handler)
    app.router.add_route(route.method, path, handle, name=route.operation_id)
    is_stream = 101 in route.answers or EventStream in route.answers.values()
    if route.method == hdrs.METH_GET and not is_stream:
        app.router.add_route(hdrs.METH_HEAD, path, handle, name=route.operation_id)


def handler(path: str) -> Handler:
    """Return a handler that imports the function at `path` when its first request comes.

    Most nodes answer few kinds of requests, and importing all handlers would slow down their start.
    The handlers for events and for `stop` are imported with this module, because they must still
    work after an update has replaced the program's files.
    """
    loaded: Handler | None = None

    async def handle(request: web.Request) -> web.StreamResponse:
        nonlocal loaded
        if loaded is None:
            loaded = await asyncio.to_thread(load_handler, path)
        return await loaded(request)

    return handle


def load_handler(path: str) -> Handler:
    """Import and return a handler. Blocks."""
    module, _, function = path.rpartition(".")
    package = "flamenco_p2p" if module.startswith("features.") else "flamenco_p2p.api"
    try:
        handle = getattr(import_module(f"{package}.{module}"), function)
    except (ImportError, AttributeError) as error:
        if not was_replaced():
            raise
        raise InternalError(
            "flamenco-p2p was updated on this machine while its node ran.",
            remedy="Start the node again, after “Quit on this machine” or `flamenco-p2p stop`.",
        ) from error
    return _responding(handle, _ROUTE_OF_HANDLER.get(path))


def _responding(handle: Callable[..., Awaitable[object]], route: Route[Any, Any] | None) -> Handler:
    """Wrap a handler: check the caller, decode the body, and encode the answer as declared."""
    names = inspect.signature(handle).parameters
    only, status = (route.only, min(route.answers)) if route else (None, 200)
    empty_status = max(route.answers) if route else 204

    async def respond(request: web.Request) -> web.StreamResponse:
        known: dict[str, object] = {}
        if only is Only.WORKERS:
            sessions = request.app[FARM].manager.worker_sessions
            known["worker"] = sessions.authenticate(*context.worker_credentials(request))
        elif only is Only.PEERS:
            access.require_peer(request)
        elif only is Only.LOCAL_USER:
            access.require_local_user(request)
        if route and route.routing is Routing.NAMED_NODE and (node := named_node(request)):
            return await forward_to_node(request, node)
        if route and "body" in names:
            known["body"] = await context.read_record(request, route.body, route.body_name)
        answer = await handle(*(known[n] if n in known else ARGUMENTS[n](request) for n in names))
        if isinstance(answer, web.StreamResponse):
            return answer
        if answer is None:
            return context.empty_response(empty_status)
        return context.json_response(answer, status=status)

    return respond


async def _remove_content_type(request: web.Request, response: web.StreamResponse) -> None:
    route = request.match_info.route.name
    if response.status == 204 or (route, response.status) in EMPTY_RESPONSES:
        response.headers.popall(hdrs.CONTENT_TYPE, None)


async def disable_proxy_buffering(request: web.Request, response: web.StreamResponse) -> None:
    """Tell proxies not to buffer event streams and long polls."""
    is_stream = response.content_type == EVENT_STREAM_TYPE
    if is_stream or "wait" in request.headers.get("Prefer", "").lower():
        response.headers["X-Accel-Buffering"] = "no"  # This is the header that nginx obeys.
    if is_stream:  # A proxy that compresses the stream would buffer it, too.
        response.headers[hdrs.CACHE_CONTROL] = "no-store, no-transform"

"""The web application of a node: its routes and middlewares."""

from __future__ import annotations

import asyncio
from importlib import import_module

from aiohttp import hdrs, web
from aiohttp.typedefs import Handler

from flamenco_p2p.api import events
from flamenco_p2p.api.cluster.other_nodes import monitoring_context
from flamenco_p2p.api.middleware.error_responses import error_middleware
from flamenco_p2p.api.middleware.forwarding import Forwarding, add_age_header, addressee_middleware
from flamenco_p2p.api.middleware.masking import masking_middleware
from flamenco_p2p.api.middleware.network_access import (
    READ_ONLY_VISITORS,
    CrossOriginPolicy,
    HostNames,
    NetworkAccess,
    ReadOnlyVisitors,
    network_access_middleware,
    options_middleware,
    pretty_json_middleware,
)
from flamenco_p2p.api.middleware.requester import requester_middleware
from flamenco_p2p.api.operations.table import ARTIFACT_ROUTE, PAGES
from flamenco_p2p.api.pages import farm_page, icons_and_redirects
from flamenco_p2p.api.request_context import CONVERTING, FARM, STORAGE_CHECKS, Farm, responding
from flamenco_p2p.api.streaming import RESPONSE_CACHE, ResponseCache
from flamenco_p2p.bundled_files import was_replaced
from flamenco_p2p.farm.errors import InternalError
from flamenco_p2p.features.lock.middleware import Gate
from flamenco_p2p.routes import ROUTES
from flamenco_p2p.system.networks import Networks
from flamenco_p2p.transfers.shared_storage import StorageChecks
from flamenco_p2p.wire.files.artifacts import URL_PREFIX
from flamenco_p2p.wire.route import EventStream

EMPTY_RESPONSES = {
    (op.operation_id, code) for op in ROUTES for code, body in op.answers.items() if not body
}


def route_of(path: str) -> str:
    """Return a path for aiohttp, whose variables would not match a name with braces."""
    return path.replace("}", ":[^/]+}")


def make_app(farm: Farm) -> web.Application:
    """Return the application."""
    forwarding = Forwarding(farm)
    networks = Networks()
    network_access = NetworkAccess(networks, farm.cluster, farm.manager.settings)
    visitors = ReadOnlyVisitors(farm, networks)
    origins = CrossOriginPolicy(networks, farm.host_names)
    names = HostNames(farm.host_names, networks.is_own)
    access_middleware = network_access_middleware(origins, names, network_access)
    gate = Gate(farm)
    app = web.Application(
        middlewares=[
            pretty_json_middleware,
            error_middleware,
            addressee_middleware,  # ids are no secret: nodes announce them
            gate.middleware,
            access_middleware,
            options_middleware,
            visitors.middleware,
            masking_middleware,
            forwarding.middleware,
            requester_middleware,
        ],
        handler_args={"access_log": None, "auto_decompress": False},
    )
    app[FARM], app[READ_ONLY_VISITORS], app[RESPONSE_CACHE] = farm, visitors, ResponseCache()
    app[STORAGE_CHECKS], app[CONVERTING] = StorageChecks(), asyncio.Lock()
    for operation in ROUTES:
        name, path = operation.operation_id, route_of(operation.path)
        handle = handler(operation.handler)
        app.router.add_route(operation.method, path, handle, name=name)
        is_stream = 101 in operation.answers or EventStream in operation.answers.values()
        if operation.method == hdrs.METH_GET and not is_stream:
            app.router.add_route(hdrs.METH_HEAD, path, handle, name=name)
    for path, function in PAGES.items():
        app.router.add_get(path, handler(function))
    app.router.add_get(
        URL_PREFIX + "/{path:.+}", handler("files.artifacts.serve_artifact"), name=ARTIFACT_ROUTE
    )
    icons_and_redirects.add_routes(app.router)
    farm_page.add_routes(app)
    app.cleanup_ctx.extend(
        (forwarding.client.session_context, monitoring_context, gate.reporting_context)
    )
    app.on_response_prepare.extend(
        (
            _remove_content_type,
            add_age_header,
            events.disable_proxy_buffering,
            origins.add_cors_headers,
        )
    )
    return app


def handler(path: str) -> Handler:
    """Return a handler that imports the function at this path with its first request.

    Most nodes answer few kinds of requests, and importing all handlers takes a part of their start.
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
        return responding(getattr(import_module(f"{package}.{module}"), function))
    except (ImportError, AttributeError) as error:
        if not was_replaced():
            raise
        raise InternalError(
            "flamenco-p2p was updated on this machine while its node ran.",
            remedy="Start the node again, after `flamenco-p2p stop`.",
        ) from error


async def _remove_content_type(request: web.Request, response: web.StreamResponse) -> None:
    """Remove the content type of responses without a body."""
    if (
        response.status == 204
        or (request.match_info.route.name, response.status) in EMPTY_RESPONSES
    ):
        response.headers.popall(hdrs.CONTENT_TYPE, None)

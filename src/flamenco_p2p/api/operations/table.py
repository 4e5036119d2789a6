"""The routes beside the API, and who answers and may use a route."""

from __future__ import annotations

from typing import Final

from aiohttp import web

from flamenco_p2p.features.lock.records import Role
from flamenco_p2p.routes import ROUTES
from flamenco_p2p.wire.route import Routing

DOWNLOADS_PATH: Final = "/get"
REFERENCE_PATH: Final = "/api/v3/swagger-ui"
PAGES: Final = {
    "/api/v3/openapi3.json": "meta.get_flamenco_openapi",
    REFERENCE_PATH + "/{path:.*}": "pages.api_reference.serve_reference",
    DOWNLOADS_PATH: "pages.installers.get_page",
    DOWNLOADS_PATH + "/{name}": "pages.installers.serve_installer",
    "/docs": "pages.documentation.list_documents",
    "/docs/{name}": "pages.documentation.serve_document",
}
"""The handler of each page that is not part of the API."""

ARTIFACT_ROUTE: Final = "jobFile"
"""The route to logs and pictures, which is not part of the API."""

OPEN_PAGES: Final = frozenset({
    "/", "/jobs", "/jobs/{path}", "/machines", "/machines/{path}", "/settings", "/settings/{path}",
    "/start", "/start/{path}", "/web/{version}/{path}", "/favicon.ico", "/favicon.png",
    "/app", "/app/{path}", "/socket.io/", "/upnp/description.xml",
    "/docs", "/docs/{name}", REFERENCE_PATH, REFERENCE_PATH + "/{path}", "/api/v3/openapi3.json",
    DOWNLOADS_PATH, DOWNLOADS_PATH + "/{name}",
    "/blender/index.json", "/blender/{name}", "/flamenco-addon.zip", "/flamenco3-addon.zip",
})  # fmt: skip
"""The routes beside the API that a locked farm leaves open: the program, nothing of the farm."""

WORKER_ROUTES: Final = frozenset(op.operation_id for op in ROUTES if op.worker_auth)

_ROLES: Final = {op.operation_id: op.role for op in ROUTES} | {ARTIFACT_ROUTE: Role.LOOK}

_ROUTING: Final = {op.operation_id: op.routing for op in ROUTES} | {
    ARTIFACT_ROUTE: Routing.MANAGER_READ
}


def role_of(route: web.AbstractRoute) -> Role:
    """Return who may use a route in a locked farm."""
    if route.resource is None:  # there is nothing at this address
        return Role.OPEN
    if route.resource.canonical in OPEN_PAGES:
        return Role.OPEN
    return _ROLES.get(route.name or "", Role.UNDECLARED)


def routing_of(route: str | None) -> Routing:
    """Return which node answers the requests of a route."""
    return _ROUTING.get(route or "", Routing.THIS_NODE)

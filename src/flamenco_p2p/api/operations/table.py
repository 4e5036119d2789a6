"""All operations of the API, in the order of its description.

The routes and the API's description are both made from these tables, so they always agree. Ids,
methods and paths below /api/v3 are Flamenco's: its clients derive their names from them.
Within a table, paths without a placeholder come first, so that they match first.
"""

from __future__ import annotations

from typing import Final

from aiohttp import web

from flamenco_p2p.api.operations.cluster import MACHINES, MEMBERSHIP, NODE, PEERS
from flamenco_p2p.api.operations.definition import ANY_JSON, Operation, RoutingPolicy
from flamenco_p2p.api.operations.files import JOB_FILES, UPLOADS
from flamenco_p2p.api.operations.jobs import FLAMENCO_JOBS, JOB_REPORTS, JOB_TYPES, JOBS
from flamenco_p2p.api.operations.settings import FLAMENCO_SETTINGS, SETTINGS
from flamenco_p2p.api.operations.workers import WORKERS
from flamenco_p2p.features.hooks.routes import HOOKS
from flamenco_p2p.features.lock.records import Role
from flamenco_p2p.features.lock.routes import ACCESS
from flamenco_p2p.features.migration.routes import MIGRATION
from flamenco_p2p.features.provider.routes import PROVIDER
from flamenco_p2p.features.software.routes import PEER_SOFTWARE, UPDATES

OPERATIONS: Final[tuple[Operation, ...]] = (
    *FLAMENCO_SETTINGS,
    *FLAMENCO_JOBS,
    *WORKERS,
    *JOBS,
    *JOB_FILES,
    *MACHINES,
    *JOB_REPORTS,
    *UPLOADS,
    *MEMBERSHIP,
    *UPDATES,
    *SETTINGS,
    *JOB_TYPES,
    *HOOKS,
    *PROVIDER,
    *MIGRATION,
    *ACCESS,
    *NODE,
    *PEERS,
    *PEER_SOFTWARE,
    Operation("meta.get_openapi", "GET", "/api/p2p/v1/openapi", "Get this description.",
              {200: ANY_JSON}, released_as="openapi", role=Role.OPEN),
)  # fmt: skip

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

WORKER_ROUTES: Final = frozenset(op.operation_id for op in OPERATIONS if op.worker_auth)

_ROLES: Final = {op.operation_id: op.role for op in OPERATIONS} | {ARTIFACT_ROUTE: Role.LOOK}

_ROUTING: Final = {op.operation_id: op.routing for op in OPERATIONS} | {
    ARTIFACT_ROUTE: RoutingPolicy.MANAGER_READ
}


def role_of(route: web.AbstractRoute) -> Role:
    """Return who may use a route in a locked farm."""
    if route.resource is None:  # there is nothing at this address
        return Role.OPEN
    if route.resource.canonical in OPEN_PAGES:
        return Role.OPEN
    return _ROLES.get(route.name or "", Role.UNDECLARED)


def routing_of(route: str | None) -> RoutingPolicy:
    """Return which node answers the requests of a route."""
    return _ROUTING.get(route or "", RoutingPolicy.THIS_NODE)

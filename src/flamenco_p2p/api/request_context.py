"""What handlers and middlewares share: the node's services, and the facts about a request."""

import asyncio
import base64
import ipaddress
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from contextlib import AbstractContextManager, nullcontext, suppress
from typing import TYPE_CHECKING, Any, Final, Protocol

from aiohttp import web
from msgspec import Struct

from flamenco_p2p import clock
from flamenco_p2p.cluster.lock.applicant import Applicant
from flamenco_p2p.cluster.lock.state import LockState
from flamenco_p2p.cluster.network.transport import Transport
from flamenco_p2p.cluster.snapshots import SnapshotServer
from flamenco_p2p.cluster.status import ClusterStatus
from flamenco_p2p.cluster.upkeep import Departure
from flamenco_p2p.common.errors import Conflict, NotAllowed, Refused, TooLarge, Unknown
from flamenco_p2p.compiler.job_compiler import JobCompiler
from flamenco_p2p.config import Config
from flamenco_p2p.event_bus import EventBus
from flamenco_p2p.farm.files import Blob, parse_blob
from flamenco_p2p.farm.ids import (
    JobId,
    NodeId,
    RequestId,
    TaskKey,
    format_id,
    parse_id,
    parse_task_id,
)
from flamenco_p2p.farm.kept import MAX_LIST_BYTES
from flamenco_p2p.farm.lock import Caller, Role
from flamenco_p2p.features.power.service import PowerService
from flamenco_p2p.features.removal.service import RemovalService
from flamenco_p2p.features.software.service import SoftwareService
from flamenco_p2p.files.artifacts.previews import MAX_BYTES, Previews, Thumbnails
from flamenco_p2p.files.artifacts.store import ArtifactFolder
from flamenco_p2p.files.artifacts.task_logs import TaskLogs
from flamenco_p2p.files.blobs.store import BlobStore
from flamenco_p2p.manager.files.artifact_sync import ArtifactSync
from flamenco_p2p.manager.manager import Management, Manager
from flamenco_p2p.manager.missing_nodes import MissingNodes
from flamenco_p2p.routes import ROUTES, SUBMIT_JOB
from flamenco_p2p.store.local.output_folders import OutputFolders
from flamenco_p2p.store.reads.farm import FarmReads
from flamenco_p2p.submit.submissions import Submissions
from flamenco_p2p.system.firewall.watch import FirewallWatch
from flamenco_p2p.transfers.transfer_service import TransferService
from flamenco_p2p.wire.json import decode, encode
from flamenco_p2p.wire.route import Picture, Routing

if TYPE_CHECKING:
    from flamenco_p2p.wire.cluster.peer_protocol import Address
    from flamenco_p2p.wire.farm_info import Meeting
    from flamenco_p2p.worker.service import WorkerService


MAX_JSON_BYTES = 256 * 1024
CHUNK_BYTES = 64 * 1024
MAX_LONG_POLL_S = 30.0

FORWARDED: Final = "X-Flamenco-Forwarded"
"""Carries the id of the node that forwards a request.

Only members may send this header, `FORWARDED_FOR` and `RESENT`.
"""

FORWARDED_FOR: Final = "X-Forwarded-For"
RESENT: Final = "X-Flamenco-Resent"
"""Marks a request that was sent to a manager before, without getting an answer."""

CONVERTING: Final = web.AppKey("converting", asyncio.Lock)
"""A lock that is held while Blender converts a picture, so that only one such Blender runs."""

CALLER: Final = web.RequestKey("caller", Caller)

_MAX_BODY_BYTES: Final = {
    op.operation_id: MAX_BYTES if op.body is Picture else MAX_JSON_BYTES for op in ROUTES
}

DOWNLOADS_PATH: Final = "/get"
REFERENCE_PATH: Final = "/api/v3/swagger-ui"

ARTIFACT_ROUTE: Final = "jobFile"
"""The name of the route that serves logs and pictures. It is not among the API's routes."""

OPEN_PAGES: Final = frozenset({
    "/", "/jobs", "/jobs/{path}", "/machines", "/machines/{path}", "/settings", "/settings/{path}",
    "/start", "/start/{path}", "/web/{version}/{path}", "/favicon.ico", "/favicon.png",
    "/app", "/app/{path}", "/socket.io/", "/upnp/description.xml",
    "/docs", "/docs/{name}", REFERENCE_PATH, REFERENCE_PATH + "/{path}", "/api/v3/openapi3.json",
    DOWNLOADS_PATH, DOWNLOADS_PATH + "/{name}", DOWNLOADS_PATH + ".sh", DOWNLOADS_PATH + ".ps1",
    "/blender/index.json", "/blender/{name}", "/flamenco-addon.zip", "/flamenco3-addon.zip",
})  # fmt: skip
"""The pages that everybody may open in a locked farm. They show the program, not the farm."""

WORKER_ROUTES: Final = frozenset(op.operation_id for op in ROUTES if op.worker_auth)

_ACROSS_VERSIONS: Final = frozenset(op.operation_id for op in ROUTES if op.across_versions)

_ROLES: Final = {op.operation_id: op.role for op in ROUTES} | {ARTIFACT_ROUTE: Role.LOOK}

_ROUTING: Final = {op.operation_id: op.routing for op in ROUTES} | {
    ARTIFACT_ROUTE: Routing.MANAGER_READ
}


class Channel(Protocol):
    """A way to send messages to people: chat or mail.

    `problem` and `send_test` return why sending has failed, or "" if it has not.
    """

    @property
    def problem(self) -> str: ...

    async def send_test(self) -> str: ...


class Farm(Struct, frozen=True, kw_only=True):
    """The services of this node."""

    management: Management
    reads: FarmReads
    compiler: JobCompiler
    bus: EventBus
    files: ArtifactFolder
    logs: TaskLogs
    previews: Previews
    thumbnails: Thumbnails
    config: Config
    node_id: NodeId
    host_names: frozenset[str]
    cluster: ClusterStatus
    transport: Transport
    snapshots: SnapshotServer
    token: str  # Only the programs of this machine's user know the token.
    departure: Departure
    stop: Callable[[], None]
    artifact_replication: ArtifactSync
    worker: Callable[[], WorkerService | None]  # Returns None if this machine does not render.
    # Returns messages about the duties that this node fails to do for the farm.
    problems: Callable[[], tuple[str, ...]]
    channels: Mapping[str, Channel]
    output_folders: OutputFolders
    submissions: Submissions
    transfers: TransferService
    blobs: BlobStore
    lock: LockState
    applicant: Applicant
    url: Callable[[], str]  # Returns the address at which this machine reaches its node.
    software: SoftwareService
    power: PowerService
    removal: RemovalService
    missing_nodes: MissingNodes
    firewall: FirewallWatch
    apply_settings: Callable[[], None]  # Tells the parts of this node that `config` has changed.
    join_by_address: Callable[[Address], Awaitable[Meeting]]

    @property
    def manager(self) -> Manager:
        return self.management.manager

    @property
    def name(self) -> str:
        return (
            self.manager.settings.now.manager_name or self.cluster.view().farm or self.config.farm
        )

    def require_worker(self) -> WorkerService:
        """Return this machine's worker. Raises `Conflict`."""
        if (worker := self.worker()) is None:
            raise Conflict(
                "This machine does not render.", remedy="Start its node without --no-worker."
            )
        return worker


FARM: Final = web.AppKey("farm", Farm)


class RequestContext(Struct):
    """What a node knows about a request, kept while it retries the request at another manager."""

    # This is the address of the original client, even if a node has forwarded the request.
    client_address: str
    forwarded: bool
    resent: bool
    began_s: float
    # The idempotency key, set by the first node that gets the request. The ids of things that the
    # request creates derive from it.
    request_id: RequestId | None = None
    body: bytes | None = None
    # True once a part of the body was streamed, so that the body cannot be read again.
    body_started: bool = False
    data_age_s: float | None = None  # None unless the client must be told that the data may be old.


_REQUEST_CONTEXT = web.RequestKey("context", RequestContext)


def caller_of(request: web.Request) -> Caller:
    """Return who has sent a request, as the lock's middleware has found out."""
    return request.get(CALLER) or Caller()


def is_stranger(request: web.Request) -> bool:
    """Return whether the caller may learn nothing about the farm, being locked out or untrusted."""
    return caller_of(request).checked and caller_of(request).role is Role.OPEN


def shown_farm_name(request: web.Request) -> str:
    farm = request.app[FARM]
    if not is_stranger(request):
        return farm.name
    return "Locked farm" if farm.lock.connector.locked else "Closed farm"


def worker_credentials(request: web.Request) -> tuple[str, str]:
    """Return the id and the password that a worker has sent. Raises `NotAllowed`."""
    scheme, _, encoded = request.headers.get("Authorization", "").partition(" ")
    try:
        text = base64.b64decode(encoded, validate=True).decode("utf-8", "surrogateescape")
    except ValueError:
        text = ""
    name, colon, password = text.partition(":")
    if scheme.lower() != "basic" or not colon:
        raise NotAllowed("Only workers may do this. They authenticate with their id and password.")
    return name, password


def context_of(request: web.Request) -> RequestContext:
    if (context := request.get(_REQUEST_CONTEXT)) is None:
        remote = request.remote or ""
        cluster, caller = request.app[FARM].cluster, caller_of(request)
        forwarded = FORWARDED in request.headers and (
            bool(caller.via) if caller.checked else cluster.is_member_address(remote)
        )
        if forwarded:
            with suppress(ValueError):
                remote = str(ipaddress.ip_address(request.headers.get(FORWARDED_FOR, "")))
        context = request[_REQUEST_CONTEXT] = RequestContext(
            client_address=remote,
            forwarded=forwarded,
            resent=forwarded and RESENT in request.headers,
            began_s=clock.steady_s(),
        )
    return context


def entry_node_of(request: web.Request) -> bytes | None:
    """Return the id of the node that first got the request."""
    if context_of(request).forwarded:
        return parse_id(request.headers[FORWARDED])
    return request.app[FARM].node_id


def json_response(body: Any, *, status: int = 200) -> web.Response:
    return web.Response(body=encode(body), status=status, content_type="application/json")


def empty_response(status: int = 204) -> web.Response:
    """Return a response with no body and no content type, as Flamenco's worker requires."""
    return web.Response(status=status)


async def read_record[T](request: web.Request, type: type[T], what: str) -> T:
    """Decode a JSON body as `type`. Error messages call the body `what`. Raises `Refused`."""
    return decode(await read_json(request), type, what)


async def read_json(request: web.Request) -> bytes:
    require_json(request)
    return await read_body(request)


def require_json(request: web.Request) -> None:
    if request.content_type != "application/json":
        raise Refused(
            f"The request's body is “{request.content_type}”, not JSON.",
            remedy="Send it with the header `Content-Type: application/json`.",
        )


async def read_body(request: web.Request) -> bytes:
    """Return a request's body, which is kept for further calls. Raises `TooLarge`."""
    context = context_of(request)
    if context.body is None:
        max_bytes = _MAX_BODY_BYTES.get(request.match_info.route.name or "", MAX_JSON_BYTES)
        if request.match_info.route.name == SUBMIT_JOB.operation_id and "keep" in request.query:
            max_bytes += MAX_LIST_BYTES
        if (request.content_length or 0) > max_bytes:
            raise too_large(max_bytes)
        body = bytearray()
        async for chunk in request.content.iter_chunked(256 * 1024):
            body += chunk
            if len(body) > max_bytes:
                raise too_large(max_bytes)
        context.body = bytes(body)
    return context.body


async def iter_body(request: web.Request, chunk_bytes: int = CHUNK_BYTES) -> AsyncIterator[bytes]:
    """Yield a body of any size in chunks; works only once, unless the body was kept."""
    context = context_of(request)
    if context.body is not None:
        for start in range(0, len(context.body), chunk_bytes):
            yield context.body[start : start + chunk_bytes]
        return
    context.body_started = True
    async for chunk in request.content.iter_chunked(chunk_bytes):
        yield chunk


def too_large(max_bytes: int) -> TooLarge:
    remedy = "Keep long lists in a file that the job's tasks read."
    return TooLarge(
        f"The request is larger than {max_bytes // 1024} KiB.",
        remedy="Make the picture smaller." if max_bytes == MAX_BYTES else remedy,
    )


def read_id(text: str, thing: str, source: str) -> bytes:
    """Parse a UUID from a request. Raises `Refused` if it is invalid.

    The error names the `thing` whose id is wrong, and the `source` where people can find the id.
    """
    if (raw := parse_id(text)) is None:
        raise Refused(f"The {thing}'s id is not a UUID.", remedy=f"Copy it from {source}.")
    return raw


def read_job_id(text: str) -> JobId:
    return JobId(read_id(text, "job", "the list of jobs"))


def set_in_path(request: web.Request) -> str:
    return format_id(read_id(request.match_info["set_id"], "set", "one of its jobs"))


def task_in_path(request: web.Request) -> TaskKey:
    if (task := parse_task_id(request.match_info["task_id"])) is None:
        raise Refused("The task's id is not a UUID.", remedy="Copy it from the list of tasks.")
    return task


def task_in_path_or_404(request: web.Request) -> TaskKey:
    """Return the task in the path. Raises `Unknown` if its id is not a UUID, as in Flamenco."""
    if (task := parse_task_id(request.match_info["task_id"])) is None:
        raise Unknown("There is no such task.")
    return task


def blob_in_path(request: web.Request) -> Blob:
    """Return the blob in a path that ends with its hash and its size. Raises `Refused`."""
    blob = parse_blob(*request.match_info.values())
    if blob is None:
        raise Refused(
            "A file is identified by its SHA-256, 64 hexadecimal digits, and its size in bytes.",
            remedy="End the path with /SHA256/SIZE.",
        )
    return blob


def request_id(request: web.Request) -> RequestId:
    """Return a request's idempotency key: the client's, or else a new one. Raises `Refused`."""
    context = context_of(request)
    if context.request_id is None:
        text = request.headers.get("Idempotency-Key", "")
        key = parse_id(text)
        if text and key is None:
            raise Refused(
                "The Idempotency-Key is not a UUID.", remedy="Create a new UUID for each request."
            )
        context.request_id = clock.fresh_request_id() if key is None else RequestId(key)
    return context.request_id


def suppress_if_resent(
    request: web.Request, error: type[Exception]
) -> AbstractContextManager[None]:
    """Return a context that ignores `error` if the request is being sent for a second time.

    The first attempt may already have made the change.
    """
    return suppress(error) if context_of(request).resent else nullcontext()


def client_disconnected(request: web.Request) -> bool:
    return request.transport is None or request.transport.is_closing()


def requested_wait_s(request: web.Request) -> float:
    """Return how many more seconds the client would wait (`Prefer: wait=…`, RFC 7240)."""
    for preference in request.headers.get("Prefer", "").split(","):
        name, _, value = preference.strip().partition("=")
        if name.strip().lower() == "wait" and value.strip().isdecimal():
            # The wait stays below the workers' timeout, or a waiting worker would count as silent.
            timeout_s = request.app[FARM].manager.settings.now.worker_timeout_ms / 1000
            wanted_s = min(float(value), MAX_LONG_POLL_S, timeout_s / 2 or MAX_LONG_POLL_S)
            return max(0.0, wanted_s - (clock.steady_s() - context_of(request).began_s))
    return 0.0


def role_of(route: web.AbstractRoute) -> Role:
    """Return the least role that may use a route in a locked farm."""
    if route.resource is None:  # There is nothing at this address, so everybody may get the 404.
        return Role.OPEN
    if route.resource.canonical in OPEN_PAGES:
        return Role.OPEN
    return _ROLES.get(route.name or "", Role.UNDECLARED)


def works_across_versions(route: web.AbstractRoute) -> bool:
    """Return whether callers of other versions may use a route.

    They may also use the open pages, which include the downloads of the program and the add-on.
    """
    is_open_page = route.resource is not None and route.resource.canonical in OPEN_PAGES
    return is_open_page or route.name in _ACROSS_VERSIONS


def routing_of(route: str | None) -> Routing:
    return _ROUTING.get(route or "", Routing.THIS_NODE)

"""The record that describes one operation of the API, and its parts."""

from __future__ import annotations

from collections.abc import Mapping
from enum import Enum, auto
from typing import Any, Final, NamedTuple

from msgspec import Struct

from flamenco_p2p.features.lock.records import Role


class MediaBody(NamedTuple):
    """A body that is not a JSON record, by its content types."""

    types: tuple[str, ...]


class NamedSchema(NamedTuple):
    """A JSON body that is not an object with fixed keys: a list or a mapping."""

    name: str
    schema_type: Any
    description: str


Body = type[Struct] | MediaBody | NamedSchema


class RoutingPolicy(Enum):
    """Which node answers a request, and what the client gets while the farm has no manager.

    The policies for workers differ because Flamenco's worker survives a broken connection, but
    loses data after any error status, and gives up for good when its sign-on is refused.
    """

    # The node that receives the request.
    THIS_NODE = auto()
    # Any node with a fresh copy of the farm's data. Without a manager: any copy, with its age.
    FRESH_REPLICA = auto()
    # The manager, which has the files. Without one: the receiving node, with the age of its data.
    MANAGER_READ = auto()
    # The manager. Without one: 503 after 10 s.
    MANAGER_WRITE = auto()
    # The manager. Without one: the request is held for as long as the worker waits.
    WORKER_SIGN_ON = auto()
    # The manager. Without one: 204 (nothing new) after 10 s.
    WORKER_POLL = auto()
    # The manager. Without one: yes, at the latest when the worker would stop waiting.
    WORKER_KEEP_ALIVE = auto()
    # As MANAGER_WRITE, for bodies of any size, which are streamed to the manager.
    MANAGER_UPLOAD = auto()
    # The manager. Without one: the connection is closed after 10 s.
    WORKER_REPORT = auto()


class Operation(NamedTuple):
    """One operation of the API.

    `handler`: its function, in `api` or `features`. `responses`: the body for each status; None
    for an empty one. All other statuses have an `Error`. `worker_auth`: only for workers, with id
    and secret. `read_only`: it changes nothing, although its method is POST. `query`: the query
    parameters and their descriptions. `released_as`: its id, if that is not the handler's name;
    generated clients name their methods after it. `role`: who may use it in a locked farm, unless
    it is for workers; without one, nobody may.
    """

    handler: str
    method: str
    path: str
    summary: str
    responses: Mapping[int, Body | None]
    body: Body | None = None
    worker_auth: bool = False
    routing: RoutingPolicy = RoutingPolicy.THIS_NODE
    read_only: bool = False
    query: Mapping[str, str] = {}
    released_as: str = ""
    role: Role = Role.UNDECLARED

    @property
    def operation_id(self) -> str:
        """The id in the API's description, and the name of the route."""
        first, *others = self.handler.rpartition(".")[2].split("_")
        return self.released_as or first + "".join(map(str.title, others))


THUMBNAIL: Final = MediaBody(("image/webp", "image/jpeg"))
TEXT: Final = MediaBody(("text/plain",))
CSV: Final = MediaBody(("text/csv",))
PICTURE: Final = MediaBody(("image/jpeg", "image/png"))
EVENT_STREAM: Final = MediaBody(("text/event-stream",))
ANY_JSON: Final = MediaBody(("application/json",))
BYTES: Final = MediaBody(("application/octet-stream",))

"""The declaration of one route of the API. The package `routes` has all of them."""

import re
from collections.abc import Mapping
from enum import Enum, auto
from functools import cached_property
from types import NoneType, UnionType
from typing import Annotated, Any, Final, NamedTuple, Union, get_args, get_origin
from urllib.parse import quote, urlencode

from msgspec import Struct

from flamenco_p2p.farm.lock import Role

Query = Mapping[str, str | int | None]
"""Query parameters. True is sent as `true`; False and None are left out."""

MAX_LIMIT: Final = 10_000  # items on a page of a list
USUAL_LIMIT_S: Final = 20.0  # more than the 10 s for which a node waits for a manager


class Media(NamedTuple):
    """Annotates a body that has no schema with its content types."""

    types: tuple[str, ...]


class SchemaName(NamedTuple):
    """Annotates a list or a mapping with its name in the API reference."""

    name: str
    description: str


Binary = Annotated[bytes, Media(("application/octet-stream",))]
Csv = Annotated[str, Media(("text/csv",))]
EventStream = Annotated[bytes, Media(("text/event-stream",))]
JsonObject = Annotated[dict[str, Any], Media(("application/json",))]
Picture = Annotated[bytes, Media(("image/jpeg", "image/png"))]
Text = Annotated[str, Media(("text/plain",))]
Thumbnail = Annotated[bytes, Media(("image/webp", "image/jpeg"))]


class Routing(Enum):
    """Which node answers a request, and what the client gets while the farm has no manager.

    The policies for workers differ because Flamenco's worker survives a broken connection, but
    loses data after any error status, and gives up for good when its sign-on is refused.
    """

    # The node that receives the request.
    THIS_NODE = auto()
    # The node whose `node_id` is in the path.
    NAMED_NODE = auto()
    # Any node whose copy is fresh, or soon will be. Without a manager: any copy, with its age.
    FRESH_REPLICA = auto()
    # Any node that applies the log, also if it lags: a forwarded stream ends with its manager.
    ANY_REPLICA = auto()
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


class Only(Enum):
    """Callers that a route is restricted to, also in an open farm. Values are for the reference."""

    WORKERS = "workers, with id and secret"  # they need no role
    PEERS = "connected nodes"
    LOCAL_USER = "this machine's user, with the node's token"


class Route[BodyT, AnswerT](Struct, eq=False, dict=True):
    """A route, declared as `Route[body, answer](…)`; None stands for no content."""

    method: str
    path: str
    handler: str  # a function in `api` or `features`, imported with its first request
    summary: str
    role: Role = Role.UNDECLARED  # who may use it in a locked farm
    routing: Routing = Routing.THIS_NODE
    only: Only | None = None
    body_name: str = "request"  # what error messages call the body
    read_only: bool = False  # it changes nothing, although its method is POST
    query: Mapping[str, str] = {}  # parameters with their descriptions
    statuses: tuple[int, ...] = ()  # of success, if not 200 for an answer and 204 for None
    errors: tuple[int, ...] = ()  # the statuses that the reference lists
    other_answers: Mapping[int, Any] = {}  # statuses with a body of another type
    released_as: str = ""  # its id, if that is not the handler's name
    # Callers of other versions may use it. So its path, body and answer only ever gain optional
    # fields. All other routes refuse such callers; see `common/handshake`.
    across_versions: bool = False
    limit_s: float | None = USUAL_LIMIT_S  # how long a client waits; see `Connection.call`

    @property
    def worker_auth(self) -> bool:
        return self.only is Only.WORKERS

    @cached_property
    def operation_id(self) -> str:
        """The name in the router and the reference; generated clients name methods after it."""
        first, *others = self.handler.rpartition(".")[2].split("_")
        return self.released_as or first + "".join(map(str.title, others))

    @cached_property
    def body(self) -> Any:
        """The type of the request's body; None if it has none."""
        return self._declared_types(0)[0]

    @cached_property
    def answers(self) -> dict[int, Any]:
        """The type of the answer for each status of success; None for an empty one."""
        types = self._declared_types(1)
        first, *others = self.statuses or [200 if one else 204 for one in types]
        return {first: types[0], **dict.fromkeys(others, types[-1])}

    def url(self, *ids: str | int, query: Query | None = None) -> str:
        """Return the path with `ids` in its placeholders, and the query."""
        path = re.sub(r"\{\w+\}", "%s", self.path) % tuple(quote(str(one), safe="") for one in ids)
        parameters = {
            name: "true" if value is True else value
            for name, value in (query or {}).items()
            if value is not None and value is not False
        }
        return f"{path}?{urlencode(parameters, safe=',')}" if parameters else path

    def _declared_types(self, index: int) -> list[Any]:
        declared = get_args(vars(self)["__orig_class__"])[index]
        types = get_args(declared) if get_origin(declared) in (Union, UnionType) else [declared]
        return [None if one is NoneType else one for one in types]


def annotation_of(body: Any) -> Media | SchemaName | None:
    """Return the annotation of a body's type; a record has none."""
    return get_args(body)[1] if get_origin(body) is Annotated else None

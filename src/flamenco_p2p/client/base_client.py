"""Call the routes of a node, as they are declared."""

from collections.abc import AsyncGenerator, AsyncIterator, Mapping
from typing import Any, Final, Self, TypedDict, Unpack, cast, get_args

import msgspec

from flamenco_p2p.client.connection import Answer, Connection, as_json
from flamenco_p2p.client.errors import StrangeAnswer
from flamenco_p2p.wire.lenient_answers import parse_answer
from flamenco_p2p.wire.route import Media, Query, Route, annotation_of

AnyJson = dict[str, Any]

AS_OF_NOW: Final = {"Cache-Control": "no-cache"}
"""Makes every node answer with the latest changes, such as the last results of a job."""


class CallOptions(TypedDict, total=False):
    query: Query | None
    token: str  # proves that the caller is the user of the node's machine
    fresh: bool  # the answer has all changes that any node has confirmed
    key: str | None  # a UUID; calls with the same one make their change only once
    headers: Mapping[str, str]
    limit_s: float  # instead of the route's


class Reply[T](msgspec.Struct, frozen=True):
    """The answer of a route. Reading it may raise `StrangeAnswer`."""

    route: Route[Any, T]
    answer: Answer

    @property
    def record(self) -> T:
        """The answer as the route declares it; see `parse_answer`."""
        if (wanted := self._declared_type()) is None:
            return cast("T", None)
        body, plain = self.answer.body, annotation_of(wanted) and get_args(wanted)[0]
        if plain in (str, bytes):
            return cast("T", body.decode("utf-8", "replace") if plain is str else body)
        try:
            return cast("T", parse_answer(body, wanted))
        except (msgspec.DecodeError, UnicodeError) as error:
            raise StrangeAnswer(self.answer.url, str(error)) from error

    @property
    def json(self) -> Any:
        """The answer exactly as it was sent, in dictionaries and lists."""
        return self._declared_type() and self.answer.read_as(object)

    def _declared_type(self) -> Any:
        return self.route.answers[self.answer.must_be(*self.route.answers).status]


class BaseClient:
    """Base class of the clients, for `async with`."""

    def __init__(self, url: str, user: str = "", addressee: str = "") -> None:
        self._node = Connection(url, user, addressee)

    async def __aenter__(self) -> Self:
        await self._node.__aenter__()
        return self

    async def __aexit__(self, *error: object) -> None:
        await self._node.__aexit__(*error)

    async def call[BodyT, T](
        self,
        route: Route[BodyT, T],
        *ids: str | int,
        body: BodyT | None = None,
        **options: Unpack[CallOptions],
    ) -> T:
        """Call a route and return its answer. `ids` fill the placeholders of its path.

        Raises `FarmUnreachable`, `FarmSaid`, `OtherVersion` and `StrangeAnswer`.
        """
        return (await self.send(route, *ids, body=body, **options)).record

    async def pages[T](
        self, route: Route[None, T], *ids: str, **options: Unpack[CallOptions]
    ) -> AsyncGenerator[Reply[T]]:
        """Yield the pages of a route whose answer names the `next` one."""
        while True:
            yield (page := await self.send(route, *ids, **options))
            if not (after := page.json.get("next")):
                return
            options["query"] = {**(options.get("query") or {}), "after": after}

    async def send[T](
        self,
        route: Route[Any, T],
        *ids: str | int,
        body: object = None,
        **options: Unpack[CallOptions],
    ) -> Reply[T]:
        """As `call`, for plain JSON in either direction. A `body` of bytes is sent as it is."""
        headers = dict(options.get("headers", {}))
        if token := options.get("token"):
            headers |= as_user(token)
        if options.get("fresh"):
            headers |= AS_OF_NOW
        if key := options.get("key"):
            headers["Idempotency-Key"] = key
        media = annotation_of(route.body)
        kind = media.types[0] if isinstance(media, Media) else "application/json"
        answer = await self._node.call(
            route.method,
            route.url(*ids, query=options.get("query")),
            body=body if isinstance(body, bytes | AsyncIterator | None) else as_json(body),
            kind=headers.get("Content-Type", kind),
            headers=headers,
            limit_s=options.get("limit_s", route.limit_s),
        )
        if not route.across_versions:
            await self._node.require_same_version(answer.headers)
        return Reply(route, answer.must_be(*route.answers, *route.other_answers))


def as_user(token: str) -> dict[str, str]:
    """Return the header that proves a request to come from the user of the node's machine."""
    return {"Authorization": f"Bearer {token}"}


def as_record[T](plain: object, wanted: type[T]) -> T:
    """Return plain or raw JSON from a node, such as an event, as a record."""
    try:
        return parse_answer(as_json(plain), wanted)
    except msgspec.DecodeError as error:
        raise StrangeAnswer("The node", str(error)) from error


def as_plain(record: msgspec.Struct) -> AnyJson:
    """Return a record as the API sends it, in dictionaries and lists."""
    return msgspec.json.decode(msgspec.json.encode(record), type=AnyJson)

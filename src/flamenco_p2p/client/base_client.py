"""The connection of a client to its node, and requests of the usual kinds."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final, Self, TypeVar
from urllib.parse import urlencode

from flamenco_p2p.client.connection import Connection, as_json

AnyJson = dict[str, Any]
T = TypeVar("T")

AS_OF_NOW: Final = {"Cache-Control": "no-cache"}
"""Makes every node answer with the latest changes, such as the last results of a job."""


class BaseClient:
    """Base class of the clients, for `async with`."""

    def __init__(self, url: str, user: str = "", addressee: str = "") -> None:
        self._node = Connection(url, user, addressee)

    async def __aenter__(self) -> Self:
        await self._node.__aenter__()
        return self

    async def __aexit__(self, *error: object) -> None:
        await self._node.__aexit__(*error)

    async def _read(
        self,
        path: str,
        headers: Mapping[str, str] | None = None,
        query: Mapping[str, str | int] | None = None,
    ) -> AnyJson:
        url = f"{path}?{urlencode(query)}" if query else path
        answer = await self._node.call("GET", url, headers=headers)
        return answer.must_be(200).read_as(AnyJson)

    async def _ask(self, wanted: type[T], path: str, body: object, **options: Any) -> T:
        """Post JSON and decode the answer. `options`: of `Connection.call`."""
        answer = await self._node.call("POST", path, body=as_json(body), **options)
        return answer.must_be(200).read_as(wanted)

    async def _write(
        self, path: str, body: object = None, method: str = "POST", **options: Any
    ) -> None:
        """Send JSON, or nothing for None, where the answer has no content."""
        content = None if body is None else as_json(body)
        (await self._node.call(method, path, body=content, **options)).must_be(204)

    async def _delete(self, path: str, **options: Any) -> None:
        await self._write(path, method="DELETE", **options)


def as_user(token: str) -> dict[str, str]:
    """Return the header that proves a request to come from the user of the node's machine."""
    return {"Authorization": f"Bearer {token}"}

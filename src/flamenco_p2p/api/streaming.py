"""Send long responses in parts, and cache those that many clients request at once."""

import asyncio
from collections import defaultdict
from collections.abc import AsyncIterable, AsyncIterator, Awaitable, Callable, Hashable, Mapping
from contextlib import suppress
from typing import Final

import msgspec
from aiohttp import hdrs, web
from aiohttp.abc import AbstractStreamWriter

from flamenco_p2p import clock
from flamenco_p2p.api.request_context import CHUNK_BYTES, empty_response
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.wire.json import encode

EVENT_STREAM_TYPE: Final = "text/event-stream"


async def stream_json_list(
    request: web.Request, key: str, items: AsyncIterator[bytes], total: int | None = None
) -> web.StreamResponse:
    """Send `{key: [...]}` in chunks, so that a long list is never in memory as a whole.

    `total` is the number of items on all pages. If it is given, it is added to the response.
    """
    response = web.StreamResponse(headers={"Content-Type": "application/json"})
    await response.prepare(request)
    if request.method == hdrs.METH_HEAD:
        return response
    pretty = "pretty" in request.query
    chunk = bytearray(b'{"%s":[' % key.encode())
    first = True
    async for item in items:
        if pretty:
            item = b"\n  " + msgspec.json.format(item, indent=2).replace(b"\n", b"\n  ")
        chunk += item if first else b"," + item
        first = False
        if len(chunk) > CHUNK_BYTES:
            await response.write(bytes(chunk))
            chunk.clear()
    end = b"]}\n" if total is None else b'],"total":%d}\n' % total
    await response.write(bytes(chunk) + end)
    return response


def has_range(request: web.BaseRequest) -> bool:
    """Return whether a request asks for a byte range that this server supports.

    Other ranges, such as several at once, are ignored, as RFC 9110 says.
    """
    try:
        return hdrs.RANGE in request.headers and bool(request.http_range)
    except ValueError:
        return False


def requested_range(request: web.Request, size: int) -> tuple[int, int]:
    """Return the start and the end of the requested range. Raises 416."""
    if not has_range(request):
        return 0, size
    start, stop, _ = request.http_range.indices(size)
    if start >= stop:
        raise web.HTTPRequestRangeNotSatisfiable
    return start, stop


class FileResponse(web.FileResponse):
    """Sends a file. An unsupported `Range` header is ignored, whereas aiohttp would refuse it."""

    async def prepare(self, request: web.BaseRequest) -> AbstractStreamWriter | None:
        if hdrs.RANGE in request.headers and not has_range(request):
            headers = request.headers.copy()
            del headers[hdrs.RANGE]
            request = request.clone(headers=headers)
        return await super().prepare(request)


def range_response(
    request: web.Request, headers: Mapping[str, str], size: int, start: int, stop: int
) -> web.StreamResponse:
    """Return a response with the headers for bytes `start` to `stop` of `size` bytes in all.

    The caller sends the body.
    """
    response = web.StreamResponse(headers={**headers, hdrs.ACCEPT_RANGES: "bytes"})
    response.content_length = stop - start
    if has_range(request):
        response.set_status(206)
        response.headers[hdrs.CONTENT_RANGE] = f"bytes {start}-{stop - 1}/{size}"
    return response


def blob_response(request: web.Request, blob: Blob, start: int, stop: int) -> web.StreamResponse:
    headers = {"Content-Type": "application/octet-stream", "Etag": f'"{blob.sha}"'}
    return range_response(request, headers, blob.size, start, stop)


def disconnect(request: web.Request) -> None:
    """Break the connection, so that the client sees that the response is incomplete."""
    if request.transport is not None:
        with suppress(AttributeError):  # asyncio raises this if TLS has been closed twice.
            request.transport.abort()


async def send_chunks(
    request: web.Request,
    response: web.StreamResponse,
    chunks: AsyncIterable[bytes],
    timeout_s: float,
) -> None:
    """Start a response and send its body. Disconnect a client that takes too long for one chunk."""
    await response.prepare(request)
    try:
        async for chunk in chunks:
            async with asyncio.timeout(timeout_s):
                await response.write(chunk)
    except TimeoutError:
        disconnect(request)


class ResponseCache[T]:
    """Caches computed responses until they expire.

    Each cache key has a lock. These locks are never removed, as there are only a few keys.
    """

    def __init__(self) -> None:
        self._locks: defaultdict[Hashable, asyncio.Lock] = defaultdict(asyncio.Lock)
        self._entries: dict[Hashable, tuple[float, T]] = {}

    async def get_or_compute(
        self, cache_key: Hashable, compute: Callable[[], Awaitable[T]], ttl_s: float
    ) -> T:
        """Return the cached value, or compute it once for all clients that wait for it."""
        async with self._locks[cache_key]:
            now_s = clock.steady_s()
            self._entries = {key: entry for key, entry in self._entries.items() if entry[0] > now_s}
            if cache_key not in self._entries:
                value = await compute()
                self._entries[cache_key] = clock.steady_s() + ttl_s, value
            return self._entries[cache_key][1]


RESPONSE_CACHE: Final = web.AppKey[ResponseCache[bytes]]("response_cache")


async def cached_json_response(
    request: web.Request, key: Hashable, compute: Callable[[], Awaitable[object]], ttl_s: float
) -> web.Response:
    """Return the record that `compute` makes as JSON, from a cache that lasts for `ttl_s`.

    If the record is None, the response is empty.
    """

    async def encoded() -> bytes:
        return b"" if (record := await compute()) is None else encode(record)

    body = await request.app[RESPONSE_CACHE].get_or_compute(key, encoded, ttl_s)
    return web.Response(body=body, content_type="application/json") if body else empty_response()

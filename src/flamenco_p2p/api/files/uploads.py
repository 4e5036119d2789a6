"""Handlers for uploads of job files: from machines without a node, and from Flamenco's add-on.

Lists and files are processed while they arrive.
"""

import asyncio
import binascii
from collections import deque
from collections.abc import AsyncIterator
from email.errors import MessageError
from email.header import decode_header, make_header
from itertools import filterfalse
from typing import Final

import msgspec
from aiohttp import web

from flamenco_p2p.api import request_context
from flamenco_p2p.api.request_context import Farm, blob_in_path, iter_body, request_id
from flamenco_p2p.api.streaming import stream_json_list
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.files.blobs.store import ContentMismatch
from flamenco_p2p.transfers.disk_cache import DiskShareFull
from flamenco_p2p.wire.files import uploads as wire

# A list is parsed in pieces of this size, each about a millisecond of work, with breaks in between.
READ_BYTES: Final = 16 * 1024
ITEMS_PER_TURN: Final = 500
UPLOAD_PAUSE_S: Final = 600.0
"""Uploaded files are kept this long after each request.

Nothing else keeps them until the client creates the checkout that uses them, which it does last.
"""
BOOLEAN_VALUES: Final = frozenset(
    ("1", "t", "T", "TRUE", "true", "True", "0", "f", "F", "FALSE", "false", "False")
)
CAN_DEFER: Final = "X-Shaman-Can-Defer-Upload"
FILE_NAME: Final = "X-Shaman-Original-Filename"


async def list_missing_files(farm: Farm, body: wire.GivenFiles) -> wire.NeededFiles:
    blobs = wire.to_blobs(body)
    farm.transfers.disk_cache.retention.keep_offered(blobs, body.for_s)
    missing = await asyncio.to_thread(lambda: [*filterfalse(farm.blobs.touch_intact, blobs)])
    try:
        await farm.transfers.disk_cache.make_room(sum(blob.size for blob in missing))
    except DiskShareFull as error:
        raise DiskShareFull(
            error.needed_bytes, error.spare_bytes, f"“{farm.config.name}”"
        ) from None
    return wire.NeededFiles(node=format_id(farm.node_id), files=wire.to_file_records(missing))


async def upload_file(request: web.Request, farm: Farm) -> None:
    blob = blob_in_path(request)
    farm.transfers.disk_cache.retention.keep_offered([blob])
    await farm.blobs.put(blob, iter_body(request))


async def checkout_requirements(request: web.Request, farm: Farm) -> web.StreamResponse:
    farm.transfers.disk_cache.retention.expect_upload(grace_s=UPLOAD_PAUSE_S)
    shaman = farm.manager.shaman
    await shaman.require_available()
    seen: set[Blob] = set()
    reader = wire.FileListReader(wire.ShamanRequirementsRequest, "list of files")
    missing: deque[wire.ShamanFileSpecWithStatus] = deque()
    async for files in _read_files(request, reader):
        missing += await shaman.lacking(files, seen)
    return await stream_json_list(request, "files", _encode_files(missing))


async def _encode_files(files: deque[wire.ShamanFileSpecWithStatus]) -> AsyncIterator[bytes]:
    while files:  # Entries are freed one by one, as 100,000 at once would block the event loop.
        yield msgspec.json.encode(files.popleft())
        if len(files) % ITEMS_PER_TURN == 0:
            await asyncio.sleep(0)


async def checkout(request: web.Request, farm: Farm) -> wire.ShamanCheckoutResult:
    shaman = farm.manager.shaman
    reader = wire.FileListReader(wire.ShamanCheckout, "checkout")
    files = deque([file async for file in _read_files(request, reader)])
    path = await shaman.create_checkout(reader.close()[0].checkoutPath, files, request_id(request))
    return wire.ShamanCheckoutResult(checkoutPath=path)


async def _read_files[T: msgspec.Struct](
    request: web.Request, reader: wire.FileListReader[T]
) -> AsyncIterator[list[wire.ShamanFileSpec]]:
    """Yield the files of a list in parts, and let other requests run in between."""
    request_context.require_json(request)
    async for chunk in iter_body(request, READ_BYTES):
        if files := reader.feed(chunk):
            yield files
        await asyncio.sleep(0)
    if files := reader.close()[1]:
        yield files


async def file_store_check(request: web.Request, farm: Farm) -> wire.ShamanSingleFileStatus:
    status = await farm.manager.shaman.status(blob_in_path(request))
    return wire.ShamanSingleFileStatus(status=status)


async def file_store(request: web.Request, farm: Farm) -> web.Response:
    blob = blob_in_path(request)
    farm.transfers.disk_cache.retention.expect_upload(grace_s=UPLOAD_PAUSE_S)
    _check_headers(request)
    if request.content_length not in (None, blob.size):
        raise ContentMismatch(
            f"The request has {request.content_length} bytes, but the file has {blob.size}.",
            remedy="The file may have changed; submit the job again.",
        )
    if await farm.manager.shaman.put(blob, iter_body(request)):
        return request_context.empty_response(200)
    return web.Response(status=208, content_type="text/plain", charset="UTF-8")


def _check_headers(request: web.Request) -> None:
    """Raise `Refused` for the upload headers that Flamenco's manager would refuse.

    The headers have no other effect here, because this node never defers an upload.
    """
    defer = request.headers.getall(CAN_DEFER, [])
    if len(defer) > 1 or not BOOLEAN_VALUES.issuperset(defer):
        raise Refused(f"{CAN_DEFER} is neither true nor false.", remedy="Send `true` or `false`.")
    try:
        str(make_header(decode_header(request.headers.get(FILE_NAME, ""))))
    except LookupError, UnicodeError, MessageError, binascii.Error:
        raise Refused(
            f"{FILE_NAME} cannot be read.", remedy="Encode it in UTF-8, as in RFC 2047."
        ) from None

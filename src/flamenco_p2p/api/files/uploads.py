"""Handlers for job files from machines without a node: a node stores the files for them."""

from __future__ import annotations

import asyncio
from itertools import filterfalse

from aiohttp import web

from flamenco_p2p.api.request_context import FARM, blob_in_path, iter_body, read_record
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.transfers.disk_cache import DiskCache, DiskShareFull
from flamenco_p2p.wire.files.client_uploads import (
    GivenFiles,
    NeededFiles,
    to_blobs,
    to_file_records,
)


async def list_missing_files(request: web.Request) -> NeededFiles:
    """POST /api/p2p/v1/files/needed"""
    farm = request.app[FARM]
    offer = await read_record(request, GivenFiles, "list of files")
    blobs = to_blobs(offer)
    farm.transfers.disk_cache.retention.keep_offered(blobs, offer.for_s)
    missing = await asyncio.to_thread(lambda: [*filterfalse(farm.blobs.touch_intact, blobs)])
    await _make_room(farm.transfers.disk_cache, missing, farm.node_name)
    return NeededFiles(node=format_id(farm.node_id), files=to_file_records(missing))


async def _make_room(disk_cache: DiskCache, missing: list[Blob], node_name: str) -> None:
    """Free disk space for files. Raises `DiskShareFull` with this node's name."""
    try:
        await disk_cache.make_room(sum(blob.size for blob in missing))
    except DiskShareFull as error:
        raise DiskShareFull(error.needed_bytes, error.spare_bytes, f"“{node_name}”") from None


async def upload_file(request: web.Request) -> None:
    """POST /api/p2p/v1/files/{sha}/{size}"""
    farm, blob = request.app[FARM], blob_in_path(request)
    farm.transfers.disk_cache.retention.keep_offered([blob])
    await farm.blobs.put(blob, iter_body(request))

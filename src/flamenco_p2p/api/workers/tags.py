"""Handlers for worker tags."""

from __future__ import annotations

from aiohttp import web
from msgspec import UNSET

from flamenco_p2p.api.request_context import FARM, read_id, read_json, request_id
from flamenco_p2p.farm.ids import TagId
from flamenco_p2p.farm.workers import Tag
from flamenco_p2p.wire.workers.tags import WorkerTag, WorkerTagList, parse_tag, render_tag


async def fetch_tags(request: web.Request) -> WorkerTagList:
    """GET /api/v3/worker-mgt/tags; ids begin with their time, so the oldest tag comes first."""
    tags = request.app[FARM].manager.live_state.tags
    return WorkerTagList(tags=[render_tag(tags[id_]) for id_ in sorted(tags)])


async def create_tag(request: web.Request) -> WorkerTag:
    """POST /api/v3/worker-mgt/tags; a retried request does not create a second tag."""
    body = parse_tag(await read_json(request))
    tag = Tag(
        id=body.chosen_id or TagId(request_id(request)),
        name=body.name,
        description=body.description or "",
    )
    await request.app[FARM].manager.worker_administration.create_tag(tag, request_id(request))
    return render_tag(tag)


async def fetch_tag(request: web.Request) -> WorkerTag:
    """GET /api/v3/worker-mgt/tag/{tag_id}"""
    return render_tag(request.app[FARM].manager.worker_administration.tag(_tag_in_path(request)))


async def update_tag(request: web.Request) -> None:
    """PUT /api/v3/worker-mgt/tag/{tag_id}"""
    body = parse_tag(await read_json(request))
    await request.app[FARM].manager.worker_administration.update_tag(
        _tag_in_path(request),
        body.name,
        None if body.description is UNSET else body.description,
        request_id(request),
    )


async def delete_tag(request: web.Request) -> None:
    """DELETE /api/v3/worker-mgt/tag/{tag_id}"""
    await request.app[FARM].manager.worker_administration.remove_tag(
        _tag_in_path(request), request_id(request)
    )


def _tag_in_path(request: web.Request) -> TagId:
    return TagId(read_id(request.match_info["tag_id"], "tag", "the list of tags"))

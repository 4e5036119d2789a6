"""Handlers for when a machine renders for others: settings that people change from any machine."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from aiohttp import web
from msgspec import UNSET, structs

from flamenco_p2p.api.cluster.other_nodes import forward_to_node, node_url
from flamenco_p2p.api.request_context import FARM, json_response, read_json
from flamenco_p2p.farm.errors import Conflict, Refused
from flamenco_p2p.farm.workers import UseSetting
from flamenco_p2p.rules.durations import parse_duration
from flamenco_p2p.wire.json import decode
from flamenco_p2p.wire.workers.machines import UseChange, UseSettings

if TYPE_CHECKING:
    from flamenco_p2p.worker.service import WorkerService


async def fetch_use(request: web.Request) -> web.Response:
    """GET /api/p2p/v1/nodes/{node_id}/use"""
    if (url := node_url(request)) is not None:
        return await forward_to_node(request, url)
    return json_response(render_use(own_worker(request)))


async def change_use(request: web.Request) -> web.Response:
    """PUT /api/p2p/v1/nodes/{node_id}/use"""
    if (url := node_url(request)) is not None:
        return await forward_to_node(request, url)
    values, worker = _parse_change(await read_json(request)), own_worker(request)
    await worker.change_use(values)
    return json_response(render_use(worker))


def own_worker(request: web.Request) -> WorkerService:
    """Return this machine's worker. Raises `Conflict`."""
    if (worker := request.app[FARM].worker()) is None:
        raise Conflict(
            "This machine does not render.", remedy="Start its node without --no-worker."
        )
    return worker


def _parse_change(body: bytes) -> dict[str, Any]:
    """Return the new values. Raises `Refused`."""
    change = decode(body, UseChange, "change")
    if change.away_after is not UNSET:
        try:
            parse_duration(change.away_after)
        except ValueError as error:
            raise Refused(f"{error}.", remedy="Write a time such as 10m or 1h.") from error
    return {name: value for name, value in structs.asdict(change).items() if value is not UNSET}


def render_use(worker: WorkerService) -> UseSettings:
    """Return when this machine renders for others."""
    config = worker.config
    return UseSettings(
        use=UseSetting(config.use),
        away_after=config.away_after,
        render_on_battery=config.render_on_battery,
    )

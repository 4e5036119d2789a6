"""Handlers for what machines do when the queue is done."""

from aiohttp import web

from flamenco_p2p.api.request_context import Farm, read_id
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.farm.journal import CURRENT_REQUESTER
from flamenco_p2p.farm.power import PowerChange, PowerPlan


async def change_when_done(farm: Farm, body: PowerChange) -> PowerPlan:
    return await farm.power.change(body)


async def report_power_plan(request: web.Request, farm: Farm, body: PowerPlan) -> None:
    node = NodeId(read_id(request.match_info["node_id"], "node", "`flamenco-p2p nodes`"))
    CURRENT_REQUESTER.set(None)  # the journal would say that a person has changed a setting
    await farm.manager.machines.record_plan(node, body)

"""Handlers that list this node's networks, and give or withdraw the farm's trust in them."""

import asyncio
from http import HTTPStatus

from aiohttp import web
from aiohttp.typedefs import Handler

from flamenco_p2p import routes
from flamenco_p2p.api.request_context import FARM, Farm, context_of, read_record
from flamenco_p2p.farm.ids import RequestId, format_id
from flamenco_p2p.rules.cluster.network_interfaces import Interface
from flamenco_p2p.system import networks
from flamenco_p2p.wire import farm_info as wire


async def add_trusted_networks(farm: Farm, body: wire.HomeNetworks, key: RequestId) -> None:
    await farm.manager.job_control.trust_networks(body.fingerprints, key)


@web.middleware
async def choice_middleware(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Record a person's choice to trust networks on the node to which the person has sent it.

    The handler cannot do this, because it runs on the manager, which may be on another network.
    """
    response, route = await handler(request), routes.ADD_TRUSTED_NETWORKS
    is_choice = request.match_info.route.name == route.operation_id
    if is_choice and response.status == HTTPStatus.NO_CONTENT and not context_of(request).forwarded:
        body = await read_record(request, wire.HomeNetworks, route.body_name)
        await request.app[FARM].cluster.networks.note_choice(body.fingerprints)
    return response


async def distrust_networks(farm: Farm, body: wire.HomeNetworks, key: RequestId) -> None:
    await farm.manager.job_control.distrust_networks(body.fingerprints, key)


async def fetch_networks(farm: Farm) -> wire.Networks:
    known = farm.cluster.networks
    await known.look()
    public = {link.network_id for link in known.nearby.links() if link.is_public}

    def render(interface: Interface, network_id: str) -> wire.Network:
        return wire.Network(
            interface=interface.name,
            address=interface.address,
            network=str(interface.network),
            fingerprint=network_id,
            is_trusted=known.trusts(network_id),
            is_public=network_id in public,
            joined=tuple(
                wire.JoinedMachine(format_id(one.id), one.name)
                for one in farm.cluster.other_nodes()
                if known.has_joined_on_withdrawn(one.id, network_id)
            ),
        )

    tunnels = (link for link in known.nearby.links() if link.interface.is_tunnel)
    return wire.Networks(
        url=await _url_for_new_machines(farm),
        networks=tuple(render(one, name) for one, name in known.nearby.seen if not one.loopback),
        vpns=tuple(render(link.interface, link.network_id) for link in tunnels),
    )


async def _url_for_new_machines(farm: Farm) -> str:
    if farm.cluster.view().is_reachable is False:
        for node in farm.cluster.other_nodes():
            if node.responds and not (node.relayed or node.temporary):
                return node.public_url
    return await asyncio.to_thread(networks.url_for_others, farm.config.host, farm.url())

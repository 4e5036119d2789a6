"""Handlers for the farm's nodes: list them, accept farms, leave and stop."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from typing import Final

from aiohttp import web

from flamenco_p2p import clock, routes
from flamenco_p2p.api.access import failure_for, is_from_this_machine, require_own_user
from flamenco_p2p.api.queries import parse_number
from flamenco_p2p.api.request_context import FARM, Farm, read_id
from flamenco_p2p.client.peer_session import PeerSession
from flamenco_p2p.common.errors import Conflict, FarmError, NotAllowed, NotManager, Refused
from flamenco_p2p.common.text import truncate
from flamenco_p2p.config import parse_host
from flamenco_p2p.farm.cluster import ForeignFarmView, NodeView, Unplugging
from flamenco_p2p.farm.ids import FarmId, NodeId, RequestId, format_id, parse_id
from flamenco_p2p.rules.cluster.network_interfaces import why_unreachable
from flamenco_p2p.rules.network_obstacles import for_foreign_networks, trust_question
from flamenco_p2p.system import drives
from flamenco_p2p.system.errors import connection_error_text
from flamenco_p2p.wire import farm_info as wire
from flamenco_p2p.wire.cluster.peer_protocol import NODE_HEADER, Address
from flamenco_p2p.wire.json import rfc3339

_GOODBYE_S: Final = 3.0

CONNECT_TIMEOUT_S: Final = 3.0
_LARGEST_PORT: Final = 65535


async def get_cluster(request: web.Request) -> wire.Cluster:
    if is_from_this_machine(request):
        await request.app[FARM].firewall.refresh()
    return render_cluster(request)


def render_cluster(request: web.Request) -> wire.Cluster:
    farm = request.app[FARM]
    view = farm.cluster.view()
    nodes = tuple(
        _render_node(node, own=node.id == farm.node_id, requested_host=request.host)
        for node in view.nodes
    )
    manager = None if view.manager is None else format_id(view.manager)
    managers = (wire.ManagerNode(id=n.id, name=n.name, url=n.url) for n in nodes if n.id == manager)
    offers = (
        f"“{one.name}” calls from {one.address} and is refused. To let everybody on {one.network} "
        "use the farm, press “Allow” or run `flamenco-p2p settings callers "
        f"{' '.join((*farm.manager.settings.now.allowed_networks, one.network))}`."
        for one in view.refused
    )
    problems = (failure_for(request, one) for one in farm.problems())
    awaited = [failure_for(request, one) for one in farm.missing_nodes.absences]
    obstacle = question = None
    if is_from_this_machine(request):
        question = None if view.neighbour is None else trust_question(view.neighbour)
        away = () if question else view.away_networks
        obstacle = farm.firewall.look() or for_foreign_networks(away)
    return wire.Cluster(
        farm=farm.manager.settings.now.manager_name or view.farm,
        farm_id=None if view.farm_id is None else format_id(view.farm_id),
        generation=format_id(view.generation),
        depth=view.depth,
        term=view.term,
        manager=next(managers, None),
        nodes=nodes,
        voters=tuple(format_id(voter) for voter in view.voters),
        sealed=view.sealed,
        provisional=view.provisional,
        age_s=view.age_s,
        strangers=tuple(_render_unknown_farm(stranger) for stranger in view.strangers),
        hanging_drives=tuple(failure_for(request, one) for one in drives.problems()),
        refused=view.refused,
        notes=(*offers, *view.notes, *problems, *awaited),
        absences=(*view.absences, *awaited),
        refusals=view.refusals,
        unreachable=why_unreachable(farm.config.host),
        disconnected=farm.missing_nodes.why_disconnected(),
        unplugging=farm.missing_nodes.unplugging if is_from_this_machine(request) else Unplugging(),
        locked=farm.lock.connector.locked,
        removed=farm.applicant.is_removed,
        failing_channels={
            name: failure_for(request, one.problem)
            for name, one in farm.channels.items()
            if one.problem
        },
        has_provider=farm.manager.settings.has_provider,
        paused=farm.manager.settings.now.is_paused,
        obstacle=obstacle,
        trust_question=question,
        addon_is_gone=farm.removal.is_asking and is_from_this_machine(request),
        now=rfc3339(clock.now_ms()),
    )


def _render_node(node: NodeView, *, own: bool, requested_host: str) -> wire.ClusterNode:
    """Return the API's record for a node. This node's own URL has the host that the client used."""
    url = f"http://{requested_host}/" if own else node.public_url
    return wire.ClusterNode(
        id=format_id(node.id), name=node.name, url=url,
        role=node.role, online=node.responds, applied=node.applied, lag=node.lag,
        seen_s=node.seen_s, version=node.version, why=node.why, temporary=node.temporary,
        power=node.power, relayed=node.relayed,
    )  # fmt: skip


def _render_unknown_farm(stranger: ForeignFarmView) -> wire.StrangeFarm:
    return wire.StrangeFarm(
        farm=format_id(stranger.farm), name=stranger.name, node=format_id(stranger.node),
        node_name=stranger.node_name, url=stranger.url, seen_s=stranger.seen_s,
    )  # fmt: skip


async def accept_farm(farm: Farm, body: wire.FarmAcceptance, key: RequestId) -> None:
    """Agree to merge with another farm.

    The request may carry that farm's name, because the manager may never have met the farm.
    """
    other_farm = FarmId(read_id(body.farm, "farm", "`flamenco-p2p status`"))
    met = {stranger.farm: stranger for stranger in farm.cluster.view().strangers}.get(other_farm)
    name = body.name or ("" if met is None else met.name)
    await farm.applicant.require_open(other_farm, "" if met is None else met.url)
    await farm.manager.job_control.accept_farm(other_farm, name, key)


async def join_by_address(
    request: web.Request, farm: Farm, body: wire.NamedMachine
) -> wire.Meeting:
    await require_own_user(request, "join a farm with it")
    try:
        named = Address(*parse_host(body.address.strip().removesuffix("/").removesuffix("/get")))
    except ValueError:
        raise Refused(
            f"“{truncate(body.address)}” is no address of a machine.",
            remedy="Enter one like 192.168.1.20 or http://192.168.1.20:8080.",
        ) from None
    return await farm.join_by_address(named)


async def stop_node(farm: Farm) -> None:
    farm.stop()


async def quit_node(request: web.Request, farm: Farm) -> None:
    await require_own_user(request, "quit it")
    farm.stop()


async def allow_connections(request: web.Request, farm: Farm) -> None:
    await require_own_user(request, "open its firewall")
    await farm.firewall.fix()


async def leave_farm(request: web.Request, farm: Farm) -> None:
    if request.query.get("lose_results") != "true":
        await farm.manager.machines.require_no_results(farm.node_id)
    others = [one.url for one in farm.cluster.view().nodes if one.online and one.id != farm.node_id]
    await farm.departure.leave_farm(lambda: _say_goodbye(farm.node_id, others))


async def _say_goodbye(node: NodeId, others: Sequence[str]) -> None:
    """Ask another node to remove this node from the farm's list of machines.

    At most three nodes are tried. If none answers, a person can remove the node later.
    """
    for url in others[:3]:
        with suppress(FarmError, TimeoutError):
            async with asyncio.timeout(_GOODBYE_S), PeerSession(node) as session:
                await session.call(url, routes.FORGET_MACHINE, format_id(node))
                return


async def forget_machine(request: web.Request, farm: Farm) -> None:
    machines = farm.manager.machines
    node = NodeId(read_id(request.match_info["node_id"], "machine", "`flamenco-p2p nodes --json`"))
    if parse_id(request.headers.get(NODE_HEADER, "")) == node:
        await machines.let_go(node)
    elif request.query.get("even_if_on") == "true":
        await require_other_manager(farm, node, farm.config.name)
        await machines.let_go(node)
    else:
        await machines.forget(node, lose_results=request.query.get("lose_results") == "true")
    for key, machine in farm.lock.access.machines.items():
        if machine.node == format_id(node):
            await farm.manager.access.remove(key)


async def require_other_manager(farm: Farm, node: NodeId, name: str) -> None:
    """Before `node` is removed, let another node take over if it is this one, the manager.

    If the manager removed itself, nobody would hear its answer. Raises `NotManager` and `Conflict`.
    """
    if node != farm.node_id:
        return
    await farm.departure.hand_over()
    if (manager := farm.cluster.manager()) is None or not manager.here:
        raise NotManager
    raise Conflict(
        f"“{name}” manages the farm, and no other machine can take over now.",
        remedy="Switch it off, then remove it.",
    )


async def check_reachability(request: web.Request) -> wire.Reach:
    """Test whether this node can connect back to a port of the caller.

    Only the caller's own address is tried, so that nobody can make this node probe other hosts.
    """
    caller = request.remote or ""
    if request.query.get("host", caller) != caller:
        raise NotAllowed(
            f"This node connects only back to the caller, {caller}.",
            remedy="Omit `host`, or send the request from that machine.",
        )
    port = parse_number(request.query.get("port", ""))
    if not port or port > _LARGEST_PORT:
        raise Refused(
            "The `port` must be a number from 1 to 65535.", remedy="Example: `port=8080`."
        )
    try:
        async with asyncio.timeout(CONNECT_TIMEOUT_S):
            _, writer = await asyncio.open_connection(caller, port)
    except OSError as error:
        why = "no answer" if isinstance(error, TimeoutError) else connection_error_text(error)
        return wire.Reach(address=caller, reached=False, why=why)
    writer.close()
    return wire.Reach(address=caller, reached=True)

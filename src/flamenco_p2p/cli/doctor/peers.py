"""Gathers the doctor's facts from nodes: this machine's own, and all others of the farm.

Each other node is called, and asked to connect back. A node that does not answer is a fact, not an
error.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import replace
from datetime import datetime
from typing import Final, NamedTuple, TypeVar
from urllib.parse import urlsplit

import msgspec

from flamenco_p2p import clock
from flamenco_p2p.cli.lookup import AnyJson
from flamenco_p2p.client.errors import FarmSaid, FarmUnreachable
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.cluster.membership.upkeep import FULL_MESH_BELOW_NODES
from flamenco_p2p.farm.errors import FarmError, Locked, Unknown, WrongNode
from flamenco_p2p.farm.ids import NodeId, format_id
from flamenco_p2p.rules.cluster.network_interfaces import Interface
from flamenco_p2p.rules.doctor.facts import DoctorFacts, OtherNode, OwnNode
from flamenco_p2p.wire.farm_info import Cluster, ClusterNode, Reach

ANSWER_TIMEOUT_S: Final = 5.0
MAX_PEERS: Final = 50  # enough to show a problem of the network
MAX_CONCURRENT: Final = 10

T = TypeVar("T")


class _NoAnswer(NamedTuple):
    why: str
    status: int = 0


def port_of(url: str) -> int:
    """Return the port of a node's address."""
    return urlsplit(url).port or 80


async def query_own_node(url: str) -> Cluster | None:
    """Return the farm as the node at `url` sees it; None if no node answers."""
    async with FarmClient(url) as farm:
        answer = await _answer_or_error(farm.cluster)
    try:
        return None if isinstance(answer, _NoAnswer) else msgspec.convert(answer, Cluster)
    except msgspec.ValidationError:  # another program, or a much newer one
        return None


async def probe_peers(
    cluster: Cluster, facts: DoctorFacts, responders: Mapping[NodeId, str]
) -> DoctorFacts:
    """Call the farm's nodes, and ask them to connect back; add that to this machine's facts.

    `responders`: from where nodes answered by mDNS.
    """
    port, addresses = facts.tcp_port, {each.address for each in facts.all_interfaces if each.up}
    heard_at = {format_id(node): host for node, host in responders.items()}
    online = (node for node in cluster.nodes if node.online)  # another may have had this address
    own = next((n for n in online if port_of(n.url) == port and _is_local(n, addresses)), None)
    others = [node for node in cluster.nodes if node is not own]
    local = [node.name for node in others if _is_local(node, addresses) and node.online]
    limit = asyncio.Semaphore(MAX_CONCURRENT)

    async def probe(node: ClusterNode) -> OtherNode:
        async with limit:
            other = await _probe_peer(node, port, heard_at.get(node.id, ""))
        is_relayed = cluster.locked and node.online and not node.url
        return replace(other, reached=True, unreachable_reason="") if is_relayed else other

    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(probe(node)) for node in others[:MAX_PEERS]]
        unreachable = group.create_task(_unreachable_addresses(facts.farm_interfaces, port))
    strangers = [each.node_name for each in cluster.strangers if _host(each.url) in addresses]
    return replace(
        facts,
        own_node=OwnNode(
            name="this node" if own is None else own.name,
            port=port,
            version="" if own is None else own.version,
            manager_known=cluster.manager is not None,
            unreachable_addresses=unreachable.result(),
            notes=cluster.notes,
            foreign_nodes=tuple(each.node_name for each in cluster.strangers),
            connects_to_all=len(cluster.nodes) < FULL_MESH_BELOW_NODES
            or (own is not None and own.role == "leader"),
        ),
        other_nodes=tuple(task.result() for task in tasks),
        other_local_nodes=tuple(dict.fromkeys([*local, *strangers])),
    )


async def _probe_peer(node: ClusterNode, port: int, heard_at: str) -> OtherNode:
    """Call one node, compare the clocks, and ask it to connect back."""
    if heard_at and not node.online:  # the known address may be outdated
        its_port = port_of(node.url) if node.url else port
        node = msgspec.structs.replace(node, url=f"http://{heard_at}:{its_port}")
    host = _host(node.url)
    known = OtherNode(
        name=node.name, host=host, port=port_of(node.url), online=node.online, seen_s=node.seen_s,
        version=node.version, multicast=bool(heard_at),
        unreachable_reason="" if node.url else "its address is not known",
    )  # fmt: skip
    if not node.url:
        return known
    async with FarmClient(node.url, addressee=node.id) as farm:
        started_s = clock.steady_s()
        answer = await _answer_or_error(farm.cluster)
        took_s = clock.steady_s() - started_s
        if isinstance(answer, _NoAnswer):
            if answer.status == Locked.status:  # it tells only other nodes more
                return replace(known, reached=True)
            has_moved = answer.status in (WrongNode.status, Unknown.status)  # or a web server
            return replace(known, unreachable_reason=answer.why, has_moved=has_moved)
        known = replace(known, reached=True, clock_skew_s=_clock_skew_s(answer, took_s))
        reach_answer = await _answer_or_error(lambda: farm.reach(port))
    try:
        reach = msgspec.convert(reach_answer, Reach)
    except msgspec.ValidationError:  # an older node, without this request
        return known
    return replace(known, can_call_back=reach.reached, call_back_error=reach.why)


def _clock_skew_s(cluster: AnyJson, took_s: float) -> float | None:
    """Return how far a node's clock is ahead, assuming that it was read midway through the call."""
    try:
        theirs = datetime.fromisoformat(cluster.get("now", ""))
    except ValueError:
        return None
    return (theirs - clock.local_now()).total_seconds() + took_s / 2


async def _unreachable_addresses(interfaces: Sequence[Interface], port: int) -> tuple[str, ...]:
    """Return this machine's addresses at which its node does not answer."""
    unreachable = []
    for address in sorted(each.address for each in interfaces if not each.loopback):
        host = f"[{address}]" if ":" in address else address
        async with FarmClient(f"http://{host}:{port}") as farm:
            if isinstance(await _answer_or_error(farm.version), _NoAnswer):
                unreachable.append(address)
    return tuple(unreachable)


async def _answer_or_error(request: Callable[[], Awaitable[T]]) -> T | _NoAnswer:
    """Return the answer, or the reason why there is none."""
    try:
        async with asyncio.timeout(ANSWER_TIMEOUT_S):
            return await request()
    except TimeoutError:
        return _NoAnswer("no answer")
    except FarmUnreachable as error:
        return _NoAnswer(error.why)
    except FarmError as error:
        return _NoAnswer(str(error), error.answered if isinstance(error, FarmSaid) else 0)


def _is_local(node: ClusterNode, addresses: set[str]) -> bool:
    host = _host(node.url)
    return host in addresses or host == "localhost"


def _host(url: str) -> str:
    return urlsplit(url).hostname or ""

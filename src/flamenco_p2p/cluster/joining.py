"""Connects this running node with the machine at an address, as `--join` does at a start.

A person waits for the result, so each failure is named at once, and nothing is tried later.
"""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from http import HTTPStatus
from typing import Final

from flamenco_p2p import clock, routes
from flamenco_p2p.client.connection import Answer, Connection
from flamenco_p2p.client.errors import FarmUnreachable, StrangeAnswer
from flamenco_p2p.cluster.membership import ForeignNode, Membership
from flamenco_p2p.cluster.network.addresses import resolve, url_of
from flamenco_p2p.common.errors import Conflict, Refused
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.system.networks import Networks
from flamenco_p2p.wire.cluster.peer_protocol import NODE_HEADER, Address, Greeting
from flamenco_p2p.wire.farm_info import Error, FarmAcceptance, Meeting
from flamenco_p2p.wire.lock import CLOSED_HEADER, LOCKED_HEADER

ANSWER_S: Final = 4.0
HANDSHAKE_S: Final = 6.0
JOIN_S: Final = 40.0
_LOOK_EVERY_S: Final = 0.05


async def join_by_address(membership: Membership, named: Address) -> Meeting:
    """Connect this node with the machine at the address `named`, and return the outcome.

    Raises `Refused` or `Conflict` with the reason why the two machines cannot meet.
    """
    at, answer = await _knock(membership, named)
    if at.port == membership.port() and await asyncio.to_thread(Networks().is_own, at.host):
        raise Conflict("That is this machine.", remedy="Enter the address of the other one.")
    if CLOSED_HEADER in answer.headers and not _peer_at(membership, at):
        raise Conflict(
            f"The farm at {at.host} is closed on this network.",
            remedy="Press “Trust This Network” there, under Settings on its own page.",
        )
    if LOCKED_HEADER in answer.headers and not membership.lock.connector.locked:
        return Meeting(outcome="locked")
    async with membership.joining, _as_requested(membership, at):
        met = await _shake_hands(membership, at)
        # After a refusal, an unused node adopts the other farm's name, so a second try can work.
        if isinstance(met, ForeignNode):
            met = await _shake_hands(membership, at)
        if isinstance(met, Greeting):
            return await _await_one_farm(membership, met)
    if met is None:
        raise _why_not_connected(membership, at, answer)
    other = met.greeting
    if other.node in membership.incompatible_nodes:
        raise Conflict(
            f"“{other.name}” has version {other.version}, which cannot work with this one.",
            remedy="Update the older one.",
        )
    if not other.farms:
        raise Conflict(f"“{other.name}” is still starting.", remedy="Try again in a moment.")
    stranger = FarmAcceptance(farm=format_id(other.farms[0]), name=other.farm)
    return Meeting(outcome="foreign", machine=other.name, stranger=stranger)


async def _knock(membership: Membership, named: Address) -> tuple[Address, Answer]:
    """Find the IP address at which a node answers, and return it with the node's HTTP answer.

    Raises `Refused` if no node answers.
    """
    failure = Refused(
        f"No machine is called “{named.host}” on this network.",
        remedy="Enter the address that its own page shows under “Add a machine”.",
    )
    # With this node's id, a farm that refuses this address can recognise a member, and offer a
    # person to allow the address.
    headers = {NODE_HEADER: format_id(membership.node)}
    for at in await resolve(named):
        try:
            async with Connection(url_of(at)) as node:
                path = routes.CONNECT_PEER.path
                answer = await node.call("GET", path, headers=headers, limit_s=ANSWER_S)
            # A node answers with an error, because this request asks for no WebSocket.
            answer.read_as(Error)
        except FarmUnreachable as error:
            failure = _unreachable(at, is_refused=error.is_due_to(ConnectionRefusedError))
        except StrangeAnswer:
            failure = Refused(
                f"Another program answers at {at.host}, port {at.port}.",
                remedy="Enter the address that the page there shows under “Add a machine”.",
            )
        else:
            return at, answer
    raise failure


def _unreachable(at: Address, *, is_refused: bool) -> Refused:
    if is_refused:
        return Refused(
            f"The machine at {at.host} is on, but no node runs there at port {at.port}.",
            remedy="Press “Add This Machine to the Farm” in its Blender, or check the port.",
        )
    return Refused(
        f"Nothing answers at {at.host}: it is off, or a firewall blocks port {at.port}.",
        remedy="Check the address. Or join from the other side: on that machine's page, enter "
        "this machine's address in “Join by address”.",
    )


@asynccontextmanager
async def _as_requested(membership: Membership, at: Address) -> AsyncIterator[None]:
    """Treat an address, while the context lasts, as if a person had given it with `--join`.

    This node may then also return to a farm that it has left.
    """
    config = membership.config
    before = config.join, config.returns
    config.join, config.returns = (*config.join, url_of(at)), True
    try:
        yield
    finally:
        config.join, config.returns = before


async def _shake_hands(membership: Membership, at: Address) -> Greeting | ForeignNode | None:
    """Dial an address and wait for the outcome of the handshake.

    Return the peer's greeting if it is connected, a `ForeignNode` if it has another farm or an
    incompatible version, and None if neither happens in time.
    """
    began_s = clock.steady_s()

    def outcome() -> Greeting | ForeignNode | None:
        others = (*membership.foreign_nodes.values(), *membership.incompatible_nodes.values())
        met = (one for one in others if one.url == url_of(at) and one.seen_s >= began_s)
        return _peer_at(membership, at) or next(met, None)

    membership.transport.connect_to(*at)
    membership.transport.retry_rejected()
    return await _wait_for(outcome, HANDSHAKE_S)


def _peer_at(membership: Membership, at: Address) -> Greeting | None:
    peers = membership.transport.peers.all_connections()
    return next((one.peer_greeting for one in peers if one.address == at), None)


async def _await_one_farm(membership: Membership, other: Greeting) -> Meeting:
    if other.node in membership.other_versions():
        raise Conflict(
            f"“{other.name}” is connected, but has another version, {other.version}.",
            remedy="They become one farm after the update: see “Machines”.",
        )
    if not await _wait_for(lambda: {membership.node, other.node} <= {*membership.nodes}, JOIN_S):
        raise Conflict(
            f"“{other.name}” is connected, but the two are not in one farm yet.",
            remedy="Wait a minute. If it does not appear under Machines, press “Run diagnostics”.",
        )
    return Meeting(outcome="joined", machine=other.name)


def _why_not_connected(membership: Membership, at: Address, answer: Answer) -> Conflict:
    if membership.lock.connector.locked:
        return Conflict(
            "This machine's farm is locked, so the other one needs a code.",
            remedy="Press “Make a code” under Settings, Access, and enter it there.",
        )
    if answer.status == HTTPStatus.FORBIDDEN:
        return Conflict(
            f"The farm at {at.host} refuses this machine: {answer.read_as(Error).message}"
        )
    return Conflict(
        f"The node at {at.host} answers, but does not connect.",
        remedy="Press “Run diagnostics” on both machines.",
    )


async def _wait_for[T](look: Callable[[], T], limit_s: float) -> T:
    """Call `look` until its result is true or the time is over; return the last result."""
    until_s = clock.steady_s() + limit_s
    while not (result := look()) and clock.steady_s() < until_s:  # noqa: ASYNC110 -- rare and short
        await asyncio.sleep(_LOOK_EVERY_S)
    return result

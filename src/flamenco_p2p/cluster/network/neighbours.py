"""The other farms' nodes on networks that no person has decided on yet, and their names."""

import asyncio
import logging
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from typing import Final

import aiohttp
import msgspec
from msgspec import Struct

from flamenco_p2p import clock, routes
from flamenco_p2p.client.connection import new_session
from flamenco_p2p.cluster.network.addresses import url_of
from flamenco_p2p.cluster.network.trusted_networks import TrustedNetworks
from flamenco_p2p.farm.cluster import Neighbour
from flamenco_p2p.farm.ids import NodeId, format_id
from flamenco_p2p.rules.network_obstacles import trust_question
from flamenco_p2p.wire.cluster.announcements import shorten
from flamenco_p2p.wire.cluster.peer_protocol import Address

log = logging.getLogger(__name__)

MAX_NEIGHBOURS: Final = 16
FORGOTTEN_AFTER_S: Final = 100.0  # A running node announces itself at least every 30 seconds.
PAUSE_S: Final = 2.0
_ANSWER_S: Final = 3.0
_MAX_ANSWER_BYTES: Final = 1 << 20


@dataclass
class _Sighting:
    at: Address
    seen_s: float
    name: str | None = None  # It is None until the node was asked, and "" if it does not tell.


class _Node(Struct):
    id: str
    name: str


class _Nodes(Struct):
    nodes: list[_Node]


class Neighbours:
    """Finds the reason to ask a person about a network: a node there that could join."""

    def __init__(self, networks: TrustedNetworks, is_known: Callable[[NodeId], bool]) -> None:
        self._networks = networks
        self._is_known = is_known
        self._sightings: dict[NodeId, _Sighting] = {}
        self._has_news = asyncio.Event()
        self._must_ask_system = True
        networks.listen(self._on_networks_changed)

    def _on_networks_changed(self) -> None:
        self._must_ask_system = True
        self._has_news.set()

    def on_announced(self, node: NodeId, at: Address) -> None:
        self._sightings = self._present()
        if not self._counts(node, at):
            return
        if (known := self._sightings.get(node)) is not None:
            known.at, known.seen_s = at, clock.steady_s()
        elif len(self._sightings) < MAX_NEIGHBOURS:
            self._sightings[node] = _Sighting(at, clock.steady_s())
            self._must_ask_system = True  # Windows may have needed a while to know the network.
        self._has_news.set()

    def _counts(self, node: NodeId, at: Address) -> bool:
        return not self._is_known(node) and bool(self._networks.undecided_network_of(at.host))

    def _present(self) -> dict[NodeId, _Sighting]:
        since_s = clock.steady_s() - FORGOTTEN_AFTER_S
        recent = ((node, one) for node, one in self._sightings.items() if one.seen_s > since_s)
        return {node: one for node, one in recent if self._counts(node, one.at)}

    def addresses(self) -> list[Address]:
        return [one.at for one in self._present().values()]

    def first(self) -> Neighbour | None:
        """Return the node to ask about; one that has told its name is preferred."""
        for one in sorted(self._present().values(), key=lambda one: not one.name):
            network = self._networks.undecided_network_of(one.at.host)
            if network is not None and one.name is not None:
                return Neighbour(one.name, one.at.host, network)
        return None

    async def run(self, *, is_locked: Callable[[], bool]) -> None:
        asked_about = None
        while True:
            await self._has_news.wait()
            self._has_news.clear()
            if is_locked():
                continue
            if self._must_ask_system:
                self._must_ask_system = False
                await self._networks.ask_system()
            nameless = {node: one for node, one in self._present().items() if not one.name}
            await asyncio.gather(*(_learn_name(node, one) for node, one in nameless.items()))
            if (first := self.first()) is not None and first.network != asked_about:
                asked_about, question = first.network, trust_question(first)
                log.warning("%s %s", question.details, question.remedy)
            await asyncio.sleep(PAUSE_S)


async def _learn_name(node: NodeId, sighting: _Sighting) -> None:
    """Ask a node as any visitor could, telling nothing about this node. A closed one refuses."""
    name, url = "", url_of(sighting.at) + routes.GET_CLUSTER.path
    with suppress(aiohttp.ClientError, OSError, msgspec.DecodeError, UnicodeError):
        content = bytearray()
        async with (
            asyncio.timeout(_ANSWER_S),
            new_session() as session,
            session.get(url, allow_redirects=False) as answer,
        ):
            while len(content) < _MAX_ANSWER_BYTES and (chunk := await answer.content.readany()):
                content += chunk
        nodes = msgspec.json.decode(content, type=_Nodes).nodes
        name = next((shorten(one.name) for one in nodes if one.id == format_id(node)), "")
    sighting.name = name

"""Observe whether this node can dial a connected peer; if not, let the peer call back."""

import asyncio
import logging
from collections.abc import Callable
from dataclasses import dataclass
from http import HTTPStatus
from typing import Final

import aiohttp

from flamenco_p2p import clock, routes
from flamenco_p2p.client.lines import lines_of
from flamenco_p2p.cluster.network.addresses import url_of
from flamenco_p2p.cluster.network.connection import Connection
from flamenco_p2p.cluster.network.relay import Relay
from flamenco_p2p.farm.ids import NodeId, format_id
from flamenco_p2p.wire.cluster.peer_protocol import ADDRESSEE_HEADER

log = logging.getLogger(__name__)

ANSWER_S: Final = 5.0
PAUSE_S: Final = 0.5
# A peer that cannot be dialled is tried again, as a person may open its firewall.
RETRY_S: Final = 15.0


@dataclass(eq=False)
class Reachability:
    """Pings peers at their addresses, to learn whether this node can dial them.

    `on_changed` is called with each connection whose `can_dial` has changed.
    """

    node: NodeId
    relay: Relay
    session: aiohttp.ClientSession
    on_changed: Callable[[Connection], None]

    async def watch(self, connection: Connection) -> None:
        """Ping a peer that has dialled this node, and any peer after an unanswered request."""
        if connection.relay_url:
            return
        while True:
            if connection.can_dial is not None:
                await asyncio.sleep(PAUSE_S)
                retry_s = None if connection.can_dial else RETRY_S
                await clock.wait_for(connection.in_doubt, retry_s)
            can_dial = await self._can_dial(connection)
            connection.in_doubt.clear()
            if can_dial != connection.can_dial:
                await self._choose_way(connection, can_dial=can_dial)

    async def _can_dial(self, connection: Connection) -> bool:
        began_s = clock.steady_s()
        while not await self._answers(connection):
            # A failed ping proves that the peer cannot be dialled only if the peer is still heard.
            # Otherwise it may just be gone.
            if connection.heard_s > began_s:
                return False
            await asyncio.sleep(PAUSE_S)
        return True

    async def _answers(self, connection: Connection) -> bool:
        # The request names its addressee, as the address may lead to another node behind a router.
        # A firewall lets old connections pass, so each ping needs a new connection.
        headers = {ADDRESSEE_HEADER: format_id(connection.node), "Connection": "close"}
        url = url_of(connection.address) + routes.PING_PEER.path
        ping = lines_of(self.node).request(self.session, "GET", url, headers=headers)
        try:
            async with asyncio.timeout(ANSWER_S), ping as response:
                return response.status == HTTPStatus.NO_CONTENT
        except aiohttp.ClientError, OSError:
            return False

    async def _choose_way(self, connection: Connection, *, can_dial: bool) -> None:
        if can_dial:
            connection.relay_url = ""
        else:
            log.info("%s cannot be dialled, so it calls back", connection.name)
            connection.relay_url = url_of(await self.relay.address_of(connection.node))
        connection.can_dial = can_dial
        self.on_changed(connection)

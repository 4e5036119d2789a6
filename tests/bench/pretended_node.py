"""A simulated temporary node: real connections and consensus core, but no disk or tables."""

import asyncio
import random
import time

from flamenco_p2p import __version__
from flamenco_p2p.cluster.network.connection import Connection, MembershipPolicy, TransportListener
from flamenco_p2p.cluster.network.transport import Transport
from flamenco_p2p.farm.ids import FarmId, NodeId
from flamenco_p2p.raft import effects as e
from flamenco_p2p.raft import messages as m
from flamenco_p2p.raft.core import Core
from flamenco_p2p.raft.initial_state import InitialState
from flamenco_p2p.raft.types import NEVER_VOTES
from flamenco_p2p.store.tables import FORMAT
from flamenco_p2p.wire.cluster.peer_protocol import Greeting

TICK_S = 0.25


class PretendedNode(TransportListener, MembershipPolicy):
    """Connects to all permanent nodes and follows the manager's log while `run` runs."""

    def __init__(self, name: str, node: NodeId, farm: FarmId, port: int) -> None:
        """`port`: of a node of the farm on this machine."""
        self.id = node
        self._greeting = Greeting(
            node=self.id, name=name, version=__version__, farm="Flamenco", farms=(farm,),
            format=FORMAT, temporary=True,
        )  # fmt: skip
        rng, state = random.Random(self.id), InitialState(may_found_farm=False)
        self._core = Core(node=self.id, initial_state=state, rng=rng, now=time.monotonic())
        self._transport = Transport(self.id, membership=self, listener=self, rng=rng)
        self._transport.connect_to("127.0.0.1", port)
        self.joined = asyncio.Event()
        self._step(e.Health(weight=NEVER_VOTES))

    async def run(self) -> None:
        """Take part until the farm has let this node go, after `leave`."""
        async with asyncio.TaskGroup() as group:
            connections = group.create_task(self._transport.run())
            while not self._core.status.has_left:
                await asyncio.sleep(TICK_S)
                self._step(e.Tick(int(time.time() * 1000)))
            connections.cancel()

    def leave(self) -> None:
        """Ask the manager to let this node go."""
        self._step(e.LeaveRequested())

    def _step(self, event: e.Event) -> None:
        for effect in self._core.step(event, time.monotonic()):
            match effect:
                case e.Send():
                    self._transport.send(effect.to, m.encode(effect.envelope), droppable=False)
                case e.Persist(token=token):
                    asyncio.get_running_loop().call_soon(self._step, e.Persisted(token))
                case e.StatusChanged(status=status) if status.leader is not None:
                    self.joined.set()
                case _:
                    pass

    def on_raft(self, node: NodeId, data: bytes) -> None:
        if (envelope := m.decode(data)) is not None:
            self._step(e.Received(envelope))

    def on_peer(self, peer: Connection, *, up: bool) -> None:
        self._step(e.ConnectionChanged(peer.node, connected=up))

    def greeting(self) -> Greeting:
        return self._greeting

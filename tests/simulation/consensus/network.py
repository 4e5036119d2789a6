"""The simulated network.

Messages are late, lost, duplicated or reordered, and links can be cut in one direction. It is no
model of TCP, because the core must work without order and without delivery.
"""

from collections import Counter
from collections.abc import Callable, Iterable
from random import Random

from flamenco_p2p.raft.messages import Envelope, decode, encode
from tests.simulation.consensus.options import Options
from tests.simulation.consensus.world import World

Link = tuple[int, int]
Deliver = Callable[[Envelope], None]


class Network:
    """All links between machines, each with its own delay."""

    def __init__(self, world: World, options: Options) -> None:
        self._world = world
        self._rng: Random = world.rng("network")
        self._machines: list[Deliver] = []
        self._cuts: Counter[Link] = Counter()
        self._slow: dict[Link, float] = {}
        self._encode_messages = options.coded
        self.admits: Callable[[int, int], bool] = lambda _source, _target: True
        self.loss = options.loss
        self.double = options.double
        self.stray = options.stray
        low, high = options.delay_s
        rng_ = world.rng("links")
        self._delays = {
            (a, b): (low, rng_.uniform(low, high))
            for a in range(options.nodes)
            for b in range(options.nodes)
        }

    def connect(self, deliver: Deliver) -> None:
        """Connect the next machine."""
        self._machines.append(deliver)

    def send(self, source: int, target: int, envelope: Envelope) -> None:
        """Send a message; it arrives never, once or twice."""
        link = (source, target)
        rng = self._rng
        if (
            self._cuts.get(link)
            or not self.admits(*link)
            or (self.loss and rng.random() < self.loss)
        ):
            return
        if self._encode_messages:
            decoded = decode(encode(envelope))
            if decoded != envelope:
                raise AssertionError(f"{envelope} is decoded as {decoded}")
            envelope = decoded
        low, high = self._delays[link]
        delay = low + (high - low) * rng.random() + self._slow.get(link, 0.0)
        if self.stray and rng.random() < self.stray:
            delay += rng.uniform(0.1, 2.0)
        self._world.after(delay, self._deliver, link, envelope)
        if self.double and rng.random() < self.double:
            self._world.after(delay + rng.uniform(0, 1), self._deliver, link, envelope)

    def _deliver(self, link: Link, envelope: Envelope) -> None:
        if self.admits(*link):
            self._machines[link[1]](envelope)

    def reaches(self, source: int, target: int) -> bool:
        """Return whether a request and its answer get through now."""
        is_cut = self._cuts.get((source, target)) or self._cuts.get((target, source))
        return not is_cut and self.admits(source, target)

    def cut(self, links: Iterable[Link]) -> Callable[[], None]:
        """Cut links; return a function that restores just these."""
        cut_links = frozenset(links)
        for link in cut_links:
            self._cuts[link] += 1
        cuts = self._cuts

        def restore() -> None:
            if cuts is self._cuts:
                for link in cut_links:
                    cuts[link] -= 1

        return restore

    def slow_down(self, link: Link, delay_s: float) -> None:
        """Add a delay to a link; 0 removes it."""
        self._slow[link] = delay_s

    def heal(self) -> None:
        """Restore all links; the result is a decent LAN."""
        self._cuts = Counter()
        self._slow.clear()
        self.loss = min(self.loss, 0.01)
        self.stray = 0.0

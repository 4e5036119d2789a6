"""Other generations that this node has heard of, and which of them it should join."""

from typing import NamedTuple

from msgspec import structs

from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.raft.generation_order import is_preferred
from flamenco_p2p.raft.messages import Beacon, BeaconReport, Envelope
from flamenco_p2p.raft.state import State
from flamenco_p2p.raft.types import GenerationId, MemberId, node_id_of

BEACON_INTERVAL_S = 0.3
BEACON_EXPIRY_S = 1.5
REPORT_INTERVAL_S = 0.4
AVOID_S = (5.0, 5.0, 10.0, 20.0, 40.0, 60.0)  # after the first failure, the second, …


class KnownGeneration(NamedTuple):
    """Another generation: when its beacon arrived, who leads it, and the beacon."""

    received_at: float
    leader: MemberId
    beacon: Beacon

    @property
    def generation_id(self) -> GenerationId:
        return self.beacon.lineage[-1].generation_id


class KnownGenerations:
    """Keeps fresh beacons of other generations and picks the one to join."""

    def __init__(self, state: State) -> None:
        self._state = state
        self._seen: dict[GenerationId, KnownGeneration] = {}
        self._reported: dict[GenerationId, float] = {}
        self._avoided: dict[GenerationId, tuple[float, int]] = {}  # until when, failures
        self._last_beacon = float("-inf")

    def clear(self) -> None:
        """Forget all beacons, after sleep or in another generation."""
        self._seen.clear()

    def on_joined(self) -> None:
        self.clear()
        self._avoided.clear()

    def avoid(self, gid: GenerationId) -> None:
        """Ignore a generation for a while, because it is alive but accepts nobody.

        The time grows with each failure, until the generation has been out of sight once.
        """
        _, failures = self._avoided.get(gid, (0.0, 0))
        pause = AVOID_S[min(failures, len(AVOID_S) - 1)]
        self._avoided[gid] = self._state.now + pause, failures + 1

    # --- beacons

    @property
    def beacon_due(self) -> float:
        return self._last_beacon + BEACON_INTERVAL_S

    def send_beacon(self, members: int, but: frozenset[NodeId] = frozenset()) -> None:
        s = self._state
        if s.now < self.beacon_due or s.health.isolated:
            return
        self._last_beacon = s.now
        identity = s.farm_identity
        beacon = Beacon(
            s.hard_state.lineage, identity.farms, identity.name, s.log.unused, s.sealed, members,
            identity.record,
        )  # fmt: skip
        newcomers = [*filter(self._is_of_newcomer, self._seen.values())]
        s.broadcast(beacon, but | {node_id_of(one.leader) for one in newcomers})
        for one in newcomers:
            s.send(one.leader, _preferred_to(one.beacon, beacon), skip_log_sync=True)

    def _is_of_newcomer(self, other: KnownGeneration) -> bool:
        return self._state.farm_identity.is_newcomer(node_id_of(other.leader), other.beacon.record)

    def on_beacon(self, message: Envelope, beacon: Beacon) -> MemberId | None:
        """Keep a beacon; return the sender if it leads the own generation."""
        s = self._state
        if not beacon.lineage:
            return None
        gid = beacon.lineage[-1].generation_id
        if gid == s.generation_id:
            return message.sender
        self._seen[gid] = KnownGeneration(s.now, message.sender, beacon)
        is_due = s.now - self._reported.get(gid, float("-inf")) >= REPORT_INTERVAL_S
        if s.leader is not None and not s.is_leader and is_due:
            self._reported[gid] = s.now
            report = BeaconReport(node_id_of(message.sender), message.sender, beacon)
            s.send(s.leader, report, skip_log_sync=True)
        return None

    def on_beacon_report(self, report: BeaconReport) -> None:
        gid = report.beacon.lineage[-1].generation_id if report.beacon.lineage else None
        if gid is not None and gid != self._state.generation_id:
            self._seen[gid] = KnownGeneration(self._state.now, report.sender, report.beacon)

    # --- selection

    def best_to_join(self, *, only_better: bool = False) -> KnownGeneration | None:
        s = self._state
        best: KnownGeneration | None = None
        for gid, candidate in list(self._seen.items()):
            if s.now - candidate.received_at > BEACON_EXPIRY_S or gid == s.generation_id:
                del self._seen[gid]
                self._avoided.pop(gid, None)
                continue
            if candidate.beacon.sealed or not self._is_same_farm(candidate.beacon):
                continue
            if s.now < self._avoided.get(gid, (0.0, 0))[0] or self._is_of_newcomer(candidate):
                continue
            if only_better and not self.is_better(candidate):
                continue
            if best is None or _is_better_beacon(candidate.beacon, best.beacon):
                best = candidate
        return best

    def is_better(self, candidate: KnownGeneration) -> bool:
        """Return whether a generation is preferred; an unused farm gives way to a used one."""
        s = self._state
        if s.log.unused != candidate.beacon.unused:
            return s.log.unused
        return is_preferred(candidate.beacon.lineage, s.hard_state.lineage)

    def _is_same_farm(self, beacon: Beacon) -> bool:
        """Return whether to join without asking: one farm, or one name and one of them unused."""
        identity = self._state.farm_identity
        if set(identity.farms) & set(beacon.farms) or not self._state.hard_state.lineage:
            return True
        unused = beacon.unused or self._state.log.unused
        return unused and beacon.name == identity.name


def _preferred_to(other: Beacon, own: Beacon) -> Beacon:
    """Return a beacon that makes the other generation merge into the own one, whatever their order.

    It shows the own one as a child with a majority. The true lineage comes
    with `JoinAccepted`.
    """
    child = structs.replace(own.lineage[-1], has_majority=True)
    return structs.replace(own, lineage=(*other.lineage, child), unused=False)


def _is_better_beacon(a: Beacon, b: Beacon) -> bool:
    if a.unused != b.unused:
        return b.unused
    return is_preferred(a.lineage, b.lineage)

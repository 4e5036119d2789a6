"""`Core.next_tick`: a calm node needs few ticks, and a busy one gets them at once."""

import pytest

from flamenco_p2p.raft import effects as e
from flamenco_p2p.raft import messages as m
from flamenco_p2p.raft.heartbeat_schedule import CALM_HEARTBEAT_S
from flamenco_p2p.raft.tick_schedule import ISOLATED_TICK_S, TICK_S
from tests.unit.raft.small_cluster import SmallCluster

LATE_S = 0.001


def run(cluster: SmallCluster, seconds: float) -> dict[str, int]:
    """Tick each node only when it is due; return how often each one did."""
    ticks = dict.fromkeys(cluster.cores, 0)
    until = cluster.now + seconds
    while True:
        name = min(cluster.cores, key=lambda name: cluster[name].next_tick)
        cluster.now = max(cluster.now, cluster[name].next_tick) + LATE_S
        if cluster.now > until:
            return ticks
        ticks[name] += 1
        cluster.tick(name)
        cluster.settle()


def test_a_calm_farm_ticks_only_for_heartbeats(led: SmallCluster) -> None:
    run(led, 15.0)
    ticks = run(led, 10.0)
    assert led.leader() == "anna"
    assert ticks["anna"] == pytest.approx(10.0 / CALM_HEARTBEAT_S, abs=1)
    assert ticks["bert"] == ticks["carl"] == 0


def test_followers_elect_a_leader_when_they_tick_only_when_due(led: SmallCluster) -> None:
    led.wait(15.0)
    led.crash("anna")
    run(led, 2.0)
    assert led.leader() in ("bert", "carl")


def test_a_leader_that_nobody_hears_seldom_ticks() -> None:
    cluster = SmallCluster()
    cluster.add_non_member("anna")
    cluster.wait(5.0)
    cluster.do("anna", e.Health(isolated=True))
    assert run(cluster, 10.0)["anna"] <= 10.0 / ISOLATED_TICK_S


def test_a_leader_sends_a_beacon_as_soon_as_somebody_hears_it() -> None:
    cluster = SmallCluster()
    cluster.add_non_member("anna")
    cluster.wait(5.0)
    cluster.do("anna", e.Health(isolated=True))
    run(cluster, 2.0)
    cluster.effects.clear()
    cluster.do("anna", e.Health())
    assert cluster["anna"].next_tick <= cluster.now + TICK_S
    run(cluster, 2 * TICK_S)
    assert any(
        isinstance(effect, e.Broadcast) and isinstance(effect.envelope.body, m.Beacon)
        for _, effect in cluster.effects
    )


def test_a_planned_pause_is_no_stall() -> None:
    cluster = SmallCluster()
    cluster.add_non_member("anna")
    cluster.wait(5.0)
    cluster.do("anna", e.Health(isolated=True))
    run(cluster, 3.0)
    before = cluster["anna"]._takeover.not_before
    run(cluster, 3.0)
    assert cluster["anna"]._takeover.not_before == before

"""Which generations a node knows, and which one it should join."""

import pytest

from flamenco_p2p.raft import effects as e
from flamenco_p2p.raft import messages as m
from flamenco_p2p.raft.known_generations import BEACON_EXPIRY_S
from flamenco_p2p.raft.types import Generation, GenerationId, Lineage
from tests.unit.raft.shorthand import ROOT, mid
from tests.unit.raft.small_cluster import SmallCluster

OTHER_FARM = Generation(
    GenerationId(b"S" * 16), GenerationId(b""), 0, has_majority=False, weight=7, created_hlc=0
)
CHILD = Generation(
    GenerationId(b"C" * 16), ROOT.generation_id, 1, has_majority=True, weight=2, created_hlc=0
)


def receive_beacon(
    cluster: SmallCluster,
    lineage: Lineage,
    *,
    farms: tuple[bytes, ...] = (b"farm",),
    name: str = "Farm",
    unused: bool = False,
    sealed: bool = False,
) -> None:
    """Send Anna a beacon from Zoe."""
    beacon = m.Beacon(lineage, farms, name, unused, sealed, 1)
    gid = lineage[-1].generation_id if lineage else GenerationId(b"")
    cluster.receive_envelope("anna", m.Envelope(gid, mid("zoe"), mid(""), 1, beacon))


def would_join(cluster: SmallCluster) -> bool:
    return cluster["anna"]._known_generations.best_to_join() is not None


@pytest.fixture
def anna(cluster: SmallCluster) -> SmallCluster:
    """Anna's farm, which is in use."""
    cluster.add("anna", voters="anna", terms="1 1")
    return cluster


def test_a_generation_of_the_same_farm_is_joined(anna: SmallCluster) -> None:
    receive_beacon(anna, (OTHER_FARM,), name="Another")
    assert would_join(anna)


def test_another_farm_is_ignored_whatever_its_name(anna: SmallCluster) -> None:
    receive_beacon(anna, (OTHER_FARM,), farms=(b"other",))
    assert not would_join(anna)


def test_an_unused_farm_of_the_same_name_is_joined(anna: SmallCluster) -> None:
    receive_beacon(anna, (OTHER_FARM,), farms=(b"other",), unused=True)
    assert would_join(anna)
    # it joins this one
    assert anna["anna"]._known_generations.best_to_join(only_better=True) is None


def test_an_unused_farm_of_another_name_is_ignored(anna: SmallCluster) -> None:
    receive_beacon(anna, (OTHER_FARM,), farms=(b"other",), name="Another", unused=True)
    assert not would_join(anna)


def test_a_non_member_joins_any_farm(cluster: SmallCluster) -> None:
    cluster.add_non_member("anna")
    receive_beacon(cluster, (OTHER_FARM,), farms=(b"other",), name="Another")
    assert would_join(cluster)


def test_an_unused_farm_yields_whatever_the_order_is(
    cluster: SmallCluster,
) -> None:
    cluster.add("anna", voters="anna")
    weak = Generation(
        GenerationId(b"\0" * 16), GenerationId(b""), 0, has_majority=False, weight=0, created_hlc=9
    )
    receive_beacon(cluster, (weak,))
    assert cluster["anna"]._known_generations.best_to_join(only_better=True) is not None


def test_a_sealed_generation_is_not_joined(anna: SmallCluster) -> None:
    receive_beacon(anna, (ROOT, CHILD), sealed=True)
    assert not would_join(anna)


def test_old_beacons_are_forgotten(anna: SmallCluster) -> None:
    receive_beacon(anna, (ROOT, CHILD))
    anna.now += BEACON_EXPIRY_S + 0.1
    anna.tick("anna")
    assert not would_join(anna)


def test_beacons_from_before_sleep_are_forgotten(anna: SmallCluster) -> None:
    receive_beacon(anna, (ROOT, CHILD))
    anna.now += 1.3
    anna.tick("anna")
    assert not would_join(anna)


def test_a_beacon_without_a_lineage_is_ignored(anna: SmallCluster) -> None:
    receive_beacon(anna, ())
    assert not would_join(anna)


def test_the_best_of_several_generations_is_chosen(anna: SmallCluster) -> None:
    receive_beacon(
        anna,
        (
            ROOT,
            Generation(
                GenerationId(b"D" * 16),
                ROOT.generation_id,
                1,
                has_majority=False,
                weight=3,
                created_hlc=0,
            ),
        ),
    )
    receive_beacon(anna, (ROOT, CHILD))
    best = anna["anna"]._known_generations.best_to_join()
    assert best is not None
    assert best.generation_id == CHILD.generation_id


def test_a_member_reports_beacons_to_its_leader_now_and_then(led: SmallCluster) -> None:
    beacon = m.Beacon((ROOT, CHILD), (b"farm",), "Farm", False, False, 1)
    for _ in range(5):
        led.receive_envelope(
            "bert", m.Envelope(CHILD.generation_id, mid("zoe"), mid(""), 1, beacon)
        )
    assert len(led.sent_by("bert", m.BeaconReport)) == 1
    led.deliver("bert", "anna", m.BeaconReport)
    best = led["anna"]._known_generations.best_to_join()
    assert best is not None
    assert best.leader == mid("zoe")


def test_only_leaders_send_beacons(led: SmallCluster) -> None:
    led.wait(2.0)
    assert len(led.sent_by("anna", m.Beacon)) >= 5
    assert led.sent_by("bert", m.Beacon) == []


def test_a_new_leader_sends_no_beacon_before_its_state_is_durable(
    cluster: SmallCluster,
) -> None:
    cluster.add_non_member("anna", listen_s=0.0)
    cluster.slow_disk("anna")
    for _ in range(10):
        cluster.now += 0.3
        cluster.tick("anna")
    assert cluster.role("anna") is e.MemberRole.LEADER
    assert cluster.sent_by("anna", m.Beacon) == []
    cluster.sync("anna")
    cluster.now += 0.3
    cluster.tick("anna")
    assert cluster.sent_by("anna", m.Beacon)

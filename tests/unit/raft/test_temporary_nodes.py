"""A temporary node follows the log, but never votes or leads."""

from flamenco_p2p.raft import effects as e
from flamenco_p2p.raft.types import NEVER_VOTES
from tests.unit.raft.shorthand import names
from tests.unit.raft.small_cluster import SmallCluster


def add_temporary(cluster: SmallCluster, name: str) -> None:
    cluster.add_non_member(name, listen_s=1000.0)
    cluster.do(name, e.Health(weight=NEVER_VOTES))
    cluster.wait(3.0)
    assert cluster.role(name) is e.MemberRole.LEARNER


def test_a_single_machine_stays_the_only_voter(cluster: SmallCluster) -> None:
    cluster.add("anna", voters="anna")
    cluster.wait(3.0)
    add_temporary(cluster, "dora")
    assert names(cluster["anna"].status.voters) == {"anna"}


def test_a_leader_leaves_without_handing_over_to_it(cluster: SmallCluster) -> None:
    cluster.add("anna", voters="anna")
    cluster.wait(3.0)
    add_temporary(cluster, "dora")
    cluster.do("anna", e.LeaveRequested())
    cluster.wait(3.0)
    assert cluster["anna"].status.has_left
    assert cluster.role("dora") is e.MemberRole.LEARNER


def test_it_does_not_take_over_when_it_is_left_alone(led: SmallCluster) -> None:
    add_temporary(led, "dora")
    for name in ("anna", "bert", "carl"):
        led.crash(name)
    led.wait(40.0)
    assert led.role("dora") is e.MemberRole.LEARNER


def test_a_survivor_takes_over_although_it_has_a_longer_log(led: SmallCluster) -> None:
    add_temporary(led, "dora")
    led.crash("carl")
    led.propose("anna", "without carl")
    led.wait(0.6)
    led.crash("anna")
    led.crash("bert")
    led.restart("carl")
    led.wait(30.0)
    assert led.leader() == "carl"
    assert led["dora"].status.leader == led["carl"].status.leader

"""Heartbeats are rare while nothing happens, and a dead leader is replaced as soon."""

from flamenco_p2p.raft import effects as e
from flamenco_p2p.raft import messages as m
from flamenco_p2p.raft.election import ELECTION_TIMEOUT_S
from flamenco_p2p.raft.heartbeat_schedule import CALM_AFTER_S, CALM_HEARTBEAT_S, HEARTBEAT_S
from tests.unit.raft.shorthand import node
from tests.unit.raft.small_cluster import SmallCluster


def calm(cluster: SmallCluster) -> None:
    """Wait until the leader's heartbeats are rare."""
    cluster.wait(CALM_AFTER_S + 3.0)
    assert heartbeats_in_2_s(cluster) == round(2 / CALM_HEARTBEAT_S)


def heartbeats_in_2_s(cluster: SmallCluster, to: str = "bert") -> int:
    """Return how many messages with or without entries Anna sends to a node in two seconds."""
    cluster.effects.clear()
    cluster.wait(2.0)
    return sum(
        isinstance(effect, e.Send)
        and effect.to == node(to)
        and isinstance(effect.envelope.body, m.AppendEntries)
        for _, effect in cluster.effects
    )


def test_heartbeats_are_rare_while_nothing_happens(led: SmallCluster) -> None:
    assert heartbeats_in_2_s(led) >= 2 / HEARTBEAT_S - 1
    calm(led)


def test_heartbeats_are_frequent_after_a_change(led: SmallCluster) -> None:
    calm(led)
    led.propose("anna", "change")
    assert heartbeats_in_2_s(led) >= 2 / HEARTBEAT_S - 1
    calm(led)


def test_heartbeats_are_frequent_while_a_voter_is_silent(led: SmallCluster) -> None:
    calm(led)
    led.crash("carl")
    led.wait(2 * CALM_HEARTBEAT_S)
    assert heartbeats_in_2_s(led) >= 2 / HEARTBEAT_S - 1


def test_a_slow_event_loop_keeps_heartbeats_frequent(led: SmallCluster) -> None:
    led.do("anna", e.Health(slow_event_loop=True))
    led.wait(CALM_AFTER_S + 3.0)
    assert heartbeats_in_2_s(led) >= 2 / HEARTBEAT_S - 1


def test_heartbeats_are_frequent_after_a_node_connects(led: SmallCluster) -> None:
    """A newcomer waits for a beacon, which goes out together with them."""
    calm(led)
    led.do("anna", e.ConnectionChanged(node("zoe"), connected=True))
    assert heartbeats_in_2_s(led) >= 2 / HEARTBEAT_S - 1


def test_followers_wait_longer_between_rare_heartbeats(led: SmallCluster) -> None:
    calm(led)
    led.cut("anna")
    led.wait(CALM_HEARTBEAT_S)
    assert led["bert"].status.leader == led["carl"].status.leader == node("anna")
    led.wait(ELECTION_TIMEOUT_S[1] + 0.3)
    assert {led.role("bert"), led.role("carl")} == {e.MemberRole.LEADER, e.MemberRole.VOTER}


# --- closed connections


def test_a_leader_whose_connections_end_is_replaced_at_once(led: SmallCluster) -> None:
    calm(led)
    led.crash("anna")
    for name in ("bert", "carl"):
        led.do(name, e.ConnectionChanged(node("anna"), connected=False))
    led.wait(0.5)
    assert led.leader() in ("bert", "carl")


def test_one_lost_connection_does_not_replace_a_leader(led: SmallCluster) -> None:
    calm(led)
    led.do("bert", e.ConnectionChanged(node("anna"), connected=False))
    led.wait(0.4)
    assert led.sent_by("bert", m.VoteRequest)
    led.wait(0.6)
    assert (led.leader(), led["anna"].status.term) == ("anna", 2)
    assert led["bert"].status.leader == node("anna")


def test_a_leader_refuses_votes_between_rare_heartbeats(led: SmallCluster) -> None:
    calm(led)
    request = m.VoteRequest(3, (0, 2, 99), pre_vote=True, force=False)
    for _ in range(20):
        led.wait(0.05)
        assert led.receive("anna", "bert", request, term=2) == []


def test_a_leader_that_connects_again_in_time_stays_leader(led: SmallCluster) -> None:
    calm(led)
    for name in ("bert", "carl"):
        led.do(name, e.ConnectionChanged(node("anna"), connected=False))
    led.wait(0.1)
    led.effects.clear()
    for name in ("bert", "carl"):
        led.do(name, e.ConnectionChanged(node("anna"), connected=True))
    led.wait(3.0)
    assert led.leader() == "anna"
    assert not led.sent_by("bert", m.VoteRequest) + led.sent_by("carl", m.VoteRequest)


def test_voters_that_still_hear_the_leader_delay_its_replacement_no_further(
    led: SmallCluster,
) -> None:
    """A voter of version 0.1.0 does not notice that the connection has ended."""
    led.crash("anna")
    led.do("bert", e.ConnectionChanged(node("anna"), connected=False))
    led.wait(ELECTION_TIMEOUT_S[1] + 0.2)
    assert led.leader() in ("bert", "carl")

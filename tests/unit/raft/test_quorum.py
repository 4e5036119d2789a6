"""Changes of the voters: with a living majority, one at a time, and when nodes leave."""

import pytest

from flamenco_p2p.raft import effects as e
from flamenco_p2p.raft import messages as m
from flamenco_p2p.raft import voter_selection
from flamenco_p2p.raft.in_memory_log import encode, voters_in
from flamenco_p2p.raft.types import Entry, EntryKind
from tests.unit.raft.shorthand import GID, accepted, mids, names
from tests.unit.raft.small_cluster import SmallCluster


def configurations(cluster: SmallCluster, name: str) -> list[set[str]]:
    """Return the voters that a node has applied, in order."""
    return [names(voters_in(x)) for x in cluster.applied[name] if x.kind is EntryKind.VOTERS]


# --- the quorum


def test_the_leader_of_two_goes_on_alone_when_the_other_dies(
    cluster: SmallCluster,
) -> None:
    for name in ("anna", "bert"):
        cluster.add(name, voters="anna bert")
    cluster.elect("anna")
    cluster.wait(0.5)
    cluster.crash("bert")
    cluster.wait(2.0)
    index = cluster.propose("anna", "alone")
    cluster.wait(4.0)
    assert cluster.applied["anna"][-1].index >= index > 0
    assert cluster.leader() == "anna"
    assert cluster["anna"].status.depth == 1  # no other generation was needed
    assert configurations(cluster, "anna") == [{"anna"}]


def test_with_half_of_four_voters_alive_the_leader_goes_on(
    cluster: SmallCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    # four voters are normally only a transition
    monkeypatch.setattr(voter_selection, "target_voter_count", lambda _nodes, _good: 4)
    for name in ("anna", "bert", "carl", "dora"):
        cluster.add(name, voters="anna bert carl dora")
    cluster.elect("anna")
    cluster.wait(0.5)
    cluster.crash("carl")
    cluster.crash("dora")
    cluster.wait(6.0)
    assert cluster.leader() == "anna"
    assert cluster["anna"].status.depth == 1
    monkeypatch.undo()
    cluster.wait(2.0)
    assert names(cluster["anna"].status.voters) == {"anna", "bert"}


def test_with_less_than_half_the_leader_does_not_touch_the_voters(led: SmallCluster) -> None:
    led.crash("bert")
    led.crash("carl")
    led.wait(3.0)
    assert led.role("anna") is e.MemberRole.VOTER
    assert names(led["anna"].status.voters) == {"anna", "bert", "carl"}
    assert led["anna"].status.depth == 1


def test_a_dead_voter_is_removed_while_a_majority_lives(led: SmallCluster) -> None:
    led.crash("carl")
    led.wait(4.0)
    assert names(led["anna"].status.voters) == {"anna", "bert"}
    assert led.leader() == "anna"


def test_a_dead_voter_is_replaced(led: SmallCluster) -> None:
    led.add("dora")
    led.wait(1.5)
    led.crash("carl")
    led.wait(7.0)
    assert names(led["anna"].status.voters) == {"anna", "bert", "dora"}
    assert led.role("dora") is e.MemberRole.VOTER


def test_voters_go_one_by_one_to_the_last(cluster: SmallCluster) -> None:
    all_names = "anna bert carl dora emil"
    for name in all_names.split():
        cluster.add(name, voters=all_names)
    cluster.elect("anna")
    for name in ("emil", "dora", "carl", "bert"):
        cluster.crash(name)
        cluster.wait(5.0)
        assert cluster.leader() == "anna"
    assert names(cluster["anna"].status.voters) == {"anna"}
    assert cluster["anna"].status.depth == 1


# --- changes of the voters


def steps(configurations_: list[set[str]], before: set[str]) -> list[int]:
    """Return by how many voters each configuration differs from the one before."""
    return [len(a ^ b) for a, b in zip([before, *configurations_], configurations_, strict=False)]


def test_voters_change_one_at_a_time(cluster: SmallCluster) -> None:
    cluster.add("anna", voters="anna")
    for name in ("bert", "carl", "dora", "emil"):
        cluster.add(name, voters="anna")
    cluster.wait(30.0)
    assert names(cluster["anna"].status.voters) >= {"anna"}
    assert len(cluster["anna"].status.voters) == 3
    assert set(steps(configurations(cluster, "anna"), {"anna"})) == {1}


def test_no_voters_are_changed_before_the_first_entry_of_the_leader_is_committed(
    cluster: SmallCluster,
) -> None:
    for name in ("anna", "bert", "carl", "dora"):
        cluster.add(name, voters="anna bert carl dora")
    cluster.time_out("anna")
    cluster.deliver("anna")
    cluster.deliver("", "anna")
    assert cluster.role("anna") is e.MemberRole.LEADER
    cluster.cut("anna bert")  # exactly half: only the missing commit prevents a change
    for _ in range(30):
        cluster.now += 0.1
        cluster.receive("anna", "bert", accepted(1), term=2)
        cluster.tick("anna")
    assert names(cluster["anna"].status.voters) == {"anna", "bert", "carl", "dora"}


def test_no_voters_are_changed_while_a_change_is_uncommitted(
    led: SmallCluster,
) -> None:
    led.receive("anna", "carl", m.LeaveRequest(), term=2)
    assert names(led["anna"].status.voters) == {"anna", "bert"}
    for _ in range(10):
        led.now += 0.1
        led.receive("anna", "bert", m.LeaveRequest(), term=2)
        led.tick("anna")
        led.lose("anna")
    assert names(led["anna"].status.voters) == {"anna", "bert"}
    led.receive("anna", "bert", accepted(led["anna"].last_index), term=2)
    led.receive("anna", "bert", m.LeaveRequest(), term=2)
    assert names(led["anna"].status.voters) == {"anna"}


def test_a_sealed_leader_changes_no_voters(led: SmallCluster) -> None:
    led["anna"]._state.append_as_leader(EntryKind.SEAL)
    led["anna"]._join_client._last_better_seen = led.now + 100
    led.wait(0.3)
    led.crash("carl")
    led.wait(6.0)
    assert names(led["anna"].status.voters) == {"anna", "bert", "carl"}


def test_an_uncommitted_change_is_undone_by_the_next_leader(cluster: SmallCluster) -> None:
    cluster.add("anna", terms="1 2:anna,bert", term=2)
    for name in ("bert", "carl"):
        cluster.add(name, term=2)
    cluster.cut("anna")
    cluster.elect("bert")
    cluster.heal()
    cluster.wait(0.5)
    assert names(cluster["anna"].status.voters) == {"anna", "bert", "carl"}
    assert cluster.terms("anna") == cluster.terms("bert")


def test_a_voter_that_returns_within_three_seconds_stays_one(led: SmallCluster) -> None:
    led.crash("carl")
    led.wait(2.0)
    led.restart("carl")
    led.wait(3.0)
    assert names(led["anna"].status.voters) == {"anna", "bert", "carl"}
    assert configurations(led, "anna") == []


def test_a_node_is_caught_up_before_it_votes(led: SmallCluster) -> None:
    led.add("dora", terms="1")
    led.crash("carl")
    led.slow_disk("dora")
    for number in range(20):
        led.propose("anna", str(number))
    led.wait(8.0)
    assert "dora" not in names(led["anna"].status.voters)
    led.disks["dora"].instant = True
    led.sync("dora")
    led.wait(3.0)
    assert "dora" in names(led["anna"].status.voters)


def test_two_member_ids_of_a_node_never_vote_both(led: SmallCluster) -> None:
    led.receive("anna", "bert", m.FollowRequest(3, 2, "", leaving=False), term=2, number=7)
    for _ in range(30):
        led.now += 0.4
        for number in (1, 7):
            led.receive(
                "anna", "bert", accepted(led["anna"].last_index, 999), term=2, number=number
            )
        led.receive("anna", "carl", accepted(led["anna"].last_index, 999), term=2)
        led.tick("anna")
        assert len(names(led["anna"].status.voters)) == len(led["anna"].status.voters)


# --- leaving


def test_a_follower_that_leaves_is_removed_first(led: SmallCluster) -> None:
    led.do("bert", e.LeaveRequested())
    led.wait(1.0)
    assert led["bert"].status.has_left
    assert names(led["anna"].status.voters) == {"anna", "carl"}


def test_a_leave_request_does_not_wait_for_the_disk(led: SmallCluster) -> None:
    led.slow_disk("bert")
    led.propose("anna")
    led.deliver("anna", "bert")
    led.do("bert", e.LeaveRequested())
    led.tick("bert")
    assert led.in_transit("bert", "anna", m.LeaveRequest)


def test_a_voter_may_not_leave_before_its_removal_is_committed(led: SmallCluster) -> None:
    led.do("bert", e.LeaveRequested())
    led.tick("bert")
    led.deliver("bert", "anna")
    led.lose("anna")
    led.receive("anna", "bert", m.LeaveRequest(), term=2)
    assert led.in_transit("anna", "bert", m.LeaveAccepted) == []


def test_the_remaining_one_of_two_voters_has_every_entry(cluster: SmallCluster) -> None:
    for name in ("anna", "bert"):
        cluster.add(name, voters="anna bert")
    cluster.elect("anna")
    cluster.propose("anna", "work")
    cluster.settle()
    cluster.do("anna", e.LeaveRequested())
    cluster.wait(1.5)
    assert cluster["anna"].status.has_left
    assert cluster.leader() == "bert"
    assert names(cluster["bert"].status.voters) == {"bert"}
    assert b"work" in [x.payload for x in cluster.applied["bert"]]


def test_the_last_node_may_leave_at_once(cluster: SmallCluster) -> None:
    cluster.add("anna", voters="anna")
    cluster.wait(0.5)
    cluster.do("anna", e.LeaveRequested())
    cluster.wait(0.5)
    assert cluster["anna"].status.has_left


def test_all_nodes_may_leave_at_the_same_time(led: SmallCluster) -> None:
    for name in ("anna", "bert", "carl"):
        led.do(name, e.LeaveRequested())
    left: set[str] = set()
    for _ in range(60):
        led.wait(0.1)
        for name in [n for n, core in led.cores.items() if core.status.has_left]:
            left.add(name)
            led.crash(name)
    assert len(left) >= 2


# --- a slow leader


def test_a_leader_with_a_slow_disk_hands_over(led: SmallCluster) -> None:
    led.do("anna", e.Health(slow_disk=True))
    led.wait(70.0)
    assert led.leader() in ("bert", "carl")


def test_a_leader_whose_disk_stalls_now_and_then_stays(led: SmallCluster) -> None:
    for _ in range(5):
        led.do("anna", e.Health())
        led.wait(10.0)
        led.do("anna", e.Health(slow_disk=True))
        led.wait(3.0)
        assert led.leader() == "anna"
    led.wait(4.0)
    assert led.leader() in ("bert", "carl")


def test_answers_are_delayed_until_the_second_voter_has_every_entry(
    cluster: SmallCluster,
) -> None:
    cluster.add("anna", voters="anna")
    cluster.add("bert", voters="anna")
    cluster.slow_disk("bert")
    cluster.wait(0.5)
    assert cluster["anna"].status.delay_answers
    cluster.disks["bert"].instant = True
    cluster.sync("bert")
    cluster.wait(0.5)
    assert not cluster["anna"].status.delay_answers
    assert names(cluster["anna"].status.voters) == {"anna", "bert"}


def test_voters_survive_encoding() -> None:
    entry = Entry(5, GID, 1, EntryKind.VOTERS, encode(mids("anna bert")))
    assert voters_in(entry) == mids("anna bert")

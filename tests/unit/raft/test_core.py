"""`Core.step`: stalls, sleep, and the effects for the driver."""

from flamenco_p2p.raft import effects as e
from flamenco_p2p.raft import messages as m
from flamenco_p2p.raft.core import SLEEP_DETECTED_S
from flamenco_p2p.raft.types import EntryKind
from tests.unit.raft.shorthand import GID
from tests.unit.raft.small_cluster import SmallCluster


def test_a_stalled_follower_does_not_start_an_election(led: SmallCluster) -> None:
    led.now += 5.0
    led.tick("bert")
    led.now += 0.3
    led.tick("bert")
    assert led.sent_by("bert", m.VoteRequest) == []


def test_messages_received_before_the_tick_count_as_contact(led: SmallCluster) -> None:
    led.wait(0.1, deliver=False)
    led.now += 0.9
    led.deliver("anna", "bert")  # it was in the inbox while bert was stalled
    led.tick("bert")
    led.now += 0.3
    led.tick("bert")
    assert led.sent_by("bert", m.VoteRequest) == []


def test_a_leader_steps_down_first_after_sleep(led: SmallCluster) -> None:
    led.effects.clear()
    led.now += SLEEP_DETECTED_S + 0.1
    led.tick("anna")
    assert led.role("anna") is e.MemberRole.VOTER
    assert led.sent_by("anna", m.AppendEntries) == []
    assert led.sent_by("anna", m.Beacon) == []


def test_a_single_node_still_leads_after_a_long_sleep() -> None:
    cluster = SmallCluster()
    cluster.add_non_member("anna")
    cluster.wait(3.0)
    cluster.now += 8 * 3600.0
    cluster.tick("anna")
    assert cluster.leader() == "anna"


def test_a_leader_still_leads_after_a_short_stall(led: SmallCluster) -> None:
    led.now += 0.8
    led.tick("anna")
    assert led.leader() == "anna"


def test_a_stalled_leader_keeps_its_voters(led: SmallCluster) -> None:
    for _ in range(6):
        led.now += 1.0
        led.tick("anna")
        led.settle()
    assert led.leader() == "anna"
    assert len(led["anna"].status.voters) == 3


def test_the_others_elect_a_leader_while_theirs_sleeps(led: SmallCluster) -> None:
    for _ in range(80):
        led.now += 0.05
        led.tick("bert", "carl")
        led.settle()
    led.tick("anna")
    assert led.role("anna") is e.MemberRole.VOTER
    led.wait(1.0)
    assert led.leader() in ("bert", "carl")
    assert led["anna"].status.generation_id == led["bert"].status.generation_id


def test_a_farm_that_slept_has_one_leader_again(led: SmallCluster) -> None:
    led.now += 8 * 3600.0
    led.wait(4.0)
    assert led.leader()
    assert {core.status.depth for core in led.cores.values()} == {1}


def test_each_entry_is_applied_exactly_once_and_in_order(led: SmallCluster) -> None:
    for number in range(10):
        led.propose("anna", str(number))
        if number % 3 == 0:
            led.deliver(keep=number == 6)
    led.wait(0.5)
    for name in led.cores:
        assert [x.index for x in led.applied[name]] == list(range(2, led["anna"].last_index + 1))


def test_the_status_is_reported_only_when_it_changes(led: SmallCluster) -> None:
    led.effects.clear()
    led.wait(1.0)
    assert not any(isinstance(x, e.StatusChanged) for _, x in led.effects)
    led.crash("bert")
    led.crash("carl")
    led.wait(3.0)
    reported = [
        x.status.accepts_proposals for _, x in led.effects if isinstance(x, e.StatusChanged)
    ]
    assert reported[-1] is False


def test_a_farm_is_unused_until_the_first_work_entry(cluster: SmallCluster) -> None:
    cluster.add("anna", voters="anna")
    cluster.wait(0.2)
    assert cluster["anna"].unused
    cluster.do("anna", e.Propose(1, EntryKind.SETUP, b""))
    assert cluster["anna"].unused
    cluster.do("anna", e.Propose(2, EntryKind.WORK, b""))
    assert not cluster["anna"].unused
    cluster.crash("anna")
    cluster.restart("anna")
    assert not cluster["anna"].unused


def test_a_farm_is_unused_again_after_its_work_entry_is_removed(cluster: SmallCluster) -> None:
    cluster.add("bert", terms="1 2", term=3)
    assert not cluster["bert"].unused
    cluster.receive("bert", "anna", m.AppendEntries(1, GID, 1, (), 1, 1, 2), term=3)
    cluster["bert"]._state.truncate(2)
    assert cluster["bert"].unused


def test_a_single_node_leads_soon_after_a_crash(cluster: SmallCluster) -> None:
    cluster.add("anna", voters="anna")
    cluster.wait(0.2)
    cluster.propose("anna", "work")
    cluster.crash("anna")
    cluster.restart("anna", listen_s=0.5)
    cluster.wait(0.3)
    assert cluster.role("anna") is not e.MemberRole.LEADER
    cluster.wait(0.4)
    assert cluster.leader() == "anna"
    assert b"work" in [x.payload for x in cluster.applied["anna"]]


def test_no_election_starts_during_discovery(trio: SmallCluster) -> None:
    for name in ("anna", "bert", "carl"):
        trio.crash(name)
        trio.restart(name, listen_s=2.0)
    trio.wait(1.9)
    assert not any(trio.sent_by(name, m.VoteRequest) for name in trio.cores)
    trio.wait(3.0)
    assert trio.leader()


def test_a_late_compaction_report_hides_no_entries_of_a_new_log(
    cluster: SmallCluster,
) -> None:
    for name in ("anna", "bert"):
        cluster.add(name, voters="anna bert", terms="1 1 1", applied=3)
    cluster.do("anna", e.LogCompacted(9000))
    cluster.elect("anna")
    index = cluster.propose("anna", "work")
    cluster.wait(0.5)
    assert cluster.leader() == "anna"
    assert cluster["bert"].commit_index == index


def test_a_node_halts_when_a_committed_entry_would_be_replaced(led: SmallCluster) -> None:
    led["bert"]._state.truncate(2)
    led.tick("bert")
    assert any(isinstance(x, e.Halt) for name, x in led.effects if name == "bert")
    assert led.terms("bert") == (1, 2, 2)

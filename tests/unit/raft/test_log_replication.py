"""A leader's log replication and commit index."""

import pytest

from flamenco_p2p.raft import effects as e
from flamenco_p2p.raft import messages as m
from flamenco_p2p.raft.types import Entry, EntryKind
from tests.unit.raft.shorthand import GID, accepted, mid
from tests.unit.raft.small_cluster import SmallCluster


def sent_indices(cluster: SmallCluster, to: str) -> list[tuple[int, ...]]:
    """Return the indices of the entries in each message in transit to a node."""
    return [
        tuple(x.index for x in message.body.entries)
        for message in cluster.in_transit("", to, m.AppendEntries)
        if isinstance(message.body, m.AppendEntries) and message.body.entries
    ]


# --- committing


def test_entries_on_a_majority_are_committed(led: SmallCluster) -> None:
    led.cut("carl")
    index = led.propose("anna", "second")
    assert led["anna"].commit_index == index - 1
    led.settle()
    assert led["anna"].commit_index == index
    assert led.applied["anna"][-1].payload == b"second"


def test_an_entry_of_an_older_term_is_not_committed_by_counting(
    cluster: SmallCluster,
) -> None:
    for name in ("anna", "bert"):
        cluster.add(name, terms="1 2", term=3)
    cluster.add("carl", terms="1 3", term=3)
    cluster.time_out("anna")
    cluster.receive("anna", "bert", m.VoteResponse(4, pre_vote=False, granted=True), term=4)
    cluster.receive("anna", "bert", accepted(2), term=4)
    assert cluster["anna"].commit_index == 1
    cluster.receive("anna", "bert", accepted(3), term=4)
    assert cluster["anna"].commit_index == 3  # with its own entry, everything before it


def test_the_own_copy_counts_once_it_is_durable(led: SmallCluster) -> None:
    led.slow_disk("anna")
    led.cut("carl")
    index = led.propose("anna", "second")
    led.settle()
    assert led["anna"].commit_index == index - 1
    led.sync("anna")
    assert led["anna"].commit_index == index


def test_a_leader_may_commit_before_its_own_disk_is_done(led: SmallCluster) -> None:
    led.slow_disk("anna")
    index = led.propose("anna", "second")
    led.settle()
    assert led["anna"].commit_index == index  # bert and carl hold it
    assert led.applied["anna"][-1].index == index - 1  # but she applies only what she has
    led.sync("anna")
    assert led.applied["anna"][-1].index == index


def test_answers_of_learners_do_not_count(led: SmallCluster) -> None:
    led.receive("anna", "dora", m.FollowRequest(3, 2, "", leaving=False), term=2)
    index = led.propose("anna", "second")
    led.receive("anna", "dora", accepted(index), term=2)
    assert led["anna"].commit_index == index - 1


def test_answers_of_an_earlier_member_id_do_not_count(led: SmallCluster) -> None:
    index = led.propose("anna", "second")
    led.receive("anna", "bert", accepted(index), term=2, number=7)
    led.receive("anna", "bert", m.FollowRequest(3, 2, "", leaving=False), term=2, number=7)
    led.receive("anna", "bert", accepted(index), term=2, number=7)
    assert led["anna"].commit_index == index - 1


def test_an_answer_beyond_the_log_counts_up_to_its_end(led: SmallCluster) -> None:
    led.receive("anna", "bert", accepted(1000), term=2)
    assert led["anna"].commit_index == led["anna"].last_index
    assert led.propose("anna", "second") == led["anna"].last_index
    assert led["anna"].commit_index == led["anna"].last_index - 1


def test_stale_repeated_and_reordered_answers_do_no_harm(led: SmallCluster) -> None:
    index = led.propose("anna", "second")
    led.lose("anna")
    led.receive("anna", "bert", accepted(index), term=2)
    led.receive("anna", "bert", accepted(1), term=2)
    led.receive(
        "anna", "bert", m.AppendResponse(ok=False, match=0, next_hint=0, heartbeat_round=0), term=2
    )
    led.receive(
        "anna", "bert", m.AppendResponse(ok=False, match=0, next_hint=0, heartbeat_round=0), term=2
    )
    (bert,) = [member for member in led["anna"].members(led.now) if member.member_id == mid("bert")]
    assert bert.match_index == index
    assert led["anna"].commit_index == index
    led.settle()
    led.wait(0.5)
    assert led["carl"].commit_index == index


def test_an_answer_of_an_older_term_commits_nothing(led: SmallCluster) -> None:
    index = led.propose("anna", "second")
    led.lose("anna")
    led.receive("anna", "bert", accepted(index), term=1)  # another entry had this index then
    assert led["anna"].commit_index == index - 1
    led.receive("anna", "bert", accepted(index), term=2)
    assert led["anna"].commit_index == index


def test_an_answer_to_an_earlier_leadership_commits_nothing(cluster: SmallCluster) -> None:
    for name in ("anna", "bert", "carl"):
        cluster.add(name, terms="1 1", term=1)
    cluster.elect("anna")
    cluster.cut("anna")
    late = cluster.propose("anna", "lost")
    cluster.elect("bert")
    cluster.heal()
    cluster.wait(0.5)
    cluster.time_out("anna")
    cluster.settle()
    assert cluster.role("anna") is e.MemberRole.LEADER
    # carl's answer of term 2 is for the lost entry; by now, `late` is the index of another one
    commit = cluster["anna"].commit_index
    cluster.propose("anna", "not committed yet")
    cluster.lose("anna")
    cluster.receive("anna", "carl", accepted(late), term=2)
    assert cluster["anna"].commit_index == commit


# --- sending


def test_a_lost_message_is_sent_again(led: SmallCluster) -> None:
    led.propose("anna", "second")
    led.lose("anna")
    led.wait(1.0)
    assert led.terms("bert") == led.terms("carl") == led.terms("anna")


def test_after_a_loss_one_message_is_in_flight_at_a_time(led: SmallCluster) -> None:  # probing
    for number in range(3):
        led.propose("anna", str(number))
    led.lose("anna")
    led.receive(
        "anna", "bert", m.AppendResponse(ok=False, match=0, next_hint=3, heartbeat_round=0), term=2
    )
    assert sent_indices(led, "bert") == [(4, 5, 6)]
    led.propose("anna", "more")
    assert sent_indices(led, "bert") == [(4, 5, 6)]
    led.deliver("anna", "bert")
    led.settle()
    assert led.terms("bert") == led.terms("anna")


def test_entries_are_sent_without_waiting_for_answers(led: SmallCluster) -> None:  # pipelining
    for number in range(4):
        led.propose("anna", str(number))
    assert sent_indices(led, "bert") == [(4,), (5,), (6,), (7,)]


def test_the_number_of_messages_in_flight_is_limited(led: SmallCluster) -> None:
    for number in range(100):
        led.propose("anna", str(number))
    assert len(sent_indices(led, "bert")) == 64
    led.settle()
    assert led.terms("bert") == led.terms("anna")


@pytest.mark.parametrize(
    ("leader_log", "follower_log", "round_trips"),
    [
        ("1 1 1 1 1 1 6", "1", 1),
        ("1 4 4 4 4 4 6", "1 2 2 2 2 2 2 2", 2),
        ("1 2 2 3 3 6", "1 2 2 2 2 2 4 4 4 5 5 5", 4),
    ],
)
def test_one_round_trip_for_each_term_finds_the_common_log(
    cluster: SmallCluster, leader_log: str, follower_log: str, round_trips: int
) -> None:
    cluster.add("anna", terms=leader_log, term=7)
    cluster.add("bert", terms=follower_log, term=7)
    cluster.add("carl", terms=leader_log, term=7)
    cluster.cut("bert")
    cluster.elect("anna")
    cluster.heal()
    cluster.effects.clear()
    cluster.wait(0.2)
    rejections = [
        body
        for body in cluster.sent_by("bert", m.AppendResponse)
        if isinstance(body, m.AppendResponse) and not body.ok
    ]
    assert len(rejections) <= round_trips
    assert cluster.terms("bert") == cluster.terms("anna")


def test_a_snapshot_is_offered_for_compacted_entries(cluster: SmallCluster) -> None:
    for name in ("anna", "carl"):
        cluster.add(name, terms="1 1 1 1 1 1", applied=5, first=6)
    cluster.add("bert")
    cluster.elect("anna")
    cluster.wait(2.0)
    assert cluster["bert"].commit_index == cluster["anna"].commit_index
    assert cluster.terms("bert") == cluster.terms("anna")
    assert len(cluster.fetches) == 1


def test_entries_that_are_not_in_memory_are_read_from_the_disk(cluster: SmallCluster) -> None:
    for name in ("anna", "carl"):
        cluster.add(name, terms="1 1 1 1 1 1", applied=5)
    cluster.add("bert")
    cluster.elect("anna")
    cluster.wait(1.0)
    assert cluster.fetches == []
    assert cluster.terms("bert") == cluster.terms("anna")


def test_a_read_that_comes_after_the_entries_were_replaced_is_not_sent(led: SmallCluster) -> None:
    stale = Entry(3, GID, 1, EntryKind.WORK, b"stale")
    led["anna"]._replication.followers[mid("bert")].reading_log = True
    led["anna"]._replication.followers[mid("bert")].next_index = 3
    led.do("anna", e.LogEntriesRead(mid("bert"), 3, (stale,)))
    assert not any(
        stale in message.body.entries
        for message in led.in_transit("anna", "bert", m.AppendEntries)
        if isinstance(message.body, m.AppendEntries)
    )

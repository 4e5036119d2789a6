"""A follower's log: matching, truncation at the first conflict, acknowledgement when durable."""

import pytest

from flamenco_p2p.raft import effects as e
from flamenco_p2p.raft import messages as m
from flamenco_p2p.raft.follower import SNAPSHOT_FETCH_TIMEOUT_S
from flamenco_p2p.raft.in_memory_log import encode
from flamenco_p2p.raft.types import Entry, EntryKind, GenerationId, SnapshotMetadata
from tests.unit.raft.shorthand import GID, mids, node, work
from tests.unit.raft.small_cluster import SmallCluster


def append(
    previous: int, term: int, *entries: Entry, commit: int = 0, round_: int = 1
) -> m.AppendEntries:
    """Return a message of the leader; `term`: that of the previous entry."""
    return m.AppendEntries(previous, GID, term, entries, commit, round_, 3)


def accepted(match: int, round_: int = 1) -> m.AppendResponse:
    return m.AppendResponse(ok=True, match=match, next_hint=0, heartbeat_round=round_)


def receive(cluster: SmallCluster, message: m.AppendEntries, term: int = 5) -> list[m.Body]:
    """Send Bert a message from Anna; return his answers without the follow request."""
    answers = cluster.receive("bert", "anna", message, term=term)
    return [answer for answer in answers if isinstance(answer, m.AppendResponse)]


# --- matching


def test_matching_entries_are_appended(cluster: SmallCluster) -> None:
    cluster.add("bert", terms="1 1")
    assert receive(cluster, append(2, 1, work(3, 5)))[-1] == accepted(3)
    assert cluster.terms("bert") == (1, 1, 5)


def test_a_follower_knows_the_leaders_commit_index(cluster: SmallCluster) -> None:
    """As after a restart: its log matches, but is old."""
    cluster.add("bert", terms="1 1")
    receive(cluster, append(2, 1, work(3, 5), commit=9))
    assert (cluster["bert"].commit_index, cluster["bert"].known_commit_index) == (3, 9)


def test_entries_after_a_gap_are_rejected(cluster: SmallCluster) -> None:
    cluster.add("bert", terms="1 1")
    for previous in (3, 7):
        (answer,) = receive(cluster, append(previous, 1, work(previous + 1, 5)))
        assert isinstance(answer, m.AppendResponse)
        assert (answer.ok, answer.next_hint) == (False, 2)
    assert cluster.terms("bert") == (1, 1)


def test_a_heartbeat_after_a_gap_is_rejected(cluster: SmallCluster) -> None:
    cluster.add("bert", terms="1 1")
    (answer,) = receive(cluster, m.AppendEntries(9, GenerationId(b""), 0, (), 9, 1, 3))
    assert isinstance(answer, m.AppendResponse)
    assert not answer.ok
    assert cluster["bert"].commit_index == 1


def test_entries_after_another_term_are_rejected(cluster: SmallCluster) -> None:
    cluster.add("bert", terms="1 1 2 2 2")
    (answer,) = receive(cluster, append(5, 3, work(6, 5)))
    assert isinstance(answer, m.AppendResponse)
    assert (answer.ok, answer.next_hint) == (False, 2)  # before the whole run of term 2
    assert cluster.terms("bert") == (1, 1, 2, 2, 2)  # a rejection removes nothing


def test_a_hint_is_never_below_the_commit_index(cluster: SmallCluster) -> None:
    cluster.add("bert", terms="1 1 1 1", applied=3)
    (answer,) = receive(cluster, append(4, 4, work(5, 5)))
    assert isinstance(answer, m.AppendResponse)
    assert answer.next_hint == 3


def test_known_entries_are_not_written_again(cluster: SmallCluster) -> None:
    cluster.add("bert", terms="1 1 1", term=5)
    assert receive(cluster, append(1, 1, work(2, 1), work(3, 1)))[-1] == accepted(3)
    persists = [x for _, x in cluster.effects if isinstance(x, e.Persist)]
    assert not any(x.entries or x.truncate_from for x in persists)


def test_a_late_short_message_removes_nothing(cluster: SmallCluster) -> None:
    cluster.add("bert", terms="1 1 5 5 5", term=5)
    assert receive(cluster, append(1, 1, work(2, 1)))[-1] == accepted(2)
    assert receive(cluster, append(2, 1))[-1] == accepted(2)
    assert cluster.terms("bert") == (1, 1, 5, 5, 5)


def test_the_log_is_truncated_at_the_first_conflict_only(
    cluster: SmallCluster,
) -> None:
    cluster.add("bert", terms="1 1 2 2", term=5)
    receive(cluster, append(1, 1, work(2, 1), work(3, 3)))
    assert cluster.terms("bert") == (1, 1, 3)
    (persist,) = [x for _, x in cluster.effects if isinstance(x, e.Persist) and x.entries]
    assert (persist.truncate_from, persist.entries) == (3, (work(3, 3),))
    assert sorted(cluster.disks["bert"].entries) == [1, 2, 3]


def test_committed_entries_are_never_removed(cluster: SmallCluster) -> None:
    cluster.add("bert", terms="1 1 1", applied=3)
    receive(cluster, append(1, 1, work(2, 4), work(3, 4)))
    assert cluster.terms("bert") == (1, 1, 1)


def test_committed_entries_are_not_compared_again(cluster: SmallCluster) -> None:
    cluster.add("bert", terms="1 1 1 1", applied=3)
    assert receive(cluster, append(1, 1, work(2, 1), work(3, 1), work(4, 1), work(5, 1)))[
        -1
    ] == accepted(5)
    assert cluster.terms("bert") == (1,) * 5


def test_repeated_and_reordered_messages_do_no_harm(cluster: SmallCluster) -> None:
    cluster.add("bert", terms="1")
    one = append(1, 1, work(2, 5))
    two = append(2, 5, work(3, 5), commit=2)
    assert not [a for a in receive(cluster, two) if isinstance(a, m.AppendResponse) and a.ok]
    receive(cluster, one)
    receive(cluster, two)
    receive(cluster, one)
    assert receive(cluster, two)[-1] == accepted(3)
    assert cluster.terms("bert") == (1, 5, 5)
    assert [x.index for x in cluster.applied["bert"]] == [2]


# --- the commit index


@pytest.mark.parametrize("commit", [2, 3, 4, 9])
def test_a_follower_commits_only_entries_that_it_has_compared(
    cluster: SmallCluster, commit: int
) -> None:
    cluster.add("bert", terms="1 1 1 1", term=5)  # 3 and 4 may be wrong
    receive(cluster, append(1, 1, work(2, 1), commit=commit))
    assert cluster["bert"].commit_index == 2


def test_the_commit_index_never_falls(cluster: SmallCluster) -> None:
    cluster.add("bert", terms="1 1 1", applied=3)
    receive(cluster, append(3, 1, commit=1))
    assert cluster["bert"].commit_index == 3


def test_entries_are_applied_only_once_they_are_durable_here(cluster: SmallCluster) -> None:
    cluster.add("bert")
    cluster.slow_disk("bert")
    receive(cluster, append(1, 1, work(2, 5), commit=2))
    assert cluster.applied["bert"] == []
    cluster.sync("bert")
    assert [x.index for x in cluster.applied["bert"]] == [2]


# --- answers


def test_entries_are_acknowledged_when_they_are_durable(
    cluster: SmallCluster,
) -> None:
    cluster.add("bert")
    cluster.slow_disk("bert")
    receive(cluster, append(1, 1), term=1)
    assert receive(cluster, append(1, 1, work(2, 1)), term=1) == [accepted(1)]
    cluster.sync("bert")
    assert accepted(2) in [f.body for f in cluster.in_transit("bert", "anna")]


def test_a_heartbeat_does_not_acknowledge_what_is_not_durable(
    cluster: SmallCluster,
) -> None:
    cluster.add("bert")
    cluster.slow_disk("bert")
    receive(cluster, append(1, 1, work(2, 1)), term=1)
    assert receive(cluster, append(2, 1, round_=2), term=1) == [accepted(1, 2)]
    assert receive(cluster, append(1, 1, work(2, 1), round_=3), term=1) == [accepted(1, 3)]


def test_an_older_write_does_not_make_a_replaced_entry_durable(
    cluster: SmallCluster,
) -> None:  # append ABA
    cluster.add("bert", terms="1", term=2)
    cluster.slow_disk("bert")
    receive(cluster, append(1, 1, work(2, 2), work(3, 2)), term=2)
    receive(cluster, append(1, 1, work(2, 3)), term=3)  # another leader, in a later term
    receive(cluster, append(2, 3, work(3, 3)), term=3)
    disk = cluster.disks["bert"]
    disk.sync()  # the first write only: entries 2 and 3 of term 2
    cluster.do("bert", e.Persisted(disk.token))
    for answer in receive(cluster, append(3, 3, round_=7), term=3):
        assert isinstance(answer, m.AppendResponse)
        assert answer.match == 1
    cluster.sync("bert")
    assert receive(cluster, append(3, 3, round_=8), term=3) == [accepted(3, 8)]
    assert [disk.entries[i].term for i in (2, 3)] == [3, 3]


def test_an_entry_removed_and_appended_again_waits_for_the_second_write(
    cluster: SmallCluster,
) -> None:
    cluster.add("bert", terms="1", term=2)  # append ABA: A, then B, then A
    cluster.slow_disk("bert")
    receive(cluster, append(1, 1, work(2, 2)), term=2)
    receive(cluster, append(1, 1, work(2, 3)), term=3)
    receive(cluster, append(1, 1, work(2, 2)), term=4)  # a leader of term 4 with the first one
    disk = cluster.disks["bert"]
    disk.sync()  # the first A is on the disk now, and B and the second A are not
    cluster.do("bert", e.Persisted(disk.token))
    for answer in receive(cluster, append(2, 2, round_=5), term=4):
        assert isinstance(answer, m.AppendResponse)
        assert answer.match == 1
    cluster.sync("bert")
    assert receive(cluster, append(2, 2, round_=6), term=4) == [accepted(2, 6)]


def test_a_crash_loses_only_what_was_not_acknowledged(cluster: SmallCluster) -> None:
    cluster.add("bert")
    receive(cluster, append(1, 1, work(2, 1)), term=1)
    cluster.slow_disk("bert")
    receive(cluster, append(2, 1, work(3, 1)), term=1)
    cluster.crash("bert")
    cluster.restart("bert")
    assert cluster.terms("bert") == (1, 1)


def test_a_leader_of_an_old_term_learns_the_new_one(cluster: SmallCluster) -> None:
    cluster.add("bert", term=7)
    for request in (append(1, 1), append(1, 1, work(2, 5)), m.SnapshotOffer(9, 1)):
        cluster.messages.clear()
        cluster.receive("bert", "anna", request, term=5)
        (message,) = cluster.in_transit("bert", "anna")
        assert message.envelope.term == 7
        assert message.body == m.AppendResponse(ok=False, match=0, next_hint=1, heartbeat_round=1)
    assert cluster.terms("bert") == (1,)
    assert cluster.fetches == []


def test_an_old_leader_does_not_count_as_contact(trio: SmallCluster) -> None:
    trio.receive("bert", "carl", m.VoteRequest(3, (0, 1, 1), False, False), term=3)
    trio.now += 1.0
    trio.receive("bert", "anna", append(1, 1), term=2)
    assert trio["bert"].leader_silence_s(trio.now) == 1.0
    assert trio["bert"].status.leader is None


def test_a_joining_node_appends_and_acknowledges_nothing(led: SmallCluster) -> None:
    led["carl"]._state.joining = True
    led.propose("anna", "second")
    led.lose("anna", "bert")
    led.deliver("anna", "carl")
    assert led.in_transit("carl") == []
    assert led.terms("carl") == (1, 2, 2)


# --- configurations


def test_a_configuration_takes_effect_when_it_is_appended(cluster: SmallCluster) -> None:
    cluster.add("bert", terms="1")
    cluster.slow_disk("bert")
    entry = Entry(2, GID, 5, EntryKind.VOTERS, encode(mids("anna bert")))
    receive(cluster, append(1, 1, entry))
    assert cluster["bert"].status.voters == mids("anna bert")
    assert cluster["bert"].commit_index == 1


def test_removing_a_configuration_restores_the_previous_one(cluster: SmallCluster) -> None:
    cluster.add("bert", terms="1 1:anna,bert,carl,dora 1 2:anna,bert 2", term=5)
    assert cluster["bert"].status.voters == mids("anna bert")
    receive(cluster, append(3, 1, work(4, 3)))
    assert cluster["bert"].status.voters == mids("anna bert carl dora")
    receive(cluster, append(1, 1, work(2, 4)), term=6)  # and the one before that
    assert cluster["bert"].status.voters == mids("anna bert carl")


def test_a_removed_configuration_stays_removed_after_a_restart(
    cluster: SmallCluster,
) -> None:
    cluster.add("bert", terms="1 1 2:anna,bert", term=5)
    receive(cluster, append(2, 1, work(3, 4)))
    cluster.crash("bert")
    cluster.restart("bert")
    assert cluster["bert"].status.voters == mids("anna bert carl")


def test_removing_a_seal_reopens_the_generation(cluster: SmallCluster) -> None:
    cluster.add("bert", terms="1 1 2s", term=5)
    assert cluster["bert"].status.sealed
    receive(cluster, append(2, 1, work(3, 4)))
    assert not cluster["bert"].status.sealed


# --- snapshots


def _snapshot(index: int, term: int, voters: str = "anna bert carl") -> SnapshotMetadata:
    """Return the metadata of Anna's database with `index` entries, all of one term."""
    other = SmallCluster()
    other.add(
        "anna", voters=voters, terms=" ".join(["1"] + [str(term)] * (index - 1)), applied=index
    )
    return other["anna"]._state.log.snapshot


def test_an_offer_makes_a_follower_fetch_one_snapshot(cluster: SmallCluster) -> None:
    cluster.add("bert")
    cluster.receive("bert", "anna", m.SnapshotOffer(8, 1), term=5)
    cluster.receive("bert", "anna", m.SnapshotOffer(8, 2), term=5)
    assert cluster.fetches == [("bert", e.FetchSnapshot(node("anna"), GID, 8))]


def test_a_fetch_that_failed_is_tried_again(cluster: SmallCluster) -> None:
    cluster.add("bert")
    cluster.receive("bert", "anna", m.SnapshotOffer(8, 1), term=5)
    cluster.do("bert", e.SnapshotFetchFailed())
    cluster.receive("bert", "anna", m.SnapshotOffer(8, 2), term=5)
    assert len(cluster.fetches) == 2


def test_a_silent_fetch_is_tried_again(cluster: SmallCluster) -> None:
    cluster.add("bert")
    cluster.receive("bert", "anna", m.SnapshotOffer(8, 1), term=5)
    cluster.now += SNAPSHOT_FETCH_TIMEOUT_S + 1
    cluster.receive("bert", "anna", m.SnapshotOffer(8, 2), term=5)
    assert len(cluster.fetches) == 2


def test_a_snapshot_replaces_the_log(cluster: SmallCluster) -> None:
    cluster.add("bert", terms="1 1 2", term=5)
    cluster.receive("bert", "anna", m.SnapshotOffer(8, 1), term=5)
    cluster.do("bert", e.SnapshotFetched(_snapshot(8, 3, "anna bert"), "x"))
    assert cluster["bert"].status.voters == mids("anna bert")
    assert (cluster["bert"].commit_index, cluster["bert"].last_index) == (8, 8)
    assert receive(cluster, append(8, 3, work(9, 5)))[-1] == accepted(9)


def test_a_snapshot_is_acknowledged_once_it_is_durable(cluster: SmallCluster) -> None:
    cluster.add("bert", term=5)
    cluster.receive("bert", "anna", m.SnapshotOffer(8, 1), term=5)
    cluster.slow_disk("bert")
    cluster.do("bert", e.SnapshotFetched(_snapshot(8, 3), "x"))
    for message in (append(8, 3), m.SnapshotOffer(8, 2)):
        for answer in cluster.receive("bert", "anna", message, term=5):
            assert isinstance(answer, m.AppendResponse)
            assert answer.match < 8
    cluster.sync("bert")
    assert receive(cluster, append(8, 3, round_=3)) == [accepted(8, 3)]


def test_the_next_snapshot_is_fetched_only_once_the_last_one_is_installed(
    cluster: SmallCluster,
) -> None:
    """A download deletes earlier ones, and a busy leader offers newer entries all the time."""
    cluster.add("bert", term=5)
    cluster.receive("bert", "anna", m.SnapshotOffer(8, 1), term=5)
    cluster.slow_disk("bert")
    cluster.do("bert", e.SnapshotFetched(_snapshot(8, 3), "x"))
    cluster.receive("bert", "anna", m.SnapshotOffer(9, 2), term=5)
    assert [fetch.min_index for _, fetch in cluster.fetches] == [8]
    cluster.sync("bert")
    cluster.receive("bert", "anna", m.SnapshotOffer(10, 3), term=5)
    assert [fetch.min_index for _, fetch in cluster.fetches] == [8, 10]


def test_a_snapshot_behind_the_commit_index_is_ignored(cluster: SmallCluster) -> None:
    cluster.add("bert", terms="1 1 1 1", applied=4)
    cluster.do("bert", e.SnapshotFetched(_snapshot(3, 1), "x"))
    cluster.receive("bert", "anna", m.SnapshotOffer(4, 1), term=5)
    assert cluster.terms("bert") == (1, 1, 1, 1)
    assert cluster.fetches == []
    assert not any(isinstance(x, e.InstallSnapshot) for _, x in cluster.effects)


def test_a_snapshot_that_matches_the_log_keeps_later_entries(cluster: SmallCluster) -> None:
    cluster.add("bert", terms="1 1 1 1 5 5", term=5)
    cluster.do("bert", e.SnapshotFetched(_snapshot(4, 1), "x"))
    assert cluster.terms("bert") == (1, 1, 1, 1, 5, 5)
    assert cluster["bert"].commit_index == 4
    assert sorted(cluster.disks["bert"].entries) == [5, 6]
    assert receive(cluster, append(6, 5, round_=2)) == [accepted(6, 2)]


def test_a_snapshot_that_does_not_match_drops_later_entries(cluster: SmallCluster) -> None:
    cluster.add("bert", terms="1 1 2 2 2 2", term=5)
    cluster.do("bert", e.SnapshotFetched(_snapshot(4, 3), "x"))
    assert cluster.terms("bert") == (1, 3, 3, 3)
    assert cluster.disks["bert"].entries == {}


def test_a_follower_ignores_a_snapshot_of_another_generation(cluster: SmallCluster) -> None:
    cluster.add("bert")
    snapshot = SnapshotMetadata(index=9, segments=_snapshot(9, 2).segments)
    cluster.do("bert", e.SnapshotFetched(snapshot, "x"))
    assert cluster["bert"].last_index == 1


def test_an_offer_is_answered_with_the_commit_index(cluster: SmallCluster) -> None:
    cluster.add("bert", terms="1 1 1", applied=3)  # found by the simulation
    (answer, *_) = cluster.receive("bert", "anna", m.SnapshotOffer(3, 1), term=5)
    assert answer == accepted(3)


# --- follow requests


def test_a_follower_sends_a_new_leader_one_follow_request(trio: SmallCluster) -> None:
    trio.elect("anna")
    assert len(trio.sent_by("bert", m.FollowRequest)) == 1


def test_a_follow_request_reports_that_the_node_leaves(trio: SmallCluster) -> None:
    trio.do("bert", e.LeaveRequested())
    trio.receive("bert", "anna", append(1, 1), term=2)
    (request,) = trio.sent_by("bert", m.FollowRequest)
    assert isinstance(request, m.FollowRequest)
    assert request.leaving


def test_a_slow_disk_is_reported_to_the_leader(trio: SmallCluster) -> None:
    trio.do("bert", e.Health(slow_disk=True))
    (answer, *_) = receive(trio, append(1, 1), term=2)
    assert isinstance(answer, m.AppendResponse)
    assert answer.slow

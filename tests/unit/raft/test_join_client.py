"""Joining another generation: sealing, sending rows, and the switch."""

import pytest

from flamenco_p2p.raft import effects as e
from flamenco_p2p.raft import messages as m
from flamenco_p2p.raft.in_memory_log import encode
from flamenco_p2p.raft.join_client import (
    JOIN_DELAY_S,
    MERGE_TIMEOUT_S,
    STALL_TIMEOUT_S,
    UNSEAL_DELAY_S,
)
from flamenco_p2p.raft.takeover import LEARNER_DELAY_S
from flamenco_p2p.raft.types import (
    NO_MEMBER,
    AbsorbedPayload,
    Entry,
    EntryKind,
    Generation,
    GenerationId,
    MemberId,
)
from tests.unit.raft.shorthand import GID, ROOT, mid, node
from tests.unit.raft.small_cluster import SmallCluster

OTHER = GenerationId(b"H" * 16)
MAJORITY_CHILD = Generation(OTHER, GID, 1, has_majority=True, weight=2, created_hlc=1)
MINORITY_CHILD = Generation(OTHER, GID, 1, has_majority=False, weight=2, created_hlc=1)


def beacon(
    child: Generation = MAJORITY_CHILD, *, unused: bool = False, sealed: bool = False
) -> m.Beacon:
    return m.Beacon((ROOT, child), (b"farm",), "Farm", unused, sealed, 1)


def from_zoe(
    cluster: SmallCluster, name: str, body: m.Body, *, to: MemberId = NO_MEMBER
) -> list[m.Body]:
    """Send a node a message from Zoe, who leads the other generation; return its answers."""
    return cluster.receive_envelope(name, m.Envelope(OTHER, mid("zoe"), to, 1, body))


def tick_until_sent(
    cluster: SmallCluster,
    name: str,
    kind: type[m.Message],
    beacon_: m.Beacon | None,
    max_s: float = 15.0,
) -> None:
    """Tick one node, with Zoe's beacons, until it sends a message of this kind."""
    begun, count = cluster.now, len(cluster.sent_by(name, kind))
    while len(cluster.sent_by(name, kind)) == count:
        assert cluster.now - begun < max_s, f"{name} never sent {kind.__name__}"
        cluster.now += 0.05
        if beacon_ is not None:
            from_zoe(cluster, name, beacon_)
        cluster.tick(name)


def tick_with_beacons(cluster: SmallCluster, name: str, seconds: float) -> None:
    """Tick one node, with Zoe's beacons."""
    for _ in range(round(seconds / 0.05)):
        cluster.now += 0.05
        from_zoe(cluster, name, beacon())
        cluster.tick(name)


def join_accepted(
    cluster: SmallCluster, last: int, common: int, *, min_index: int = 0
) -> m.JoinAccepted:
    """Return the answer that accepts Bert's join request."""
    request = cluster.sent_by("bert", m.JoinRequest)
    ticket = request[-1].ticket if request and isinstance(request[-1], m.JoinRequest) else 0
    return m.JoinAccepted(
        mid("bert", 9), (ROOT, MAJORITY_CHILD), 3, common, last, min_index, ticket
    )


# --- a single node


def test_a_node_without_a_leader_joins_a_preferred_generation_soon(
    cluster: SmallCluster,
) -> None:
    cluster.add("bert")
    tick_until_sent(cluster, "bert", m.JoinRequest, beacon())
    assert JOIN_DELAY_S <= cluster.now < JOIN_DELAY_S + 0.3


def test_a_node_without_a_leader_joins_any_other_generation_late(
    cluster: SmallCluster,
) -> None:
    cluster.add("bert", terms="1 1")
    tick_until_sent(cluster, "bert", m.JoinRequest, beacon(MINORITY_CHILD))
    assert cluster.now >= 6.0


def test_a_node_that_granted_a_takeover_joins_at_once(cluster: SmallCluster) -> None:
    cluster.add("bert")
    cluster.now += 0.1
    cluster.do("bert", e.Received(m.Envelope(GID, mid("zoe"), mid("bert"), 1, m.TakeoverRequest())))
    tick_until_sent(cluster, "bert", m.JoinRequest, beacon(MINORITY_CHILD))
    assert cluster.now < 1.5


def test_a_restarted_node_joins_a_child_generation_at_once(cluster: SmallCluster) -> None:
    cluster.add("bert", listen_s=2.0)
    tick_until_sent(cluster, "bert", m.JoinRequest, beacon(MINORITY_CHILD))
    assert cluster.now < 0.5
    assert cluster.sent_by("bert", m.VoteRequest) == []


def test_a_follower_with_a_live_leader_joins_no_other_generation(led: SmallCluster) -> None:
    for _ in range(100):
        led.wait(0.05)
        from_zoe(led, "bert", beacon(MINORITY_CHILD))
    assert led.sent_by("bert", m.JoinRequest) == []


def test_a_joining_node_takes_no_part_in_its_generation(cluster: SmallCluster) -> None:
    cluster.add("bert", terms="1 1")
    tick_until_sent(cluster, "bert", m.JoinRequest, beacon())
    entry = Entry(3, GID, 1, EntryKind.WORK)
    assert cluster.receive("bert", "anna", m.VoteRequest(5, (0, 1, 9), False, False), term=5) == []
    assert (
        cluster.receive("bert", "anna", m.AppendEntries(2, GID, 1, (entry,), 3, 1, 1), term=5) == []
    )
    assert cluster.terms("bert") == (1, 1)
    assert cluster["bert"].status.term == 1


def test_rows_of_uncommitted_entries_are_sent_too(cluster: SmallCluster) -> None:
    cluster.add("bert", terms="1 1 1")
    tick_until_sent(cluster, "bert", m.JoinRequest, beacon())
    (request,) = cluster.sent_by("bert", m.JoinRequest)
    assert isinstance(request, m.JoinRequest)
    assert (request.target, request.generation, request.last) == (OTHER, GID, 3)
    (rows,) = from_zoe(cluster, "bert", m.JoinRowsNeeded(1), to=mid("bert"))
    assert isinstance(rows, m.RowChunk)
    assert (rows.target, rows.sealed, rows.last, rows.unused) == (OTHER, 0, 3, False)
    assert next(x for _, x in cluster.effects if isinstance(x, e.ReadRows)).known_index == 1


def test_a_log_that_the_other_side_has_is_kept(cluster: SmallCluster) -> None:
    cluster.add("bert", terms="1 1 1")
    tick_until_sent(cluster, "bert", m.JoinRequest, beacon())
    cluster.slow_disk("bert")
    from_zoe(cluster, "bert", join_accepted(cluster, 3, 3), to=mid("bert"))
    assert cluster["bert"].status.generation_id == OTHER
    assert cluster.terms("bert") == (1, 1, 1)
    (write,) = cluster.disks["bert"].pending
    assert isinstance(write, e.Persist)
    assert write.hard_state is not None
    assert (write.hard_state.member_id, write.hard_state.term, write.hard_state.voted_for) == (
        mid("bert", 9),
        3,
        b"",
    )
    # not before the switch is durable
    assert cluster.in_transit("bert", "zoe", m.FollowRequest) == []
    assert cluster.fetches == []


def test_a_longer_log_is_replaced_by_a_snapshot_in_one_write(
    cluster: SmallCluster,
) -> None:
    cluster.add("bert", terms="1 1 1")
    cluster.snapshots_available = False
    tick_until_sent(cluster, "bert", m.JoinRequest, beacon())
    from_zoe(cluster, "bert", join_accepted(cluster, 3, 1, min_index=4), to=mid("bert"))
    assert cluster.fetches == [("bert", e.FetchSnapshot(node("zoe"), OTHER, 4))]
    assert cluster["bert"].status.generation_id == GID  # the old one until the snapshot is complete
    metadata = cluster["bert"]._state.log.snapshot
    new = type(metadata)(
        index=5, segments=metadata.segments, lineage=(ROOT, MAJORITY_CHILD), voters=(mid("zoe"),)
    )
    cluster.slow_disk("bert")
    cluster.do("bert", e.SnapshotFetched(new, "x"))
    (write,) = cluster.disks["bert"].pending
    assert isinstance(write, e.InstallSnapshot)
    assert (write.hard_state.member_id, write.hard_state.lineage, write.keep_tail) == (
        mid("bert", 9), (ROOT, MAJORITY_CHILD), False,
    )  # fmt: skip
    assert cluster["bert"].status.voters == (mid("zoe"),)


def test_an_old_snapshot_is_not_installed(cluster: SmallCluster) -> None:
    cluster.add("bert", terms="1 1 1")
    cluster.snapshots_available = False
    tick_until_sent(cluster, "bert", m.JoinRequest, beacon())
    from_zoe(cluster, "bert", join_accepted(cluster, 3, 1, min_index=4), to=mid("bert"))
    metadata = cluster["bert"]._state.log.snapshot
    old = type(metadata)(index=3, segments=metadata.segments, lineage=(ROOT, MAJORITY_CHILD))
    cluster.do("bert", e.SnapshotFetched(old, "x"))
    assert cluster["bert"].status.generation_id == GID
    assert not cluster["bert"]._state.joining


def test_a_crash_before_the_switch_is_durable_undoes_it(cluster: SmallCluster) -> None:
    cluster.add("bert", terms="1 1")
    tick_until_sent(cluster, "bert", m.JoinRequest, beacon())
    cluster.slow_disk("bert")
    from_zoe(cluster, "bert", join_accepted(cluster, 2, 2), to=mid("bert"))
    cluster.crash("bert")
    cluster.restart("bert")
    assert (cluster["bert"].status.generation_id, cluster["bert"]._state.member_id) == (
        GID,
        mid("bert"),
    )
    assert cluster.receive("bert", "anna", m.VoteRequest(5, (0, 1, 9), False, False), term=5)


def test_a_crash_after_the_switch_leaves_a_learner_of_the_new_generation(
    cluster: SmallCluster,
) -> None:
    cluster.add("bert", terms="1 1")
    tick_until_sent(cluster, "bert", m.JoinRequest, beacon())
    from_zoe(cluster, "bert", join_accepted(cluster, 2, 2), to=mid("bert"))
    cluster.crash("bert")
    cluster.restart("bert")
    assert (cluster["bert"].status.generation_id, cluster["bert"]._state.member_id) == (
        OTHER,
        mid("bert", 9),
    )
    assert cluster["bert"]._state.hard_state.voted_for == b""


def test_a_join_without_an_answer_is_given_up(cluster: SmallCluster) -> None:
    cluster.add("bert")
    tick_until_sent(cluster, "bert", m.JoinRequest, beacon())
    assert cluster["bert"]._state.joining
    for _ in range(int(STALL_TIMEOUT_S / 0.05) + 3):
        cluster.now += 0.05
        cluster.tick("bert")
    assert not cluster["bert"]._state.joining
    assert cluster.receive("bert", "anna", m.VoteRequest(5, (0, 1, 9), False, False), term=5)


def test_a_join_waits_while_the_own_rows_are_read(cluster: SmallCluster) -> None:
    cluster.add("bert", terms="1 1 1")
    cluster.reads_rows_at_once = False
    tick_until_sent(cluster, "bert", m.JoinRequest, beacon())
    from_zoe(cluster, "bert", m.JoinRowsNeeded(1), to=mid("bert"))
    tick_with_beacons(cluster, "bert", 2 * STALL_TIMEOUT_S)
    assert len(cluster.row_reads) == 1
    cluster.answer_row_read()
    assert len(cluster.sent_by("bert", m.RowChunk)) == 1


def test_a_node_that_is_never_accepted_goes_on_alone(cluster: SmallCluster) -> None:
    cluster.add("bert", voters="anna bert", terms="1 1")
    tick_until_sent(cluster, "bert", m.Beacon, beacon(), max_s=40.0)
    tick_with_beacons(cluster, "bert", 1.0)
    assert cluster.leader() == "bert"
    assert cluster["bert"].status.depth == 2
    assert cluster.propose("bert", "continued") > 0


def test_a_member_that_never_received_an_entry_is_a_non_member_again(cluster: SmallCluster) -> None:
    cluster.add_non_member("bert")
    tick_until_sent(cluster, "bert", m.JoinRequest, beacon())
    from_zoe(cluster, "bert", join_accepted(cluster, 0, 0), to=cluster["bert"]._state.member_id)
    assert (cluster["bert"].status.generation_id, cluster["bert"].last_index) == (OTHER, 0)
    cluster.effects.clear()
    for _ in range(int(2 * LEARNER_DELAY_S / 0.05)):
        cluster.now += 0.05
        cluster.tick("bert")
    roles = [x.status.role for _, x in cluster.effects if isinstance(x, e.StatusChanged)]
    assert e.MemberRole.NON_MEMBER in roles
    assert cluster["bert"].status.depth == 1  # a farm of its own, not a child of the other one
    assert cluster.sent_by("bert", m.TakeoverRequest) == []


def test_an_acceptance_for_an_older_log_is_ignored(cluster: SmallCluster) -> None:
    cluster.add("bert", terms="1 1 1")
    tick_until_sent(cluster, "bert", m.JoinRequest, beacon())
    from_zoe(cluster, "bert", join_accepted(cluster, 2, 2), to=mid("bert"))
    assert cluster["bert"].status.generation_id == GID


def test_an_acceptance_for_an_earlier_request_is_ignored(cluster: SmallCluster) -> None:
    cluster.add("bert", terms="1 1")
    tick_until_sent(cluster, "bert", m.JoinRequest, beacon())
    old = join_accepted(cluster, 2, 2)
    cluster.now += STALL_TIMEOUT_S + 0.1
    cluster.tick("bert")  # gives up, and tries again later
    tick_until_sent(cluster, "bert", m.JoinRequest, beacon())
    from_zoe(cluster, "bert", old, to=mid("bert"))
    assert cluster["bert"].status.generation_id == GID
    from_zoe(cluster, "bert", join_accepted(cluster, 2, 2), to=mid("bert"))
    assert cluster["bert"].status.generation_id == OTHER


@pytest.mark.parametrize("joining", [True, False])
def test_an_acceptance_from_another_node_or_without_a_request_is_ignored(
    cluster: SmallCluster, joining: bool
) -> None:
    cluster.add("bert", terms="1 1")
    if joining:
        tick_until_sent(cluster, "bert", m.JoinRequest, beacon())
    envelope = m.Envelope(OTHER, mid("xeno"), mid("bert"), 1, join_accepted(cluster, 2, 2))
    cluster.receive_envelope("bert", envelope)
    assert cluster["bert"].status.generation_id == GID


def test_a_removed_node_joins_its_own_generation_again(cluster: SmallCluster) -> None:
    cluster.add("anna", terms="1 1:anna", applied=2)
    cluster.add("bert", terms="1", term=9)
    cluster.wait(5.0)
    assert cluster["bert"].status.leader == node("anna")
    assert cluster["bert"]._state.member_id != mid("bert")
    assert cluster.terms("bert") == cluster.terms("anna")


def test_a_follower_with_a_live_leader_does_not_join_again(led: SmallCluster) -> None:
    led.receive("bert", "carl", m.RejoinRequired(), term=2)
    assert led.sent_by("bert", m.JoinRequest) == []


# --- a whole generation


def sealed_cluster(cluster: SmallCluster) -> None:
    """Make Anna, alone in her farm, see a preferred generation and seal her own."""
    cluster.add("anna", voters="anna", terms="1 1")
    cluster.wait(0.3)
    tick_until_sent(cluster, "anna", m.MergeRequest, beacon())


def test_a_generation_seals_itself_before_it_asks_for_a_merge(
    cluster: SmallCluster,
) -> None:
    sealed_cluster(cluster)
    assert cluster["anna"].status.sealed
    assert cluster.propose("anna", "too late") == 0
    (request,) = cluster.sent_by("anna", m.MergeRequest)
    assert isinstance(request, m.MergeRequest)
    assert (request.generation, request.sealed) == (GID, cluster["anna"].last_index)
    assert cluster.applied["anna"][-1].kind is EntryKind.SEAL


def test_a_merge_is_requested_only_once_the_seal_is_committed(led: SmallCluster) -> None:
    led.cut("anna")
    for _ in range(15):
        led.now += 0.05
        from_zoe(led, "anna", beacon())
        led.tick("anna")
    assert led["anna"].status.sealed
    assert led.sent_by("anna", m.MergeRequest) == []


def test_the_preferred_generation_does_not_seal_itself(cluster: SmallCluster) -> None:
    cluster.add("anna", voters="anna", terms="1 1")
    for _ in range(100):
        cluster.now += 0.05
        from_zoe(cluster, "anna", beacon(MINORITY_CHILD))
        cluster.tick("anna")
    assert not cluster["anna"].status.sealed


def test_no_generation_merges_into_a_sealed_one(cluster: SmallCluster) -> None:
    cluster.add("anna", voters="anna", terms="1 1")
    for _ in range(100):
        cluster.now += 0.05
        from_zoe(cluster, "anna", beacon(sealed=True))
        cluster.tick("anna")
    assert not cluster["anna"].status.sealed


def test_a_sealed_leader_sends_its_rows_and_then_joins(cluster: SmallCluster) -> None:
    sealed_cluster(cluster)
    to = cluster["anna"]._state.member_id
    (rows,) = from_zoe(cluster, "anna", m.JoinRowsNeeded(1), to=to)
    assert isinstance(rows, m.RowChunk)
    assert rows.sealed == cluster["anna"].last_index
    from_zoe(cluster, "anna", m.RowChunkCommitted(rows.transfer, rows.number), to=to)
    tick_until_sent(cluster, "anna", m.JoinRequest, beacon())
    assert cluster.role("anna") is not e.MemberRole.LEADER


def test_rows_are_sent_again_until_they_are_committed(cluster: SmallCluster) -> None:
    sealed_cluster(cluster)
    from_zoe(cluster, "anna", m.JoinRowsNeeded(1), to=cluster["anna"]._state.member_id)
    tick_until_sent(cluster, "anna", m.RowChunk, beacon())
    one, two = cluster.sent_by("anna", m.RowChunk)
    assert one == two


def test_a_sealed_generation_reopens_when_the_preferred_one_disappears(
    cluster: SmallCluster,
) -> None:
    sealed_cluster(cluster)
    for _ in range(int((UNSEAL_DELAY_S + 2.0) / 0.05)):
        cluster.now += 0.05
        cluster.tick("anna")
    assert cluster.leader() == "anna"
    assert cluster["anna"].status.depth == 2
    assert cluster.propose("anna", "again") > 0


def test_a_sealed_generation_stays_sealed_for_its_next_leader(led: SmallCluster) -> None:
    led["anna"]._state.append_as_leader(EntryKind.SEAL)
    led.wait(0.3)
    led.crash("anna")
    led.time_out("bert")
    led.settle()
    assert led.role("bert") is e.MemberRole.LEADER
    assert led["bert"].status.sealed
    assert led.propose("bert", "no") == 0


def test_a_new_leader_of_a_sealed_generation_waits_before_it_reopens(
    cluster: SmallCluster,
) -> None:
    for name in ("anna", "bert", "carl"):
        cluster.add(name, terms="1 1 1s", applied=3)
    cluster.now += UNSEAL_DELAY_S + 1.0
    cluster.tick()
    cluster.settle()
    cluster.elect("anna")
    cluster.wait(UNSEAL_DELAY_S - 0.2)
    assert cluster["anna"].status.sealed
    assert cluster["anna"].status.depth == 1
    cluster.wait(0.6)
    assert cluster["anna"].status.depth == 2


def test_a_sealed_generation_reopens_when_it_is_never_accepted(cluster: SmallCluster) -> None:
    sealed_cluster(cluster)
    tick_with_beacons(cluster, "anna", MERGE_TIMEOUT_S + UNSEAL_DELAY_S + 1.0)
    assert cluster.leader() == "anna"
    assert cluster.propose("anna", "continued") > 0
    tick_until_sent(cluster, "anna", m.MergeRequest, beacon())  # it may accept joins by now


# --- both sides


def two_farms(cluster: SmallCluster) -> tuple[str, str]:
    """Partition two voters; both go on and accept proposals."""
    for name in ("anna", "bert"):
        cluster.add(name, voters="anna bert")
    cluster.elect("anna")
    cluster.propose("anna", "common")
    cluster.wait(0.3)
    cluster.cut("anna", "bert")
    cluster.wait(5.0)
    cluster.propose("anna", "left")
    cluster.propose("bert", "right")
    cluster.wait(0.2)
    return "anna", "bert"


def test_both_sides_merge_after_a_partition(cluster: SmallCluster) -> None:
    two_farms(cluster)
    assert {core.status.accepts_proposals for core in cluster.cores.values()} == {True}
    cluster.heal()
    cluster.wait(6.0)
    assert cluster.leader()
    assert len({core.status.generation_id for core in cluster.cores.values()}) == 1
    assert cluster.terms("anna") == cluster.terms("bert")
    applied_kinds = [x.kind for x in cluster.applied[cluster.leader()]]
    assert EntryKind.ABSORBED in applied_kinds


def test_both_sides_merge_though_reading_rows_takes_long(cluster: SmallCluster) -> None:
    two_farms(cluster)
    cluster.reads_rows_at_once = False
    cluster.heal()
    for _ in range(10):
        cluster.wait(STALL_TIMEOUT_S + 0.5)
        if cluster.row_reads:
            cluster.answer_row_read()
            cluster.settle()
    assert cluster.leader()
    assert len({core.status.generation_id for core in cluster.cores.values()}) == 1
    assert cluster.terms("anna") == cluster.terms("bert")


def test_rows_of_an_absorbed_generation_are_not_needed_again(cluster: SmallCluster) -> None:
    cluster.add("anna", voters="anna", terms="1 1")
    cluster.wait(0.3)
    payload = AbsorbedPayload(OTHER, 7)
    cluster["anna"]._state.append_as_leader(EntryKind.ABSORBED, encode(payload))
    cluster.wait(0.2)
    for last, kind in ((7, m.JoinAccepted), (8, m.JoinRowsNeeded)):
        cluster.messages.clear()
        request = m.JoinRequest(GID, OTHER, (), last, 1)
        (answer,) = cluster.receive_envelope(
            "anna", m.Envelope(OTHER, mid("zoe"), cluster["anna"]._state.member_id, 1, request)
        )
        assert isinstance(answer, kind)


@pytest.mark.parametrize(
    "message", [m.JoinRequest(GID, OTHER, (), 0, 1), m.MergeRequest(GID, OTHER, (), 1)]
)
def test_only_an_unsealed_leader_with_a_quorum_accepts_joins(
    led: SmallCluster, message: m.Body
) -> None:
    def answers_of(name: str) -> list[m.Body]:
        to = led[name]._state.member_id
        return led.receive_envelope(name, m.Envelope(OTHER, mid("zoe"), to, 1, message))

    assert answers_of("bert") == []  # follows
    assert len(answers_of("anna")) == 1
    led.now += 0.7
    assert answers_of("anna") == []  # has no fresh quorum
    led.wait(0.3)
    led["anna"]._state.append_as_leader(EntryKind.SEAL)
    assert answers_of("anna") == []


def test_rows_are_acknowledged_once_they_are_committed(led: SmallCluster) -> None:
    rows = m.RowChunk(GID, 5, 0, True, b"rows", False, OTHER, (), 0, 3, 1)
    to = led["anna"]._state.member_id
    envelope = m.Envelope(OTHER, mid("zoe"), to, 1, rows)
    assert led.receive_envelope("anna", envelope) == []
    led.settle()
    assert [x.payload for x in led.applied["anna"]][-1] == b"rows"
    assert led.sent_by("anna", m.RowChunkCommitted)
    assert led.sent_by("anna", m.JoinAccepted)


def test_a_deposed_leader_appends_nothing_in_its_successors_term(led: SmallCluster) -> None:
    rows = m.RowChunk(GID, 5, 0, True, b"rows", False, OTHER, (), 3, 3, 0)
    led.receive_envelope(
        "anna", m.Envelope(OTHER, mid("zoe"), led["anna"]._state.member_id, 1, rows)
    )
    at = led["anna"].last_index
    led.deliver("anna", "bert")  # bert has the rows, but anna does not know it
    led.cut("anna")
    led.elect("bert")
    led.propose("bert", "second")
    led.settle()
    term = led["bert"].status.term
    append = m.AppendEntries(at, GID, 2, (), at, 1, 3)
    led.do("anna", e.Received(m.Envelope(GID, mid("bert"), mid("anna"), term, append)))
    assert led.applied["anna"][-1].payload == b"rows"
    assert led["anna"].last_index == at
    led.heal()
    led.wait(0.5)
    assert led.terms("anna") == led.terms("bert")
    assert led.applied["anna"] == led.applied["bert"]


def test_repeated_rows_are_appended_once(led: SmallCluster) -> None:
    rows = m.RowChunk(GID, 5, 0, True, b"rows", False, OTHER, (), 0, 3, 1)
    envelope = m.Envelope(OTHER, mid("zoe"), led["anna"]._state.member_id, 1, rows)
    for _ in range(3):
        led.receive_envelope("anna", envelope)
        led.settle()
    assert [x.payload for x in led.applied["anna"]].count(b"rows") == 1
    assert len(led.sent_by("anna", m.RowChunkCommitted)) >= 1


def test_rows_of_an_unused_farm_leave_an_unused_farm_unused(cluster: SmallCluster) -> None:
    cluster.add("anna", voters="anna")
    cluster.wait(0.3)
    to = cluster["anna"]._state.member_id
    for unused in (True, False):
        rows = m.RowChunk(GID, 5 + unused, 0, True, b"rows", unused, OTHER, (), 0, 3, 1)
        cluster.receive_envelope("anna", m.Envelope(OTHER, mid("zoe"), to, 1, rows))
        cluster.wait(0.1)
        assert cluster["anna"].unused is unused


def test_every_join_gets_a_new_member_id(led: SmallCluster) -> None:
    request = m.JoinRequest(GID, OTHER, (), 0, 1)
    to = led["anna"]._state.member_id
    grants = [
        led.receive_envelope("anna", m.Envelope(OTHER, mid("zoe"), to, 1, request))[0]
        for _ in range(3)
    ]
    assert len({grant.member_id for grant in grants if isinstance(grant, m.JoinAccepted)}) == 3


def test_a_node_with_a_lost_disk_never_counts_as_the_voter_it_was(
    led: SmallCluster,
) -> None:
    led.crash("bert")
    led.add_non_member("bert", listen_s=0.5)
    led.wait(8.0)
    assert led.leader() == "anna"
    assert mid("bert") not in led["anna"].status.voters
    assert led["bert"]._state.member_id in led["anna"].status.voters
    assert led.terms("bert") == led.terms("anna")

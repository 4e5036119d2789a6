"""Elections: votes, pre-votes, leadership transfers and removed voters."""

import pytest

from flamenco_p2p.raft import effects as e
from flamenco_p2p.raft import messages as m
from flamenco_p2p.raft.election import LEADER_LEASE_S
from flamenco_p2p.raft.messages import LogPosition
from flamenco_p2p.raft.types import HardState
from tests.unit.raft.shorthand import ROOT, mid, mids, name_of, node
from tests.unit.raft.small_cluster import SmallCluster

LATER_S = LEADER_LEASE_S + 0.1


def vote_request(
    term: int, last: LogPosition = (0, 1, 1), *, pre: bool = False, force: bool = False
) -> m.VoteRequest:
    """Return a vote request of a candidate, by default with the initial log."""
    return m.VoteRequest(term, last, pre, force)


def granted(term: int, *, pre: bool = False) -> m.VoteResponse:
    return m.VoteResponse(term, pre, granted=True)


def refused(term: int, *, pre: bool = False) -> m.VoteResponse:
    return m.VoteResponse(term, pre, granted=False)


# --- the vote


def test_a_vote_is_sent_only_once_it_is_durable(trio: SmallCluster) -> None:
    trio.slow_disk("bert")
    assert trio.receive("bert", "anna", vote_request(2), term=2) == []
    trio.sync("bert")
    assert [f.body for f in trio.in_transit("bert", "anna")] == [granted(2)]
    assert trio.disks["bert"].hard_state == HardState((ROOT,), mid("bert"), 2, mid("anna"))


def test_a_restarted_voter_remembers_its_vote(trio: SmallCluster) -> None:
    assert trio.receive("bert", "anna", vote_request(2), term=2) == [granted(2)]
    trio.crash("bert")
    trio.restart("bert")
    assert trio.receive("bert", "carl", vote_request(2), term=2) == [refused(2)]
    assert trio.receive("bert", "anna", vote_request(2), term=2) == [granted(2)]


def test_a_vote_in_a_known_term_is_stored_too(cluster: SmallCluster) -> None:
    cluster.add("bert", terms="1 2", term=5)
    assert cluster.receive("bert", "anna", vote_request(5), term=5) == [refused(5)]
    assert cluster.receive("bert", "carl", vote_request(5, (0, 2, 2)), term=5) == [granted(5)]
    cluster.crash("bert")
    cluster.restart("bert")
    assert cluster.receive("bert", "dora", vote_request(5, (0, 2, 2)), term=5) == [refused(5)]


def test_a_vote_lost_in_a_crash_was_never_sent(trio: SmallCluster) -> None:
    trio.slow_disk("bert")
    trio.receive("bert", "anna", vote_request(2), term=2)
    trio.crash("bert")
    assert trio.in_transit("bert") == []
    trio.restart("bert")
    assert trio.receive("bert", "carl", vote_request(2), term=2) == [granted(2)]


def test_a_vote_is_repeated_for_the_same_candidate(trio: SmallCluster) -> None:
    assert trio.receive("bert", "anna", vote_request(2), term=2) == [granted(2)]
    assert trio.receive("bert", "anna", vote_request(2), term=2) == [granted(2)]


def test_another_candidate_of_the_same_term_is_refused(trio: SmallCluster) -> None:
    trio.receive("bert", "anna", vote_request(2), term=2)
    assert trio.receive("bert", "carl", vote_request(2), term=2) == [refused(2)]


def test_a_candidate_of_an_old_term_learns_the_new_one(cluster: SmallCluster) -> None:
    cluster.add("bert", term=7)
    assert cluster.receive("bert", "anna", vote_request(2), term=2) == [refused(7)]


@pytest.mark.parametrize(
    ("last", "granted"),
    [
        ((0, 1, 9), False),  # longer, but of an older term
        ((0, 2, 2), False),  # same term, shorter
        ((0, 2, 3), True),
        ((0, 3, 2), True),  # shorter, but of a newer term
        ((-1, 0, 9), False),  # of an unknown generation
    ],
)
def test_a_vote_needs_a_log_that_is_as_up_to_date(
    cluster: SmallCluster, last: LogPosition, granted: bool
) -> None:
    cluster.add("bert", terms="1 1 2")
    assert cluster.receive("bert", "anna", vote_request(5, last), term=5) == [
        m.VoteResponse(5, False, granted)
    ]


def test_a_refused_vote_request_still_raises_the_term(cluster: SmallCluster) -> None:
    cluster.add("bert", terms="1 2")
    assert cluster.receive("bert", "anna", vote_request(5), term=5) == [refused(5)]
    assert cluster["bert"].status.term == 5
    assert cluster.receive("bert", "carl", vote_request(5, (0, 2, 2)), term=5) == [granted(5)]


def test_a_learner_votes_when_it_is_asked(cluster: SmallCluster) -> None:
    cluster.add("dora")  # her own log says that she is no voter yet
    assert cluster.receive("dora", "anna", vote_request(2), term=2) == [granted(2)]


def test_a_learner_never_asks_for_votes(cluster: SmallCluster) -> None:
    cluster.add("dora")
    cluster.time_out("dora")
    cluster.wait(5.0)
    assert cluster["dora"].status.term == 1


def test_repeated_votes_of_one_voter_count_once(cluster: SmallCluster) -> None:
    cluster.add("anna", voters="anna bert carl dora emil")
    cluster.time_out("anna")
    for _ in range(3):
        cluster.receive("anna", "bert", granted(2), term=2)
    assert cluster.role("anna") is e.MemberRole.VOTER
    cluster.receive("anna", "carl", granted(2), term=2)
    assert cluster.role("anna") is e.MemberRole.LEADER


def test_votes_of_non_voters_do_not_count(trio: SmallCluster) -> None:
    trio.time_out("anna")
    trio.receive("anna", "zoe", granted(2), term=2)
    trio.receive("anna", "bert", granted(2), term=2, number=2)  # bert after he joined again
    assert trio.role("anna") is e.MemberRole.VOTER


def test_votes_of_an_older_election_do_not_count(trio: SmallCluster) -> None:
    trio.time_out("anna")
    trio.now += 0.1
    trio.receive("anna", "carl", refused(4), term=4)
    trio.time_out("anna")
    trio.receive("anna", "bert", granted(2), term=2)
    assert (trio.role("anna"), trio["anna"].status.term) == (e.MemberRole.VOTER, 5)


def test_a_late_vote_does_not_make_a_leader_of_a_follower(trio: SmallCluster) -> None:
    trio.time_out("anna")
    trio.receive("anna", "carl", m.AppendEntries(1, ROOT.generation_id, 1, (), 1, 1, 1), term=2)
    trio.receive("anna", "bert", granted(2), term=2)
    assert trio["anna"].status.leader == node("carl")


def test_the_own_vote_counts_once_it_is_durable(trio: SmallCluster) -> None:
    trio.slow_disk("anna")
    trio.time_out("anna")
    trio.receive("anna", "bert", granted(2), term=2)
    assert trio.role("anna") is e.MemberRole.VOTER
    trio.sync("anna")
    assert trio.role("anna") is e.MemberRole.LEADER


def test_a_candidate_whose_disk_is_slow_does_not_begin_another_election(trio: SmallCluster) -> None:
    trio.slow_disk("anna")
    trio.time_out("anna")
    trio.cut("anna")
    for _ in range(20):
        trio.now += 0.4
        trio.tick("anna")
    assert trio["anna"].status.term == 2
    assert len(trio.sent_by("anna", m.VoteRequest)) == 2


def test_a_candidate_follows_another_leader_of_its_term(trio: SmallCluster) -> None:
    trio.time_out("anna")
    answers = trio.receive(
        "anna", "bert", m.AppendEntries(1, ROOT.generation_id, 1, (), 1, 1, 1), term=2
    )
    assert isinstance(answers[0], m.AppendResponse)
    assert trio["anna"].status.leader == node("bert")


def test_a_candidate_adopts_a_newer_term(trio: SmallCluster) -> None:
    trio.time_out("anna")
    trio.receive("anna", "bert", refused(9), term=9)
    assert (trio.role("anna"), trio["anna"].status.term) == (e.MemberRole.VOTER, 9)

    # --- pre-vote


def test_a_pre_vote_changes_nothing(trio: SmallCluster) -> None:
    trio.now += LATER_S
    before = trio["bert"].leader_silence_s(trio.now)
    disk = trio.disks["bert"].hard_state
    assert trio.receive("bert", "anna", vote_request(2, pre=True), term=1) == [granted(2, pre=True)]
    assert trio["bert"].leader_silence_s(trio.now) == before
    assert trio.disks["bert"].hard_state == disk
    # so another candidate can get the same answer and be elected
    assert trio.receive("bert", "carl", vote_request(2, pre=True), term=1) == [granted(2, pre=True)]
    assert trio.receive("bert", "carl", vote_request(2), term=2) == [granted(2)]


def test_a_pre_vote_does_not_raise_the_own_term(trio: SmallCluster) -> None:
    trio.cut("anna")
    for _ in range(40):
        trio.now += 0.2
        trio.tick("anna")
    assert trio.sent_by("anna", m.VoteRequest)
    assert trio["anna"].status.term == 1


def test_a_leader_is_found_though_the_best_log_has_the_lowest_term(
    cluster: SmallCluster,
) -> None:
    cluster.add("anna", terms="1 1", term=5)
    cluster.add("bert", terms="1 1", term=5)
    cluster.add("carl", terms="1 1 1 1", term=1)
    cluster.cut("anna")  # bert cannot be elected: carl's log is better
    cluster.wait(5.0)
    assert cluster.leader() == "carl"


def test_the_term_of_a_refused_pre_vote_is_adopted(cluster: SmallCluster) -> None:
    cluster.add("carl", terms="1 1", term=1)
    cluster.cut("carl")
    for _ in range(5):
        cluster.now += 0.4
        cluster.tick("carl")
    cluster.receive("carl", "anna", refused(5, pre=True), term=5)
    assert cluster["carl"].status.term == 5


def test_a_node_that_was_cut_off_does_not_disturb_the_leader(
    led: SmallCluster,
) -> None:  # check-quorum
    led.cut("carl")
    led.wait(2.0)
    led.heal()
    led.wait(2.0)
    assert (led.leader(), led["anna"].status.term) == ("anna", 2)


def test_a_follower_with_a_live_leader_ignores_candidates(led: SmallCluster) -> None:
    assert led.receive("bert", "carl", vote_request(3, (0, 2, 3)), term=3) == []
    assert led["bert"].status.term == 2


def test_a_follower_with_a_silent_leader_votes(led: SmallCluster) -> None:
    led.now += LATER_S
    assert led.receive("bert", "carl", vote_request(3, (0, 2, 3)), term=3) == [granted(3)]


def test_a_leader_with_a_live_quorum_ignores_candidates(led: SmallCluster) -> None:
    led.receive("anna", "carl", vote_request(3, (0, 2, 3)), term=3)
    assert led.leader() == "anna"


def test_a_leader_without_a_quorum_votes_for_a_candidate(led: SmallCluster) -> None:
    led.cut("anna")
    led.wait(1.0, deliver=False)
    led.heal()
    assert led.receive("anna", "carl", vote_request(3, (0, 2, 3)), term=3) == [granted(3)]
    assert led.role("anna") is e.MemberRole.VOTER


# --- the leader


def test_a_leader_whose_voters_are_silent_steps_down(led: SmallCluster) -> None:  # check-quorum
    led.cut("anna")
    led.wait(2.5)
    assert led.role("anna") is e.MemberRole.VOTER
    assert led.leader() in ("bert", "carl")


def test_a_new_leader_appends_an_entry_of_its_term(trio: SmallCluster) -> None:
    trio.elect("anna")
    assert trio.terms("anna") == (1, 2)


def test_a_leader_takes_no_proposals_before_its_first_entry_is_committed(
    trio: SmallCluster,
) -> None:
    trio.cut("carl")
    trio.time_out("anna")
    trio.deliver("anna", "bert")
    trio.deliver("bert", "anna")
    assert trio.role("anna") is e.MemberRole.LEADER
    assert not trio["anna"].status.accepts_proposals
    trio.settle()
    assert trio["anna"].status.accepts_proposals


def test_a_single_voter_elects_itself(cluster: SmallCluster) -> None:
    cluster.add("anna", voters="anna")
    cluster.wait(0.2)
    assert cluster.leader() == "anna"


def test_simultaneous_candidates_elect_at_most_one_leader(trio: SmallCluster) -> None:
    for name in ("anna", "bert", "carl"):
        trio.time_out(name)
    trio.settle()
    assert all(trio.role(name) is e.MemberRole.VOTER for name in trio.cores)
    trio.wait(4.0)
    assert trio.leader()


def test_a_leader_halts_when_another_one_leads_the_same_term(led: SmallCluster) -> None:
    led.receive("anna", "bert", m.AppendEntries(1, ROOT.generation_id, 1, (), 1, 1, 1), term=2)
    assert any(isinstance(effect, e.Halt) for _, effect in led.effects)


# --- leadership transfer


def test_leadership_is_transferred_only_to_a_complete_log(led: SmallCluster) -> None:
    for name in ("bert", "carl"):
        led.slow_disk(name)
    led.propose("anna", "unsynced")
    led.settle()
    led.effects.clear()
    led.do("anna", e.LeaveRequested())
    led.wait(0.3)
    assert led.sent_by("anna", m.TimeoutNow) == []
    assert led.role("anna") is e.MemberRole.LEADER
    for name in ("bert", "carl"):
        led.disks[name].instant = True
        led.sync(name)
    led.wait(1.0)
    assert led.leader() in ("bert", "carl")
    assert [x.payload for x in led.applied[led.leader()]].count(b"unsynced") == 1


def test_no_proposals_are_accepted_during_a_transfer(led: SmallCluster) -> None:
    led.cut("anna")
    led.do("anna", e.LeaveRequested())
    led.now += 0.25
    led.tick("anna")
    assert not led["anna"].status.accepts_proposals
    assert led.propose("anna", "too late") == 0


def test_a_failed_transfer_is_given_up(led: SmallCluster) -> None:
    led.do("anna", e.LeaveRequested())
    led.now += 0.25
    led.tick("anna")
    led.do("anna", e.LeaveCancelled())
    for _ in range(6):
        led.wait(0.25, deliver=False)
        led.lose("anna", "", m.TimeoutNow)
        led.settle()
    assert led["anna"].status.accepts_proposals
    assert led.propose("anna", "as before") > 0


def test_a_forced_vote_request_is_granted_despite_a_live_leader(led: SmallCluster) -> None:
    led.wait(0.1)  # all have just heard from anna
    assert led.receive("carl", "bert", vote_request(3, (0, 2, 3), force=True), term=3) == [
        granted(3)
    ]


def test_a_transfer_of_an_old_term_is_ignored(led: SmallCluster) -> None:
    led.receive("bert", "anna", m.TimeoutNow(), term=1)
    assert led["bert"].status.term == 2


def test_a_learner_ignores_a_transfer(led: SmallCluster) -> None:
    led.add("dora")
    led.receive("dora", "anna", m.TimeoutNow(), term=1)
    assert led.sent_by("dora", m.VoteRequest) == []


def test_a_removed_voter_cannot_be_made_leader(
    cluster: SmallCluster,
) -> None:  # transfer to removed
    cluster.add("bert", terms="1 1 1:anna,carl", applied=3)
    cluster.receive("bert", "anna", m.TimeoutNow(), term=1)
    assert cluster["bert"].status.term == 1


def test_a_leaving_voter_is_not_made_leader(led: SmallCluster) -> None:  # transfer to leaving
    led.do("bert", e.LeaveRequested())
    led.do("anna", e.LeaveRequested())
    led.wait(0.3)
    assert led.role("bert") is not e.MemberRole.LEADER
    led.wait(2.0)
    assert led.leader() == "carl"


# --- removal


def test_a_voter_with_an_uncommitted_removal_may_lead_without_its_own_vote(
    cluster: SmallCluster,
) -> None:
    cluster.add("anna", terms="1 1:bert,carl")
    cluster.time_out("anna")
    to_lead = 0.0
    while not cluster.in_transit("anna", "", m.VoteRequest) and to_lead < 3.0:
        to_lead += 0.2
        cluster.now += 0.2
        cluster.tick("anna")
    assert {f.to for f in cluster.in_transit("anna", "", m.VoteRequest)} == {"bert", "carl"}
    cluster.receive("anna", "bert", granted(2, pre=True), term=2)
    cluster.receive("anna", "bert", granted(2), term=2)
    assert cluster.role("anna") is not e.MemberRole.LEADER  # one of two voters is no majority
    cluster.receive("anna", "carl", granted(2, pre=True), term=2)
    cluster.receive("anna", "bert", granted(2), term=2)
    cluster.receive("anna", "carl", granted(2), term=2)
    assert cluster.role("anna") is e.MemberRole.LEADER


def test_a_node_whose_removal_is_committed_does_not_campaign(
    cluster: SmallCluster,
) -> None:
    cluster.add("anna", terms="1 1:bert,carl", applied=2)
    for _ in range(10):
        cluster.now += 0.4
        cluster.tick("anna")
    assert cluster.sent_by("anna", m.VoteRequest) == []


def test_a_leader_steps_down_once_its_removal_is_committed(led: SmallCluster) -> None:
    led.do("anna", e.LeaveRequested())
    led.wait(2.0)
    assert led["anna"].status.has_left
    voters = led[led.leader()].status.voters
    assert {name_of(v) for v in voters} == {"bert", "carl"}


def test_a_removed_node_with_a_higher_term_joins_again(led: SmallCluster) -> None:
    led.add("dora", terms="1 1", term=9)
    led.wait(4.0)
    assert led.leader() == "anna"
    assert led["anna"].status.term == 2
    assert led["dora"].status.leader == node("anna")
    assert led["dora"].status.term == 2
    assert led["dora"]._state.member_id != mid("dora")  # a new member id


def test_the_farm_adopts_the_higher_term_of_a_voter(led: SmallCluster) -> None:
    led.crash("carl")
    disk = led.disks["carl"]
    assert disk.hard_state is not None
    disk.hard_state = HardState(disk.hard_state.lineage, disk.hard_state.member_id, 9)
    led.restart("carl")
    led.wait(3.0)
    term = led[led.leader()].status.term
    assert term >= 9
    assert {core.status.term for core in led.cores.values()} == {term}


# --- nodes that do not vote


def test_a_joining_node_gives_no_vote(led: SmallCluster) -> None:
    led["carl"]._state.joining = True
    led.now += LATER_S
    assert led.receive("carl", "bert", vote_request(3, (0, 2, 3)), term=3) == []
    assert led.receive("carl", "bert", vote_request(3, (0, 2, 3), pre=True), term=2) == []


def test_a_leaving_node_does_not_campaign(trio: SmallCluster) -> None:
    trio.do("anna", e.LeaveRequested())
    trio.cut("anna")
    for _ in range(10):
        trio.now += 0.4
        trio.tick("anna")
    assert trio.sent_by("anna", m.VoteRequest) == []


def test_a_non_member_gives_no_vote(cluster: SmallCluster) -> None:
    cluster.add_non_member("dora")
    assert cluster.receive("dora", "anna", vote_request(2), term=2) == []


def test_messages_for_an_earlier_member_id_are_ignored(trio: SmallCluster) -> None:
    envelope = m.Envelope(ROOT.generation_id, mid("anna"), mid("bert", 9), 2, vote_request(2))
    assert trio.receive_envelope("bert", envelope) == []


def test_messages_of_another_generation_are_ignored(trio: SmallCluster) -> None:
    other = mids("anna")[0][:16]
    assert (
        trio.receive("bert", "anna", vote_request(2), term=2, gid=type(ROOT.generation_id)(other))
        == []
    )


# --- slow nodes


def test_a_node_with_a_slow_disk_waits_longer_for_its_leader(
    trio: SmallCluster,
) -> None:
    trio.cut("anna")
    trio.do("anna", e.Health(slow_disk=True))
    trio["anna"]._election.restart_timer()
    for _ in range(5):
        trio.now += 0.2
        trio.tick("anna")
    assert trio.sent_by("anna", m.VoteRequest) == []
    for _ in range(5):
        trio.now += 0.2
        trio.tick("anna")
    assert trio.sent_by("anna", m.VoteRequest)

"""Takeovers after the loss of the quorum, and the founding of farms."""

import pytest

from flamenco_p2p.raft import effects as e
from flamenco_p2p.raft import messages as m
from flamenco_p2p.raft.takeover import (
    ELECTION_GIVE_UP_S,
    LEARNER_DELAY_S,
    OTHER_GENERATION_REPORT_S,
    VOTER_DELAY_S,
)
from flamenco_p2p.raft.types import EntryKind
from tests.unit.raft.shorthand import GID, mid, names, node
from tests.unit.raft.small_cluster import SmallCluster


def survivor_status(
    last: m.LogPosition = (0, 1, 1),
    *,
    voter: bool = True,
    weight: int = 2,
    sees_leader: bool = False,
    sees_other: bool = False,
    joining: bool = False,
) -> m.SurvivorStatus:
    return m.SurvivorStatus(last, voter, weight, sees_leader, sees_other, joining)


def pair(cluster: SmallCluster) -> None:
    """Make Anna lead Bert; both are voters."""
    for name in ("anna", "bert"):
        cluster.add(name, voters="anna bert")
    cluster.elect("anna")
    cluster.propose("anna", "work")
    cluster.wait(0.3)


def tick_until_sent(
    cluster: SmallCluster, name: str, kind: type[m.Message], max_s: float = 40.0
) -> float:
    """Tick one node until it sends a message of this kind; return how long that took."""
    started_at = cluster.now
    count = len(cluster.sent_by(name, kind))
    while len(cluster.sent_by(name, kind)) == count:
        cluster.now += 0.05
        cluster.tick(name)
        assert cluster.now - started_at < max_s, f"{name} never sent {kind.__name__}"
    return cluster.now - started_at


# --- the delay


def test_the_second_of_two_takes_over_soon(cluster: SmallCluster) -> None:
    pair(cluster)
    cluster.crash("anna")
    cluster.wait(2.2)
    assert cluster.leader() == "bert"
    assert cluster["bert"].status.depth == 2
    assert cluster.propose("bert", "more") > 0


def disconnect(cluster: SmallCluster, lost: str, survivor: str) -> None:
    """End a node's program; the only other one notices that the connection has closed."""
    cluster.crash(lost)
    cluster.do(survivor, e.Health(isolated=True))
    cluster.do(survivor, e.ConnectionChanged(node(lost), connected=False))


def test_the_second_of_two_takes_over_at_once_if_the_program_of_the_first_has_ended(
    cluster: SmallCluster,
) -> None:
    pair(cluster)
    disconnect(cluster, "anna", "bert")
    cluster.wait(0.3)
    assert cluster.leader() == "bert"
    assert cluster["bert"].status.accepts_proposals


def test_the_first_of_two_goes_on_at_once_if_the_program_of_the_second_has_ended(
    cluster: SmallCluster,
) -> None:
    pair(cluster)
    disconnect(cluster, "bert", "anna")
    cluster.wait(0.3)
    assert names(cluster["anna"].status.voters) == {"anna"}
    assert cluster["anna"].status.depth == 1


def test_a_voter_whose_program_has_ended_is_not_added_again(cluster: SmallCluster) -> None:
    pair(cluster)
    disconnect(cluster, "bert", "anna")
    for _ in range(20):
        cluster.wait(0.2)
    assert cluster.leader() == "anna"
    assert cluster["anna"].status.depth == 1


@pytest.mark.parametrize("lost", ["anna", "bert"])
def test_a_short_interruption_between_two_changes_nothing(cluster: SmallCluster, lost: str) -> None:
    pair(cluster)
    other = "bert" if lost == "anna" else "anna"
    cluster.do(other, e.ConnectionChanged(node(lost), connected=False))
    cluster.wait(0.1)
    cluster.do(other, e.ConnectionChanged(node(lost), connected=True))
    cluster.wait(1.0)
    assert cluster.leader() == "anna"
    assert names(cluster["anna"].status.voters) == {"anna", "bert"}


def test_one_of_two_that_has_just_returned_takes_over_as_soon(
    cluster: SmallCluster,
) -> None:
    """It is no voter yet, but it is the only other node and has everything that the leader had."""
    cluster.add("anna", voters="anna")
    cluster.add("bert", voters="anna")
    cluster.elect("anna")
    cluster.propose("anna", "work")
    cluster.wait(0.1)
    assert names(cluster["bert"].status.voters) == {"anna"}
    cluster.crash("anna")
    cluster.wait(2.2)
    assert cluster.leader() == "bert"
    assert cluster["bert"].status.forked_by_voter


def test_on_a_shaky_network_the_second_of_two_waits_longer(cluster: SmallCluster) -> None:
    pair(cluster)
    cluster.do("bert", e.Health(fast_failover=False))
    cluster.crash("anna")
    cluster.wait(2.5)
    assert cluster.role("bert") is not e.MemberRole.LEADER
    cluster.wait(1.5)
    assert cluster.leader() == "bert"


def test_one_voter_of_three_waits_longer_and_a_learner_longest(led: SmallCluster) -> None:
    led.add("dora")
    led.wait(0.5)
    for name in ("anna", "bert", "carl"):
        led.crash(name)
    assert tick_until_sent(led, "dora", m.SurvivorProbe) > LEARNER_DELAY_S - 0.2
    other = SmallCluster()
    other.add("carl")
    assert (
        VOTER_DELAY_S - 0.2 < tick_until_sent(other, "carl", m.SurvivorProbe) < VOTER_DELAY_S + 1.0
    )


def test_a_node_with_old_data_waits_longer(cluster: SmallCluster) -> None:
    cluster.add("bert", voters="anna bert")
    cluster["bert"]._state.extra_takeover_delay_s = 15.0
    assert tick_until_sent(cluster, "bert", m.SurvivorProbe) > 15.0


def test_a_node_does_not_wait_for_its_own_earlier_member_id(cluster: SmallCluster) -> None:
    cluster.add("anna", voters="bert")
    disk = cluster.disks["anna"]
    assert disk.snapshot.voters == (mid("bert"),)
    other = SmallCluster()
    other.add("anna", terms="1 1:anna", applied=2)
    other["anna"]._state.update_hard_state(member_id=mid("anna", 5))
    assert tick_until_sent(other, "anna", m.SurvivorProbe) < 2.0


def test_no_takeover_starts_while_the_leader_is_heard(led: SmallCluster) -> None:
    led.wait(30.0)
    assert not any(led.sent_by(name, m.SurvivorProbe) for name in led.cores)


def test_no_takeover_starts_while_another_generation_is_heard(cluster: SmallCluster) -> None:
    cluster.add("bert", voters="anna bert")
    lineage = cluster["bert"]._state.hard_state.lineage
    child = lineage[0].__class__(type(GID)(b"H" * 16), GID, 1, False, 2, 1)
    for _ in range(100):
        cluster.now += 0.1
        beacon = m.Beacon((*lineage, child), (b"farm",), "Farm", False, False, 1)
        cluster.receive_envelope(
            "bert", m.Envelope(child.generation_id, mid("zoe"), mid(""), 1, beacon)
        )
        cluster.tick("bert")
    assert cluster.sent_by("bert", m.SurvivorProbe) == []
    assert cluster.sent_by("bert", m.JoinRequest)


# --- the survivor poll


def poll_survivors(cluster: SmallCluster, *answers: tuple[str, m.SurvivorStatus]) -> None:
    """Make Bert, one of three voters without contact, poll the survivors."""
    cluster.add("bert")
    tick_until_sent(cluster, "bert", m.SurvivorProbe)
    for name, answer in answers:
        cluster.receive("bert", name, answer, term=1)
    for _ in range(4):
        cluster.now += 0.05
        cluster.tick("bert")


def has_taken_over(cluster: SmallCluster, name: str = "bert") -> bool:
    return cluster[name].status.depth == 2


def test_a_node_without_any_answer_takes_over_alone(cluster: SmallCluster) -> None:
    poll_survivors(cluster)
    for _ in range(4):
        cluster.now += 0.05
        cluster.tick("bert")
    assert has_taken_over(cluster)
    assert cluster["bert"].status.incomplete  # one of three may lack what was acknowledged
    assert cluster["bert"].status.provisional
    assert cluster["bert"].status.forked_by_voter


@pytest.mark.parametrize(
    "answer",
    [
        survivor_status(voter=False, sees_leader=True),
        survivor_status(voter=False, joining=True),
        survivor_status(voter=False, sees_other=True),
        survivor_status(),  # two of three voters can elect a leader
    ],
)
def test_an_answer_can_prevent_a_takeover(cluster: SmallCluster, answer: m.SurvivorStatus) -> None:
    poll_survivors(cluster, ("carl", answer))
    assert cluster.sent_by("bert", m.TakeoverRequest) == []
    assert not has_taken_over(cluster)


def test_reports_of_another_generation_prevent_a_takeover_only_for_a_while(
    cluster: SmallCluster,
) -> None:
    poll_survivors(cluster, ("zoe", survivor_status((0, 0, 0), voter=False, sees_other=True)))
    assert not has_taken_over(cluster)
    while cluster["bert"].leader_silence_s(cluster.now) < OTHER_GENERATION_REPORT_S + 6:
        tick_until_sent(cluster, "bert", m.SurvivorProbe)
        cluster.receive(
            "bert", "zoe", survivor_status((0, 0, 0), voter=False, sees_other=True), term=1
        )
        for _ in range(4):
            cluster.now += 0.05
            cluster.tick("bert")
        if cluster.sent_by("bert", m.TakeoverRequest):
            break
    assert cluster.sent_by("bert", m.TakeoverRequest)
    assert cluster["bert"].leader_silence_s(cluster.now) >= OTHER_GENERATION_REPORT_S


def test_a_takeover_happens_when_a_quorum_never_elects_a_leader(
    cluster: SmallCluster,
) -> None:
    cluster.add("bert")
    silence_s = 0.0
    while not cluster.sent_by("bert", m.TakeoverRequest):
        tick_until_sent(cluster, "bert", m.SurvivorProbe)
        # a quorum that never elects anybody
        cluster.receive("bert", "carl", survivor_status((0, 0, 0)), term=1)
        for _ in range(4):
            cluster.now += 0.05
            cluster.tick("bert")
        silence_s = cluster["bert"].leader_silence_s(cluster.now)
        assert silence_s < 2 * ELECTION_GIVE_UP_S
    assert silence_s >= ELECTION_GIVE_UP_S


@pytest.mark.parametrize(
    ("answer", "best"),
    [
        (survivor_status((0, 2, 1), voter=False), "zoe"),  # the best log first
        (survivor_status((0, 1, 1), voter=False, weight=3), "bert"),  # then voters
        (survivor_status((0, 0, 0), voter=False), "bert"),
    ],
)
def test_the_best_survivor_takes_over(
    cluster: SmallCluster, answer: m.SurvivorStatus, best: str
) -> None:
    poll_survivors(cluster, ("zoe", answer))
    nudged = bool(cluster.sent_by("bert", m.TakeoverNudge))
    assert nudged == (best == "zoe")
    assert bool(cluster.sent_by("bert", m.TakeoverRequest)) == (best == "bert")


def test_a_node_with_several_member_ids_is_counted_once(cluster: SmallCluster) -> None:
    cluster.add("bert", voters="anna bert carl dora emil")
    tick_until_sent(cluster, "bert", m.SurvivorProbe)
    for number in (1, 2, 3):
        cluster.receive(
            "bert", "carl", survivor_status((0, 0, 0), voter=False), term=1, number=number
        )
    poll = cluster["bert"]._takeover._poll
    assert poll is not None
    assert list(poll.answers) == [mid("carl", 3)]


def test_no_takeover_happens_without_grants(cluster: SmallCluster) -> None:
    poll_survivors(
        cluster,
        ("xeno", survivor_status((0, 0, 0), voter=False)),
        ("zoe", survivor_status((0, 0, 0), voter=False)),
    )
    assert len(cluster.sent_by("bert", m.TakeoverRequest)) == 2
    for _ in range(4):
        cluster.now += 0.05
        cluster.tick("bert")
    assert not has_taken_over(cluster)


def test_a_takeover_happens_with_grants_of_a_majority(cluster: SmallCluster) -> None:
    poll_survivors(
        cluster,
        ("xeno", survivor_status((0, 0, 0), voter=False)),
        ("zoe", survivor_status((0, 0, 0), voter=False)),
    )
    cluster.receive("bert", "zoe", m.TakeoverGranted(), term=1)
    for _ in range(4):
        cluster.now += 0.05
        cluster.tick("bert")
    assert has_taken_over(cluster)


def test_one_takeover_is_granted_at_a_time(cluster: SmallCluster) -> None:
    cluster.add("dora")
    cluster.now += 10.0
    assert cluster.receive("dora", "bert", m.TakeoverRequest(), term=1) == [m.TakeoverGranted()]
    assert cluster.receive("dora", "carl", m.TakeoverRequest(), term=1) == []
    assert cluster.receive("dora", "bert", m.TakeoverRequest(), term=1) == [m.TakeoverGranted()]
    cluster.now += 1.6
    assert cluster.receive("dora", "carl", m.TakeoverRequest(), term=1) == [m.TakeoverGranted()]


def test_a_node_with_a_leader_grants_no_takeover(led: SmallCluster) -> None:
    assert led.receive("bert", "carl", m.TakeoverRequest(), term=2) == []
    assert led.receive("anna", "carl", m.TakeoverRequest(), term=2) == []


def test_a_survivor_reports_that_it_has_a_leader(led: SmallCluster) -> None:
    (answer,) = led.receive("bert", "carl", m.SurvivorProbe(), term=2)
    assert isinstance(answer, m.SurvivorStatus)
    assert answer.sees_leader
    led.now += 3.0
    (answer,) = led.receive("bert", "carl", m.SurvivorProbe(), term=2)
    assert isinstance(answer, m.SurvivorStatus)
    assert not answer.sees_leader


@pytest.mark.parametrize("reason", ["leaving", "joining"])
def test_a_leaving_or_joining_node_does_not_take_over(cluster: SmallCluster, reason: str) -> None:
    cluster.add("bert")
    if reason == "leaving":
        cluster.do("bert", e.LeaveRequested())
    else:
        cluster["bert"]._state.joining = True
        cluster["bert"]._join_client._last_request = cluster[
            "bert"
        ]._join_client._join_progress_at = 1e9
        cluster["bert"]._join_client._target_leader = mid("zoe")
    for _ in range(200):
        cluster.now += 0.1
        cluster.tick("bert")
    assert not has_taken_over(cluster)
    assert cluster.sent_by("bert", m.SurvivorProbe) == []


def test_no_takeover_starts_right_after_sleep(cluster: SmallCluster) -> None:
    cluster.add("bert", voters="anna bert")
    cluster.now += 3600.0
    cluster.tick("bert")
    for _ in range(4):
        cluster.now += 0.2
        cluster.tick("bert")
    assert cluster.sent_by("bert", m.SurvivorProbe) == []


def test_a_non_member_never_takes_over(cluster: SmallCluster) -> None:
    cluster.add_non_member("dora", listen_s=1000.0)
    for _ in range(100):
        cluster.now += 0.4
        cluster.tick("dora")
    assert cluster.sent_by("dora", m.SurvivorProbe) == []


def test_a_poll_ends_when_a_leader_is_heard(cluster: SmallCluster) -> None:
    cluster.add("bert")
    tick_until_sent(cluster, "bert", m.SurvivorProbe)
    cluster.receive("bert", "anna", m.AppendEntries(1, GID, 1, (), 1, 1, 3), term=1)
    for _ in range(10):
        cluster.now += 0.05
        cluster.tick("bert")
    assert not has_taken_over(cluster)


def test_a_poll_ends_with_an_election(cluster: SmallCluster) -> None:
    cluster.add("bert")
    tick_until_sent(cluster, "bert", m.SurvivorProbe)
    cluster.receive("bert", "carl", m.VoteResponse(2, pre_vote=True, granted=True), term=1)
    cluster.receive("bert", "carl", m.VoteResponse(2, pre_vote=False, granted=True), term=2)
    assert cluster.role("bert") is e.MemberRole.LEADER
    rejection = m.AppendResponse(ok=False, match=0, next_hint=0, heartbeat_round=0)
    cluster.receive("bert", "carl", rejection, term=3)  # it no longer leads; carl may lead soon
    for _ in range(10):
        cluster.now += 0.05
        cluster.tick("bert")
    assert cluster.role("bert") is e.MemberRole.VOTER
    assert not has_taken_over(cluster)


# --- the new generation


def test_a_takeover_keeps_the_log_with_its_uncommitted_entries(cluster: SmallCluster) -> None:
    cluster.add("bert", voters="anna bert", terms="1 1 1")
    cluster.wait(3.0)
    assert cluster.leader() == "bert"
    assert cluster.terms("bert")[:3] == (1, 1, 1)
    kinds = [x.kind for x in cluster.applied["bert"]]
    assert kinds == [EntryKind.WORK, EntryKind.WORK, EntryKind.GENESIS, EntryKind.NOOP]


def test_a_takeover_is_one_write(cluster: SmallCluster) -> None:
    cluster.add("bert", voters="anna bert")
    cluster.slow_disk("bert")
    for _ in range(60):
        cluster.now += 0.05
        cluster.tick("bert")
    (write,) = [x for _, x in cluster.effects if isinstance(x, e.Persist) and x.entries]
    assert write.hard_state is not None
    assert write.hard_state.member_id != mid("bert")
    assert [x.kind for x in write.entries] == [EntryKind.GENESIS, EntryKind.NOOP]
    assert not cluster["bert"].status.accepts_proposals
    assert cluster.sent_by("bert", m.Beacon) == []  # no beacon before it is durable
    cluster.sync("bert")
    cluster.now += 0.4
    cluster.tick("bert")
    assert cluster["bert"].status.accepts_proposals
    assert cluster.sent_by("bert", m.Beacon)


def test_a_crash_before_a_takeover_is_durable_undoes_it(cluster: SmallCluster) -> None:
    cluster.add("bert", voters="anna bert")
    cluster.slow_disk("bert")
    for _ in range(60):
        cluster.now += 0.05
        cluster.tick("bert")
    cluster.crash("bert")
    cluster.restart("bert")
    assert cluster["bert"].status.depth == 1
    assert cluster["bert"]._state.member_id == mid("bert")


def test_with_half_of_an_even_set_the_takeover_is_complete(cluster: SmallCluster) -> None:
    pair(cluster)
    cluster.crash("anna")
    cluster.wait(2.5)
    s = cluster["bert"].status
    assert not s.incomplete
    assert not s.provisional


def test_an_incomplete_takeover_lists_missing_voters_until_they_are_back(
    cluster: SmallCluster,
) -> None:
    for name in ("anna", "bert", "carl"):
        cluster.add(name)
    cluster.elect("anna")
    cluster.propose("anna", "work")
    cluster.wait(0.3)
    cluster.crash("anna")
    cluster.crash("bert")
    cluster.wait(8.0)
    assert cluster.leader() == "carl"
    assert names(cluster["carl"].status.missing_voters) == {"anna", "bert"}
    cluster.restart("anna")
    cluster.wait(10.0)
    cluster.restart("bert")
    cluster.wait(10.0)
    leader = cluster.leader()
    assert cluster[leader].status.missing_voters == ()
    assert not cluster[leader].status.provisional
    assert len({core.status.generation_id for core in cluster.cores.values()}) == 1


def test_a_takeover_by_most_members_has_a_majority(cluster: SmallCluster) -> None:
    all_names = "anna bert carl dora emil"
    for name in all_names.split():
        cluster.add(name, voters="anna bert")
    cluster.elect("anna")
    cluster.wait(0.4)
    cluster.crash("anna")
    cluster.crash("bert")
    cluster.wait(12.0)
    leader = cluster.leader()
    assert cluster[leader]._state.hard_state.lineage[-1].has_majority
    assert {core.status.generation_id for core in cluster.cores.values()} == {
        cluster[leader].status.generation_id
    }


def test_one_of_many_survivors_takes_over(cluster: SmallCluster) -> None:
    all_names = "anna bert carl dora emil"
    for name in all_names.split():
        cluster.add(name, voters="anna")
    cluster.elect("anna")
    cluster.wait(0.3)
    cluster.crash("anna")
    cluster.wait(15.0)
    assert cluster.leader()
    assert len({core.status.generation_id for core in cluster.cores.values()}) == 1
    assert {core.status.depth for core in cluster.cores.values()} == {2}


# --- founding


def test_a_node_that_finds_no_other_founds_a_farm(cluster: SmallCluster) -> None:
    cluster.add_non_member("anna", listen_s=1.2)
    cluster.wait(1.1)
    assert cluster.role("anna") is e.MemberRole.NON_MEMBER
    cluster.wait(0.3)
    assert cluster.leader() == "anna"
    assert cluster["anna"].unused


def test_a_node_that_may_not_found_a_farm_waits(cluster: SmallCluster) -> None:
    cluster.add_non_member("anna", listen_s=0.0)
    cluster["anna"]._state.may_found_farm = False
    cluster.wait(30.0)
    assert cluster.role("anna") is e.MemberRole.NON_MEMBER


def test_two_new_nodes_become_one_farm(cluster: SmallCluster) -> None:
    cluster.add_non_member("anna")
    cluster.add_non_member("bert")
    cluster.wait(5.0)
    assert cluster.leader()
    assert len({core.status.generation_id for core in cluster.cores.values()}) == 1
    assert len(cluster[cluster.leader()].status.voters) == 2


def test_many_new_nodes_do_not_outvote_one_with_data(
    cluster: SmallCluster,
) -> None:
    for name in ("bert", "carl", "dora", "emil"):
        cluster.add_non_member(name, listen_s=0.1)
    cluster.wait(6.0)
    cluster.add("anna", voters="anna", terms="1 1")
    cluster.wait(10.0)
    assert {core.status.generation_id for core in cluster.cores.values()} == {GID}
    assert cluster.leader() == "anna"


def test_a_new_node_joins_the_farm_that_it_finds(cluster: SmallCluster) -> None:
    cluster.add("anna", voters="anna")
    cluster.wait(0.5)
    cluster.add_non_member("dora", listen_s=1.5)
    cluster.wait(1.0)
    assert cluster["dora"].status.generation_id == GID
    assert cluster["dora"].status.leader == node("anna")


def test_a_takeover_alone_after_a_restart_has_no_majority(cluster: SmallCluster) -> None:
    cluster.add("bert")  # one of three voters; it does not know how many members there were
    cluster.wait(8.0)
    assert cluster.leader() == "bert"
    assert not cluster["bert"]._state.hard_state.lineage[-1].has_majority

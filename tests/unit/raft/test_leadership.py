"""A leader's answers to reads and proposals."""

from flamenco_p2p.raft import effects as e
from flamenco_p2p.raft import messages as m
from flamenco_p2p.raft.leadership import MAX_UNCOMMITTED_BYTES
from flamenco_p2p.raft.types import EntryKind
from tests.unit.raft.shorthand import accepted
from tests.unit.raft.small_cluster import SmallCluster

# --- reads


def read_results(cluster: SmallCluster) -> list[tuple[int, int]]:
    """Return the answered reads: ticket and index."""
    return [(x.ticket, x.index) for _, x in cluster.effects if isinstance(x, e.ReadIndexResult)]


def test_a_read_waits_for_a_heartbeat_round_that_began_after_it(
    led: SmallCluster,
) -> None:
    led.tick("anna")
    before = led["anna"]._replication.heartbeat_round
    led.do("anna", e.ReadIndex(1))
    led.receive("anna", "bert", accepted(3, before), term=2)  # an answer to an older round
    assert read_results(led) == []
    led.settle()
    assert read_results(led) == [(1, 3)]


def test_a_read_gets_the_commit_index_of_its_request(led: SmallCluster) -> None:
    led.do("anna", e.ReadIndex(1))
    delayed = led.lose("anna")
    led.propose("anna", "later")
    led.settle()
    led.messages += delayed
    led.settle()
    assert read_results(led) == [(1, 3)]


def test_a_leader_without_a_quorum_answers_no_read(led: SmallCluster) -> None:
    led.cut("anna")
    led.do("anna", e.ReadIndex(1))
    led.wait(1.0)
    assert read_results(led) == []
    led.wait(1.5)
    assert read_results(led) == [(1, 0)]  # she has stepped down


def test_a_new_leader_answers_no_read_before_its_first_entry_is_committed(
    trio: SmallCluster,
) -> None:
    trio.cut("anna bert")
    trio.time_out("anna")
    trio.deliver("anna", "bert")
    trio.deliver("bert", "anna")
    assert trio.role("anna") is e.MemberRole.LEADER
    trio.do("anna", e.ReadIndex(1))
    assert read_results(trio) == [(1, 0)]


def test_a_follower_answers_no_read(led: SmallCluster) -> None:
    led.do("bert", e.ReadIndex(1))
    assert read_results(led) == [(1, 0)]


def test_a_single_node_answers_reads_at_once(cluster: SmallCluster) -> None:
    cluster.add("anna", voters="anna")
    cluster.wait(0.5)
    cluster.do("anna", e.ReadIndex(1))
    assert read_results(cluster) == [(1, cluster["anna"].commit_index)]


def test_an_answer_of_an_earlier_member_id_confirms_no_read(led: SmallCluster) -> None:
    led.do("anna", e.ReadIndex(1))
    led.lose("anna")
    led.receive("anna", "bert", accepted(3, 99), term=2, number=7)
    assert read_results(led) == []


# --- proposals


def test_a_follower_refuses_proposals(led: SmallCluster) -> None:
    assert led.propose("bert", "no") == 0


def test_a_sealed_generation_takes_no_proposals(led: SmallCluster) -> None:
    led["anna"]._state.append_as_leader(EntryKind.SEAL)
    assert led.propose("anna", "no") == 0
    assert not led["anna"].status.accepts_proposals


def test_an_entry_keeps_the_term_it_was_made_in(led: SmallCluster) -> None:
    led.cut("anna")
    index = led.propose("anna", "kept")
    led.wait(2.5)
    assert led.role("anna") is e.MemberRole.VOTER
    led.receive("anna", "bert", m.VoteResponse(9, pre_vote=False, granted=False), term=9)
    assert led.terms("anna")[index - 1] == 2


def test_a_lost_proposal_is_never_applied(led: SmallCluster) -> None:
    led.cut("anna")
    led.propose("anna", "lost")
    led.wait(3.0)
    led.propose(led.leader(), "kept")
    led.heal()
    led.wait(1.0)
    for name in ("anna", "bert", "carl"):
        texts = [x.payload for x in led.applied[name] if x.kind is EntryKind.WORK]
        assert texts == [b"first", b"kept"]


def test_proposals_are_refused_when_too_much_is_uncommitted(led: SmallCluster) -> None:
    led.cut("anna")
    big = "x" * (MAX_UNCOMMITTED_BYTES // 3)
    indices = [led.propose("anna", big) for _ in range(5)]
    assert all(indices[:2])
    assert indices[-1] == 0

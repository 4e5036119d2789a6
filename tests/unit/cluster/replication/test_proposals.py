"""Batching of proposals, and their answers."""

import asyncio

import pytest

from flamenco_p2p import clock
from flamenco_p2p.cluster.persistence.writer import disk_full
from flamenco_p2p.cluster.replication import pending as proposals_module
from flamenco_p2p.cluster.replication.pending import Proposals
from flamenco_p2p.common.errors import (
    InternalError,
    NotManager,
    TemporarilyUnavailable,
    TooLarge,
    Unknown,
)
from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.decisions import Applied
from flamenco_p2p.farm.ids import NodeId, RequestId
from flamenco_p2p.raft.effects import Propose, Proposed
from flamenco_p2p.raft.messages import MAX_MESSAGE_BYTES
from flamenco_p2p.raft.types import Entry, EntryKind, GenerationId
from flamenco_p2p.store.farm_state import DecisionResult
from flamenco_p2p.wire.cluster.decisions import decode_batch
from tests.unit.cluster.replicas import begin_job, job_id

HERE = NodeId(b"node-of-the-test")
GENERATION_ID, OTHER_GENERATION_ID = (
    GenerationId(b"this generation."),
    GenerationId(b"that generation."),
)


class ProposalQueue:
    """A queue of proposals whose answers tests can check."""

    def __init__(self) -> None:
        self.proposals = Proposals(
            HERE, clock.HybridClock(), append=lambda _: None, can_propose=lambda: True
        )

    def add(
        self, decision: d.AnyDecision, request: RequestId | None = None
    ) -> proposals_module.Answer:
        """Queue a decision and return its answer."""
        answer: proposals_module.Answer = asyncio.get_running_loop().create_future()
        self.proposals.enqueue(decision, request, answer)
        return answer

    def enqueue(self, decision: d.AnyDecision, request: RequestId | None = None) -> None:
        """Queue a decision and ignore its answer."""
        answer = self.add(decision, request)
        answer.add_done_callback(lambda done: done.cancelled() or done.exception())

    def next(self) -> Propose:
        """Return the next batch; there must be one."""
        proposal = self.proposals.next_entry()
        assert proposal is not None
        return proposal

    def append_next(self, index: int, term: int = 1) -> Propose:
        """Append the next batch to the log."""
        proposal = self.next()
        assert self.proposals.on_proposed(Proposed(proposal.ticket, GENERATION_ID, term, index))
        return proposal

    def apply(
        self,
        index: int,
        *outcomes: DecisionResult,
        generation_id: GenerationId = GENERATION_ID,
        term: int = 1,
    ) -> None:
        """Report an entry as applied."""
        self.proposals.on_applied(
            [Entry(index, generation_id, term, EntryKind.WORK)], {index: [*outcomes]}
        )


@pytest.fixture
async def queue() -> ProposalQueue:
    """An empty queue."""
    return ProposalQueue()


def decisions_in(proposal: Propose) -> list[d.AnyDecision]:
    """Return the decisions of a batch."""
    node, batch = decode_batch(proposal.payload)
    assert node == HERE
    return [envelope.decision for envelope in batch]


async def test_waiting_decisions_share_one_entry_in_order(queue: ProposalQueue) -> None:
    many = [begin_job(number) for number in range(5)]
    for decision in many:
        queue.enqueue(decision, RequestId(b"request-number-1"))
    proposal = queue.next()
    assert decisions_in(proposal) == many
    _, batch = decode_batch(proposal.payload)
    stamps = [envelope.hlc for envelope in batch]
    assert stamps == sorted({*stamps})
    assert {envelope.request for envelope in batch} == {b"request-number-1"}
    assert queue.proposals.next_entry() is None


async def test_the_size_of_entries_is_limited(queue: ProposalQueue) -> None:
    for number in range(40):
        queue.enqueue(begin_job(number, "x" * 20_000))
    large = queue.add(begin_job(40, "x" * (proposals_module.MAX_DECISION_BYTES - 1000)))
    too_large = queue.add(begin_job(41, "x" * proposals_module.MAX_DECISION_BYTES))
    sizes = []
    while (proposal := queue.proposals.next_entry()) is not None:
        sizes.append(len(proposal.payload))
    assert sizes[-1] > proposals_module.MAX_ENTRY_BYTES
    assert all(size < proposals_module.MAX_ENTRY_BYTES + 100 for size in sizes[:-1])
    assert max(sizes) < MAX_MESSAGE_BYTES - 10_000
    assert not large.done()
    assert isinstance(too_large.exception(), TooLarge)


async def test_the_number_of_decisions_in_an_entry_is_limited(queue: ProposalQueue) -> None:
    for number in range(proposals_module.MAX_IN_ENTRY + 1):
        queue.enqueue(begin_job(number))
    assert len(decisions_in(queue.next())) == proposals_module.MAX_IN_ENTRY
    assert len(decisions_in(queue.next())) == 1


async def test_cancelled_proposals_are_dropped(queue: ProposalQueue) -> None:
    cancelled, waiting = queue.add(begin_job(1)), queue.add(begin_job(2))
    cancelled.cancel()
    assert decisions_in(queue.next()) == [begin_job(2)]
    assert not waiting.done()


async def test_a_decision_that_cannot_be_encoded_does_not_affect_others(
    queue: ProposalQueue,
) -> None:
    refused = queue.add(jd.SetPriority(job=job_id(1), priority=1 << 80))
    queue.enqueue(begin_job(1))
    assert decisions_in(queue.next()) == [begin_job(1)]
    assert isinstance(refused.exception(), InternalError)


async def test_entries_with_setup_decisions_only_are_marked_as_setup(queue: ProposalQueue) -> None:
    setup_decision = d.AdmitNode(node=HERE, name="here", public_key=b"")
    queue.enqueue(setup_decision)
    assert queue.next().kind is EntryKind.SETUP
    queue.enqueue(setup_decision)
    queue.enqueue(begin_job(1))
    assert queue.next().kind is EntryKind.WORK


async def test_applying_an_entry_answers_its_proposals(queue: ProposalQueue) -> None:
    accepted, refused = queue.add(begin_job(1)), queue.add(begin_job(2))
    queue.append_next(7)
    later = queue.add(begin_job(3))
    queue.append_next(8)
    queue.apply(7, DecisionResult(7), DecisionResult(7, refusal=Unknown("No such job.")))
    assert accepted.result() == Applied(7)
    assert isinstance(refused.exception(), Unknown)
    assert not later.done()


async def test_a_proposal_fails_if_another_entry_has_its_index(queue: ProposalQueue) -> None:
    for generation_id, term in ((OTHER_GENERATION_ID, 1), (GENERATION_ID, 2)):
        answer = queue.add(begin_job(1))
        queue.append_next(7)
        queue.apply(7, generation_id=generation_id, term=term)
        assert isinstance(answer.exception(), NotManager)


async def test_a_rejected_batch_is_proposed_again_first(queue: ProposalQueue) -> None:
    queue.enqueue(begin_job(1))
    queue.enqueue(begin_job(2))
    refused = queue.next()
    queue.enqueue(begin_job(3))
    assert not queue.proposals.on_proposed(Proposed(refused.ticket, GENERATION_ID, 1, 0))
    assert decisions_in(queue.next()) == [begin_job(1), begin_job(2), begin_job(3)]


async def test_delayed_answers_are_sent_when_the_delay_ends(queue: ProposalQueue) -> None:
    queue.proposals.delay_answers(enabled=True)
    first, second = queue.add(begin_job(1)), queue.add(begin_job(2))
    queue.append_next(7)
    queue.apply(7, DecisionResult(7), DecisionResult(7))
    queue.proposals.delay_answers(enabled=True)  # no change
    assert not first.done()
    queue.proposals.delay_answers(enabled=False)
    assert (first.result(), second.result()) == (Applied(7), Applied(7))
    last = queue.add(begin_job(3))
    queue.append_next(8)
    queue.apply(8, DecisionResult(8))
    assert last.done()


async def test_a_leader_that_steps_down_fails_all_proposals(queue: ProposalQueue) -> None:
    queue.proposals.delay_answers(enabled=True)
    held = queue.add(begin_job(1))
    queue.append_next(7)
    queue.apply(7, DecisionResult(7))
    placed = queue.add(begin_job(2))
    queue.append_next(8)
    queued = queue.add(begin_job(3))
    queue.proposals.fail_all()
    assert [type(answer.exception()) for answer in (held, placed, queued)] == [NotManager] * 3
    assert queue.proposals.next_entry() is None
    queue.proposals.delay_answers(enabled=False)
    queue.apply(8, DecisionResult(8))  # committed after all; its proposer has gone


async def test_a_full_disk_has_its_own_message(queue: ProposalQueue) -> None:
    answer = queue.add(begin_job(1))
    queue.proposals.fail_all(disk_full)
    with pytest.raises(TemporarilyUnavailable, match="is full"):
        await answer


async def test_the_length_of_the_queue_is_limited(
    queue: ProposalQueue, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(proposals_module, "MAX_QUEUED", 2)
    queue.enqueue(begin_job(1))
    queue.enqueue(begin_job(2))
    with pytest.raises(TemporarilyUnavailable, match="more changes at present"):
        queue.enqueue(begin_job(3))


async def test_a_rejected_batch_is_not_retried_without_a_trigger(
    queue: ProposalQueue,
) -> None:
    def refuse(proposal: Propose) -> None:
        proposed.append(proposal)
        proposals.on_proposed(Proposed(proposal.ticket, GENERATION_ID, 1, 0))

    proposed: list[Propose] = []
    proposals = Proposals(HERE, clock.HybridClock(), append=refuse, can_propose=lambda: True)
    async with asyncio.TaskGroup() as group:
        proposing_task = group.create_task(proposals.propose(begin_job(1), None))
        for count in (1, 2):
            proposals.schedule_sending()
            for _ in range(5):
                await asyncio.sleep(0)
            assert len(proposed) == count
        proposing_task.cancel()

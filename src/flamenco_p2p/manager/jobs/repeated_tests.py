"""Lets a job that waits for approval render test frames again.

They are requeued together with their pause, whose activity `TEST_REPEATED` makes it pause the job
once more. Then the job is resumed.
"""

from __future__ import annotations

from flamenco_p2p.farm.activity import TEST_REPEATED
from flamenco_p2p.farm.ids import JobId, RequestId
from flamenco_p2p.farm.job_decisions import SetDesiredState
from flamenco_p2p.farm.journal import CURRENT_REQUESTER
from flamenco_p2p.farm.proposer import Proposer
from flamenco_p2p.farm.statuses import DesiredState
from flamenco_p2p.manager.request_ids import derive_request_id


async def resume_for_test(proposer: Proposer, job: JobId, request: RequestId) -> None:
    """Resume a job whose test frames and pause were requeued."""
    decision = SetDesiredState(
        job=job, desired=DesiredState.ACTIVE, activity=TEST_REPEATED, by_itself=True
    )
    token = CURRENT_REQUESTER.set(None)  # in the journal, a person's resuming reads as approval
    try:
        await proposer.propose(decision, request=derive_request_id(request, b"test"))
    finally:
        CURRENT_REQUESTER.reset(token)

"""Handlers for the complete view of a job or a set, as page, terminal and add-on show it.

The node that gets the request answers it, since only the node with the output folder knows why it
cannot deliver. That node asks the manager why a job waits.
"""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from typing import Final

from aiohttp import web
from msgspec.structs import replace

from flamenco_p2p import routes
from flamenco_p2p.api.files.transfer_status import fetch_job_files
from flamenco_p2p.api.jobs.reports import explain_waiting_job
from flamenco_p2p.api.request_context import Farm
from flamenco_p2p.common.errors import FarmError, Unknown
from flamenco_p2p.farm.ids import JobId, format_id, parse_id
from flamenco_p2p.farm.job_reports import Reason
from flamenco_p2p.farm.job_views import JobView
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.rules.jobs.job_views import JobFacts
from flamenco_p2p.rules.jobs.set_views import leading, set_view
from flamenco_p2p.rules.jobs.status import ENDED_STATUSES, SCHEDULABLE
from flamenco_p2p.wire.job_reports import JobDetails, read_waiting_reasons

MANAGER_TIMEOUT_S: Final = 3.0
MAX_READ_JOBS: Final = 100  # The view of a set reads the details of at most this many jobs.
MAX_SET_NOTICES: Final = 20


async def fetch_job_details(request: web.Request, farm: Farm, job_id: JobId) -> JobDetails:
    explain = partial(_explained, request, farm) if request.query.get("notices") == "all" else None
    return await farm.manager.job_reports.details(job_id, explain)


async def fetch_set_view(request: web.Request, farm: Farm, set_id: str) -> JobView:
    reports, id_ = farm.manager.job_reports, format_id(parse_id(set_id) or bytes(16))
    arrived = (await reports.lists.sets([id_])).get(id_, [])
    members = [*farm.manager.live_state.facts(one for one in arrived if not one.is_deleted)]
    if not members:
        raise Unknown("There is no such set.", remedy="Look at the list of jobs.")
    lead = members.index(leading(members))
    notable = [
        at
        for at, one in enumerate(members)
        if one.job.tally.done or one.summary.warnings or one.summary.failure
    ]
    # The newest jobs are preferred, as their result files may not have been delivered yet.
    for at in {lead, *notable[-MAX_READ_JOBS:]}:
        facts = await reports.with_results(members[at])
        members[at] = await _explained(request, farm, facts, with_reasons=at == lead)
    return set_view(members, arrived, MAX_SET_NOTICES)


async def _explained(
    request: web.Request, farm: Farm, facts: JobFacts, *, with_reasons: bool = True
) -> JobFacts:
    job, state = facts.job, farm.manager.live_state
    if job.tally.failed or job.status is JobStatus.FAILED or facts.is_failing:
        facts = replace(facts, errors=(await farm.manager.repairs.errors(job.id))[1])
    if with_reasons and job.status not in ENDED_STATUSES:
        queued = (one.priority for one in state.jobs.values() if one.status in SCHEDULABLE)
        top, awake = max(queued, default=0), state.awake_workers()
        facts = replace(facts, reasons=await _reasons(farm, job.id), top_priority=top, awake=awake)
    return await _with_delivery(request, farm, facts)


async def _with_delivery(request: web.Request, farm: Farm, facts: JobFacts) -> JobFacts:
    """Add to a job's facts how many results are undelivered, and what this node knows about why."""
    job = facts.job
    files = await fetch_job_files(request, farm, job.id)
    delivery = files.delivery_notice(format_id(job.id), is_done=job.status is JobStatus.COMPLETED)
    is_here = files.home and files.home.id == format_id(farm.node_id)
    if delivery and is_here and (causes := [*farm.transfers.problems_of(job.id)]):
        delivery = delivery.with_values(cause=causes[0])
    late = facts.transfers.results if files.undelivered else None
    if late and not (late.receiver == farm.node_id and farm.transfers.problem_of(job.id)):
        delivery = None  # The notice about late results already says the same.
    transfers = replace(facts.transfers, results=late)
    return replace(facts, delivery=delivery, undelivered=files.undelivered, transfers=transfers)


async def _reasons(farm: Farm, job: JobId) -> Sequence[Reason]:
    if (manager := farm.cluster.manager()) is not None and not manager.here:
        # If the manager does not answer, this node explains the wait itself, as it knows most
        # reasons.
        with suppress(FarmError, TimeoutError):
            async with asyncio.timeout(MANAGER_TIMEOUT_S):
                url, route = manager.url.rstrip("/"), routes.EXPLAIN_WAITING_JOB
                return read_waiting_reasons(
                    await farm.transfers.peers.call(url, route, format_id(job))
                )
    return read_waiting_reasons(await explain_waiting_job(farm, job))

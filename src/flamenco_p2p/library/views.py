"""Get the views of jobs and sets from a node of any version."""

from collections.abc import Callable
from http import HTTPStatus
from typing import Any, Final

from msgspec import json

from flamenco_p2p import routes
from flamenco_p2p.client.base_client import as_record
from flamenco_p2p.client.errors import suppress_status
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.jobs import plain_views
from flamenco_p2p.farm.job_views import PROBLEMS, JobView, Topic
from flamenco_p2p.library.lookup import ListedSet
from flamenco_p2p.rules.released_sentences import follows_failure
from flamenco_p2p.wire.job_reports import JobDetails
from flamenco_p2p.wire.jobs import Job

ALL_NOTICES: Final = {"notices": "all"}


def view_of(listed: Job | ListedSet) -> JobView:
    """Return the view that the node has sent, or a plain one if it is too old for that."""
    if isinstance(listed, ListedSet):
        return listed.jobs[0].set_view or _plain(plain_views.set_view_of, listed.jobs)
    return listed.view or _plain(plain_views.view_of, listed)


def _plain(rule: Callable[[Any], object], answer: object) -> JobView:
    return as_record(rule(json.decode(json.encode(answer))), JobView)


async def job_details(farm: FarmClient, job: str) -> JobDetails:
    return await farm.call(routes.FETCH_JOB_DETAILS, job, query=ALL_NOTICES)


async def whole_view(farm: FarmClient, listed: Job | ListedSet) -> JobView:
    if isinstance(listed, Job):
        return view_of(await job_details(farm, listed.id))
    with suppress_status(HTTPStatus.NOT_FOUND):  # an older node
        return await farm.call(routes.FETCH_SET_VIEW, listed.id)
    return view_of(listed)


async def why_held_up(farm: FarmClient, job: Job) -> str:
    """Return which job before this one has failed, was canceled or deleted; else ""."""
    if job.view:
        waits = (one for one in (await whole_view(farm, job)).notices if one.topic == Topic.WAITING)
        return next(
            (f"{one.details} {one.remedy}" for one in waits if one.severity in PROBLEMS), ""
        )
    reasons = (await farm.call(routes.EXPLAIN_WAITING_JOB, job.id)).reasons
    held = (one for one in reasons if follows_failure(one.code, one.remedy or ""))
    return next((f"{one.sentence} {one.remedy}" for one in held), "")

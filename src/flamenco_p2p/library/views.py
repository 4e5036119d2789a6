"""Get the views of jobs and sets."""

from typing import Final

from msgspec.structs import replace

from flamenco_p2p import routes
from flamenco_p2p.client.base_client import as_record
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.jobs.progress import progress_text, state_rank, states_text
from flamenco_p2p.farm.job_reports import JobState
from flamenco_p2p.farm.job_views import PROBLEMS, JobView, Topic
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.library.lookup import ListedSet
from flamenco_p2p.wire.job_reports import JobDetails
from flamenco_p2p.wire.jobs import Job

ALL_NOTICES: Final = {"notices": "all"}

_FLAMENCO_STATES: Final = {
    JobStatus.ACTIVE: JobState.RENDERING,
    JobStatus.QUEUED: JobState.WAITING,
    JobStatus.COMPLETED: JobState.DONE,
}


def view_of(listed: Job | ListedSet) -> JobView:
    """Return the view that the node has sent, or else one with only the state and the progress."""
    if isinstance(listed, ListedSet):
        return listed.jobs[0].set_view or _view_of_deleted_set(listed)
    return listed.view or _view_of_flamenco_job(listed)


def _view_of_flamenco_job(job: Job) -> JobView:
    state = _FLAMENCO_STATES.get(job.status, job.status)
    view = _plain_view(job.status, state, job.steps_completed, job.steps_total, "step")
    return replace(view, needs_attention=job.status is JobStatus.FAILED)


def _view_of_deleted_set(whole: ListedSet) -> JobView:
    views = [view_of(job) for job in whole.jobs]
    lead, states = min(views, key=lambda one: state_rank(one.state)), [one.state for one in views]
    done = states.count(JobState.DONE)
    is_partial = lead.state is JobState.DONE and done < whole.size
    state = JobState.PARTLY_DONE if is_partial else lead.state
    view = _plain_view(lead.status, state, done, whole.size, "job")
    return replace(view, states=states_text(states, whole.size))


def _plain_view(status: JobStatus, state: str, done: int, total: int, noun: str) -> JobView:
    progress = progress_text(done, total, noun, "", state)
    fields = {"status": status, "state": state, "done": done, "total": total, "noun": noun}
    return as_record(fields | {"progress": progress}, JobView)


async def job_details(farm: FarmClient, job: str) -> JobDetails:
    return await farm.call(routes.FETCH_JOB_DETAILS, job, query=ALL_NOTICES)


async def whole_view(farm: FarmClient, listed: Job | ListedSet) -> JobView:
    if isinstance(listed, Job):
        return view_of(await job_details(farm, listed.id))
    if not listed.jobs[0].set_view:
        return _view_of_deleted_set(listed)
    return await farm.call(routes.FETCH_SET_VIEW, listed.id)


async def why_held_up(farm: FarmClient, job: Job) -> str:
    """Return which job before this one has failed, was canceled or deleted; else ""."""
    waits = (one for one in (await whole_view(farm, job)).notices if one.topic == Topic.WAITING)
    return next((f"{one.details} {one.remedy}" for one in waits if one.severity in PROBLEMS), "")

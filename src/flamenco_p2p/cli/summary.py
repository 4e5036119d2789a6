"""Lay out the views of jobs and sets as lines, and describe machines."""

import shlex
from collections.abc import Collection
from contextlib import suppress
from typing import Final

from msgspec import structs

from flamenco_p2p import routes
from flamenco_p2p.client.errors import FarmSaid
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.notices.jobs import COMPILING
from flamenco_p2p.common.text import count_noun
from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.folders import FolderContents
from flamenco_p2p.farm.ids import short_id
from flamenco_p2p.farm.job_reports import JobState
from flamenco_p2p.farm.job_views import Action, ActionKind, JobView, Severity, Topic
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.farm.workers import MachineState
from flamenco_p2p.library.lookup import ListedSet, title
from flamenco_p2p.library.views import job_details, view_of
from flamenco_p2p.rules.jobs.status import ENDED_STATUSES, SCHEDULABLE
from flamenco_p2p.wire.farm_info import ClusterNode
from flamenco_p2p.wire.jobs import Job
from flamenco_p2p.wire.workers import WorkerSummary

_PREFIXES: Final = {Topic.REMARK: "Note: ", Topic.SUBMISSION: "Warning at submission: "}
_COMMANDS: Final = {
    ActionKind.APPROVE: "To render all frames: flamenco-p2p resume {job}",
    ActionKind.REPAIR: "{label}: flamenco-p2p repair {job}",
    ActionKind.CONTINUE: "To start it without that job: flamenco-p2p continue-anyway {job}",
    ActionKind.RETRY: "To try again what is missing: flamenco-p2p requeue {job}",
    ActionKind.REQUEUE: "To continue it, with what failed: flamenco-p2p requeue {job}",
    ActionKind.ACCEPT_SAMPLES: "To accept: flamenco-p2p done-by {job} --samples {value}",
    ActionKind.RENDER_FRAMES: "To render that again: flamenco-p2p frames {job} {value}",
    ActionKind.FETCH_MISSING: "To fetch what is missing: flamenco-p2p revert {job}",
    ActionKind.SWITCH_ON: "To use it for the rest: flamenco-p2p override {job} {value}=true",
}
_STATUSES_OF: Final = {
    JobState.SUBMITTING: (JobStatus.UNDER_CONSTRUCTION,),
    JobState.WAITING: (JobStatus.QUEUED, JobStatus.ACTIVE, JobStatus.REQUEUEING),
    JobState.RENDERING: (JobStatus.QUEUED, JobStatus.ACTIVE),
    JobState.APPROVAL: (JobStatus.PAUSED, JobStatus.PAUSE_REQUESTED),
    JobState.PAUSING: (JobStatus.PAUSE_REQUESTED,),
    JobState.DONE: (JobStatus.COMPLETED,),
    JobState.CANCELING: (JobStatus.CANCEL_REQUESTED,),
}
"""The statuses that jobs in a state can have; all others have the same name."""

_PAUSED: Final = (JobStatus.PAUSED, JobStatus.PAUSE_REQUESTED)
_OUTDATED_BY: Final[dict[str, Collection[JobStatus]]] = {
    Cause.RESUMED: (JobStatus.CANCELED, *_PAUSED),
    Cause.TEST_FRAMES: set(JobStatus) - {*_PAUSED},
    **dict.fromkeys((Cause.PAUSED, Cause.AWAITED_JOB_DELETED), (*SCHEDULABLE, *ENDED_STATUSES)),
    **dict.fromkeys(
        (Cause.FAILED_TASK, Cause.SCENE, Cause.CANCELED, Cause.MARKED_FAILED), SCHEDULABLE
    ),
}


def state_text(job: Job) -> str:
    """Return a job's state; its status if it is from Flamenco's manager."""
    if job.delete_requested_at:
        return "being deleted permanently"
    state = job.view.state if job.view else job.summary.state
    return "deleted" if job.binned_at else str(state or job.status)


def state_phrase(job: Job) -> str:
    """Return a job's state as it follows "is" in a sentence."""
    state = state_text(job)
    if state == JobState.WAITING and job.status == JobStatus.COMPLETED:
        return "waiting for delivery"
    return "waiting for approval" if state == JobState.APPROVAL else state


def activity_text(job: Job) -> str:
    """Return what last happened to a job; "" if its status has moved on from that."""
    outdated = _OUTDATED_BY.get(job.cause or "", ())
    return "" if job.status in (JobStatus.COMPLETED, *outdated) else job.activity


def set_progress_text(whole: ListedSet) -> str:
    """Return `12 jobs: 9 done, 2 failed, 1 rendering`."""
    view = view_of(whole)
    return f"{count_noun(view.total, 'job')}: {view.states}"


def notice_lines(id_: str, view: JobView, *topics: Topic) -> list[str]:
    """Return the notices of a job or set, or those of some topics, each with its commands."""
    lines = []
    for one in view.notices:
        if not topics or one.topic in topics:
            lines.append(f"{_PREFIXES.get(one.topic, '')}{one.details} {one.remedy}".rstrip())
            lines += [command_line(id_, action) for action in one.actions]
    if view.action and (not topics or Topic.FAILURE in topics):
        lines.append(command_line(id_, view.action))
    return [*dict.fromkeys(filter(None, reversed(lines)))][::-1]  # a command follows all causes


async def folder_of(farm: FarmClient, /, job_id: str, **query: int) -> FolderContents:
    """Return what a job's folder has; nothing if the node cannot tell."""
    with suppress(FarmSaid):
        return await farm.call(routes.FETCH_JOB_FOLDER, job_id, query=query)
    return FolderContents()


def folder_lines(folder: FolderContents) -> list[str]:
    """Return the notices of a folder, each with its commands."""
    lines = []
    for one in folder.notices:
        lines.append(f"{one.details} {one.remedy}".rstrip())
        for action in one.actions:
            remake = f"To make it again: flamenco-p2p final-video {short_id(action.jobs[0])}"
            is_video = action.kind == ActionKind.MAKE_FINAL_VIDEO
            lines.append(remake if is_video else command_line(folder.job_id, action))
    return lines


def command_line(id_: str, action: Action) -> str:
    """Return how to carry out an action; "" if remedies name the command, or there is none."""
    job = action.jobs[0] if action.jobs and action.kind != ActionKind.RETRY else id_
    command = _COMMANDS.get(action.kind, "")
    return command.format(job=short_id(job), label=action.label, value=action.value)


def waiting_text(job: Job) -> str:
    """Return why a job does not start; "" if it soon will."""
    view = view_of(job)
    unusual = tuple(one for one in view.notices if one.severity != Severity.DETAIL)
    topics = (Topic.WAITING, Topic.FAILURE) if view.needs_attention else (Topic.WAITING,)
    return " ".join(notice_lines(job.id, structs.replace(view, notices=unusual), *topics))


async def why_waiting(farm: FarmClient, job: str) -> str:
    with suppress(FarmSaid):  # the job is gone
        return waiting_text(await job_details(farm, job))
    return ""


def is_compiling(job: Job) -> bool:
    return any(one.code in COMPILING.values() for one in view_of(job).notices)


def offers_speed_up(job: Job) -> bool:
    return any(one.topic == Topic.SPEED_UP and one.actions for one in view_of(job).notices)


class StateFilter:
    """Which jobs to show: `words` are statuses and states, separated by commas."""

    def __init__(self, words: str) -> None:
        self._words = {word.strip() for word in words.split(",")}
        states = [state for state in _STATUSES_OF if state in self._words]
        known = {status for state in states for status in _STATUSES_OF[state]}
        self.statuses = ",".join(sorted((self._words - {*states}) | known))
        """For the farm's API."""
        self.is_exact = not states

    def fits(self, job: Job) -> bool:
        is_deleted = job.delete_requested_at or job.binned_at
        state = state_text(job) if is_deleted else job.summary.state  # delivered or not
        return bool(self._words & {job.status, state})


def state_of(worker: WorkerSummary) -> str:
    """Return a machine's state; plain lists only have the status of its worker."""
    return str(worker.presence.state if worker.presence else worker.status)


def presence_line(worker: WorkerSummary) -> str:
    """Return why a machine does not render; "" if it could. `trouble_line` explains failures."""
    there = MachineState.RENDERING, MachineState.READY, MachineState.FAILING
    if not worker.presence or state_of(worker) in there:
        return ""
    return f"{worker.name} is {worker.presence.text}."


def trouble_line(worker: WorkerSummary) -> str:
    if not worker.trouble:
        return ""
    return f"{worker.name}: {worker.trouble} To end its probation: {wake_command(worker)}"


def wake_command(worker: WorkerSummary) -> str:
    return shlex.join(("flamenco-p2p", "worker", worker.name, "wake"))


def label(named: Job | ListedSet | WorkerSummary | ClusterNode) -> str:
    return f"{title(named)} ({short_id(named.id)})"

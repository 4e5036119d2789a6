"""Describe jobs and machines in the words that the page and the add-on use, too."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from flamenco_p2p.cli.farm_requests import AnyJson
from flamenco_p2p.cli.output import print_line, short_id
from flamenco_p2p.client.errors import FarmSaid
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.farm.job_reports import JobState
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.farm.workers import MachineState
from flamenco_p2p.rules import shell_words
from flamenco_p2p.rules.jobs import job_summary
from flamenco_p2p.rules.jobs.persistent_data import OVERRIDE
from flamenco_p2p.rules.jobs.repairs import first_sentence
from flamenco_p2p.rules.jobs.status import ENDED_STATUSES

_IN_BLENDER: Final = "Render Properties > Performance > Final Render"
_STATUSES_OF: Final = {
    JobState.SUBMITTING: (JobStatus.UNDER_CONSTRUCTION,),
    JobState.WAITING: (JobStatus.QUEUED, JobStatus.ACTIVE, JobStatus.REQUEUEING),
    JobState.RENDERING: (JobStatus.ACTIVE,),
    JobState.APPROVAL: (JobStatus.PAUSED, JobStatus.PAUSE_REQUESTED),
    JobState.PAUSING: (JobStatus.PAUSE_REQUESTED,),
    JobState.DONE: (JobStatus.COMPLETED,),
    JobState.CANCELING: (JobStatus.CANCEL_REQUESTED,),
}
"""The statuses that jobs in a state can have; all others have the same name."""


def state_text(job: AnyJson) -> str:
    """Return a job's state; its status if the node is too old to know it."""
    return str(job["summary"]["state"] if "summary" in job else job["status"])


def state_phrase(job: AnyJson) -> str:
    """Return a job's state as it follows "is" in a sentence."""
    state = state_text(job)
    return "waiting for approval" if state == JobState.APPROVAL else state


def activity_text(job: AnyJson) -> str:
    """Return what last happened to a job; "" once it is done, as that is over then."""
    return "" if job["status"] == JobStatus.COMPLETED else str(job["activity"])


def progress_text(job: AnyJson) -> str:
    """Return `102 of 120 frames, 2 failed`, or `120 frames` when the job is done."""
    if (summary := job.get("summary")) is None:
        return f"{job['steps_completed']} of {job['steps_total']} steps"
    return job_summary.progress_text(
        summary["done"], summary["total"], summary["noun"], summary.get("failures", ""),
        is_done=summary["state"] == JobState.DONE, is_waiting=summary["state"] == JobState.WAITING,
    )  # fmt: skip


def failure_lines(job: AnyJson, errors: Iterable[AnyJson]) -> Iterator[str]:
    """Yield why a job has failed or waits, and the command that helps."""
    summary = job.get("summary", {})
    repair, was_stopped = summary.get("repair"), "reason" in summary
    failed = [one for one in errors if one.get("failure")]
    if was_stopped and repair is None:
        yield summary["reason"]
        failed = [one for one in failed if _cause(one) not in summary["reason"]]
    elif "failure" in summary and not failed:
        yield summary["failure"]
    for error in failed:
        yield error["failure"]
        if repair is None and "remedy" in error:
            yield f"  {error['remedy']}"
    if repair is not None:
        yield f"{repair['label']}: flamenco-p2p repair {short_id(job['id'])}"
    elif summary.get("can_retry"):
        what = "it" if was_stopped else "only what failed"
        yield f"To try {what} again: flamenco-p2p requeue {short_id(job['id'])}"


def _cause(error: AnyJson) -> str:
    return first_sentence(error.get("text") or error["failure"])


def speed_up_lines(job: AnyJson) -> Iterator[str]:
    """Yield what Persistent Data gains in a job, and how to get that."""
    if (speed_up := (job.get("summary") or {}).get("speed_up")) is None:
        return
    if speed_up["is_used"] or job["status"] in ENDED_STATUSES:
        yield f"{speed_up['sentence']} For later jobs, switch it on in the file: {_IN_BLENDER}."
    else:
        command = f"flamenco-p2p override {short_id(job['id'])} {OVERRIDE}=true"
        yield f"{speed_up['sentence']} To use it for the rest: {command}"


def offers_speed_up(job: AnyJson) -> bool:
    """Return whether Persistent Data would make a job faster, and is not used."""
    speed_up = (job.get("summary") or {}).get("speed_up")
    return speed_up is not None and not speed_up["is_used"]


class StateFilter:
    """Which jobs to show: `words` are statuses and states, separated by commas."""

    def __init__(self, words: str) -> None:
        self._words = {word.strip() for word in words.split(",")}
        states = [state for state in _STATUSES_OF if state in self._words]
        known = {status for state in states for status in _STATUSES_OF[state]}
        self.statuses = ",".join(sorted((self._words - {*states}) | known))
        """For the farm's API."""
        self.is_exact = not states

    def fits(self, job: AnyJson) -> bool:
        """Return whether a job has one of the statuses or states."""
        return bool(self._words & {job["status"], state_text(job)})


# --- Explains why a submitted job does not start, unless the reason is a normal one.

_NORMAL_REASONS: Final = frozenset({"soon", "running", "dependencies", "completed"})


async def why_waiting(farm: FarmClient, job: str) -> str:
    """Return why a job does not start; empty if it soon will, or if the farm cannot say."""
    try:
        text = reasons_text((await farm.why_job(job))["reasons"])
    except FarmSaid:
        return ""  # an older farm, or the job is gone
    return text.replace("resume JOB", f"resume {short_id(job)}")


def reasons_text(reasons: Sequence[AnyJson]) -> str:
    """Return the reasons that are not normal, with their remedies."""
    is_running = any(reason["code"] == "running" for reason in reasons)
    normal = _NORMAL_REASONS | {"limit", "busy"} if is_running else _NORMAL_REASONS
    unusual = [reason for reason in reasons if reason["code"] not in normal]
    return " ".join(map(reason_text, unusual))


def reason_text(reason: AnyJson) -> str:
    """Return a reason with its remedy; a terminal has a command in place of the button."""
    remedy = reason.get("remedy", "").replace("choose Render All", "run `flamenco-p2p resume JOB`")
    return f"{reason['sentence']} {remedy}".rstrip()


# --- Describe workers in words: whether they are there, and whether they keep failing.


def state_of(worker: AnyJson) -> str:
    """Return a machine's state; older nodes only tell the status of its worker."""
    return str(worker["presence"]["state"] if "presence" in worker else worker["status"])


def presence_line(worker: AnyJson) -> str:
    """Return why a machine does not render; empty if it does, or could."""
    if "presence" not in worker or state_of(worker) in (MachineState.RENDERING, MachineState.READY):
        return ""
    return f"{worker['name']} is {worker['presence']['text']}."


def print_if_disconnected(cluster: AnyJson) -> None:
    """Say that this machine has no network, before other lines seem to blame the others."""
    if sentence := cluster.get("disconnected"):
        print_line(sentence)


# --- Say which workers fail what others complete, and how to use them again.


def trouble_line(worker: AnyJson) -> str:
    """Return what people should know about a worker's failures, with the command that helps."""
    if "trouble" not in worker:
        return ""
    return f"{worker['name']}: {worker['trouble']} To use it again: {wake_command(worker)}"


def wake_command(worker: AnyJson) -> str:
    """Return the command that wakes a worker."""
    return shell_words.join(("flamenco-p2p", "worker", worker["name"], "wake"))

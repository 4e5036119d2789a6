"""Define which decisions have an entry in the farm's journal, and describe entries in words.

Decisions that the farm makes by itself have an entry only if people wait for them.
"""

from collections.abc import Mapping
from enum import StrEnum
from typing import Final, NamedTuple

from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.hooks import HOOK_PREFIX, PROVIDER
from flamenco_p2p.farm.journal import Requester
from flamenco_p2p.farm.software import STOPPED
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.rules.frames.overrides import describe_overrides
from flamenco_p2p.rules.queue.waiting import describe_change
from flamenco_p2p.rules.settings.farm_settings import SETTINGS, UPDATE_TO
from flamenco_p2p.rules.settings.validation import shorten

QUOTES: Final = '"'  # Stored settings are JSON, so texts have these quotes around them.
MAX_ENTRIES: Final = 20_000  # Beyond this number, the oldest entries are removed.


class Topic(StrEnum):
    JOBS = "jobs"
    MACHINES = "machines"
    SETTINGS = "settings"


ACTIONS: Final[Mapping[str, tuple[Topic, str]]] = {
    "submitted": (Topic.JOBS, "submitted {name}"),
    "completed": (Topic.JOBS, "finished {name}"),
    "failed": (Topic.JOBS, "could not finish {name}"),
    "active": (Topic.JOBS, "resumed {name}"),
    "paused": (Topic.JOBS, "paused {name}"),
    "canceled": (Topic.JOBS, "canceled {name}"),
    "to-look-at": (Topic.JOBS, "waits for approval of the test frames of {name}"),
    "deadline": (Topic.JOBS, "may miss the deadline of {name}. {detail}"),
    "given-up": (Topic.JOBS, "marked {name} as failed"),
    "dismissed": (Topic.JOBS, "dismissed the failure of {name}"),
    "requeued": (Topic.JOBS, "requeued {name}"),
    "tasks-requeued": (Topic.JOBS, "requeued {detail} of {name}"),
    "extended": (Topic.JOBS, "re-rendered or added frames of {name}"),
    "task-settled": (Topic.JOBS, "marked {detail} in {name}"),
    "elsewhere": (Topic.JOBS, "moved frames of {name} to another machine"),
    "priority": (Topic.JOBS, "set the priority of {name} to {detail}"),
    "edited": (Topic.JOBS, "changed the {detail} of {name}"),
    "job-tag": (Topic.JOBS, "changed the machine tag of {name}"),
    "cpu-allowed": (Topic.JOBS, "let processors render {name}"),
    "overridden": (Topic.JOBS, "set overrides of {name}: {detail}"),
    "conditions": (Topic.JOBS, "set conditions of {name}: {detail}"),
    "unblocked": (Topic.JOBS, "unblocked a machine for {name}"),
    "binned": (Topic.JOBS, "deleted {name}"),
    "restored": (Topic.JOBS, "restored {name}"),
    "deleted": (Topic.JOBS, "deleted {name} permanently"),
    "hook": (Topic.JOBS, "ran a hook for {name}: {detail}"),
    "provider": (Topic.MACHINES, "{detail}"),
    "provider-stopped": (Topic.MACHINES, "{detail}"),
    "worker-status": (Topic.MACHINES, "set {name} to {detail}"),
    "worker-tags": (Topic.MACHINES, "changed the tags of {name}"),
    "sleep": (Topic.MACHINES, "changed the sleep schedule of {name}"),
    "worker-removed": (Topic.MACHINES, "removed {name}"),
    "home": (Topic.MACHINES, "added a trusted network"),
    "farm-accepted": (Topic.MACHINES, "accepted the farm {name}"),
    "locked": (Topic.MACHINES, "locked the farm"),
    "unlocked": (Topic.MACHINES, "unlocked the farm"),
    "admitted": (Topic.MACHINES, "admitted {name}"),
    "used-code": (Topic.MACHINES, "let {name} in with a code"),
    "locked-out": (Topic.MACHINES, "removed the key of {name}"),
    "link-added": (Topic.SETTINGS, "made the link {name} with the role {detail}"),
    "link-revoked": (Topic.SETTINGS, "revoked the link {name}"),
    "tag-saved": (Topic.SETTINGS, "saved the tag {name}"),
    "tag-removed": (Topic.SETTINGS, "deleted the tag {name}"),
    "hook-saved": (Topic.SETTINGS, "saved the hook “{detail}”"),
    "hook-deleted": (Topic.SETTINGS, "deleted the hook “{detail}”"),
    "provider-saved": (Topic.SETTINGS, "saved the provider of machines"),
    "provider-deleted": (Topic.SETTINGS, "deleted the provider of machines"),
    "update-requested": (Topic.SETTINGS, "asked for the update to {detail}"),
    "update-stopped": (Topic.SETTINGS, "stopped the update"),
    "settings": (Topic.SETTINGS, "set {detail}"),
}
JOB_END_ACTIONS: Final = {JobStatus.COMPLETED: "completed", JobStatus.FAILED: "failed"}
NOTIFIED_ACTIONS: Final = frozenset(
    {*JOB_END_ACTIONS.values(), "to-look-at", "deadline", "provider-stopped"}
)
"""People get notifications about these actions."""

_SIMPLE_ACTIONS: Final[Mapping[type, str]] = {
    jd.CompleteJob: "submitted", jd.SetJobTag: "job-tag", jd.FailJob: "given-up",
    jd.RequeueJob: "requeued", jd.ExtendJob: "extended", jd.ClearBlock: "unblocked",
    jd.AddDeviceNeed: "cpu-allowed", jd.DismissFailure: "dismissed",
    d.SetWorkerTags: "worker-tags", d.SetSleepSchedule: "sleep", d.RemoveWorker: "worker-removed",
    d.AddTrustedNetwork: "home",
}  # fmt: skip


class JournalAction(NamedTuple):
    """What the journal records about a decision.

    `name` is the name of what the entry is `about`; it is only set if the farm's tables lack it.
    """

    deed: str
    about: bytes = b""
    detail: str = ""
    name: str = ""


def journal_action(decision: d.AnyDecision, *, by_person: bool) -> JournalAction | None:
    """Return what the journal records about a decision, or None if it records nothing."""
    if isinstance(decision, jd.RequestDeletion):
        # Permanent deletion is recorded even if no person has asked for it: the farm does it by
        # itself some days after a person has deleted the job.
        return JournalAction("deleted", decision.job)
    if isinstance(decision, jd.SetDesiredState) and decision.cause is Cause.TEST_FRAMES:
        return JournalAction("to-look-at", decision.job)
    if isinstance(decision, jd.SetOutlook) and decision.news:
        return JournalAction("deadline", decision.job, decision.news)
    if isinstance(decision, d.SaveHookProgress):
        of_provider = "provider-stopped" if decision.stops_requests else "provider"
        kind = of_provider if decision.hook == PROVIDER else "hook"
        return JournalAction(kind, decision.job, decision.note) if decision.note else None
    if not by_person:
        return None
    if isinstance(decision, jd.EditJob):
        return JournalAction("edited", decision.job, " and ".join(decision.edit.values))
    if (deed := _SIMPLE_ACTIONS.get(type(decision))) is not None:
        return JournalAction(deed, getattr(decision, "job", getattr(decision, "worker", b"")))
    return _job_action(decision) or _farm_action(decision)


def _job_action(decision: d.AnyDecision) -> JournalAction | None:
    match decision:
        case jd.SetDeleted(job=job, deleted=deleted):
            return JournalAction("binned" if deleted else "restored", job)
        case jd.SetDesiredState(job=job, desired=desired):
            return JournalAction(desired.value, job)
        case jd.SetPriority(job=job, priority=priority):
            return JournalAction("priority", job, str(priority))
        case (
            jd.SetOverrides(job=job, overrides=overrides)
            | jd.RestartFrames(job=job, overrides=overrides)
        ):
            return JournalAction("overridden", job, describe_overrides(overrides) or "none")
        case jd.SetConditions(job=job, change=change):
            return JournalAction("conditions", job, describe_change(change))
        case jd.RequeueTasks(job=job, tasks=tasks):
            return JournalAction("tasks-requeued", job, _tasks(len(tasks)))
        case jd.FailTask(job=job):
            return JournalAction("elsewhere", job)
        case jd.SetTaskOutcome(job=job, outcome=outcome):
            return JournalAction("task-settled", job, f"a task {outcome}")
        case jd.CancelTasks(job=job, tasks=tasks):
            return JournalAction("task-settled", job, f"{_tasks(len(tasks))} canceled")
        case _:
            return None


def _farm_action(decision: d.AnyDecision) -> JournalAction | None:
    match decision:
        case d.RequestWorkerStatus(worker=worker, status=status):
            return JournalAction("worker-status", worker, status)
        case d.SaveTag(tag=tag, name=name):
            return JournalAction("tag-saved", tag, name=name)
        case d.RemoveTag(tag=tag):
            return JournalAction("tag-removed", tag)
        case d.ChangeSettings(values=values):
            return _settings_action(values)
        case d.ChangeAccess(deed=deed, name=name, detail=detail) if deed:
            return JournalAction(deed, detail=detail, name=name)
        case d.AcceptFarmMerge(farm=farm, name=name):
            return JournalAction("farm-accepted", farm, name=name)
        case _:
            return None


def _tasks(count: int) -> str:
    return "a task" if count == 1 else f"{count} tasks"


def _settings_action(values: Mapping[str, str | None]) -> JournalAction:
    """Return the entry for changed settings. Hooks and updates are stored as settings, too."""
    if len(values) == 1:
        [(key, text)] = values.items()
        if key.startswith(HOOK_PREFIX):
            hook, verb = key.removeprefix(HOOK_PREFIX), "deleted" if text is None else "saved"
            if hook == PROVIDER:
                return JournalAction(f"provider-{verb}")
            return JournalAction(f"hook-{verb}", detail=hook)
        if key == UPDATE_TO and (version := (text or "").strip(QUOTES).partition(" ")[0]):
            if version == STOPPED:
                return JournalAction("update-stopped")
            return JournalAction("update-requested", detail=shorten(version))
    changes = (_describe_setting(key, text) for key, text in values.items())
    return JournalAction("settings", detail=", ".join(changes))


def _describe_setting(key: str, text: str | None) -> str:
    """Return a change of a setting in words; secret and unknown settings show no value."""
    if text is None:
        return f"{key} back to what it is without being set"
    known = SETTINGS.get(key)
    if known is None or known.secret:
        return key
    return f"{key} to {shorten(text.strip(QUOTES))}"


def describe_action(deed: str, name: str, detail: str) -> tuple[str, str]:
    """Return the topic and the description of an action."""
    topic, text = ACTIONS.get(deed, ("", "{deed} {name}"))
    return topic, text.format(deed=deed, detail=detail, name=f"“{name}”")


def describe_requester(asker: Requester) -> str:
    name, place = asker.name, asker.place
    if not name:
        return f"somebody at {place}" if place else "the farm"
    return name if not place or name.endswith(f"@{place}") else f"{name} at {place}"


def job_end_id(job: bytes, since: int, action: str) -> bytes:
    """Return the id of the journal entry about a job's end.

    `since` tells when people last asked the job to run, so a requeued job gets another entry. All
    parts of a split farm compute the same id, so only one entry remains after they have merged.
    """
    return job + since.to_bytes(8, "big") + action.encode()

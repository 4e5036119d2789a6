"""Jobs in the API: submissions, changes, and lists of jobs."""

import math
import re
from collections.abc import Iterable, Mapping
from datetime import datetime
from typing import Annotated, Any, Final

import msgspec
from msgspec import UNSET, Meta, Raw, Struct, UnsetType

from flamenco_p2p.common.notices import Notice
from flamenco_p2p.common.text import normalize_name, truncate
from flamenco_p2p.farm import jobs as farm_jobs
from flamenco_p2p.farm.checks import CheckPlan
from flamenco_p2p.farm.completion import OpenedFile
from flamenco_p2p.farm.devices import NO_DEVICE_NEED, DeviceNeed
from flamenco_p2p.farm.ids import JobId, WorkerId, format_id, parse_id
from flamenco_p2p.farm.job_reports import JobEstimate, JobSummary, PriorityOutlook, RepairKind
from flamenco_p2p.farm.job_views import JobView
from flamenco_p2p.farm.jobs import (
    NO_CONDITIONS,
    Conditions,
    ConditionsChange,
    JobDependency,
    Overrides,
    SetMember,
)
from flamenco_p2p.farm.kept import Keep
from flamenco_p2p.farm.raw_passes import MOST_PASS_SOURCES, PassSource
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.wire import json
from flamenco_p2p.wire.blender_versions import BlenderNeed, parse_need, render_need
from flamenco_p2p.wire.files.transferred_files import MAX_AT_ONCE, JobCheckout, render_checkout
from flamenco_p2p.wire.json import BadBody, Timestamp, decode, optional_time, rfc3339

_MAX_DEPENDENCIES: Final = 1000
_MAX_SET_SIZE: Final = 100_000
_LAST_YEAR: Final = 9000

DEFAULT_PRIORITY = 50
MAX_WARNINGS = 20
_PERSON = "user.name"  # in the metadata

AnyPriority = Annotated[int, Meta(ge=-json.LARGEST_INTEGER, le=json.LARGEST_INTEGER)]
Instant = Annotated[datetime, Meta(tz=True)]
Settings = Annotated[Raw, Meta(extra_json_schema={"type": "object"})]


class JobLink(Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A job to wait for. `by_frame`: each frame only waits for the same frame of that job."""

    job_id: str
    by_frame: bool = False


class JobConditions(Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """When and where a job may run. In a change, what is left out stays as it is.

    `after`: the jobs that it waits for. `not_before`: an instant with its time zone; "": none.
    `max_machines`: how many may work on it at a time; 0: all. `limits`: names in the setting
    `limits`. `done_by`: its deadline, written like `not_before`.
    """

    after: Annotated[tuple[JobLink, ...], Meta(max_length=_MAX_DEPENDENCIES)] | UnsetType = UNSET
    not_before: str | UnsetType = UNSET
    max_machines: Annotated[int, Meta(ge=0, le=1_000_000)] | UnsetType = UNSET
    limits: Annotated[tuple[str, ...], Meta(max_length=100)] | UnsetType = UNSET
    done_by: str | UnsetType = UNSET


def parse_conditions_change(body: bytes) -> ConditionsChange:
    return read_conditions(decode(body, JobConditions, "change of conditions"))


def read_conditions(sent: JobConditions) -> ConditionsChange:
    dependencies = {one.job: one for one in map(_dependency, sent.after or ())}
    limits = sent.limits
    return ConditionsChange(
        after=None if sent.after is UNSET else tuple(dependencies.values()),
        not_before_ms=None if sent.not_before is UNSET else _instant_ms(sent.not_before),
        done_by_ms=None if sent.done_by is UNSET else _instant_ms(sent.done_by, "done_by"),
        max_machines=None if sent.max_machines is UNSET else sent.max_machines,
        limits=None if limits is UNSET else tuple(sorted({n.strip().casefold() for n in limits})),
    )


def _dependency(link: JobLink) -> JobDependency:
    if (job := parse_id(link.job_id)) is None:
        raise BadBody(
            f"“{truncate(link.job_id)}” is not the id of a job.", remedy="See the list of jobs."
        )
    return JobDependency(JobId(job), link.by_frame)


def _instant_ms(text: str, name: str = "not_before") -> int:
    if not text:
        return 0
    try:
        instant: datetime = msgspec.convert(text, Instant)
    except msgspec.ValidationError:
        raise BadBody(
            f"“{truncate(text)}” is not an instant with a time zone.",
            remedy=f"Write `{name}` like 2030-12-24T20:00:00+01:00.",
        ) from None
    if instant.year > _LAST_YEAR:
        raise BadBody(
            f"The year {instant.year} is too far away.",
            remedy="Choose an earlier time, or pause the job.",
        )
    return max(0, round(instant.timestamp() * 1000))


def render_conditions(conditions: Conditions) -> JobConditions | UnsetType:
    if conditions == NO_CONDITIONS:
        return UNSET
    links = (JobLink(job_id=format_id(one.job), by_frame=one.by_frame) for one in conditions.after)
    return JobConditions(
        after=tuple(links) or UNSET,
        not_before=rfc3339(conditions.not_before_ms) if conditions.not_before_ms else UNSET,
        done_by=rfc3339(conditions.done_by_ms) if conditions.done_by_ms else UNSET,
        max_machines=conditions.max_machines or UNSET,
        limits=conditions.limits or UNSET,
    )


class JobStorageInfo(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The job's files: its Shaman checkout, or the files that the farm copies to the machines."""

    shaman_checkout_id: str = ""
    files: JobCheckout | UnsetType = UNSET


class SubmittedJob(Struct, frozen=True, kw_only=True):
    """A job to submit. An empty text is the same as none."""

    name: str
    type: str
    submitter_platform: str
    type_etag: str = ""
    priority: AnyPriority | None = DEFAULT_PRIORITY
    settings: Settings | UnsetType = UNSET
    metadata: dict[str, str] = {}
    storage: JobStorageInfo = JobStorageInfo()
    worker_tag: str = ""
    initial_status: JobStatus | UnsetType = UNSET
    submitter: str = ""
    owner: str = ""
    comment: str = ""
    time_zone: str = ""
    blender: BlenderNeed | UnsetType = UNSET
    device: DeviceNeed = NO_DEVICE_NEED
    overrides: Overrides = {}
    warnings: Annotated[tuple[str, ...], Meta(max_length=MAX_WARNINGS)] = ()
    notices: Annotated[tuple[Notice, ...], Meta(max_length=MAX_WARNINGS)] = ()  # the same as codes
    conditions: JobConditions = JobConditions()
    set: SetMember | UnsetType = UNSET
    holds: bool = False
    keep: Keep | UnsetType = UNSET
    finish_again: Annotated[tuple[PassSource, ...], Meta(max_length=MOST_PASS_SOURCES)] = ()
    check_plan: CheckPlan | UnsetType = UNSET
    shared_files: Annotated[tuple[OpenedFile, ...], Meta(max_length=MAX_AT_ONCE)] = ()

    @property
    def wanted_priority(self) -> int:
        return DEFAULT_PRIORITY if self.priority is None else self.priority

    @property
    def settings_text(self) -> bytes:
        """The settings as the client sent them, as JSON object text."""
        return b"{}" if self.settings is UNSET else bytes(self.settings)

    @property
    def blender_need(self) -> farm_jobs.BlenderNeed | None:
        return None if self.blender is UNSET else parse_need(self.blender)


class JobStatusChange(Struct, frozen=True, kw_only=True):
    """A request to change a job's status."""

    status: JobStatus
    reason: str


class JobPriorityChange(Struct, frozen=True, kw_only=True):
    """A request to change a job's priority."""

    priority: Annotated[int, Meta(ge=0, le=100)]


class JobOverrides(Struct, frozen=True, kw_only=True):
    """The overrides with which the rest of a job is rendered, instead of its earlier ones."""

    overrides: Overrides


class AcceptedSamples(Struct, frozen=True, kw_only=True):
    """The samples that a job's `summary.deadline` has offered."""

    samples: Annotated[int, Meta(ge=1, lt=2**24)]


class JobRepair(Struct, frozen=True, kw_only=True):
    """A request to carry out a repair that the job offers."""

    kind: RepairKind


class FramesWanted(Struct, frozen=True, kw_only=True):
    """The frames to re-render or add, such as "12, 40-45"."""

    frames: str


class FinalVideoTask(Struct, frozen=True, kw_only=True):
    """The id of the task that makes a job's final video."""

    task_id: str


class FramesAskedFor(Struct, frozen=True, kw_only=True):
    """The ids of the tasks that were requeued and of those that were added."""

    requeued: list[str]
    added: list[str]


class JobTagChange(Struct, frozen=True, kw_only=True):
    """A request that only workers with a tag render a job. Without `id` and `name`: all workers.

    `id` has precedence over `name`.
    """

    id: str = ""
    name: str = ""


class JobMassDeletionSelection(Struct, frozen=True, kw_only=True):
    """The jobs to delete: those that ended and last changed before an instant.

    `include_active`: also jobs that have not ended.
    """

    last_updated_max: Instant
    include_active: bool = False

    @property
    def last_updated_ms(self) -> int:
        """The instant in milliseconds, rounded up to a whole second as in Flamenco."""
        return math.ceil(self.last_updated_max.timestamp()) * 1000


class JobDeletionInfo(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """What is deleted together with a job.

    `undelivered`: paths of results that are not delivered yet. The job stays until they are.
    """

    shaman_checkout: bool
    undelivered: list[str] = []


class JobBlocklistEntry(Struct, frozen=True, kw_only=True):
    """A worker that gets no more tasks of a type in a job. Requests need no `worker_name`."""

    worker_id: str
    task_type: str
    worker_name: str = ""


class Tally(Struct, frozen=True, kw_only=True):
    """The number of a job's tasks in each state. `ready`: a worker could get them now."""

    # Without defaults, unlike the farm's record: the API promises all of them.
    total: int
    ready: int
    active: int
    done: int
    failed: int
    canceled: int


class Job(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A job. `binned_at`: when it was deleted; it can still be restored, but no list shows it.

    `view`: what to show of it. `set_view`: the same of its set; only in lists.
    """

    id: str
    name: str
    type: str
    priority: int
    submitter_platform: str
    settings: Settings
    metadata: dict[str, str]
    created: Timestamp
    updated: Timestamp
    status: JobStatus
    activity: str
    steps_completed: int
    steps_total: int
    tally: Tally
    summary: JobSummary
    view: JobView | UnsetType = UNSET
    set_view: JobView | UnsetType = UNSET
    storage: JobStorageInfo | UnsetType = UNSET
    worker_tag: str | UnsetType = UNSET
    delete_requested_at: Timestamp | UnsetType = UNSET
    ended: Timestamp | UnsetType = UNSET
    binned_at: Timestamp | UnsetType = UNSET
    blender: BlenderNeed | UnsetType = UNSET
    device: DeviceNeed | UnsetType = UNSET
    overrides: Overrides = {}
    conditions: JobConditions | UnsetType = UNSET
    submitter: str = ""
    owner: str = ""
    comment: str = ""
    note: str = ""
    set: SetMember | UnsetType = UNSET
    cause: str = ""  # of its `activity`, for programs


class JobsQueryResult(Struct, frozen=True, kw_only=True):
    """The jobs of the farm, or a page of those that match a query. `total`: how many match."""

    jobs: list[Job]
    total: int | UnsetType = UNSET


def parse_submitted_job(body: bytes) -> SubmittedJob:
    """Return a submitted job. A job without a name gets the name of its file. Raises `BadBody`.

    Flamenco's add-on sends an empty name if the artist clears the field, and names the artist only
    in the metadata.
    """
    job = decode(body, SubmittedJob, "job")
    settings = decode(job.settings_text, dict[str, Any], "job's settings")
    file = re.split(r"[/\\]", str(settings.get("blendfile", "")))[-1].removesuffix(".blend")
    job = msgspec.structs.replace(
        job,
        name=normalize_name(job.name)
        or normalize_name(file.removesuffix(".flamenco"))
        or normalize_name(job.type),
        type=job.type.strip(),
        submitter=normalize_name(job.submitter) or normalize_name(job.metadata.get(_PERSON, "")),
        owner=normalize_name(job.owner),
        set=job.set and _checked_set(job.set),
    )
    if job.blender is not UNSET:
        parse_need(job.blender)
    return job


def _checked_set(sent: SetMember) -> SetMember:
    if (set_id := parse_id(sent.id)) is None:
        raise BadBody(
            f"“{truncate(sent.id)}” is not the id of a set.",
            remedy="Give all jobs of the set the same new UUID.",
        )
    if not 1 <= sent.size <= _MAX_SET_SIZE:
        raise BadBody(
            f"A set has 1 to {_MAX_SET_SIZE:,} jobs.", remedy="Correct the `size` of the set."
        )
    name = normalize_name(sent.name) or "Set"
    return msgspec.structs.replace(sent, id=format_id(set_id), name=name)


def parse_job_tag_change(body: bytes) -> JobTagChange:
    change = decode(body, JobTagChange, "tag change")
    return msgspec.structs.replace(change, name=normalize_name(change.name))


def parse_blocklist(body: bytes) -> list[JobBlocklistEntry]:
    entries = decode(body, list[JobBlocklistEntry], "blocklist")
    if not entries:
        raise BadBody("The blocklist is empty.", remedy="Name the workers to take off it.")
    return entries


def render_blocklist(
    blocks: Iterable[tuple[WorkerId, str]], names: Mapping[WorkerId, str]
) -> list[JobBlocklistEntry]:
    entries = [
        JobBlocklistEntry(
            worker_id=format_id(worker), task_type=type_, worker_name=names.get(worker, "")
        )
        for worker, type_ in blocks
    ]
    return sorted(entries, key=lambda one: (one.worker_name, one.worker_id, one.task_type))


def _storage(spec: farm_jobs.JobSpec) -> JobStorageInfo | UnsetType:
    if spec.checkout is None and not spec.shaman_checkout_id:
        return UNSET
    return JobStorageInfo(
        shaman_checkout_id=spec.shaman_checkout_id,
        files=UNSET if spec.checkout is None else render_checkout(spec.checkout),
    )


def render_job(job: farm_jobs.Job, summary: JobSummary, view: JobView | UnsetType = UNSET) -> Job:
    spec = job.spec
    return Job(
        id=format_id(job.id),
        name=spec.name,
        type=spec.type,
        priority=job.priority,
        submitter_platform="",  # Flamenco always sends it empty, too
        settings=Raw(spec.settings),
        metadata=spec.metadata,
        created=rfc3339(job.created_ms),
        updated=rfc3339(job.updated_ms),
        status=job.status,
        activity=job.activity,
        cause=job.cause.value,
        steps_completed=job.steps_done,
        steps_total=job.steps_total,
        tally=Tally(**msgspec.structs.asdict(job.tally)),
        summary=summary,
        view=view,
        storage=_storage(spec),
        worker_tag=UNSET if spec.worker_tag is None else format_id(spec.worker_tag),
        delete_requested_at=optional_time(job.delete_requested_ms),
        ended=optional_time(job.ended_ms),
        binned_at=optional_time(job.deleted_ms),
        blender=UNSET if spec.blender is None else render_need(spec.blender),
        device=UNSET if spec.device == NO_DEVICE_NEED else spec.overridden_device,
        overrides=spec.overrides,
        conditions=render_conditions(job.conditions),
        submitter=spec.submitter,
        owner=spec.owner,
        comment=spec.comment,
        note=job.note,
        set=spec.in_set,
    )


class DelayedJob(Struct, frozen=True, kw_only=True):
    """A job that would be done `later_s` seconds later."""

    job_id: str
    name: str
    person: str
    later_s: int


class JobOutlook(Struct, frozen=True, kw_only=True):
    """When a job would be done with a priority. `delayed`: the jobs that it would delay most."""

    priority: int
    eta: JobEstimate
    sentence: str
    delayed: list[DelayedJob]


def render_outlook(outlook: PriorityOutlook) -> JobOutlook:
    delayed = [
        DelayedJob(job_id=format_id(one.job), name=one.name, person=one.person, later_s=one.later_s)
        for one in outlook.delays
    ]
    return JobOutlook(
        priority=outlook.priority, eta=outlook.estimate, sentence=outlook.sentence, delayed=delayed
    )

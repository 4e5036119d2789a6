"""Workers in the API: registration, sign-on, status, tags and sleep schedules."""

import re
from collections.abc import Callable, Iterable, Mapping
from typing import Final

from msgspec import UNSET, Struct, UnsetType, structs

from flamenco_p2p.common.text import normalize_name
from flamenco_p2p.farm import jobs as farm_jobs
from flamenco_p2p.farm import workers as farm
from flamenco_p2p.farm.ids import NodeId, TagId, WorkerId, format_id, parse_id, parse_task_id
from flamenco_p2p.farm.statuses import WorkerStatus
from flamenco_p2p.wire.blender_versions import InstalledBlender, parse_installed, render_installed
from flamenco_p2p.wire.json import BadBody, Timestamp, decode, optional_time
from flamenco_p2p.wire.tasks import TaskSummary, render_task_summary

_AWAY = (WorkerStatus.OFFLINE, WorkerStatus.ERROR)
DEFAULT_NAME = "worker"  # for a worker that sends no name: an error would end it for good

WEEK: Final = ("monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday")
LETTERS: Final = 2  # that are enough to tell one day from another
_TIME: Final = re.compile(r"([0-9]{1,2}):([0-9]{2})")


class WorkerRegistration(Struct, frozen=True, kw_only=True):
    """A new worker. `secret`: the password that it chose."""

    name: str
    secret: str
    platform: str
    supported_task_types: tuple[str, ...]


class RegisteredWorker(Struct, frozen=True, kw_only=True):
    """A worker that was just registered. `uuid`: its user name from now on."""

    uuid: str
    name: str
    address: str
    status: WorkerStatus
    platform: str
    software: str
    supported_task_types: tuple[str, ...]


class WorkerSignOn(Struct, frozen=True, kw_only=True):
    """A worker that signs on.

    The farm's own workers add their `blenders`, the `node` to which they belong, and `can_fetch`:
    the worker can download the files of jobs. `is_temporary`: its node leaves by itself.
    """

    name: str
    supported_task_types: tuple[str, ...]
    software_version: str
    can_restart: bool = False
    blenders: tuple[InstalledBlender, ...] = ()
    node: str = ""
    can_fetch: bool = False
    is_temporary: bool | UnsetType = UNSET

    @property
    def node_id(self) -> NodeId | None:
        raw = parse_id(self.node)
        return None if raw is None else NodeId(raw)

    @property
    def installed(self) -> tuple[farm.InstalledBlender, ...]:
        """The worker's Blenders; empty if unknown."""
        return parse_installed(self.blenders)


class AvailabilityReport(Struct, frozen=True, kw_only=True):
    """For whom a worker of the farm renders at the moment.

    `reason`: why not for everybody. `person`: USER@HOST of the machine's person. `held`: ids of the
    tasks that it has suspended because that person needs the machine.
    """

    takes: farm.Takes
    reason: str = ""
    person: str = ""
    held: tuple[str, ...] = ()

    @property
    def availability(self) -> farm.Availability:
        held = tuple(task for text in self.held if (task := parse_task_id(text)) is not None)
        return farm.Availability(
            takes=self.takes, reason=self.reason, person=self.person, held=held
        )


class WorkerAvailability(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Whose jobs a worker renders at the moment, and why not everybody's.

    `is_asleep`: its machine is silent, and the farm tries to wake it when tasks wait.
    """

    takes: farm.Takes
    reason: str
    is_asleep: bool = False


class WorkerStateChange(Struct, frozen=True, kw_only=True):
    """The status that a worker shall take."""

    status_requested: WorkerStatus


class WorkerStateChanged(Struct, frozen=True, kw_only=True):
    """The status that a worker has taken."""

    status: WorkerStatus


class WorkerStatusChangeRequest(Struct, frozen=True, kw_only=True):
    """The status that a person requests for a worker. `is_lazy`: the worker finishes its task."""

    status: WorkerStatus
    is_lazy: bool


class WorkerSummary(Struct, frozen=True, kw_only=True):
    """A worker in a list. `version`: of its software.

    `trouble`: what people should know about its failures, as a sentence; absent if there is nothing
    to tell, and in the list without a filter. `presence`: whether its machine is there, while
    `status` is what the worker said last; absent in that list, too.
    """

    id: str
    name: str
    status: WorkerStatus
    version: str
    can_restart: bool
    last_seen: Timestamp | UnsetType = UNSET
    status_change: WorkerStatusChangeRequest | UnsetType = UNSET
    trouble: str | UnsetType = UNSET
    presence: farm.MachinePresence | UnsetType = UNSET


class WorkerList(Struct, frozen=True, kw_only=True):
    """The workers of the farm, or a page of those that match a query. `total`: how many match.

    `own`: the ids of those that render jobs of the query's `submitter` even while they are in use.
    """

    workers: list[WorkerSummary]
    total: int | UnsetType = UNSET
    own: list[str] | UnsetType = UNSET


class WorkerTask(TaskSummary, frozen=True, kw_only=True):
    """The task that a worker has, or had last."""

    job_id: str


class Worker(WorkerSummary, frozen=True, kw_only=True):
    """A worker with all its details. `availability`: absent if it renders for everybody."""

    ip_address: str
    platform: str
    supported_task_types: tuple[str, ...]
    task: WorkerTask | UnsetType = UNSET
    tags: list[WorkerTag] | UnsetType = UNSET
    sleep_schedule: WorkerSleepSchedule | UnsetType = UNSET
    blenders: tuple[InstalledBlender, ...] | UnsetType = UNSET
    node: str | UnsetType = UNSET
    availability: WorkerAvailability | UnsetType = UNSET


def parse_registration(body: bytes) -> WorkerRegistration:
    worker = decode(body, WorkerRegistration, "registration")
    return structs.replace(worker, name=normalize_name(worker.name))


def parse_sign_on(body: bytes) -> WorkerSignOn:
    worker = decode(body, WorkerSignOn, "sign-on")
    if worker.node and worker.node_id is None:
        raise BadBody("The sign-on's `node` should be a UUID.")
    parse_installed(worker.blenders)
    # As the store reads them back: otherwise a member that restarts would save another row.
    listed = ",".join(worker.supported_task_types).lower().split(",")
    types = tuple(filter(None, map(str.strip, listed)))
    name = normalize_name(worker.name)
    return structs.replace(worker, name=name, supported_task_types=types)


def parse_state_changed(body: bytes) -> WorkerStateChanged:
    changed = decode(body, WorkerStateChanged, "state change")
    _reject_empty_status(changed.status, "state change")
    return changed


def parse_status_change_request(body: bytes) -> WorkerStatusChangeRequest:
    request = decode(body, WorkerStatusChangeRequest, "status change")
    _reject_empty_status(request.status, "status change")
    return request


def render_registered(worker: farm.Worker) -> RegisteredWorker:
    return RegisteredWorker(
        uuid=format_id(worker.id),
        name=worker.name,
        address=worker.address,
        status=visible_status(worker.status),
        platform=worker.platform,
        software=worker.software,
        supported_task_types=worker.task_types,
    )


def render_worker_summary(
    worker: farm.Worker,
    seen_ms: int | None,
    availability: farm.Availability | None = None,
    presence: farm.MachinePresence | None = None,
) -> WorkerSummary:
    """Return a worker as lists show it. `seen_ms`: when it was last heard of."""
    if worker.status in _AWAY and worker.status_set_ms:
        seen_ms = worker.status_set_ms  # a new manager has not seen it before
    return WorkerSummary(
        id=format_id(worker.id),
        name=worker.name,
        status=visible_status(worker.status),
        version=worker.software,
        can_restart=worker.can_restart,
        last_seen=optional_time(seen_ms),
        status_change=render_status_request(worker.requested),
        trouble=UNSET if availability is None else availability.trouble or UNSET,
        presence=presence or UNSET,
    )


def render_workers(
    workers: Iterable[farm.Worker],
    seen_ms: Mapping[WorkerId, int],
    total: int | None = None,
    availability: Mapping[WorkerId, farm.Availability] | None = None,
    presence: Callable[[farm.Worker], farm.MachinePresence | None] = lambda _: None,
) -> WorkerList:
    """`total`: on all pages. Without `availability`, the answer has only Flamenco's fields."""
    known = availability or {}
    return WorkerList(
        workers=[
            render_worker_summary(w, seen_ms.get(w.id), known.get(w.id), presence(w))
            for w in workers
        ],
        total=UNSET if total is None else total,
    )


def render_worker(
    worker: farm.Worker,
    seen_ms: int | None = None,
    task: farm_jobs.Task | None = None,
    tags: Iterable[farm.Tag] = (),
    availability: farm.Availability | None = None,
    presence: farm.MachinePresence | None = None,
) -> Worker:
    """Return a worker with its details. `tags`: all tags of the farm."""
    return Worker(
        **structs.asdict(render_worker_summary(worker, seen_ms, availability, presence)),
        ip_address=worker.address,
        platform=worker.platform,
        supported_task_types=worker.task_types,
        task=UNSET if task is None else _worker_task(task, worker),
        tags=render_tags(tag for tag in tags if tag.id in worker.tags) or UNSET,
        sleep_schedule=UNSET if worker.sleep is None else render_sleep_schedule(worker.sleep),
        blenders=render_installed(worker.blenders) or UNSET,
        node=UNSET if worker.node is None else format_id(worker.node),
        availability=_render_availability(availability),
    )


def _render_availability(availability: farm.Availability | None) -> WorkerAvailability | UnsetType:
    if availability is None or not availability.reason:
        return UNSET
    return WorkerAvailability(
        takes=availability.takes, reason=availability.reason, is_asleep=availability.is_asleep
    )


def render_status_request(
    request: farm.StatusRequest | None,
) -> WorkerStatusChangeRequest | UnsetType:
    if request is None:
        return UNSET
    return WorkerStatusChangeRequest(status=request.status, is_lazy=request.is_lazy)


def visible_status(status: WorkerStatus) -> WorkerStatus:
    """Return a status that every client knows: offline for a worker that never signed on."""
    return WorkerStatus.OFFLINE if status is WorkerStatus.NEW else status


def _worker_task(task: farm_jobs.Task, worker: farm.Worker) -> WorkerTask:
    summary = structs.asdict(render_task_summary(task, worker))
    return WorkerTask(**summary, job_id=format_id(task.key.job))


def _reject_empty_status(status: WorkerStatus, what: str) -> None:
    if status is WorkerStatus.NEW:
        raise BadBody(f"The {what}'s `status` cannot be empty.")


class WorkerTag(Struct, frozen=True, kw_only=True):
    """A worker tag. The client that creates it may choose its `id`, a UUID."""

    name: str
    id: str | UnsetType = UNSET
    description: str | UnsetType = UNSET

    @property
    def chosen_id(self) -> TagId | None:
        raw = parse_id(self.id) if self.id else None
        return None if raw is None else TagId(raw)


class WorkerTagList(Struct, frozen=True, kw_only=True):
    """All worker tags, in the order of their creation."""

    tags: list[WorkerTag]


class WorkerTagChangeRequest(Struct, frozen=True, kw_only=True):
    """All tags that a worker shall have."""

    tag_ids: list[str]


def parse_tag(body: bytes) -> WorkerTag:
    tag = decode(body, WorkerTag, "tag")
    if tag.id and tag.chosen_id is None:
        raise BadBody("The tag's `id` should be a UUID.", remedy="Leave it out to get one.")
    name = normalize_name(tag.name)
    if not name:
        raise BadBody("The tag's `name` cannot be empty.", remedy="Give the tag a name.")
    return structs.replace(tag, name=name)


def parse_tag_change(body: bytes) -> tuple[TagId, ...]:
    """Return the tags that a worker shall have, ignoring invalid ids. Raises `BadBody`."""
    change = decode(body, WorkerTagChangeRequest, "tag change")
    return tuple(TagId(raw) for text in change.tag_ids if (raw := parse_id(text)) is not None)


def render_tag(tag: farm.Tag) -> WorkerTag:
    return WorkerTag(id=format_id(tag.id), name=tag.name, description=tag.description or UNSET)


def render_tags(tags: Iterable[farm.Tag]) -> list[WorkerTag]:
    return [render_tag(tag) for tag in sorted(tags, key=lambda tag: (tag.name, tag.id))]


class WorkerSleepSchedule(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The sleep schedule of a worker. `time_zone` and `is_lazy` are additions to Flamenco's.

    `days_of_week`: such as "mo tu we"; empty: every day. `start_time` and `end_time`: such as
    "22:00". `time_zone`: an IANA name; empty: that of the manager's machine. `is_lazy`: the worker
    finishes its task first.
    """

    is_active: bool
    days_of_week: str
    start_time: str
    end_time: str
    time_zone: str = ""
    is_lazy: bool = False


class SleepPreview(Struct, frozen=True, kw_only=True):
    """A sleep schedule in `words`, and its effect `now` ("Sleeps until 19:00 today.")."""

    words: str
    now: str


def parse_sleep_schedule(body: bytes) -> farm.SleepSchedule:
    """Return a schedule; its time zone may not exist. Raises `BadBody`."""
    schedule = decode(body, WorkerSleepSchedule, "sleep schedule")
    days = schedule.days_of_week.lower().replace(",", " ").split()
    return farm.SleepSchedule(
        is_active=schedule.is_active,
        days=tuple(sorted({_day(word) for word in days})),
        start=_minutes_after_midnight(schedule.start_time),
        end=_minutes_after_midnight(schedule.end_time),
        time_zone=schedule.time_zone.strip(),
        is_lazy=schedule.is_lazy,
    )


def render_sleep_schedule(schedule: farm.SleepSchedule) -> WorkerSleepSchedule:
    return WorkerSleepSchedule(
        is_active=schedule.is_active,
        days_of_week=" ".join(WEEK[day][:LETTERS] for day in schedule.days),
        start_time=_time(schedule.start),
        end_time=_time(schedule.end),
        time_zone=schedule.time_zone,
        is_lazy=schedule.is_lazy,
    )


def _day(word: str) -> int:
    for number, name in enumerate(WEEK):
        if len(word) >= LETTERS and name.startswith(word):
            return number
    raise BadBody(
        f"“{word}” is not a day of the week.",
        remedy="Write days as “mo tu we th fr sa su”, or nothing for every day.",
    )


def _minutes_after_midnight(text: str) -> int | None:
    text = text.strip()
    if not text:
        return None
    if (match := _TIME.fullmatch(text)) and int(match[1]) < 24 and int(match[2]) < 60:
        return int(match[1]) * 60 + int(match[2])
    raise BadBody(
        f"“{text}” is not a time of day.",
        remedy="Write times from “00:00” to “23:59”, or nothing for the beginning or end of a day.",
    )


def _time(minutes: int | None) -> str:
    return "" if minutes is None else f"{minutes // 60:02}:{minutes % 60:02}"

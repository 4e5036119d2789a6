"""The farm's replicated tables. Each field is declared here, and only here.

A field's declaration determines its column, how it is loaded, saved, sent and merged, and whether
it is hashed. A new field also needs an entry in `migrations`.

Keys come from decisions, never from the database. A merge applies the tables in the order of their
declaration, and sends the values of a row in the order of its fields. Within a group, the first
field that differs decides which row wins.
"""

from dataclasses import replace
from typing import Final

from msgspec import UNSET, UnsetType

from flamenco_p2p.common.notices import Notice
from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.checks import CheckPlan
from flamenco_p2p.farm.completion import Completion, OpenedFile
from flamenco_p2p.farm.deadlines import DeadlineOutlook
from flamenco_p2p.farm.devices import NO_DEVICE_NEED, DeviceNeed
from flamenco_p2p.farm.files import Checkout
from flamenco_p2p.farm.holds import HoldFinding
from flamenco_p2p.farm.ids import AttemptId, JobId, NodeId, TagId, WorkerId
from flamenco_p2p.farm.jobs import (
    BlenderNeed,
    ChosenBlender,
    FinishAgain,
    JobDependency,
    Overrides,
    SetMember,
)
from flamenco_p2p.farm.statuses import DesiredState, JobStatus, TaskState, WorkerStatus
from flamenco_p2p.farm.tasks import TaskRole
from flamenco_p2p.farm.verdicts import Verdicts, join_verdicts
from flamenco_p2p.farm.workers import InstalledBlender, SleepSchedule
from flamenco_p2p.rules.cluster import row_merge
from flamenco_p2p.rules.cluster.row_merge import greatest, smallest
from flamenco_p2p.rules.jobs.blender_needs import join_device_needs, later_choice
from flamenco_p2p.store import fields as f
from flamenco_p2p.store.fields import BLOB, FLAG, INTEGER, STAMP, TEXT, TIME, Group, Kind, Table

_ID_BYTES: Final = 16


def _pieces(blob: bytes, size: int) -> list[bytes]:
    return [blob[at : at + size] for at in range(0, len(blob), size)]


def _parse_series(text: str) -> BlenderNeed | None:
    if not text:
        return None
    major, minor = text.rstrip("+").split(".")
    return BlenderNeed(major=int(major), minor=int(minor), newer_allowed=text.endswith("+"))


def _format_series(need: BlenderNeed | None) -> str:
    return "" if need is None else f"{need.major}.{need.minor}{'+' * need.newer_allowed}"


JOB = Kind[JobId]("BLOB", b"")
WORKER = Kind[WorkerId]("BLOB", b"")
ATTEMPT = Kind[AttemptId]("BLOB", b"")
NODE = Kind[NodeId]("BLOB", b"")
TAG = Kind[TagId]("BLOB", b"")
EPOCH = replace(INTEGER, default=1)
TASK_STATE = Kind[TaskState]("INTEGER", 0, {int(one): one for one in TaskState}.__getitem__, int)
# A Blender series is stored as "4.2", or as "4.2+" if newer ones are allowed, too.
SERIES = Kind[BlenderNeed | None]("TEXT", "", _parse_series, _format_series)
ROLE = Kind[TaskRole]("TEXT", "", lambda text: TaskRole(text or "other"), str)
SHOT = Kind[str | UnsetType]("TEXT", "", lambda text: text or UNSET, lambda shot: shot or "")
DEVICE = f.json_text(DeviceNeed, NO_DEVICE_NEED)
CHOSEN: Kind[ChosenBlender | None] = f.json_text(ChosenBlender, None)
NOTICE: Kind[Notice | None] = f.json_text(Notice, None)
VERDICTS: Kind[Verdicts] = f.json_text(Verdicts, ())
COMPLETION = f.json_text(Completion, Completion())
NOTICES: Kind[tuple[Notice, ...] | UnsetType] = f.json_text(tuple[Notice, ...], UNSET)
TAGS = Kind[frozenset[TagId]](
    "BLOB",
    b"",
    lambda blob: frozenset(map(TagId, _pieces(blob, _ID_BYTES))),
    lambda tags: b"".join(sorted(tags)),
)
AWAITED_JOBS = Kind[tuple[JobDependency, ...]](
    "BLOB",
    b"",
    lambda blob: tuple(
        JobDependency(JobId(a[:-1]), bool(a[-1])) for a in _pieces(blob, _ID_BYTES + 1)
    ),
    lambda awaited: b"".join(one.job + bytes([one.by_frame]) for one in awaited),
)


class Farms(Table, table="farms"):
    """Every id that this farm ever had: its own, and those of farms that were merged into it."""

    farm_id = f.key(BLOB)
    _founding = Group(smallest)
    founded_ms = _founding.field(TIME)
    name = _founding.field(TEXT)


class Nodes(Table, table="nodes"):
    node_id = f.key(NODE)
    _identity = Group(greatest)
    stamp = _identity.field(STAMP)
    name = _identity.field(TEXT)
    public_key = _identity.field(BLOB)


class TrustedNetworks(Table, table="homes"):
    """The networks on which the farm accepts new machines.

    They are the network on which it was founded, and those that people have added.
    """

    fingerprint = f.key(TEXT)


class Settings(Table, table="settings"):
    key = f.key(TEXT)
    _setting = Group(greatest)
    stamp = _setting.field(STAMP)
    value = _setting.field(f.optional(TEXT))  # The value is JSON; None means the default.


class Tags(Table, table="worker_tags"):
    tag_id = f.key(TAG)
    _text = Group(greatest)
    stamp = _text.field(STAMP)
    name = _text.field(TEXT)
    description = _text.field(TEXT)
    deleted_ms = f.merged(f.optional(TIME), smallest)


class Workers(Table, table="workers"):
    id = f.key(WORKER, column="worker_id")

    _registration = Group(smallest)
    secret_digest = _registration.field(BLOB)
    platform = _registration.field(TEXT)

    _sign_on = Group(greatest)
    stamp = _sign_on.field(STAMP)
    name = _sign_on.field(TEXT)
    address = _sign_on.field(TEXT)
    software = _sign_on.field(TEXT)
    task_types = _sign_on.field(f.WORDS)
    can_restart = _sign_on.field(FLAG)
    blenders = _sign_on.field(f.json_blob(tuple[InstalledBlender, ...]))
    can_fetch = _sign_on.field(FLAG)
    node = _sign_on.field(f.optional(NODE), column="node_id")
    is_temporary = _sign_on.field(FLAG)

    status = f.register(f.choice(WorkerStatus))

    _request = Group(greatest)
    requested_stamp = _request.field(STAMP)
    # The empty status means that no change is requested.
    requested_status = _request.field(f.choice(WorkerStatus), column="requested")
    lazy = _request.field(FLAG)

    tags = f.register(TAGS)
    sleep: SleepSchedule | None = f.register(f.json_text(SleepSchedule, None))
    deleted_ms = f.merged(f.optional(TIME), smallest)
    updated_ms = f.merged(TIME, greatest)


class RemovedJobs(Table, table="removed_jobs"):
    """The tombstones of removed jobs. A merge drops all rows that belong to these jobs."""

    job_id = f.key(JOB)
    hlc = f.merged(f.HLC, smallest)
    # The removed job's version number is kept, so that no other job of its shot gets it.
    _number = Group(greatest)
    version = _number.field(INTEGER)
    shot = _number.field(TEXT)
    project = _number.field(TEXT)


class Jobs(Table, table="jobs"):
    id = f.key(JOB, column="job_id")

    _submission = Group(smallest)
    created_ms = _submission.field(TIME)
    name = _submission.field(TEXT)
    type = _submission.field(TEXT)
    settings = _submission.field(BLOB)
    metadata = _submission.field(f.json_blob(dict[str, str]))
    submitter_platform = _submission.field(TEXT)
    submitter = _submission.field(TEXT)
    owner = _submission.field(TEXT)
    comment = _submission.field(TEXT)
    time_zone = _submission.field(TEXT)
    shaman_checkout_id = _submission.field(TEXT)

    blender = f.merged(SERIES, smallest)  # This version of Blender has saved the job's .blend.
    device = f.joined(DEVICE, join_device_needs)
    chosen_blender = f.joined(CHOSEN, later_choice)
    checkout: Checkout | None = f.merged(f.json_text(Checkout, None), smallest)

    desired = f.register(f.choice(DesiredState))
    # `confirmed` is the value that `desired` had when a person last asked for frames. `of_set` is
    # the last status that was requested for the job's whole set.
    confirmed: DesiredState | None = f.register(f.json_text(DesiredState, None))
    _of_set = Group(greatest)
    of_set: JobStatus | None = f.register(f.json_text(JobStatus, None), group=_of_set)
    # This is how many jobs the set had when `of_set` was requested. After a merge, it shows whether
    # the rows of all these jobs have arrived.
    reached = _of_set.field(INTEGER)
    priority = f.register(INTEGER)
    worker_tag = f.register(f.optional(TAG))
    deleted = f.register(FLAG, column="binned")  # The register's stamp says when it was deleted.
    _overrides = Group(greatest)
    overrides: Overrides = f.register(f.json_text(Overrides, {}), group=_overrides)
    after = f.register(AWAITED_JOBS, column="after_jobs")
    not_before_ms = f.register(INTEGER, column="not_before")
    max_machines = f.register(INTEGER)
    limits = f.register(f.WORDS)
    note = f.register(TEXT)
    done_by_ms = f.register(INTEGER, column="done_by")
    outlook: DeadlineOutlook | None = f.register(f.json_text(DeadlineOutlook, None))
    in_set: SetMember | UnsetType = f.merged(f.json_text(SetMember, UNSET), greatest)
    holds: bool | UnsetType = f.merged(f.json_text(bool, UNSET), greatest)
    hold_finding = f.merged(Kind("INTEGER", 0, HoldFinding, int), greatest)
    held_frames = f.merged(INTEGER, greatest)
    # This is when the job's overrides got their present values.
    overridden_ms = _overrides.field(TIME)
    # True if Blender could not divide the job's image between machines, so that the tasks for its
    # parts have made nothing.
    undivided = f.merged(FLAG, greatest)

    warnings: tuple[str, ...] = f.merged(f.json_text(tuple[str, ...], ()), greatest)
    notices: tuple[Notice, ...] | UnsetType = f.merged(NOTICES, greatest)
    keeps: bool | UnsetType = f.merged(f.json_text(bool, UNSET), greatest)
    shared_files: tuple[OpenedFile, ...] | UnsetType = f.merged(
        f.json_text(tuple[OpenedFile, ...], UNSET), greatest
    )
    finish_again: FinishAgain | UnsetType = f.merged(f.json_text(FinishAgain, UNSET), greatest)
    check_plan: CheckPlan | UnsetType = f.merged(f.json_text(CheckPlan, UNSET), greatest)
    shot = f.merged(SHOT, greatest)
    # `apply/versions` assigns this number.
    version = f.merged(f.optional(INTEGER), smallest)
    complete = f.merged(FLAG, greatest)  # True once all tasks of the job are stored.
    delete_requested_ms = f.merged(f.optional(TIME), smallest)
    epoch = f.merged(EPOCH, greatest)  # Each requeue or retry of tasks raises this number.
    requeued = f.merged(EPOCH, greatest)  # In this epoch the whole job was last requeued.
    # In this epoch the job's frames were last restarted with fewer samples.
    restarted = f.merged(INTEGER, greatest)
    # This is when all tasks of the job were last requeued at once.
    rerun_ms = f.merged(TIME, greatest)
    # This is the value that `requeued` had when a task was last assigned. The job counts as started
    # unless `requeued` has risen since.
    started = f.merged(INTEGER, greatest)
    # `given_up` is when the job failed, and `since` when people last asked it to run.
    given_up = f.merged(f.ROUND, greatest)
    since = f.merged(replace(f.ROUND, default=1), greatest)
    # If this equals `epoch`, the job's failure was dismissed and needs no more attention.
    dismissed = f.merged(INTEGER, greatest)

    _last_change = Group(greatest)
    updated_ms = _last_change.field(TIME)
    activity = _last_change.field(TEXT)
    cause = _last_change.field(f.choice(Cause))
    error = _last_change.field(NOTICE)

    # This counts the pages of tasks that have arrived, or is `MERGE_IN_PROGRESS`.
    slices = f.derived(INTEGER)
    arrived = f.derived(INTEGER)  # At this log index, all tasks of the job had arrived.
    status = f.derived(replace(f.choice(JobStatus), default="under-construction"))
    n_total = f.derived(INTEGER)
    n_ready = f.derived(INTEGER)
    n_active = f.derived(INTEGER)
    n_done = f.derived(INTEGER)
    n_failed = f.derived(INTEGER)
    n_canceled = f.derived(INTEGER)
    steps_total = f.derived(INTEGER)
    steps_done = f.derived(INTEGER)
    # This is the value that `n_total` had when the job's frames were last counted.
    counted_tasks = f.derived(INTEGER)
    n_frames = f.derived(INTEGER)
    frames_done = f.derived(INTEGER)
    frames_failed = f.derived(INTEGER)
    noun = f.derived(replace(TEXT, default="frame"))
    # This is the number of the task that waits for the approval of the test frames, or 0.
    approval = f.derived(INTEGER)


class TaskCommands(Table, table="task_commands"):
    """The commands of each task.

    They are large and never change. In a table of their own, they are not rewritten with each
    update of a task, which then takes only 150 bytes.
    """

    job_id = f.key(JOB)
    task_no = f.key(INTEGER)
    commands = f.merged(BLOB, smallest)


class Tasks(Table, table="tasks"):
    job_id = f.key(JOB)
    no = f.key(INTEGER, column="task_no")

    _definition = Group(smallest)
    name = _definition.field(TEXT)
    type = _definition.field(TEXT)
    priority = _definition.field(INTEGER)
    steps = _definition.field(INTEGER)
    role = _definition.field(ROLE)
    frames = _definition.field(TEXT)

    _progress = Group(row_merge.merge_progress)
    # `since` is when a person last requeued the task, which voids its earlier results. The epoch
    # cannot say this: a retry after a failure begins an epoch, too, but is no reason to lose a
    # finished frame.
    since = _progress.field(replace(f.ROUND, default=1))
    state = _progress.field(TASK_STATE)
    epoch = _progress.field(EPOCH)
    # This says when the task was completed, and by which worker.
    done = _progress.field(f.optional(STAMP))
    # If the task runs again because its results were lost, this is the epoch that had made them.
    lost = _progress.field(INTEGER)
    # This is when a person last canceled the task, or marked it as failed.
    stopped = _progress.field(f.ROUND)
    stopped_as = _progress.field(TASK_STATE)

    _last_change = Group(greatest)
    updated_ms = _last_change.field(TIME)
    activity = _last_change.field(TEXT)
    repeats_test = _last_change.field(FLAG)

    # This number grows when the task is requeued, to show that results built on it are outdated.
    revision = f.merged(INTEGER, greatest)
    # These say, for each picture of the task, what rendering it a second time has found out.
    verdicts = f.joined(VERDICTS, join_verdicts)

    # These fields say who runs the task. After a merge, they are derived from its open attempts.
    worker = f.unmerged(f.optional(WORKER), column="worker_id")
    attempt = f.unmerged(f.optional(ATTEMPT), column="attempt_id")
    touched_ms = f.unmerged(f.optional(TIME))

    before = f.derived(INTEGER)  # The task depends on so many other tasks.
    unmet = f.derived(INTEGER)  # So many of the task's dependencies are not done.
    failed_at = f.derived(INTEGER)  # So many workers have failed the task in its present epoch.
    ready = f.derived(INTEGER)
    away = f.derived(INTEGER)  # 1 if the task is done and has results that are not delivered yet.
    # The task stands for so many frames in the job's progress.
    counted = f.derived(replace(INTEGER, default=1))


class Dependencies(Table, table="dependencies"):
    job_id = f.key(JOB)
    before_no = f.key(INTEGER)
    task_no = f.key(INTEGER)


class Attempts(Table, table="attempts"):
    job_id = f.key(JOB)
    task_no = f.key(INTEGER)
    attempt_id = f.key(ATTEMPT)

    _start = Group(smallest)
    epoch = _start.field(INTEGER)
    worker_id = _start.field(WORKER)
    started_ms = _start.field(TIME)
    # This copy of the job's `overridden_ms` shows which overrides the attempt has rendered with.
    overridden_ms = _start.field(TIME)
    # This is the sum of the dependencies' `revision` when the attempt began. If the sum has changed
    # since, the attempt has used outdated results.
    input_revisions = _start.field(INTEGER)
    # For a video, this is a digest of the pictures from which it is made.
    input_pictures = _start.field(BLOB)

    _end = Group(row_merge.merge_attempt_end)
    ended_ms = _end.field(f.optional(TIME))
    outcome = _end.field(TEXT)
    message = _end.field(TEXT)
    completion = _end.field(COMPLETION)
    cause = _end.field(NOTICE)


class Failures(Table, table="failures"):
    """Records which worker has failed which task. A row counts until the task's `epoch` rises."""

    job_id = f.key(JOB)
    task_no = f.key(INTEGER)
    worker_id = f.key(WORKER)
    _failure = Group(greatest)
    epoch = _failure.field(INTEGER)
    task_type = _failure.field(TEXT)


class Blocks(Table, table="blocks"):
    """The workers that get no more tasks of a type in a job.

    A row counts until the whole job is requeued in a later epoch.
    """

    job_id = f.key(JOB)
    worker_id = f.key(WORKER)
    task_type = f.key(TEXT)
    _block = Group(row_merge.last_written)
    epoch = _block.field(INTEGER)
    stamp = _block.field(STAMP)
    blocked = _block.field(FLAG)


class Outputs(Table, table="outputs"):
    """Files that completed attempts wrote into shared folders."""

    job_id = f.key(JOB)
    task_no = f.key(INTEGER)
    path = f.key(TEXT)
    _origin = Group(row_merge.merge_output)
    epoch = _origin.field(INTEGER)
    attempt_id = _origin.field(f.optional(ATTEMPT))


class Results(Table, table="results"):
    """The result files that the farm copies between machines.

    All attempts have their rows here. `made` in `sql/shared` selects those of the attempt that
    counts for each task.
    """

    job_id = f.key(JOB)
    task_no = f.key(INTEGER)
    attempt_id = f.key(ATTEMPT)
    path = f.key(TEXT)
    _content = Group(smallest)
    sha = _content.field(TEXT)
    size = _content.field(INTEGER)


class FileLocations(Table, table="holdings"):
    """Records which nodes have the results of a task in an epoch.

    Task 0 with epoch 0 stands for the job's input files.
    """

    job_id = f.key(JOB)
    task_no = f.key(INTEGER)
    node_id = f.key(NODE)
    _location = Group(greatest)
    epoch = _location.field(INTEGER)
    stamp = _location.field(STAMP)
    how = _location.field(INTEGER)  # The value is a `ReplicaState`.


class JournalEntries(Table, table="journal"):
    id = f.key(BLOB)  # The id is the decision's stamp, or a `job_end_id`.
    _entry = Group(smallest)
    hlc = _entry.field(f.HLC)
    who = _entry.field(TEXT)
    place = _entry.field(TEXT)
    deed = _entry.field(TEXT)
    about = _entry.field(BLOB)  # This is the id of a job, a worker or a tag.
    name = _entry.field(TEXT)  # The job, worker or tag had this name at that time.
    detail = _entry.field(TEXT)


class Requests(Table, table="requests"):
    """The answers to earlier requests, so that a repeated request does not take effect twice."""

    request_id = f.key(BLOB)
    _answer = Group(smallest)
    hlc = _answer.field(f.HLC)
    refusal = _answer.field(TEXT)
    problem = _answer.field(TEXT)
    remedy = _answer.field(TEXT)


TABLES: Final = f.TABLES
JOB_TABLES: Final = frozenset(
    name for name, table in TABLES.items() if "job_id" in table.FIELDS or table is Jobs
) - {RemovedJobs.TABLE}
"""The tables whose rows are deleted with their job."""

MERGE_IN_PROGRESS: Final = -1
"""The value of `Jobs.slices` while a job is arriving from another part of a split farm."""

_INDEXES_AND_META: Final = """
-- Values of this node alone.
CREATE TABLE meta (key TEXT PRIMARY KEY, value ANY) WITHOUT ROWID, STRICT;
CREATE INDEX jobs_alive ON jobs (job_id)
    WHERE status NOT IN ('completed', 'failed', 'canceled') OR delete_requested_ms IS NOT NULL;
CREATE INDEX tasks_ready ON tasks (job_id, type, priority DESC, task_no) WHERE ready = 1;
CREATE INDEX tasks_held_by_worker ON tasks (worker_id) WHERE attempt_id IS NOT NULL;
CREATE INDEX tasks_held_of_job ON tasks (job_id, task_no) WHERE attempt_id IS NOT NULL;
CREATE INDEX tasks_in_trouble ON tasks (job_id, task_no) WHERE state IN (1, 2) OR failed_at > 0;
CREATE INDEX tasks_touched_by_worker ON tasks (worker_id, touched_ms) WHERE worker_id IS NOT NULL;
CREATE INDEX tasks_away ON tasks (job_id, task_no) WHERE away = 1;
CREATE INDEX tasks_lost ON tasks (job_id, task_no) WHERE lost > 0 AND state = 0;
CREATE INDEX attempts_open ON attempts (worker_id) WHERE ended_ms IS NULL;
CREATE INDEX failures_by_worker ON failures (job_id, worker_id, task_type);
CREATE INDEX holdings_of_inputs ON holdings (job_id) WHERE task_no = 0;
CREATE INDEX journal_by_age ON journal (hlc, id);
CREATE INDEX requests_by_age ON requests (hlc);
CREATE INDEX attempts_failed ON attempts (worker_id, ended_ms) WHERE outcome = 'failed';
CREATE INDEX jobs_by_set ON jobs (json_extract(in_set, '$.id')) WHERE json_valid(in_set);
CREATE INDEX jobs_of_sets_by_age ON jobs (updated_ms) WHERE in_set <> '';
CREATE INDEX tasks_judged ON tasks (job_id) WHERE verdicts <> '';
CREATE INDEX attempts_with_reads
    ON attempts (job_id, iif(json_valid(completion), json_extract(completion, '$.reads'), NULL))
    WHERE iif(json_valid(completion), json_extract(completion, '$.reads'), NULL) IS NOT NULL;
CREATE INDEX jobs_by_version ON jobs (iif(shot = '', name, shot), version);
CREATE INDEX removed_versions ON removed_jobs (shot, project, version) WHERE version > 0;
"""


def creation_script() -> str:
    """Return the SQL that creates all tables and indexes."""
    return "".join(f"{f.layout(table).create};\n" for table in TABLES.values()) + _INDEXES_AND_META

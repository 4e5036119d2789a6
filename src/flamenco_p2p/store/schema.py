"""The farm's replicated tables. Each field is declared here, and only here.

From a declaration follow its column, how it is loaded, saved, sent and merged, and whether it is
hashed. A new field names a new level; its column appears when the farm reaches that level.

Keys come from decisions, never from the database. The order of the tables is that in which a merge
applies them. The order of a table's fields is the format of its rows in a merge, and the first
field of a group that differs decides. So fields are only added, never moved.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from msgspec import UNSET, UnsetType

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
from flamenco_p2p.farm.notices import Notice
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
SERIES = Kind[BlenderNeed | None]("TEXT", "", _parse_series, _format_series)  # "4.2+": or newer
ROLE = Kind[TaskRole]("TEXT", "", lambda text: TaskRole(text or "other"), str)
SHOT = Kind[str | UnsetType]("TEXT", "", lambda text: text or UNSET, lambda shot: shot or "")
DEVICE = f.json_text(DeviceNeed, NO_DEVICE_NEED)
CHOSEN: Kind[ChosenBlender | None] = f.json_text(ChosenBlender, None)
NOTICE: Kind[Notice | None] = f.json_text(Notice, None)
VERDICTS: Kind[Verdicts] = f.json_text(Verdicts, ())
NOTICES = f.json_text(tuple[Notice, ...], UNSET)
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
    """Where the farm accepts newcomers: where it was founded, and what people have added."""

    fingerprint = f.key(TEXT)


class Settings(Table, table="settings"):
    key = f.key(TEXT)
    _setting = Group(greatest)
    stamp = _setting.field(STAMP)
    value = _setting.field(f.optional(TEXT))  # JSON; None: the default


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
    is_temporary = _sign_on.field(FLAG, level=10)

    status = f.register(f.choice(WorkerStatus))

    _request = Group(greatest)
    requested_stamp = _request.field(STAMP)
    requested_status = _request.field(f.choice(WorkerStatus), column="requested")  # "": none
    lazy = _request.field(FLAG)

    tags = f.register(TAGS)
    sleep: SleepSchedule | None = f.register(f.json_text(SleepSchedule, None))
    deleted_ms = f.merged(f.optional(TIME), smallest)
    updated_ms = f.merged(TIME, greatest)


class RemovedJobs(Table, table="removed_jobs"):
    """Tombstones: rows of these jobs are dropped wherever they turn up."""

    job_id = f.key(JOB)
    hlc = f.merged(f.HLC, smallest)
    _number = Group(greatest)  # that the job had, so that no other job gets it
    version = _number.field(INTEGER, level=17)
    shot = _number.field(TEXT, level=17)
    project = _number.field(TEXT, level=17)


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

    blender = f.merged(SERIES, smallest)  # that saved its file
    device = f.joined(DEVICE, join_device_needs, level=10)
    chosen_blender = f.joined(CHOSEN, later_choice, level=10)
    checkout: Checkout | None = f.merged(f.json_text(Checkout, None), smallest)

    desired = f.register(f.choice(DesiredState))
    # Its `desired` when a person last asked for frames, and the last request to its set.
    confirmed: DesiredState | None = f.register(f.json_text(DesiredState, None), level=15)
    _of_set = Group(greatest)
    of_set: JobStatus | None = f.register(f.json_text(JobStatus, None), level=15, group=_of_set)
    reached = _of_set.field(INTEGER, level=15)  # how many of the set's jobs its branch knew
    priority = f.register(INTEGER)
    worker_tag = f.register(f.optional(TAG))
    deleted = f.register(FLAG, column="binned")  # its stamp says since when
    _overrides = Group(greatest)
    overrides: Overrides = f.register(f.json_text(Overrides, {}), level=8, group=_overrides)
    after = f.register(AWAITED_JOBS, level=9, column="after_jobs")
    not_before_ms = f.register(INTEGER, level=9, column="not_before")
    max_machines = f.register(INTEGER, level=9)
    limits = f.register(f.WORDS, level=9)
    note = f.register(TEXT, level=11)
    done_by_ms = f.register(INTEGER, level=12, column="done_by")
    outlook: DeadlineOutlook | None = f.register(f.json_text(DeadlineOutlook, None), level=12)
    in_set: SetMember | UnsetType = f.merged(f.json_text(SetMember, UNSET), greatest, level=12)
    holds: bool | UnsetType = f.merged(f.json_text(bool, UNSET), greatest, level=12)
    hold_finding = f.merged(Kind("INTEGER", 0, HoldFinding, int), greatest, level=12)
    held_frames = f.merged(INTEGER, greatest, level=12)
    overridden_ms = _overrides.field(TIME, level=13)  # when its overrides got their values
    undivided = f.merged(FLAG, greatest, level=14)  # the slices of its images have made nothing

    warnings: tuple[str, ...] = f.merged(f.json_text(tuple[str, ...], ()), greatest, level=8)
    notices: tuple[Notice, ...] | UnsetType = f.merged(NOTICES, greatest, level=15)
    keeps: bool | UnsetType = f.merged(f.json_text(bool, UNSET), greatest, level=15)
    shared_files: tuple[OpenedFile, ...] | UnsetType = f.merged(
        f.json_text(tuple[OpenedFile, ...], UNSET), greatest, level=16
    )
    finish_again: FinishAgain | UnsetType = f.merged(
        f.json_text(FinishAgain, UNSET), greatest, level=16
    )
    check_plan: CheckPlan | UnsetType = f.merged(f.json_text(CheckPlan, UNSET), greatest, level=17)
    shot = f.merged(SHOT, greatest, level=17)
    version = f.merged(f.optional(INTEGER), smallest, level=17)  # see `apply/versions`
    complete = f.merged(FLAG, greatest)  # all its tasks are stored
    delete_requested_ms = f.merged(f.optional(TIME), smallest)
    epoch = f.merged(EPOCH, greatest)  # the greatest one that is used in this job
    requeued = f.merged(EPOCH, greatest)  # the epoch in which the whole job was last requeued
    restarted = f.merged(INTEGER, greatest, level=15)  # and in which its frames got fewer samples
    rerun_ms = f.merged(TIME, greatest, level=15)  # when all its tasks last began anew
    started = f.merged(INTEGER, greatest)  # the epoch in which work began; counts from `requeued`
    # When it failed, and when people last asked it to run. Epochs before level 8.
    given_up = f.merged(f.ROUND, greatest)
    since = f.merged(replace(f.ROUND, default=1), greatest)
    dismissed = f.merged(INTEGER, greatest, level=9)  # the epoch whose failure needs no attention

    _last_change = Group(greatest)
    updated_ms = _last_change.field(TIME)
    activity = _last_change.field(TEXT)
    cause = _last_change.field(f.choice(Cause), level=10)
    error = _last_change.field(NOTICE, level=15)

    slices = f.derived(INTEGER)  # how many pages of tasks have arrived, or `MERGE_IN_PROGRESS`
    arrived = f.derived(INTEGER)  # the log index at which it became complete here
    status = f.derived(replace(f.choice(JobStatus), default="under-construction"))
    n_total = f.derived(INTEGER)
    n_ready = f.derived(INTEGER)
    n_active = f.derived(INTEGER)
    n_done = f.derived(INTEGER)
    n_failed = f.derived(INTEGER)
    n_canceled = f.derived(INTEGER)
    steps_total = f.derived(INTEGER)
    steps_done = f.derived(INTEGER)
    counted_tasks = f.derived(INTEGER, level=15)  # its `n_total` when the following were counted
    n_frames = f.derived(INTEGER, level=15)
    frames_done = f.derived(INTEGER, level=15)
    frames_failed = f.derived(INTEGER, level=15)
    noun = f.derived(replace(TEXT, default="frame"), level=15)
    approval = f.derived(INTEGER, level=15)  # the task that waits for its test frames


class TaskCommands(Table, table="task_commands"):
    """Large and constant, so they are apart: updating a task rewrites only 150 bytes."""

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
    role = _definition.field(ROLE, level=15)
    frames = _definition.field(TEXT, level=15)

    _progress = Group(row_merge.merge_progress)
    # When a person last requeued it, which voids earlier results; an epoch before level 8. A retry
    # after a failure begins an epoch, too, but is no reason to lose a finished frame.
    since = _progress.field(replace(f.ROUND, default=1))
    state = _progress.field(TASK_STATE)
    epoch = _progress.field(EPOCH)
    done = _progress.field(f.optional(STAMP))  # when, and by which worker
    lost = _progress.field(INTEGER)  # the epoch whose results were lost, if it runs again for that
    stopped = _progress.field(f.ROUND, level=8)  # when a person last canceled or failed it
    stopped_as = _progress.field(TASK_STATE, level=8)

    _last_change = Group(greatest)
    updated_ms = _last_change.field(TIME)
    activity = _last_change.field(TEXT)
    repeats_test = _last_change.field(FLAG, level=10)

    revision = f.merged(INTEGER, greatest, level=13)  # grows when tasks that used it must run again
    verdicts = f.joined(VERDICTS, join_verdicts, level=15)  # about all its pictures so far

    # Its lease; after a merge, these follow from its attempts.
    worker = f.unmerged(f.optional(WORKER), column="worker_id")
    attempt = f.unmerged(f.optional(ATTEMPT), column="attempt_id")
    touched_ms = f.unmerged(f.optional(TIME))

    before = f.derived(INTEGER)  # how many tasks it depends on
    unmet = f.derived(INTEGER)  # how many of these are not done
    failed_at = f.derived(INTEGER)  # how many workers have failed it in this epoch
    ready = f.derived(INTEGER)
    away = f.derived(INTEGER)  # it is done, and has results that are not delivered
    counted = f.derived(replace(INTEGER, default=1), level=15)  # how many frames it stands for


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
    overridden_ms = _start.field(TIME, level=13)  # the job's, at the start
    input_revisions = _start.field(INTEGER, level=13)  # the sum for the tasks that it depends on
    input_pictures = _start.field(BLOB, level=15)  # of a video: a digest of the results it shows

    _end = Group(row_merge.merge_attempt_end)
    ended_ms = _end.field(f.optional(TIME))
    outcome = _end.field(TEXT)
    message = _end.field(TEXT)
    completion = _end.field(f.json_text(Completion, None), level=9)
    cause = _end.field(NOTICE, level=15)


class Failures(Table, table="failures"):
    """Which worker failed which task; a row counts while its epoch is the task's."""

    job_id = f.key(JOB)
    task_no = f.key(INTEGER)
    worker_id = f.key(WORKER)
    _failure = Group(greatest)
    epoch = _failure.field(INTEGER)
    task_type = _failure.field(TEXT)


class Blocks(Table, table="blocks"):
    """The blocklist; a row counts while its epoch is not older than the job's `requeued`."""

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
    """Files that the farm copies. `made` in `sql/shared` has those that count for their task."""

    job_id = f.key(JOB)
    task_no = f.key(INTEGER)
    attempt_id = f.key(ATTEMPT)
    path = f.key(TEXT)
    _content = Group(smallest)
    sha = _content.field(TEXT)
    size = _content.field(INTEGER)


class FileLocations(Table, table="holdings"):
    """Which node has the results of a task in an epoch; task 0, epoch 0: the job's inputs."""

    job_id = f.key(JOB)
    task_no = f.key(INTEGER)
    node_id = f.key(NODE)
    _location = Group(greatest)
    epoch = _location.field(INTEGER)
    stamp = _location.field(STAMP)
    how = _location.field(INTEGER)  # a `ReplicaState`


class JournalEntries(Table, table="journal"):
    id = f.key(BLOB)  # the decision's stamp, or a `job_end_id`
    _entry = Group(smallest)
    hlc = _entry.field(f.HLC)
    who = _entry.field(TEXT)
    place = _entry.field(TEXT)
    deed = _entry.field(TEXT)
    about = _entry.field(BLOB)  # the id of a job, worker or tag
    name = _entry.field(TEXT)  # what that was called at the time
    detail = _entry.field(TEXT)


class Requests(Table, table="requests"):
    """The answers that were given, so that a repeated request changes nothing twice."""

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
"""In `Jobs.slices`: the job is arriving from another branch of history."""

SCRIPTS: Final = {
    7: """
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
""",
    9: "CREATE INDEX attempts_failed ON attempts (worker_id, ended_ms) WHERE outcome = 'failed';",
    12: """
CREATE INDEX jobs_by_set ON jobs (json_extract(in_set, '$.id')) WHERE json_valid(in_set);
CREATE INDEX jobs_of_sets_by_age ON jobs (updated_ms) WHERE in_set <> '';
""",
    15: """
DROP VIEW IF EXISTS made;
CREATE INDEX tasks_judged ON tasks (job_id) WHERE verdicts <> '';
CREATE INDEX attempts_with_reads
    ON attempts (job_id, iif(json_valid(completion), json_extract(completion, '$.reads'), NULL))
    WHERE iif(json_valid(completion), json_extract(completion, '$.reads'), NULL) IS NOT NULL;
""",
    17: """
CREATE INDEX jobs_by_version ON jobs (iif(shot = '', name, shot), version);
CREATE INDEX removed_versions ON removed_jobs (shot, project, version) WHERE version > 0;
-- Jobs keep the numbers that were counted until now.
UPDATE jobs SET version = counted.number
  FROM (SELECT job_id, row_number() OVER (shot ORDER BY created_ms, job_id) AS number,
               count(*) OVER shot AS versions
          FROM jobs WHERE complete = 1
        WINDOW shot AS (
               PARTITION BY name, coalesce(json_extract(CAST(metadata AS TEXT), '$.project'), ''))
       ) AS counted
 WHERE jobs.job_id = counted.job_id AND versions > 1;
""",
}
"""What a level adds besides columns. A level that only allows new decisions has an empty script."""

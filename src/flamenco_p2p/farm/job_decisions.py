"""All decisions about jobs, their tasks and results, and the base class of all decisions.

The rules for them are in `farm/decisions`. A `notice` says why an attempt ends or a job fails. If
the `activity` is empty, the wording of the notice or of the `cause` takes its place.
"""

from typing import NamedTuple

from msgspec import UNSET, Struct, UnsetType, field

from flamenco_p2p.common.notices import Notice
from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.completion import Completion, KeptSource
from flamenco_p2p.farm.deadlines import DeadlineOutlook
from flamenco_p2p.farm.devices import DeviceNeed
from flamenco_p2p.farm.files import FileLocation, OutputFile, TaskResult
from flamenco_p2p.farm.ids import AttemptId, JobId, NodeId, TagId, WorkerId
from flamenco_p2p.farm.jobs import ChosenBlender, ConditionsChange, JobEdit, JobSpec, Overrides
from flamenco_p2p.farm.kept import FrameFiles
from flamenco_p2p.farm.statuses import AttemptOutcome, DesiredState, JobStatus
from flamenco_p2p.farm.verdicts import Verdicts


class Decision(Struct, frozen=True, kw_only=True, tag=True):
    """The base class of all decisions."""


class BeginJob(Decision, frozen=True, kw_only=True):
    """Start to add a job, from the beginning; it becomes visible with `CompleteJob`.

    `created_ms`: the submission's time, which the job's script gets whenever it runs.
    """

    job: JobId
    spec: JobSpec
    created_ms: int = 0


class AddTasks(Decision, frozen=True, kw_only=True):
    """Add a page of a job's tasks, packed by the compiler (at most 500 tasks, 256 KiB).

    `slice` counts from 1; a page that was added before changes nothing.
    """

    job: JobId
    slice: int
    payload: bytes


class KeptTask(NamedTuple):
    task: int
    source: KeptSource
    files: FrameFiles


class KeepFrames(Decision, frozen=True, kw_only=True):
    """Complete tasks with an earlier version's files, between `AddTasks` and `CompleteJob`.

    `node` has their results.
    """

    job: JobId
    node: NodeId | None
    tasks: tuple[KeptTask, ...]


class CompleteJob(Decision, frozen=True, kw_only=True):
    """Make a job visible after all its pages were added; its tasks can be assigned."""

    job: JobId
    task_count: int


class AbandonJob(Decision, frozen=True, kw_only=True):
    """Remove a job whose pages were not all added. Its id may be submitted again."""

    job: JobId


class RemoveJob(Decision, frozen=True, kw_only=True):
    """Remove a job with all its data; its id is never used again."""

    job: JobId


class RequestDeletion(Decision, frozen=True, kw_only=True):
    """Mark a job for permanent deletion; none of its tasks is assigned any more."""

    job: JobId


class SetDeleted(Decision, frozen=True, kw_only=True, tag="BinJob"):
    """Delete a job, so that its work stops, or restore it as it was."""

    job: JobId
    deleted: bool = field(name="binned")


class SetDesiredState(Decision, frozen=True, kw_only=True, omit_defaults=True, tag="SetDesired"):
    """`by_itself`: the farm does so; a person's request elsewhere at about that time wins."""

    job: JobId
    desired: DesiredState
    activity: str
    by_itself: bool = False
    cause: Cause = Cause.OTHER


class NoteSetRequest(Decision, frozen=True, kw_only=True):
    """Store a request to a set, for jobs that turn up later."""

    set: str
    status: JobStatus


class FollowRequests(Decision, frozen=True, kw_only=True):
    """Let a merged job, and its set, follow people's latest request."""

    job: JobId


class SetPriority(Decision, frozen=True, kw_only=True, omit_defaults=True):
    """Set a job's priority. `by_itself`: see `SetDesiredState`."""

    job: JobId
    priority: int
    by_itself: bool = False


class EditJob(Decision, frozen=True, kw_only=True):
    """Set registers of a job."""

    job: JobId
    edit: JobEdit


class SetJobTag(Decision, frozen=True, kw_only=True):
    """Assign the job's tasks only to workers with this tag; None: to all workers."""

    job: JobId
    tag: TagId | None


class SetOverrides(Decision, frozen=True, kw_only=True):
    """Replace the overrides for what is left of a job."""

    job: JobId
    overrides: Overrides


class AddDeviceNeed(Decision, frozen=True, kw_only=True):
    """Add to what a job needs of devices, or allow processors."""

    job: JobId
    device: DeviceNeed


class ChooseBlender(Decision, frozen=True, kw_only=True, omit_defaults=True):
    """Let all frames of a job come from one series of Blender.

    `why_again`: why all of its tasks begin anew, in the choice's epoch; "": they go on.
    """

    job: JobId
    blender: ChosenBlender
    why_again: str = ""


class DismissFailure(Decision, frozen=True, kw_only=True):
    """Dismiss a job's failure, until it fails again."""

    job: JobId


class SetConditions(Decision, frozen=True, kw_only=True):
    """Change what a job waits for, or its limits."""

    job: JobId
    change: ConditionsChange


class SetOutlook(Decision, frozen=True, kw_only=True):
    """Store whether a job meets its deadline. `news`: for a notification."""

    job: JobId
    outlook: DeadlineOutlook
    news: str


class RestartFrames(Decision, frozen=True, kw_only=True):
    """Replace a job's overrides, and requeue its waiting and finished frames.

    It is one decision, so that no crash leaves frames with different samples.
    """

    job: JobId
    overrides: Overrides
    outlook: DeadlineOutlook
    activity: str


class FailJob(Decision, frozen=True, kw_only=True):
    """Mark a job as failed in this epoch, for a person or for the manager."""

    job: JobId
    epoch: int
    activity: str
    cause: Cause = Cause.OTHER
    notice: Notice | None = None


class RequeueJob(Decision, frozen=True, kw_only=True):
    """Requeue tasks of a job in `epoch`: all if it was completed, else those without success."""

    job: JobId
    epoch: int
    activity: str


class RequeueTasks(Decision, frozen=True, kw_only=True, omit_defaults=True):
    """Requeue these tasks, in `epoch`, and the finished ones that depend on them.

    `confirms`: they are waiting already; this overrides their state in another part of the farm.
    `by_itself`: no person has asked for it.
    """

    job: JobId
    tasks: tuple[int, ...]
    epoch: int
    activity: str
    confirms: bool = False
    cause: Cause = Cause.OTHER
    by_itself: bool = False


class ExtendJob(Decision, frozen=True, kw_only=True, omit_defaults=True):
    """Add tasks to a job in `epoch`, and requeue those in `again` as `RequeueTasks` does.

    `payload`: packed as in `AddTasks`, but with numbers that the manager chose
    (`ids.FIRST_ADDED_TASK`), and with new dependencies of existing tasks, which are requeued, too.
    """

    job: JobId
    payload: bytes
    again: tuple[int, ...]
    epoch: int
    activity: str
    cause: Cause = Cause.OTHER
    by_itself: bool = False


class SetTaskOutcome(Decision, frozen=True, kw_only=True, tag="SettleTask"):
    """End a task in its present epoch for a person: canceled, failed or completed."""

    job: JobId
    task: int
    epoch: int
    outcome: AttemptOutcome
    activity: str


class CancelTasks(Decision, frozen=True, kw_only=True):
    """Cancel these tasks for a person, unless they have ended already."""

    job: JobId
    tasks: tuple[int, ...]
    activity: str


class AssignTask(Decision, frozen=True, kw_only=True, omit_defaults=True):
    """`at_once`: how many tasks the worker may have with this one.

    `again`: it may have failed the task before. `started_ms`: if the attempt runs already.
    `resumes`: the worker has lost this attempt, but is still at it.
    """

    job: JobId
    task: int
    worker: WorkerId
    attempt: AttemptId
    at_once: int = 1
    again: bool = False
    started_ms: int = 0
    resumes: bool = False


class CompleteTask(Decision, frozen=True, kw_only=True):
    """Complete a worker's task. `attempt`: None means the worker's last attempt at this task."""

    job: JobId
    task: int
    worker: WorkerId
    attempt: AttemptId | None
    activity: str
    outputs: tuple[str, ...] = ()
    completion: Completion | UnsetType = UNSET


class CompleteWithResults(Decision, frozen=True, kw_only=True):
    """Do what `RecordResults` and `CompleteTask` do, also for the other tasks of a batch.

    These were not assigned, and each one is there once. They are left out if they have ended or
    were requeued meanwhile. With `reserved_epoch`, the same goes for the first task.
    """

    job: JobId
    task: int
    worker: WorkerId
    attempt: AttemptId
    activity: str
    files: tuple[OutputFile, ...]
    batch: tuple[TaskResult, ...] = ()
    completion: Completion | UnsetType = UNSET
    reserved_epoch: int | UnsetType = UNSET


class FailTask(Decision, frozen=True, kw_only=True):
    """Record that a worker failed a task, and what follows.

    `hard`: the task fails for good. `block`: the worker gets no more tasks of `task_type` of this
    job. `retry`: tasks that this worker had made fail for good, and that others try now that it is
    blocked. `fail_job`: why the whole job fails, or "".
    """

    job: JobId
    task: int
    worker: WorkerId
    attempt: AttemptId | None
    task_type: str
    hard: bool
    block: bool
    epoch: int
    retry: tuple[int, ...]
    fail_job: str
    activity: str
    timed_out: bool = False
    cause: Cause = Cause.OTHER
    notice: Notice | None = None


class UseSecondAttempt(Decision, frozen=True, kw_only=True):
    """Complete a task with what another worker has made beside the first one.

    If the first worker still has the task, it loses it; if it has completed it, the task begins
    `epoch`, and tasks that used its result run again. `why`: what was wrong with the first attempt.
    `blocked`: a worker that gets no more tasks of this type in the job.
    `heard_ms`: when the first worker fell silent.
    """

    job: JobId
    task: int
    worker: WorkerId
    attempt: AttemptId
    started_ms: int
    epoch: int
    files: tuple[OutputFile, ...]
    why: str
    activity: str
    blocked: WorkerId | None = None
    completion: Completion | UnsetType = UNSET
    heard_ms: int = 0
    notice: Notice | None = None


class JudgeFrames(Decision, frozen=True, kw_only=True):
    """Add verdicts about frames of a task."""

    job: JobId
    task: int
    verdicts: Verdicts


class RecordResults(Decision, frozen=True, kw_only=True):
    """Record up to 500 files of an attempt; they are valid once it completes its task."""

    job: JobId
    task: int
    worker: WorkerId
    attempt: AttemptId
    files: tuple[OutputFile, ...]


class UpdateFileLocations(Decision, frozen=True, kw_only=True, tag="HoldFiles"):
    """Record which files a node now has, has no more, or has delivered to an output folder."""

    node: NodeId
    held: tuple[FileLocation, ...]


class RequeueLostResults(Decision, frozen=True, kw_only=True, tag="LoseResults"):
    """Requeue tasks (number, epoch) in `epoch`, as no node has their results any more."""

    job: JobId
    tasks: tuple[tuple[int, int], ...]
    epoch: int
    activity: str


class RestoreLostResults(Decision, frozen=True, kw_only=True, tag="ReclaimResults"):
    """Complete a requeued task whose lost results are available again.

    `attempt` had produced them; `again` is its new id in the task's present epoch.
    """

    job: JobId
    task: int
    attempt: AttemptId
    again: AttemptId
    activity: str


class HandBackTasks(Decision, frozen=True, kw_only=True):
    """Requeue a worker's tasks, or only one `attempt`, without counting a failure.

    `heard_ms`: when the attempts have ended, if that was before now.
    """

    worker: WorkerId
    activity: str = ""
    attempt: AttemptId | None = None
    heard_ms: int = 0
    notice: Notice | None = None


class ProlongAttempt(Decision, frozen=True, kw_only=True):
    """End a lost attempt now instead of earlier: its worker has been at it until now.

    A later merge may restore the earlier end.
    """

    job: JobId
    task: int
    attempt: AttemptId
    message: str


class ClearBlock(Decision, frozen=True, kw_only=True):
    """Allow a worker to get tasks of a type of a job again."""

    job: JobId
    worker: WorkerId
    task_type: str

"""Tasks of the type `pause`: a job pauses there until somebody has reviewed its test frames.

The manager completes these tasks itself; no worker gets them. The job type decides which frames
come first, by the task's dependencies. Frames that are rendered again after the approval do not
pause the job.
"""

import msgspec

from flamenco_p2p.common.notices import Notice, causes, said
from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.events import JobChanged, TasksReady
from flamenco_p2p.farm.ids import JobId, TaskKey
from flamenco_p2p.farm.job_decisions import FailJob, SetDesiredState, SetPriority, SetTaskOutcome
from flamenco_p2p.farm.job_reports import JobState
from flamenco_p2p.farm.jobs import FIRST_EPOCH, Job, Task
from flamenco_p2p.farm.statuses import AttemptOutcome, DesiredState, JobStatus, TaskState
from flamenco_p2p.manager.context import ManagerContext, ManagerPart
from flamenco_p2p.rules.jobs.approval import PAUSE, holds_later_tasks
from flamenco_p2p.rules.jobs.job_summary import job_state
from flamenco_p2p.rules.jobs.scheduling import is_schedulable


class PauseTasks(ManagerPart):
    """Pauses jobs after their test frames, and resumes them if nobody reviews these in time."""

    def __init__(self, context: ManagerContext) -> None:
        super().__init__(context)
        self._due = set(self._live_state.jobs)  # These jobs may have reached a pause task.

    def on_event(self, event: TasksReady | JobChanged) -> None:
        match event:
            case TasksReady(job=job, tasks=tasks) if any(task[0] == PAUSE for task in tasks):
                self._due.add(job)
            case JobChanged(job=changed) if (
                event.refresh_tasks or changed.status is JobStatus.QUEUED or _may_be_stuck(changed)
            ):
                self._due.add(changed.id)
            case _:
                pass

    async def check(self, now_ms: int) -> None:
        while self._due:
            job_id = self._due.pop()
            try:
                await self._pause(job_id)
            except BaseException:
                self._due.add(job_id)
                raise
        limit_ms = self._settings.now.pause_limit_ms
        for job in list(self._live_state.jobs.values()) if limit_ms else ():
            if job_state(job, 0) is JobState.APPROVAL and now_ms - job.updated_ms >= limit_ms:
                activity = "Nobody reviewed its test frames in time, so it was resumed"
                await self._set_state(job.id, DesiredState.ACTIVE, activity, Cause.OTHER)

    async def _set_state(self, job: JobId, state: DesiredState, why: str, cause: Cause) -> None:
        await self._proposer.propose(
            SetDesiredState(job=job, desired=state, activity=why, cause=cause, by_itself=True)
        )

    async def _pause(self, job_id: JobId) -> None:
        job = self._live_state.jobs.get(job_id)
        if job is None or job.desired is DesiredState.CANCELED or not job.tally.ready:
            return
        reached = [no for _, no in await self._reads.ready_tasks(job_id, PAUSE, None, 1)]
        pause = await self._reads.pending_pause(job_id) if _may_be_stuck(job) else None
        if pause and pause.is_stuck and pause.holds(job):
            if failed := next((one for one in pause.tasks if one.state == TaskState.FAILED), None):
                attempts = await self._history.attempts(TaskKey(job_id, failed.no))
                own = (one.cause for one in reversed(attempts) if one.message == failed.activity)
                # If no attempt has this message, a person has marked the task as failed.
                error = next(own, said(failed.activity))
                why = str(Notice(causes.TEST_FAILED, {"error": str(error)}))
                await self._proposer.propose(
                    FailJob(
                        job=job_id, epoch=job.epoch, activity="", cause=Cause.OTHER,
                        notice=error.with_values(text=why),
                    )
                )  # fmt: skip
                return
            # People have canceled the missing test frames, so the job counts as having reached its
            # pause.
            reached = [pause.no]
        for no in reached:
            if (task_and_job := await self._reads.task(TaskKey(job_id, no))) is None:
                continue
            task = task_and_job[0]
            if task.epoch == FIRST_EPOCH and job.desired is DesiredState.ACTIVE:
                # The priority must be lowered before the job is paused, as that is done only for
                # active jobs.
                await self._lower_priority(job, task)
            is_test = task.epoch == FIRST_EPOCH or task.repeats_test
            if is_test and _can_wait(self._live_state.jobs.get(job_id, job)):
                await self._set_state(job_id, DesiredState.PAUSED, "", Cause.TEST_FRAMES)
            outcome = AttemptOutcome.COMPLETED
            await self._proposer.propose(
                SetTaskOutcome(job=job_id, task=no, epoch=task.epoch, outcome=outcome, activity="")
            )

    async def _lower_priority(self, job: Job, task: Task) -> None:
        """Lower a job's priority again, which was raised to render its test frames first."""
        if await self._reads.has_changed_priority(job.id):
            return
        for command in msgspec.json.decode(task.commands):
            priority = command["parameters"].get("priority")
            if isinstance(priority, int) and priority < job.priority:
                await self._proposer.propose(
                    SetPriority(job=job.id, priority=priority, by_itself=True)
                )


def _can_wait(job: Job) -> bool:
    """Return whether a job is worth pausing: it is active, and has further tasks not yet begun."""
    left = job.tally.total - job.tally.done - job.tally.active
    return job.desired is DesiredState.ACTIVE and left > 1


def _may_be_stuck(job: Job) -> bool:
    """Return whether failed or canceled tasks may keep a job from its pause for approval."""
    has_gaps = not job.tally.active and job.tally.failed + job.tally.canceled > 0
    return has_gaps and is_schedulable(job) and (job.epoch > FIRST_EPOCH or holds_later_tasks(job))

"""What was proposed and what was acknowledged, kept by the process that survives.

The ledger is built from the records that runs send before and after each proposal. A proposal
without an answer may have been applied or not; one with an answer was.
"""

from collections import deque
from dataclasses import dataclass, field

import msgspec
from msgspec import Struct

from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.ids import AttemptId, JobId, RequestId, WorkerId
from flamenco_p2p.farm.statuses import DesiredState

RECENT = 300


class Started(Struct, frozen=True, tag=True):
    """A run has started and found everything in order."""


class Problem(Struct, frozen=True, tag=True):
    """A run has found something wrong."""

    what: str


class Proposed(Struct, frozen=True, tag=True):
    """A proposal is about to be made. `again`: its request was answered before."""

    number: int
    owner: int
    decision: d.AnyDecision
    request: RequestId | None = None
    again: bool = False


class Answered(Struct, frozen=True, tag=True):
    """A proposal was answered. `refusal`, `problem`: if refused; `epoch`: of an assigned task."""

    number: int
    refusal: str = ""
    problem: str = ""
    epoch: int = 0


Record = Started | Problem | Proposed | Answered

encode = msgspec.msgpack.Encoder().encode
decode = msgspec.msgpack.Decoder(Record).decode


@dataclass(slots=True)
class Assignment:
    """An attempt whose start was acknowledged."""

    no: int
    worker: WorkerId
    epoch: int


@dataclass(slots=True)
class JobNotes:
    """What is known of a job. Sets hold every value that the files may have."""

    owner: int
    priority: set[int]
    desired: set[DesiredState]
    started: bool = False
    tasks: int = 0  # once it is complete; 0: completion was never proposed
    complete: bool = False
    removal_proposed: bool = False
    epoch: int = 1  # the greatest acknowledged one
    epochs: set[int] = field(default_factory=lambda: {1})
    assignments: dict[AttemptId, Assignment] = field(default_factory=dict)
    # task: the epoch in which it was completed
    completed: dict[int, int] = field(default_factory=dict)
    requeued: dict[int, int] = field(default_factory=dict)  # task: its lowest possible epoch


@dataclass(slots=True)
class WorkerNotes:
    """What is known of a worker."""

    owner: int
    registered: bool = False
    removal_proposed: bool = False


class Ledger:
    """Everything that the surviving process knows."""

    def __init__(self) -> None:
        self.jobs: dict[JobId, JobNotes] = {}
        self.removed: dict[JobId, None] = {}
        self.workers: dict[WorkerId, WorkerNotes] = {}
        self.answers: dict[RequestId, tuple[str, str]] = {}
        # answered ones with a request id
        self.answered_proposals: deque[Proposed] = deque(maxlen=RECENT)
        self.last_number = 0
        self.acknowledged = 0
        self._open: dict[int, Proposed] = {}

    def add(self, record: Record) -> None:
        """Add a record of a run."""
        match record:
            case Proposed():
                self.last_number = record.number
                self._open[record.number] = record
                if not record.again:
                    self._on_proposed(record.owner, record.decision)
            case Answered():
                proposed = self._open.pop(record.number)
                self.acknowledged += 1
                if proposed.request is not None and not proposed.again:
                    self.answers[proposed.request] = (record.refusal, record.problem)
                    self.answered_proposals.append(proposed)
                if not record.refusal and not proposed.again:
                    self._on_applied(proposed.decision, record)
                elif record.refusal == "Unknown" and isinstance(proposed.decision, d.RemoveWorker):
                    # an earlier removal without an answer had worked
                    del self.workers[proposed.decision.worker]
            case _:
                pass

    def forget_open_proposals(self) -> None:
        """Forget open proposals: their run has ended, so they will never be answered."""
        self._open.clear()

    def _on_proposed(self, owner: int, decision: d.AnyDecision) -> None:
        match decision:
            case jd.BeginJob(job=job, spec=spec):
                self.jobs.setdefault(job, JobNotes(owner, {spec.priority}, {spec.desired}))
            case jd.CompleteJob(job=job, task_count=count):
                self.jobs[job].tasks = count
            case jd.RemoveJob(job=job):
                self.jobs[job].removal_proposed = True
            case jd.SetPriority(job=job, priority=priority):
                self.jobs[job].priority.add(priority)
            case jd.SetDesiredState(job=job, desired=desired):
                self.jobs[job].desired.add(desired)
            case jd.RequeueJob(job=job, epoch=epoch) | jd.RequeueTasks(job=job, epoch=epoch):
                self.jobs[job].epochs.add(epoch)
                self.jobs[job].desired.add(DesiredState.ACTIVE)
            case d.RegisterWorker(worker=worker):
                self.workers[worker] = WorkerNotes(owner)
            case d.RemoveWorker(worker=worker):
                self.workers[worker].removal_proposed = True
            case _:
                pass

    def _on_applied(self, decision: d.AnyDecision, answer: Answered) -> None:
        match decision:
            case jd.BeginJob(job=job):
                self.jobs[job].started = True
            case jd.CompleteJob(job=job):
                self.jobs[job].complete = True
            case jd.RemoveJob(job=job):
                del self.jobs[job]
                self.removed[job] = None
            case jd.SetPriority(job=job, priority=priority):
                self.jobs[job].priority = {priority}
            case jd.SetDesiredState(job=job, desired=desired):
                self.jobs[job].desired = {desired}
            case jd.RequeueJob(job=job, epoch=epoch):
                self.jobs[job].desired = {DesiredState.ACTIVE}
                self.jobs[job].epoch = max(self.jobs[job].epoch, epoch)
            case d.RegisterWorker(worker=worker):
                self.workers[worker].registered = True
            case d.RemoveWorker(worker=worker):
                del self.workers[worker]
            case _:
                self._on_task_applied(decision, answer)

    def _on_task_applied(self, decision: d.AnyDecision, answer: Answered) -> None:
        match decision:
            case jd.RequeueTasks(job=job, epoch=epoch, tasks=tasks):
                notes = self.jobs[job]
                newest = max(other for other in notes.epochs if other != epoch)
                if all(notes.completed.get(no, 0) < newest for no in tasks):
                    return  # tasks that nobody has started may stay in their epoch
                notes.epoch = max(notes.epoch, epoch)
                for no in tasks:
                    notes.requeued[no] = max(notes.requeued.get(no, 0), epoch)
            case jd.AssignTask(job=job, task=no, worker=worker, attempt=attempt):
                self.jobs[job].assignments[attempt] = Assignment(no, worker, answer.epoch)
            case jd.CompleteTask(job=job, task=no, attempt=attempt) if attempt is not None:
                notes = self.jobs[job]
                notes.completed[no] = max(
                    notes.completed.get(no, 0), notes.assignments[attempt].epoch
                )
            case _:
                pass

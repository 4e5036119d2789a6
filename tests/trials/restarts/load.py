"""The load of a run: several clients change the farm at once, each with jobs of its own.

They make proposals as the manager does, chosen by a seeded random generator, and report each one to
the killer before it is made and after it is answered. Only its owner changes a job, but workers
take tasks of any job. A client first finishes what earlier runs left undone: a submission, a
deletion, or a task.
"""

from collections.abc import Callable
from random import Random

import msgspec

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.decisions import Proposer
from flamenco_p2p.farm.ids import JobId, TaskKey, WorkerId, uuid7
from flamenco_p2p.farm.jobs import JobSpec
from flamenco_p2p.farm.statuses import AttemptOutcome, DesiredState, WorkerStatus
from flamenco_p2p.rules.jobs.scheduling import is_schedulable
from flamenco_p2p.store.reads.farm import FarmReads
from tests.trials.restarts.ledger import Answered, Ledger, Proposed, Record

MAX_JOBS = 4
TASK_TYPE = "misc"
ACTIVITY = "by tests.trials.restarts"


def slices_of(job: JobId) -> list[bytes]:
    """Return a job's tasks as the compiler packs them; always the same for the same job."""
    rng = Random(job)
    packed, first = [], 1
    for _ in range(rng.randint(1, 3)):
        numbers = range(first, first + rng.randint(1, 8))
        first = numbers.stop
        tasks = [(no, f"task {no}", TASK_TYPE, 50, rng.randint(0, 9), b"[]") for no in numbers]
        waits = [(no, [(1, no // 2)]) for no in numbers if no > 1 and rng.random() < 0.3]
        packed.append(msgspec.msgpack.encode((tasks, waits)))
    return packed


def task_count(slices: list[bytes]) -> int:
    """Return how many tasks are in the slices."""
    return sum(len(msgspec.msgpack.decode(part)[0]) for part in slices)


class ProposingClient:
    """Changes the farm, one proposal at a time."""

    def __init__(
        self, number: int, rng: Random, proposer: Proposer, reads: FarmReads, ledger: Ledger,
        send: Callable[[Record], None],
    ) -> None:  # fmt: skip
        self._number = number
        self._rng = rng
        self._proposer = proposer
        self._reads = reads
        self._ledger = ledger
        self._send = send

    async def run(self) -> None:
        """Change the farm until killed."""
        for job in self._jobs():
            await self._finish_job(job)
        for worker in self._workers():
            notes = self._ledger.workers[worker]
            if notes.removal_proposed:
                await self._propose_decision(d.RemoveWorker(worker=worker))
            elif not notes.registered:
                await self._register(worker)
        while True:
            for worker in self._workers():
                await self._work(worker)
            await self._rng.choices(
                (self._submit, self._change_job, self._requeue, self._set_outcome, self._remove,
                 self._repeat_request, self._change_worker),
                (3, 6, 3, 1, 1, 3, 1),
            )[0]()  # fmt: skip

    def _jobs(self) -> list[JobId]:
        return [job for job, notes in self._ledger.jobs.items() if notes.owner == self._number]

    def _workers(self) -> list[WorkerId]:
        known = self._ledger.workers.items()
        return [worker for worker, notes in known if notes.owner == self._number]

    async def _propose_decision(self, decision: d.AnyDecision, *, is_request: bool = False) -> bool:
        request = clock.fresh_request_id() if is_request else None
        return await self._propose(
            Proposed(self._ledger.last_number + 1, self._number, decision, request)
        )

    async def _propose(self, proposed: Proposed) -> bool:
        self._send(proposed)
        try:
            applied = await self._proposer.propose(proposed.decision, request=proposed.request)
        except Refused as refused:
            answer = Answered(proposed.number, type(refused).__name__, refused.problem)
        else:
            epoch = applied.assignment.epoch if applied.assignment is not None else 0
            answer = Answered(proposed.number, epoch=epoch)
        if proposed.again and proposed.request is not None:
            before = self._ledger.answers[proposed.request]
            if before != (answer.refusal, answer.problem):
                raise AssertionError(f"answered {before} at first, then {answer}")
        self._send(answer)
        return not answer.refusal

    # --- jobs

    async def _submit(self) -> None:
        if len(self._jobs()) < MAX_JOBS:
            job = clock.fresh_job_id()
            await self._submit_job(job)

    async def _submit_job(self, job: JobId) -> None:
        spec = JobSpec(
            name="restarts", type="none", priority=50, settings=b"{}", metadata={},
            submitter_platform="linux",
        )  # fmt: skip
        await self._propose_decision(jd.BeginJob(job=job, spec=spec))
        slices = slices_of(job)
        for number, payload in enumerate(slices, start=1):
            await self._propose_decision(jd.AddTasks(job=job, slice=number, payload=payload))
        await self._propose_decision(jd.CompleteJob(job=job, task_count=task_count(slices)))

    async def _finish_job(self, job: JobId) -> None:
        notes = self._ledger.jobs[job]
        if notes.removal_proposed:
            await self._propose_decision(jd.RemoveJob(job=job))
        elif not notes.complete:
            await self._submit_job(job)

    async def _remove(self) -> None:
        jobs = self._jobs()
        if len(jobs) == MAX_JOBS:
            job = self._rng.choice(jobs)
            await self._propose_decision(jd.RequestDeletion(job=job), is_request=True)
            await self._propose_decision(jd.RemoveJob(job=job))

    async def _change_job(self) -> None:
        if not (jobs := self._jobs()):
            return
        job = self._rng.choice(jobs)
        decision: d.AnyDecision = jd.SetPriority(job=job, priority=self._rng.randint(0, 100))
        if self._rng.random() < 0.3:
            desired = self._rng.choice([*DesiredState, DesiredState.ACTIVE, DesiredState.ACTIVE])
            decision = jd.SetDesiredState(job=job, desired=desired, activity=ACTIVITY)
        await self._propose_decision(decision, is_request=True)

    async def _requeue(self) -> None:
        if not (jobs := self._jobs()):
            return
        job = await self._reads.job(self._rng.choice(jobs))
        if job is None:
            return
        epoch = job.epoch + 1
        decision: d.AnyDecision = jd.RequeueJob(job=job.id, epoch=epoch, activity=ACTIVITY)
        if self._rng.random() < 0.5:
            tasks = self._rng.sample(range(1, job.tally.total + 1), min(2, job.tally.total))
            decision = jd.RequeueTasks(
                job=job.id, tasks=tuple(tasks), epoch=epoch, activity=ACTIVITY
            )
        await self._propose_decision(decision, is_request=True)

    async def _set_outcome(self) -> None:
        if not (jobs := self._jobs()):
            return
        job = await self._reads.job(self._rng.choice(jobs))
        if job is None:
            return
        outcome = self._rng.choice(
            [AttemptOutcome.CANCELED, AttemptOutcome.FAILED, AttemptOutcome.COMPLETED]
        )
        no = self._rng.randint(1, job.tally.total)
        task = await self._reads.task(TaskKey(job.id, no))
        if task is None:
            return
        decision = jd.SetTaskOutcome(
            job=job.id, task=no, epoch=task[0].epoch, outcome=outcome, activity=ACTIVITY
        )
        await self._propose_decision(decision, is_request=True)

    async def _repeat_request(self) -> None:
        """Repeat an answered request, as a client does whose answer was lost."""
        own = [
            proposed
            for proposed in self._ledger.answered_proposals
            if proposed.owner == self._number
        ]
        if own:
            proposed = self._rng.choice(own)
            number = self._ledger.last_number + 1
            await self._propose(msgspec.structs.replace(proposed, number=number, again=True))

    # --- workers

    async def _work(self, worker: WorkerId) -> None:
        """Assign a task to a worker, or end the one that it has."""
        lease = next(
            (lease for lease in await self._reads.leases() if lease.worker == worker), None
        )
        if lease is None or lease.task is None or lease.attempt is None:
            await self._assign_task(worker)
            return
        job, no = lease.task
        if (notes := self._ledger.jobs.get(job)) is None:
            return  # it has just been removed
        if lease.attempt not in notes.assignments:  # the answer was lost
            again = jd.AssignTask(job=job, task=no, worker=worker, attempt=lease.attempt)
            if not await self._propose_decision(again):
                return
        if (chance := self._rng.random()) < 0.8:
            done = jd.CompleteTask(
                job=job, task=no, worker=worker, attempt=lease.attempt, activity=ACTIVITY,
                outputs=(f"/frames/{no}.png",),
            )  # fmt: skip
            await self._propose_decision(done)
        elif chance < 0.9:
            failed = jd.FailTask(
                job=job, task=no, worker=worker, attempt=lease.attempt, task_type=TASK_TYPE,
                hard=chance < 0.85, block=False, epoch=0, retry=(), fail_job="", activity=ACTIVITY,
            )  # fmt: skip
            await self._propose_decision(failed)
        else:
            await self._propose_decision(jd.HandBackTasks(worker=worker, activity=ACTIVITY))

    async def _assign_task(self, worker: WorkerId) -> None:
        for job in self._rng.sample(jobs := list(self._ledger.jobs), len(jobs)):
            known = await self._reads.job(job)
            ready = await self._reads.ready_tasks(job, TASK_TYPE, None, 50)
            if ready and known is not None and is_schedulable(known):
                _, no = self._rng.choice(ready)
                attempt = clock.fresh_attempt_id()
                assign = jd.AssignTask(job=job, task=no, worker=worker, attempt=attempt)
                if not await self._propose_decision(assign):
                    await self._sign_on(worker)  # it may not be signed on
                return

    async def _change_worker(self) -> None:
        workers = self._workers()
        if len(workers) < 2:
            await self._register(WorkerId(uuid7(clock.now_ms(), self._rng.randbytes(10))))
        elif self._rng.random() < 0.2:
            await self._propose_decision(d.RemoveWorker(worker=workers[0]))
        else:
            worker = self._rng.choice(workers)
            await self._propose_decision(d.SignOffWorker(worker=worker, activity=ACTIVITY))

    async def _register(self, worker: WorkerId) -> None:
        register = d.RegisterWorker(
            worker=worker, name=f"worker of {self._number}", secret_digest=bytes(32),
            platform="linux", address="", task_types=(TASK_TYPE,),
        )  # fmt: skip
        await self._propose_decision(register)
        await self._sign_on(worker)

    async def _sign_on(self, worker: WorkerId) -> None:
        sign_on = d.SignOnWorker(
            worker=worker, name="signed on", address="", software="tests",
            task_types=(TASK_TYPE,), can_restart=False,
        )  # fmt: skip
        await self._propose_decision(sign_on)
        await self._propose_decision(d.SetWorkerStatus(worker=worker, status=WorkerStatus.AWAKE))

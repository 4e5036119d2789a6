"""Random histories: any decision at any time, some from an outdated view.

hypothesis makes and shrinks moves (a word and three numbers), which become decisions about what the
farm happens to contain. `recalculation` checks the results.
"""

from itertools import product
from typing import Any

import msgspec
from hypothesis import strategies as st
from msgspec import UNSET, structs

from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.checks import CheckedFrame, CheckPlan
from flamenco_p2p.farm.completion import KeptSource
from flamenco_p2p.farm.deadlines import DeadlineOutlook
from flamenco_p2p.farm.devices import DeviceNeed
from flamenco_p2p.farm.files import (
    JOB_INPUTS,
    Blob,
    Checkout,
    FileLocation,
    OutputFile,
    ReplicaState,
    TaskResult,
)
from flamenco_p2p.farm.ids import (
    FIRST_ADDED_TASK,
    AttemptId,
    FarmId,
    JobId,
    NodeId,
    TagId,
    WorkerId,
)
from flamenco_p2p.farm.jobs import (
    BlenderNeed,
    ChosenBlender,
    ConditionsChange,
    JobDependency,
    JobEdit,
    SetMember,
)
from flamenco_p2p.farm.kept import FrameFiles
from flamenco_p2p.farm.statuses import AttemptOutcome as How
from flamenco_p2p.farm.statuses import DesiredState, WorkerStatus
from flamenco_p2p.farm.verdicts import Choice, Verdict
from flamenco_p2p.farm.workers import SleepSchedule
from tests.unit.store.in_memory_farm import BEGINNING_MS, FarmOnPaper, packed, spec

Move = tuple[str, int, int, int]

OFTEN = ("render", "render", "render", "assign", "assign", "complete", "fail", "awake")
SOMETIMES = (
    "want", "requeue job", "requeue tasks", "settle", "cancel tasks", "late report", "hand back",
    "worker status", "sign off", "sign on", "new job", "wish", "new worker", "hard fail",
    "fail job", "half a job", "extend", "make", "hold", "hold", "brings files", "second attempt",
)  # fmt: skip
SELDOM = (
    "lose", "reclaim", "clear block", "priority", "delete", "remove job", "remove worker",
    "forget", "identity", "job tag", "device need", "worker tags", "sleep", "tag",
    "remove tag", "settings", "bin", "overrides", "abandon job",
    "choose blender", "dismiss failure", "conditions", "note", "outlook", "restart frames",
    "judge", "keeps frames",
)  # fmt: skip

WORDS = OFTEN * 3 + SOMETIMES * 2 + SELDOM
LARGEST_NUMBER = 7
NUMBERS = st.sampled_from([*product(range(LARGEST_NUMBER + 1), repeat=3)])  # each draw is slow
MOVES: st.SearchStrategy[list[Move]] = st.lists(
    st.tuples(st.sampled_from(WORDS), NUMBERS).map(lambda drawn: (drawn[0], *drawn[1])),
    min_size=8,
    max_size=40,
)


class RandomHistory:
    """Turns moves into decisions, from nothing but the farm's rows."""

    def __init__(self, farm: FarmOnPaper) -> None:
        self._farm = farm

    def begin(self) -> None:
        """Create some workers on nodes, a job with files, and one without."""
        for number in range(3):
            worker = self._farm.worker()
            self._farm.decide(self._sign_on_at(worker, _node(number), number))
            self._farm.reports(worker, WorkerStatus.AWAKE)
        self._farm.job([(), (), ()], checkout=Checkout(manifest=Blob("ab" * 32, 1)))
        self._farm.job([(), (), (1, 2)])

    def decisions(self, move: Move) -> list[d.AnyDecision]:
        """Return the decisions of a move; none if it does not apply now."""
        word, a, b, c = move
        made = getattr(self, f"_{word.replace(' ', '_')}")(a, b, c)
        return made if isinstance(made, list) else [] if made is None else [made]

    # --- present rows

    def _one_job(self, a: int) -> JobId | None:
        rows = self._farm.query("SELECT job_id FROM jobs ORDER BY job_id DESC LIMIT 3")
        return rows[a % len(rows)][0] if rows else None

    def _one_task(self, a: int, b: int) -> tuple[JobId, int, int, int] | None:
        job = self._one_job(a)
        rows = self._farm.query(
            "SELECT t.job_id, task_no, t.epoch, j.epoch FROM tasks t JOIN jobs j USING (job_id) "
            "WHERE t.job_id = ?", job,
        )  # fmt: skip
        return rows[b % len(rows)] if rows else None

    def _one_worker(self, a: int) -> WorkerId | None:
        rows = self._farm.query("SELECT worker_id FROM workers ORDER BY worker_id DESC LIMIT 4")
        return rows[a % len(rows)][0] if rows else None

    def _one_attempt(
        self, a: int, *, is_open: bool
    ) -> tuple[JobId, int, AttemptId, WorkerId] | None:
        rows = self._farm.query(
            "SELECT job_id, task_no, attempt_id, worker_id FROM attempts "
            "WHERE (ended_ms IS NULL) = ? ORDER BY mod DESC", is_open,
        )  # fmt: skip
        return rows[a % len(rows)] if rows else None

    def _epoch(self, job: JobId, c: int) -> int:
        epoch: int = self._farm.query("SELECT epoch FROM jobs WHERE job_id = ?", job)[0][0]
        return max(1, epoch + (1 if c else 0))  # sometimes it is in use already

    # --- jobs

    def _arrival(self, a: int, b: int) -> list[d.AnyDecision]:
        count = 1 + a
        waits = {
            no: [n for n in range(1, no) if (n + no + b) % 3 == 0] for no in range(2, count + 1)
        }
        job = self._farm.fresh_job()
        half = (count + 1) // 2
        early = {no: some for no, some in waits.items() if no <= half and some}
        late = {no: some for no, some in waits.items() if no > half and some}
        desired = DesiredState.PAUSED if b == 7 else DesiredState.ACTIVE
        return [
            jd.BeginJob(
                job=job,
                spec=spec(
                    desired=desired,
                    name=f"job {a}{b}",
                    blender=BlenderNeed(major=4, minor=2),
                    in_set=SetMember(id="set", name="chair", size=b) if a % 2 else msgspec.UNSET,
                ),
            ),
            jd.AddTasks(job=job, slice=1, payload=packed(range(1, half + 1), {}, name="render-{}")),
            jd.AddTasks(job=job, slice=2, payload=packed(range(half + 1, count + 1), early | late)),
            jd.CompleteJob(job=job, task_count=count),
        ]

    def _new_job(self, a: int, b: int, c: int) -> list[d.AnyDecision]:
        return self._arrival(a, b)

    def _brings_files(self, a: int, b: int, c: int) -> list[d.AnyDecision]:
        begin, *rest = self._arrival(a, b)
        assert isinstance(begin, jd.BeginJob)
        checkout = Checkout(manifest=Blob("ab" * 32, a), submitting_node=_node(c) if c else None)
        spec_ = msgspec.structs.replace(begin.spec, checkout=checkout)
        return [msgspec.structs.replace(begin, spec=spec_), *rest]

    def _keeps_frames(self, a: int, b: int, c: int) -> list[d.AnyDecision]:
        begin, *pages, complete = self._brings_files(a, b, c)
        assert isinstance(begin, jd.BeginJob)
        files = FrameFiles(1, (OutputFile("1.png", f"{b}", b),))
        kept = (jd.KeptTask(1 + c % (1 + a), KeptSource(begin.job, "job", b < 4), files),)
        plan = CheckPlan(kept=(CheckedFrame(2, "job", b),)) if a % 2 else msgspec.UNSET
        return [
            structs.replace(begin, spec=structs.replace(begin.spec, keeps=True, check_plan=plan)),
            *pages,
            jd.KeepFrames(job=begin.job, node=_node(c), tasks=kept), complete,
        ]  # fmt: skip

    def _half_a_job(self, a: int, b: int, c: int) -> list[d.AnyDecision]:
        return self._arrival(a, b)[: 1 + c % 3]

    def _want(self, a: int, b: int, c: int) -> Any:
        job = self._one_job(a)
        return job and jd.SetDesiredState(
            job=job, desired=list(DesiredState)[b % 3], activity="wanted"
        )

    def _priority(self, a: int, b: int, c: int) -> Any:
        job = self._one_job(a)
        return job and jd.SetPriority(job=job, priority=b)

    def _note(self, a: int, b: int, c: int) -> Any:
        job = self._one_job(a)
        return job and jd.EditJob(job=job, edit=JobEdit(note="x" * b))

    def _outlook(self, a: int, b: int, c: int) -> Any:
        job, outlook = self._one_job(a), DeadlineOutlook(done_by_ms=BEGINNING_MS + b, samples=c)
        return job and jd.SetOutlook(job=job, outlook=outlook, news="late" * (b % 2))

    def _restart_frames(self, a: int, b: int, c: int) -> Any:
        job, outlook = self._one_job(a), DeadlineOutlook(done_by_ms=BEGINNING_MS + b, samples=c)
        return job and jd.RestartFrames(
            job=job, overrides={"samples": c + 1}, outlook=outlook, activity="fewer samples"
        )

    def _job_tag(self, a: int, b: int, c: int) -> Any:
        job = self._one_job(a)
        return job and jd.SetJobTag(job=job, tag=_tag(b) if c else None)

    def _device_need(self, a: int, b: int, c: int) -> Any:
        job = self._one_job(a)
        need = DeviceNeed(
            gpu=bool(b % 2), cpu_allowed=bool(b % 3), larger_than_mib=c, features=(f"F{b % 4}",)
        )
        return job and jd.AddDeviceNeed(job=job, device=need)

    def _choose_blender(self, a: int, b: int, c: int) -> Any:
        job = self._one_job(a)
        chosen = job and ChosenBlender(
            epoch=self._epoch(job, b % 4), major=5, minor=c, complete=b > 4
        )
        why = "Blender lacks something" if b % 2 else ""
        return chosen and jd.ChooseBlender(job=job, blender=chosen, why_again=why)

    def _overrides(self, a: int, b: int, c: int) -> Any:
        job = self._one_job(a)
        return job and jd.SetOverrides(job=job, overrides={"samples": b} if c else {})

    def _dismiss_failure(self, a: int, b: int, c: int) -> Any:
        job = self._one_job(a)
        return job and jd.DismissFailure(job=job)

    def _conditions(self, a: int, b: int, c: int) -> Any:
        change = (
            ConditionsChange(
                after=(JobDependency(JobId(b"an earlier job.."), bool(c)),) * (b // 4)
            ),
            ConditionsChange(not_before_ms=c),
            ConditionsChange(max_machines=c),
            ConditionsChange(limits=("nas",) * (c % 2), max_machines=b),
        )[b % 4]
        job = self._one_job(a)
        return job and jd.SetConditions(job=job, change=change)

    def _fail_job(self, a: int, b: int, c: int) -> Any:
        job = self._one_job(a)
        return job and jd.FailJob(job=job, epoch=self._epoch(job, 0), activity="given up")

    def _requeue_job(self, a: int, b: int, c: int) -> Any:
        job = self._one_job(a)
        return job and jd.RequeueJob(job=job, epoch=self._epoch(job, c), activity="once more")

    def _requeue_tasks(self, a: int, b: int, c: int) -> Any:
        job, some = self._one_job(a), (self._one_task(a, b), self._one_task(a, c))
        numbers = tuple(task[1] for task in some if task)  # sometimes the same one twice
        if job is None or not numbers:
            return None
        epoch = self._epoch(job, c)
        return jd.RequeueTasks(job=job, tasks=numbers, epoch=epoch, activity="once more")

    def _extend(self, a: int, b: int, c: int) -> Any:
        if (job := self._one_job(a)) is None:
            return None
        there = [no for (no,) in self._farm.query(
            "SELECT task_no FROM tasks WHERE job_id = ? ORDER BY task_no", job)]  # fmt: skip
        first = FIRST_ADDED_TASK + int.from_bytes(self._farm.fresh()[-4:], "big") * 8
        new = range(first, first + b % 4)
        if c == 5:  # as after a retry: some exist already
            new = range(max([FIRST_ADDED_TASK, *there]), max([FIRST_ADDED_TASK, *there]) + 2)
        some = there[c % 3 :: 3]
        waits = {no: [one for one in some[:-1] if one < no] for no in new}
        waits |= {no: list(new) for no in some[-1:] if no < FIRST_ADDED_TASK and new}
        again = tuple(no for no in there if (no + c) % 4 == 0)
        return jd.ExtendJob(
            job=job, payload=packed(new, waits, name="render-{1}-7"), again=again,
            epoch=self._epoch(job, c), activity="more",
        )  # fmt: skip

    def _delete(self, a: int, b: int, c: int) -> Any:
        job = self._one_job(a)
        return job and jd.RequestDeletion(job=job)

    def _bin(self, a: int, b: int, c: int) -> Any:
        job = self._one_job(a)
        return job and jd.SetDeleted(job=job, deleted=bool(b % 2))

    def _remove_job(self, a: int, b: int, c: int) -> Any:
        job = self._one_job(a)
        return job and jd.RemoveJob(job=job)

    def _abandon_job(self, a: int, b: int, c: int) -> Any:
        job = self._one_job(a)
        return job and jd.AbandonJob(job=job)

    def _clear_block(self, a: int, b: int, c: int) -> Any:
        job, worker = self._one_job(a), self._one_worker(b)
        return job and worker and jd.ClearBlock(job=job, worker=worker, task_type="blender")

    # --- tasks

    def _assign(self, a: int, b: int, c: int) -> Any:
        # Mostly what a manager would choose; sometimes from a job that gets no workers.
        rows = self._farm.query(
            "SELECT job_id, task_no FROM tasks JOIN jobs USING (job_id) WHERE ready = 1"
            " AND (? OR (jobs.status IN ('queued', 'active') AND delete_requested_ms IS NULL))"
            " ORDER BY job_id DESC, task_no", a == 7,
        )  # fmt: skip
        at_once = 1 + b % 3
        awake = self._farm.query(
            "SELECT worker_id FROM workers w WHERE status = 'awake' AND requested = ''"
            " AND (SELECT count(*) FROM tasks t"
            " WHERE t.worker_id = w.worker_id AND attempt_id IS NOT NULL) < ?", at_once,
        )  # fmt: skip
        if not rows or not awake:
            return None
        job, no = rows[(a + b) % len(rows)]
        worker = awake[c % len(awake)][0]
        return structs.replace(self._farm.assignment(job, no, worker), at_once=at_once)

    def _render(self, a: int, b: int, c: int) -> Any:
        if (given := self._assign(a, b, c)) is None:
            return None
        done = self._farm.completion(given.job, given.task, given.worker, given.attempt)
        return [given, done]

    def _complete(self, a: int, b: int, c: int) -> Any:
        found = self._one_attempt(a, is_open=True)
        if found is None:
            return None
        job, no, attempt, worker = found
        return self._farm.completion(job, no, worker, attempt if b else None, outputs=("1.png",))

    def _late_report(self, a: int, b: int, c: int) -> Any:
        found = self._one_attempt(a, is_open=False)
        if found is None:
            return None
        job, no, attempt, worker = found
        report = self._farm.failure if c == 0 else self._farm.completion
        return report(job, no, worker, attempt if b else None)

    def _fail(self, a: int, b: int, c: int) -> Any:
        return self._failure(a, b, c, hard=False)

    def _hard_fail(self, a: int, b: int, c: int) -> Any:
        return self._failure(a, b, c, hard=True)

    def _failure(self, a: int, b: int, c: int, *, hard: bool) -> Any:
        found = self._one_attempt(a, is_open=True)
        if found is None:
            return None
        job, no, attempt, worker = found
        failed = self._farm.query(
            "SELECT task_no FROM tasks WHERE job_id = ? AND state = 2 AND worker_id = ?",
            job,
            worker,
        )
        return self._farm.failure(
            job, no, worker, attempt if b else None, hard=hard, block=b > 4,
            retry=tuple(n for (n,) in failed) if b > 4 else (), epoch=self._epoch(job, c),
            fail_job="nobody is left" if c == 7 else "", timed_out=c == 6,
        )  # fmt: skip

    def _make(self, a: int, b: int, c: int) -> Any:
        found = self._one_attempt(a, is_open=True)
        if found is None:
            return None
        job, no, attempt, worker = found
        files = tuple(OutputFile(f"{n}.png", f"{n}", n) for n in range(b))
        made = jd.RecordResults(job=job, task=no, worker=worker, attempt=attempt, files=files)
        if c % 2:
            return [made, self._batch(made, a + b)]
        return [made, self._farm.completion(job, no, worker, attempt)] if c else made

    def _batch(self, made: jd.RecordResults, number: int) -> Any:
        """Complete a task with its neighbours, whatever has become of these."""
        others = tuple(
            TaskResult(
                task=no, attempt=AttemptId(made.attempt[:-1] + b"+"), epoch=1 + number % 2,
                activity="in a batch", files=made.files,
            )
            for no in (made.task + 1, made.task + 2)
        )  # fmt: skip
        is_reserved = number % 3 == 0  # and never assigned
        return jd.CompleteWithResults(
            job=made.job, task=made.task, worker=made.worker,
            attempt=AttemptId(self._farm.fresh()) if is_reserved else made.attempt,
            activity="first of a batch", files=made.files, batch=others,
            reserved_epoch=1 + number % 2 if is_reserved else UNSET,
        )  # fmt: skip

    def _second_attempt(self, a: int, b: int, c: int) -> Any:
        found, worker = self._one_task(a, b), self._one_worker(c)
        if found is None or worker is None:
            return None
        job, no, epoch, _ = found
        return jd.UseSecondAttempt(
            job=job, task=no, worker=worker, attempt=AttemptId(self._farm.fresh()), started_ms=c,
            epoch=self._epoch(job, c) if b % 2 else epoch, why="black", activity="done",
            files=(OutputFile("1.png", f"{b}", b),), blocked=worker if c == 5 else None,
        )  # fmt: skip

    def _judge(self, a: int, b: int, c: int) -> Any:
        found, worker = self._one_task(a, b), self._one_worker(c)
        verdict = worker and Verdict(b, c, Choice(c % 3), worker, worker)
        return (
            found and verdict and jd.JudgeFrames(job=found[0], task=found[1], verdicts=(verdict,))
        )

    def _hold(self, a: int, b: int, c: int) -> Any:
        if (found := self._one_task(a, b)) is None:
            return None
        job, no, epoch, _ = found
        held = FileLocation(job, JOB_INPUTS if c > 5 else no, epoch, ReplicaState(c % 3))
        return jd.UpdateFileLocations(node=_node(b), held=(held,))

    def _lose(self, a: int, b: int, c: int) -> Any:
        if (found := self._one_task(a, b)) is None:
            return None
        job, no, epoch, _ = found
        return jd.RequeueLostResults(
            job=job, tasks=((no, epoch),), epoch=self._epoch(job, c), activity="lost"
        )

    def _reclaim(self, a: int, b: int, c: int) -> Any:
        lost = self._farm.query(
            "SELECT job_id, task_no, a.attempt_id"
            " FROM tasks JOIN attempts a USING (job_id, task_no) WHERE lost > 0 AND a.epoch = lost"
        )
        if not lost:
            return None
        job, no, attempt = lost[a % len(lost)]
        again = AttemptId(self._farm.fresh())
        return jd.RestoreLostResults(
            job=job, task=no, attempt=attempt, again=again, activity="again"
        )

    def _settle(self, a: int, b: int, c: int) -> Any:
        if (found := self._one_task(a, b)) is None:
            return None
        job, no, epoch, _ = found
        how = (How.CANCELED, How.FAILED, How.COMPLETED)[c % 3]
        return jd.SetTaskOutcome(job=job, task=no, epoch=epoch, outcome=how, activity="by hand")

    def _cancel_tasks(self, a: int, b: int, c: int) -> Any:
        job, some = self._one_job(a), {self._one_task(a, b), self._one_task(a, c)}
        numbers = tuple(sorted(task[1] for task in some if task))
        if job is None or not numbers:
            return None
        return jd.CancelTasks(job=job, tasks=numbers, activity="skipped")

    def _hand_back(self, a: int, b: int, c: int) -> Any:
        worker = self._one_worker(a)
        return worker and jd.HandBackTasks(worker=worker, activity="back")

    # --- workers

    def _new_worker(self, a: int, b: int, c: int) -> Any:
        return d.RegisterWorker(
            worker=WorkerId(self._farm.fresh()), name=f"worker {a}", secret_digest=b"", address="",
            platform="linux", task_types=("blender",), node=_node(b) if b else None,
        )  # fmt: skip

    def _sign_on(self, a: int, b: int, c: int) -> Any:
        worker = self._one_worker(a)
        return worker and self._sign_on_at(worker, _node(b) if b else None, c)

    def _sign_on_at(self, worker: WorkerId, node: NodeId | None, c: int) -> d.SignOnWorker:
        return d.SignOnWorker(
            worker=worker, name=f"renamed {c}", address="", software="1", task_types=("blender",),
            can_restart=bool(c % 2), can_fetch=bool(c % 3), node=node,
        )  # fmt: skip

    def _awake(self, a: int, b: int, c: int) -> Any:
        worker = self._one_worker(a)
        return worker and d.SetWorkerStatus(worker=worker, status=WorkerStatus.AWAKE)

    def _worker_status(self, a: int, b: int, c: int) -> Any:
        worker, status = self._one_worker(a), list(WorkerStatus)[1 + b % 5]
        return worker and d.SetWorkerStatus(worker=worker, status=status, activity="said so")

    def _sign_off(self, a: int, b: int, c: int) -> Any:
        worker = self._one_worker(a)
        return worker and d.SignOffWorker(worker=worker, activity="leaves")

    def _wish(self, a: int, b: int, c: int) -> Any:
        worker, status = self._one_worker(a), list(WorkerStatus)[2 + b % 5]
        return worker and d.RequestWorkerStatus(worker=worker, status=status, is_lazy=bool(c % 2))

    def _worker_tags(self, a: int, b: int, c: int) -> Any:
        worker = self._one_worker(a)
        return worker and d.SetWorkerTags(worker=worker, tags=(_tag(b), _tag(c)))

    def _sleep(self, a: int, b: int, c: int) -> Any:
        worker, schedule = self._one_worker(a), SleepSchedule(is_active=bool(b % 2), days=(b,))
        return worker and d.SetSleepSchedule(worker=worker, schedule=schedule if c else None)

    def _remove_worker(self, a: int, b: int, c: int) -> Any:
        worker = self._one_worker(a)
        return worker and d.RemoveWorker(worker=worker)

    # --- the farm

    def _tag(self, a: int, b: int, c: int) -> Any:
        return d.SaveTag(tag=_tag(a), name=f"tag {b}", description=f"words {c}")

    def _remove_tag(self, a: int, b: int, c: int) -> Any:
        return d.RemoveTag(tag=_tag(a))

    def _settings(self, a: int, b: int, c: int) -> Any:
        return d.ChangeSettings(values={f"key {a}": str(b), f"key {b}": None if c else "0"})

    def _forget(self, a: int, b: int, c: int) -> Any:
        return d.ForgetRequests(before=(BEGINNING_MS + 10 * a) << 16)

    def _identity(self, a: int, b: int, c: int) -> Any:
        return [
            d.CreateFarm(farm=FarmId(bytes([a])), name="farm"),
            d.AdmitNode(node=NodeId(bytes([b])), name=f"node {c}", public_key=b"key"),
        ]


def _node(number: int) -> NodeId:
    return NodeId(bytes([number % 3]) * 16)


def _tag(number: int) -> TagId:
    return TagId(bytes([number % 4]) * 16)

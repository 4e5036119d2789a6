"""The ready tasks of one job. It loads those that may start; `rules/plan` chooses among them."""

from collections import defaultdict
from collections.abc import Collection, Iterable, Sequence
from functools import partial

from flamenco_p2p import clock
from flamenco_p2p.farm.ids import TaskKey
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.manager.work import task_window
from flamenco_p2p.manager.work.claims import Candidate, Claims
from flamenco_p2p.manager.work.exclusions import Exclusions
from flamenco_p2p.manager.work.task_window import Window
from flamenco_p2p.rules.frames.holds import Holds
from flamenco_p2p.rules.frames.raw_passes import PassOwners
from flamenco_p2p.rules.jobs.approval import PendingPause
from flamenco_p2p.rules.jobs.scheduling import BLENDER_TASK_TYPE
from flamenco_p2p.rules.plan.choice import Wishes, choose, choose_following
from flamenco_p2p.rules.plan.runs import BlenderId, Choice, Position, Runs
from flamenco_p2p.rules.queue.waiting import FrameGate
from flamenco_p2p.store.reads.farm import FarmReads


class Queue:
    """The ready tasks of one job, from which workers take their next task.

    `runs` has the waiting tasks, and `doubted` the tasks that have failed while none has succeeded
    (see `Wishes`); both are keyed by task type. `passes` is None until it has been read which
    machines have the frames' raw passes.
    """

    def __init__(self, job: Job, reads: FarmReads, claims: Claims) -> None:
        self.job = job
        self._reads = reads
        self._claims = claims
        self._windows: dict[str, Window] = {}
        self.runs = defaultdict[str, Runs](Runs)
        self.exclusions = Exclusions()
        self.doubted: dict[str, Collection[int]] = {}
        self.holds = Holds()
        self.passes = None if job.spec.finish_again or job.spec.check_plan else PassOwners()
        self.gates: Sequence[FrameGate] = ()
        # These tasks wait for frames of other jobs, or for the approval of test frames.
        self._gated: dict[int, tuple[str, Position]] = {}
        self._pause: PendingPause | None = None
        self._may_pause = True
        # These are the ready tasks that come before the job's pause for approval.
        self._tests: list[Position] = []

    @property
    def frames(self) -> Runs:
        return self.runs[BLENDER_TASK_TYPE]

    # --- choosing

    async def take(self, blender: BlenderId, types: Sequence[str]) -> Candidate | None:
        """Take out the task that a Blender should have next."""
        await self.pending_pause()
        types = [one for one in types if self.exclusions.allows(blender.worker, one)]
        for task_type in types:
            await self._load_ahead(task_type)
        while True:
            choices = {one: self._choose(blender, one) for one in types}
            empty = [one for one in types if not (choices[one] or self._has_loaded_all(one))]
            if not empty:
                break
            await self._window(empty[0]).refill(self._reads, self.job.id, empty[0])
        firsts = [(choice.task, one, choice) for one, choice in choices.items() if choice]
        return self._give(blender, *min(firsts)[1:]) if firsts else None

    async def take_following(
        self, blender: BlenderId, after: int, task_type: str, most: int
    ) -> list[Candidate]:
        """Take out up to `most` tasks that can follow the task number `after` in one batch.

        Returns no tasks while the job may be broken, or its test frames are not approved yet.
        """
        await self.pending_pause()
        # No batch is made while test frames await approval, as it could render later frames, nor
        # while the scene may be broken.
        if self._may_pause or self.doubted:
            return []
        await self._load_ahead(task_type)
        runs, taken = self.runs[task_type], list[Candidate]()
        runs.meet(blender, clock.steady_s(), self.exclusions.barred_for(blender.worker))
        while len(taken) < most and (choice := choose_following(runs, blender, after)):
            if self._may_start(task_type, choice):
                taken.append(self._give(blender, task_type, choice))
                after = taken[-1].position[1]
        return taken

    def take_failed(self, blender: BlenderId, task: Candidate) -> Candidate | None:
        """Take out a task that the Blender's worker has failed before, if the task is waiting."""
        runs = self.runs[task.type]
        runs.meet(blender, clock.steady_s(), self.exclusions.barred_for(blender.worker))
        if task.position not in runs.pool or self._claims.is_taken(task.task):
            return None
        choice = Choice(task.position, runs.pool, is_asked_for=True)
        return self._give(blender, task.type, choice)._replace(again=True)

    def _choose(self, blender: BlenderId, task_type: str) -> Choice | None:
        runs, now_s = self.runs[task_type], clock.steady_s()
        wishes = Wishes(self._tests, self.doubted.get(task_type))
        runs.meet(blender, now_s, self.exclusions.barred_for(blender.worker))
        while choice := choose(runs, blender, wishes, now_s):
            if self._may_start(task_type, choice):
                break
        return choice

    def _may_start(self, task_type: str, choice: Choice) -> bool:
        """Return whether a chosen task may start now; if not, remove it from the waiting tasks.

        A removed task comes back when the frames or the approval that it waits for are there, or
        when another worker gives it up.
        """
        no = choice.task[1]
        if not self._passes_gates(no):
            self._gated[no] = task_type, choice.task
        elif not self._claims.is_taken(TaskKey(self.job.id, no)):
            return True
        choice.source.cut(choice.task)
        return False

    def _give(self, blender: BlenderId, task_type: str, choice: Choice) -> Candidate:
        is_reused = choice.source is self.runs[task_type].by_blender[blender].reused
        hold = () if is_reused else self.holds.copies_for(blender.worker, choice.task[1])
        task = self.runs[task_type].give(blender, choice, clock.steady_s(), hold)
        return Candidate(self.job.id, task_type, task)

    async def can_copy(self, blender: BlenderId) -> bool:
        if not self.holds.known:
            return False
        await self._load_ahead(BLENDER_TASK_TYPE)
        run = self.frames.by_blender.get(blender)
        return bool(run is not None and run.reused and run.reused.ordered[0][1] in self.holds)

    # --- loading

    def _window(self, task_type: str) -> Window:
        if task_type not in self._windows:
            self._windows[task_type] = Window(partial(self.admit, task_type))
        return self._windows[task_type]

    async def _load_ahead(self, task_type: str) -> None:
        """Load enough ready tasks from the database to choose the best one for a Blender.

        All tasks are loaded if those that suit one Blender may be far down the queue.
        """
        runs = self.runs[task_type]
        has_owners = task_type == BLENDER_TASK_TYPE and (self.holds.known or self.passes)
        while not self._has_loaded_all(task_type) and (
            has_owners or runs.are_turns_costly or 2 * len(runs.pool) < task_window.WINDOW
        ):
            await self._window(task_type).refill(self._reads, self.job.id, task_type)

    def _has_loaded_all(self, task_type: str) -> bool:
        """Return whether all tasks of a type that may start now have been loaded."""
        window = self._window(task_type)
        if self._pause is None:
            return window.is_complete
        return all(window.reaches((-one.priority, one.no)) for one in self._pause.tasks)

    def admit(self, task_type: str, positions: Iterable[Position]) -> None:
        """Add tasks to the waiting ones, or set them aside if they await a job or an approval."""
        waiting = []
        for position in positions:
            if self._passes_gates(position[1]):
                waiting.append(position)
            else:
                self._gated[position[1]] = task_type, position
        self.runs[task_type].add(waiting)

    # --- events

    def add_ready(self, tasks: Sequence[tuple[str, int, int]]) -> None:
        """Add tasks that have become ready, each given as its type, priority and number.

        If there are more than `task_window.WINDOW`, they are read from the database later instead,
        because a manager that adds 100,000 tasks at once may miss its heartbeats.
        """
        is_refilling = any(one.is_refilling for one in self._windows.values())
        if len(tasks) > task_window.WINDOW and not is_refilling:
            self._windows.clear()
            self.exclusions = Exclusions()
            for runs in self.runs.values():
                runs.clear()
            return
        for task_type, priority, no in tasks:
            self.exclusions.note_ready(task_type, no)
            self._window(task_type).push((-priority, no))

    def update_task(self, no: int, status: TaskStatus) -> None:
        if status is TaskStatus.ACTIVE:
            return
        if status is TaskStatus.COMPLETED:
            self.frames.complete(no, clock.steady_s())
            self.doubted.clear()
        elif self.passes is not None:
            self.passes.note_unfinished(no)
        for runs in self.runs.values():
            runs.end_attempt(no)
        if status is not TaskStatus.QUEUED:
            self.frames.disown(no)
            self.holds.remove(no)
            if self.passes is not None:
                self.passes.remove(no)
        if status is not TaskStatus.SOFT_FAILED:
            self.exclusions.clear_task(no)

    # --- frames of other jobs, and approval

    async def pending_pause(self) -> PendingPause | None:
        """Return the pause for approval that holds the job's later tasks back, if there is one.

        The pause is read anew with each call, until the job has no pause any more.
        """
        if self._may_pause:
            pause = await self._reads.pending_pause(self.job.id)
            before, self._pause = self._pause, pause if pause and pause.holds(self.job) else None
            if before and (pause is None or pause.no != before.no):
                self.try_gates_again(None)
            self._may_pause = pause is not None
            early = pause.tasks[:-1] if pause else ()
            self._tests = sorted((-one.priority, one.no) for one in early if one.is_ready)
        return self._pause

    def _passes_gates(self, no: int) -> bool:
        if self._pause and no > self._pause.no:
            return False
        return all(gate.allows(no) for gate in self.gates)

    def try_gates_again(self, numbers: Iterable[int] | None) -> None:
        """Check again if tasks that await another job or an approval may start; None means all."""
        by_type = defaultdict[str, list[Position]](list)
        for no in list(self._gated) if numbers is None else numbers:
            if (gated := self._gated.pop(no, None)) is not None:
                by_type[gated[0]].append(gated[1])
        for task_type, positions in by_type.items():
            self.admit(task_type, positions)

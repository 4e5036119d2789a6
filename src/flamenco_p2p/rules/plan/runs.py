"""Keep the waiting tasks of a job, sorted by which Blender should get them.

The tasks that cost one Blender less than the others are its *run*. All other tasks are the *pool*.
A task costs less if that Blender can copy its picture, has its raw passes, or has rendered the
frame before it. The plan treats these cases alike.
"""

from bisect import bisect_left, insort
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, field
from enum import Enum, auto
from operator import itemgetter
from typing import Final, NamedTuple

from flamenco_p2p.farm.completion import TaskTimes
from flamenco_p2p.farm.ids import WorkerId
from flamenco_p2p.farm.job_reports import BlenderCosts
from flamenco_p2p.rules.plan.pace import NOTICEABLE_S, UNKNOWN_PACE, Pace, measured_pace

# A Blender loses its reserved tasks if it takes none of them for this long.
PATIENCE_S: Final = 3.0
_MOST_HANDLED_SINGLY: Final = 50

Position = tuple[int, int]  # A task's position in the queue is (-priority, number).


class BlenderId(NamedTuple):
    """Names one of a worker's Blenders. The first has the slot 0; further ones run beside it."""

    worker: WorkerId
    slot: int = 0


class Reason(Enum):
    """Why a task belongs to one Blender."""

    HOLD = auto()  # The Blender has rendered the picture that the task only copies.
    # The Blender's machine has the raw passes from which the frame can be finished.
    RAW_PASSES = auto()
    # The task renders a reused picture again to check it, and this Blender has made that picture.
    # Another device would give other noise.
    CHECK = auto()
    # The task directly follows the Blender's last task, so the Blender need not leave out frames.
    ROW = auto()


class Tasks:
    """A sorted set of tasks, in the order of the queue or, with `by_number`, of their numbers."""

    def __init__(self, *, by_number: bool = False) -> None:
        self._key: Callable[[Position], tuple[int, int]] = (
            itemgetter(1, 0) if by_number else itemgetter(0, 1)
        )
        self.ordered: list[Position] = []

    def __len__(self) -> int:
        return len(self.ordered)

    def __iter__(self) -> Iterator[Position]:
        return iter(self.ordered)

    def __contains__(self, task: Position) -> bool:
        at = self.index(task)
        return self.ordered[at : at + 1] == [task]

    def index(self, task: Position) -> int:
        """Return the index that a task has in the sorted list, or would get if it were added."""
        return bisect_left(self.ordered, self._key(task), key=self._key)

    def count_in_row(self, task: Position) -> int:
        """Return how many tasks with consecutive numbers there are, beginning with `task`."""
        at, (priority, no) = self.index(task), task

        def is_after_gap(count: int) -> bool:
            return self.ordered[at + count] != (priority, no + count)

        return bisect_left(range(len(self) - at), True, key=is_after_gap)

    def add(self, tasks: Collection[Position]) -> None:
        if len(tasks) > _MOST_HANDLED_SINGLY:
            self.ordered = sorted({*self.ordered, *tasks}, key=self._key)
            return
        for task in tasks:
            if task not in self:
                insort(self.ordered, task, key=self._key)

    def cut(self, first: Position, count: int = 1) -> list[Position]:
        """Remove and return `count` tasks, beginning with `first`."""
        at = self.index(first)
        taken = self.ordered[at : at + count]
        del self.ordered[at : at + count]
        return taken

    def take_out(self, tasks: Collection[Position]) -> list[Position]:
        """Remove the given tasks, and return those that were present."""
        if len(tasks) <= _MOST_HANDLED_SINGLY:
            return [self.cut(task)[0] for task in tasks if task in self]
        wanted = {*tasks}
        taken = [task for task in self.ordered if task in wanted]
        self.ordered = [task for task in self.ordered if task not in wanted]
        return taken


class _Given(NamedTuple):
    expected_s: float
    is_rendered: bool


@dataclass(eq=False)
class Run:
    """The waiting tasks that are reserved for one Blender, and that Blender's progress."""

    # This is when the Blender last had a task, or asked for work while its run was empty.
    seen_s: float
    # The Blender can copy these tasks or finish them from raw passes, instead of rendering them.
    reused: Tasks = field(default_factory=lambda: Tasks(by_number=True))
    checks: Tasks = field(default_factory=Tasks)
    row: Tasks = field(default_factory=Tasks)
    pace: Pace = UNKNOWN_PACE
    is_present: bool = True
    # The worker has failed the tasks with these numbers, or cannot run them.
    barred: Collection[int] = ()
    # These are the Blender's unfinished tasks by number, in the order in which it got them.
    given: dict[int, _Given] = field(default_factory=dict)
    given_since_s: float = 0.0
    finished: int = 0  # This is the number of the last task that the Blender rendered.

    def __bool__(self) -> bool:
        return any(self.parts)

    @property
    def parts(self) -> tuple[Tasks, Tasks, Tasks]:
        return self.reused, self.checks, self.row

    def part_for(self, reason: Reason) -> Tasks:
        return {Reason.ROW: self.row, Reason.CHECK: self.checks}.get(reason, self.reused)

    @property
    def last(self) -> int:
        """The number of the last task that the Blender has rendered or will render; 0 if none."""
        rendered = (no for no in reversed(self.given) if self.given[no].is_rendered)
        return next(rendered, self.finished)

    def delay_s(self, now_s: float) -> float:
        """Return the seconds until the Blender has probably finished the tasks that it has now.

        If the tasks are overdue, they are expected to take as long again as they are late.
        """
        expected_s = sum(one.expected_s for one in self.given.values())
        return abs(self.given_since_s + expected_s - now_s) if self.given else 0.0


class Choice(NamedTuple):
    """The task that was chosen for a Blender, and the set of tasks that it comes from.

    With a `length` above 1, the following tasks of `source` are reserved for that Blender, too.
    """

    task: Position
    source: Tasks
    length: int = 1
    # True if people wait for this very task, so that no other task may replace it.
    is_asked_for: bool = False


class _Owner(NamedTuple):
    blender: BlenderId
    reason: Reason
    task: Position


class Runs:
    """The waiting tasks of one type in one job: those reserved for each Blender, and the rest.

    `are_turns_costly` says that Blenders lose time if they alternate frames; see `Pace`.
    """

    def __init__(self) -> None:
        self.pool = Tasks()
        self.by_blender: dict[BlenderId, Run] = {}
        self.are_turns_costly = False
        self._newest_pace = UNKNOWN_PACE
        # This maps task numbers to the Blenders that should get them, also for tasks not waiting.
        self._owners: dict[int, _Owner] = {}
        self._given_to: dict[int, Run] = {}

    def __len__(self) -> int:
        return len(self.pool) + sum(
            len(part) for run in self.by_blender.values() for part in run.parts
        )

    def pace_of(self, run: Run) -> Pace | None:
        """Return a Blender's pace; None until some Blender has rendered a task.

        Costs that this Blender has not measured are taken from the latest reports of any Blender.
        """
        return run.pace.completed_by(self._newest_pace).usable()

    def is_going_back_costly(self, run: Run) -> bool:
        pace = self.pace_of(run)
        return self.are_turns_costly or (pace is not None and pace.back_s >= NOTICEABLE_S)

    def reason_for(self, task: Position) -> Reason | None:
        owner = self._owners.get(task[1])
        return None if owner is None else owner.reason

    # --- tasks come and go

    def add(self, tasks: Iterable[Position]) -> None:
        """Add waiting tasks: each to its owner's run if that Blender is here, else to the pool."""
        places: dict[Tasks, list[Position]] = {}
        for task in tasks:
            self.end_attempt(task[1])
            owner = self._owners.get(task[1])
            is_awaited = owner is not None and self.by_blender[owner.blender].is_present
            place = (
                self.by_blender[owner.blender].part_for(owner.reason)
                if owner and is_awaited
                else None
            )
            places.setdefault(self.pool if place is None else place, []).append(task)
        for place, some in places.items():
            place.add(some)

    def clear(self) -> None:
        """Forget which tasks are waiting, but remember which Blender owns each task."""
        for part in (self.pool, *(part for run in self.by_blender.values() for part in run.parts)):
            part.ordered.clear()

    def give(
        self, blender: BlenderId, choice: Choice, now_s: float, hold: Sequence[Position] = ()
    ) -> Position:
        """Give a chosen task to a Blender, and return the task that it gets.

        `hold` lists the tasks that show the same picture. The Blender gets the first of these
        instead of the chosen task, because the frames of a batch must ascend.
        """
        run, task = self.by_blender[blender], choice.task
        is_rendered = choice.source is not run.reused
        if is_rendered and choice.source is not run.checks:
            run.row.add(taken := choice.source.cut(task, choice.length))
            for one in taken:
                self._owners.pop(one[1], None)
            held = self.own(blender, Reason.HOLD, hold, now_s)
            task = task if choice.is_asked_for else min((task, *held), key=itemgetter(1))
        for part in run.parts:
            part.take_out([task])
        seconds = 0.0
        if pace := self.pace_of(run):
            rendering_s = pace.seconds_to(task[1], run.last) + pace.task_s
            seconds = rendering_s if is_rendered else pace.reused_s
        if not run.given:
            run.given_since_s = now_s
        self.end_attempt(task[1])
        run.given[task[1]], run.seen_s = _Given(seconds, is_rendered), now_s
        self._given_to[task[1]] = run
        return task

    def end_attempt(self, no: int) -> None:
        """Note that a task is no longer with the Blender that was given it."""
        if (run := self._given_to.pop(no, None)) is not None:
            del run.given[no]

    def complete(self, no: int, now_s: float) -> None:
        if (run := self._given_to.get(no)) is not None:
            run.given_since_s = now_s
            run.finished = no if run.given[no].is_rendered else run.finished
        self.end_attempt(no)

    # --- owners

    def own(
        self, blender: BlenderId, reason: Reason, tasks: Collection[Position], now_s: float
    ) -> list[Position]:
        """Reserve tasks for a Blender, as their *owner*, except those that have an owner already.

        Returns the newly owned tasks that are waiting now.
        """
        run = self._run_of(blender, now_s)
        free = [task for task in tasks if task[1] not in self._owners]
        self._owners |= {task[1]: _Owner(blender, reason, task) for task in free}
        self.add(waiting := self.pool.take_out(free) + run.row.take_out(free))
        return waiting

    def keep(self, blender: BlenderId, tasks: Collection[Position], now_s: float) -> None:
        """Reserve the tasks left over from a Blender's batch for it, if going back is costly."""
        if self.is_going_back_costly(self._run_of(blender, now_s)):
            self.own(blender, Reason.ROW, tasks, now_s)

    def disown(self, no: int) -> None:
        self._owners.pop(no, None)

    def forget(self, *reasons: Reason, worker: WorkerId | None = None) -> None:
        """Return the tasks that are owned for one of `reasons` to the pool.

        With `worker`, only the tasks of that worker's Blenders are returned.
        """
        for blender, run in self.by_blender.items():
            if worker in (None, blender.worker):
                tasks = self._owned_by(blender, reasons)
                for task in tasks:
                    self.disown(task[1])
                self.pool.add([one for part in run.parts for one in part.take_out(tasks)])

    def _owned_by(self, blender: BlenderId, reasons: Collection[Reason]) -> list[Position]:
        owners = self._owners.values()
        return [one.task for one in owners if one.blender == blender and one.reason in reasons]

    # --- Blenders come and go

    def meet(self, blender: BlenderId, now_s: float, barred: Collection[int]) -> None:
        """Update which tasks are reserved for whom, when a Blender asks for work.

        `barred` are the numbers of the tasks that this Blender must not get.
        """
        run = self._run_of(blender, now_s)
        run.barred = barred
        if barred:
            self.pool.add(run.row.take_out([task for task in run.row if task[1] in barred]))
        if not run:
            run.seen_s = now_s
        if not run.is_present:
            run.is_present = True
            owned = self._owned_by(blender, {*Reason})
            self.add(self.pool.take_out([task for task in owned if task[1] not in barred]))
        if self.are_turns_costly:
            for other in self.by_blender.values():
                self._continue_row(other)

    def start(self, blender: BlenderId, now_s: float) -> None:
        """Note that a Blender begins anew, so it has neither an open file nor any pictures."""
        self._run_of(blender, now_s).finished = 0
        self.dissolve(blender)

    def _continue_row(self, run: Run) -> None:
        end = run.row.ordered[-1][1] if run.row else run.last
        if self.pool and run.is_present and end and end + 1 not in run.barred:
            following = self.pool.ordered[0][0], end + 1
            if count := self.pool.count_in_row(following):
                run.row.add(self.pool.cut(following, count))

    def _run_of(self, blender: BlenderId, now_s: float) -> Run:
        if blender not in self.by_blender:
            self.by_blender[blender] = Run(now_s)
        return self.by_blender[blender]

    def add_report(
        self, blender: BlenderId, costs: BlenderCosts, times: TaskTimes, frames: int, now_s: float
    ) -> None:
        """Update a Blender's pace from its report on a completed task of `frames` frames."""
        known = self._run_of(blender, now_s).pace
        self.set_pace(blender, measured_pace(known, costs, times, frames=frames), now_s)

    def set_pace(self, blender: BlenderId, pace: Pace, now_s: float) -> None:
        self._run_of(blender, now_s).pace = pace
        self._newest_pace = pace.completed_by(self._newest_pace)
        if usable := self._newest_pace.usable():
            self.are_turns_costly |= usable.are_turns_costly(len(self.by_blender))

    def follow(
        self,
        now_s: float,
        at_work: Mapping[BlenderId, Set[int]],
        can_work: Callable[[WorkerId], bool],
    ) -> None:
        """Note which tasks the Blenders have now; free the reserved tasks of absent Blenders."""
        for blender, run in self.by_blender.items():
            for no in run.given.keys() - at_work.get(blender, ()):
                self.end_attempt(no)
            if blender in at_work:
                run.seen_s = now_s
            if run.is_present and (
                now_s - run.seen_s >= PATIENCE_S or (run and not can_work(blender.worker))
            ):
                self.dissolve(blender)

    def dissolve(self, blender: BlenderId) -> None:
        """Make all tasks that were reserved for a Blender available to the others.

        The Blender stays the owner of its raw passes and checks, and gets those tasks back if it
        returns.
        """
        run = self.by_blender[blender]
        run.is_present = False
        for task in self._owned_by(blender, (Reason.HOLD, Reason.ROW)):
            self.disown(task[1])
        for part in run.parts:
            self.pool.add(part.ordered)
            part.ordered = []

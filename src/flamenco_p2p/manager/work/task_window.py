"""Loads the ready tasks of one type in one job, a thousand at a time.

Events keep the loaded tasks up to date. So a job starts at once, and needs little memory even with
a million tasks.
"""

from collections.abc import Callable, Iterable

from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.rules.plan.runs import Position
from flamenco_p2p.store.reads.farm import FarmReads

WINDOW = 1000


class Window:
    """Tracks how far a job's ready tasks are loaded, and passes each loaded task to `admit`."""

    def __init__(self, admit: Callable[[Iterable[Position]], None]) -> None:
        self._admit = admit
        self._loaded_to: Position | None = None
        self._arrived_during_refill: list[Position] | None = None
        self.is_complete = False

    @property
    def is_refilling(self) -> bool:
        return self._arrived_during_refill is not None

    def reaches(self, position: Position) -> bool:
        """Return whether the tasks up to a position have been loaded."""
        return self.is_complete or (self._loaded_to is not None and position <= self._loaded_to)

    def push(self, position: Position) -> None:
        """Pass on a task that has become ready, unless a later `refill` will load it anyway."""
        if self._arrived_during_refill is not None:
            # Tasks are being loaded right now. Only afterwards is it known whether this task lies
            # within the loaded part.
            self._arrived_during_refill.append(position)
        elif self.reaches(position):
            self._admit([position])

    async def refill(self, reads: FarmReads, job: JobId, task_type: str) -> None:
        last = self._loaded_to
        after = None if last is None else (-last[0], last[1])
        self._arrived_during_refill = []
        try:
            page = await reads.ready_tasks(job, task_type, after, WINDOW)
            self._admit((-priority, no) for priority, no in page)
            if len(page) < WINDOW:
                self.is_complete = True
            else:
                priority, no = page[-1]
                self._loaded_to = (-priority, no)
        finally:
            arrived, self._arrived_during_refill = self._arrived_during_refill, None
            for position in arrived:
                self.push(position)

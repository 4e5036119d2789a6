"""A slot, in which a worker runs one task at a time, and the stopwatch that times a task."""

import math
from collections import defaultdict
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Literal

from flamenco_p2p.clock import steady_s
from flamenco_p2p.farm.completion import TaskTimes
from flamenco_p2p.worker import process
from flamenco_p2p.worker.blender.resident_blender import ResidentBlender
from flamenco_p2p.worker.process import ProcessRegistry

Phase = Literal["rendering", "starting", "reopening", "copying", "saving"]


class Slot:
    """Holds the programs of one task, and the Blender that stays open for the slot's next task.

    `number` is 0 for a worker's first slot.
    `card` is the index of the graphics card that its frames may use; None means all cards.
    `is_suspended` is True while a person needs the machine.
    """

    def __init__(self, registry: ProcessRegistry, number: int = 0) -> None:
        self.number = number
        self._registry = registry
        self._pids: set[int] = set()
        self.card: int | None = None
        self.is_suspended = self._is_gentle = False
        self.resident_blender = ResidentBlender(self.add, self.remove)

    def add(self, pid: int) -> None:
        self._pids.add(pid)
        self._registry.add(pid)
        if self._is_gentle:
            process.give_way(pid)
        if self.is_suspended:
            process.suspend(pid)

    def remove(self, pid: int) -> None:
        self._pids.discard(pid)
        self._registry.remove(pid)

    def set_gentle(self, *, is_gentle: bool) -> None:
        """Choose whether the slot's programs run with the lowest priority.

        Switching this off only affects programs that start later, as only administrators may raise
        a priority again. On an idle machine, the low priority costs nothing.
        """
        if is_gentle and not self._is_gentle:
            for pid in self._pids:
                process.give_way(pid)
        self._is_gentle = is_gentle

    def suspend(self) -> None:
        """Suspend all programs, also those that start from now on."""
        self.is_suspended = True
        for pid in self._pids:
            process.suspend(pid)

    def resume(self) -> None:
        self.is_suspended = False
        for pid in self._pids:
            process.resume(pid)

    def busy_pids(self) -> tuple[int, ...]:
        """Return the ids of the programs that work for the task."""
        return tuple(self._pids - self.resident_blender.waiting_pids())


class TaskStopwatch:
    """Measures how long a task spends in each phase, such as copying, starting and rendering.

    `is_complete` says whether all frames are measured: programs of other job types, and a Blender
    with `--quiet`, may render without saying so.
    """

    def __init__(self, *, is_assigned: bool = True) -> None:
        self.is_complete = True
        self._assigned_s = steady_s() if is_assigned else math.inf
        self._seconds: defaultdict[str, float] = defaultdict(float)
        self._opening: tuple[Phase, float] | None = None
        self._opened_s = math.inf
        # Each pair is the end and the length of a suspension since the last frame.
        self._suspensions: list[tuple[float, float]] = []

    def confirm(self) -> None:
        """Note that the farm has assigned the task now."""
        self._assigned_s = steady_s()

    @contextmanager
    def measure(self, phase: Phase) -> Iterator[None]:
        """Add the time of the `with` block to a phase, from when the task was assigned.

        Before that, the block may only wait for the end of the previous task.
        """
        began_s = steady_s()
        try:
            yield
        finally:
            self._seconds[phase] += max(0.0, steady_s() - max(began_s, self._assigned_s))

    def begin_opening(self, phase: Literal["starting", "reopening"]) -> None:
        """Note that Blender begins to open the file, which lasts until its first frame at most."""
        self._opening, self._opened_s = (phase, steady_s()), math.inf

    def end_opening(self) -> None:
        """Note that the file is open. Blender's own frame time would omit the file's scripts."""
        self._opened_s = steady_s()

    def continue_opening(self) -> None:
        """Note that Blender first evaluates earlier frames, which counts as opening the file."""
        self._opened_s = math.inf

    def add_suspended(self, seconds: float) -> None:
        """Leave out a time in which the programs were suspended, and which ends now."""
        self._suspensions.append((steady_s(), seconds))

    def add_frame(self, rendering_s: float, saving_s: float) -> None:
        """Add a frame that Blender has just saved."""
        frame_began_s = steady_s() - rendering_s - saving_s
        in_frame_s = sum(length_s for end_s, length_s in self._suspensions if end_s > frame_began_s)
        opened_s = min(self._opened_s, frame_began_s)
        before_s = sum(length_s for end_s, length_s in self._suspensions if end_s <= opened_s)
        self._suspensions.clear()
        if self._opening is not None:
            phase, began_s = self._opening
            self._seconds[phase] += max(0.0, opened_s - began_s - before_s)
            self._opening = None
        rendering_s = max(0.0, rendering_s - in_frame_s)
        self._seconds["rendering"] += rendering_s
        self._seconds["saving"] += saving_s

    def leave_out(self, seconds: float) -> None:
        """Subtract the time that the last frame has spent on evaluating earlier frames."""
        self._seconds["rendering"] = max(0.001, self._seconds["rendering"] - max(0.0, seconds))

    def result(self) -> TaskTimes | None:
        return TaskTimes(**self._seconds) if self.is_complete else None

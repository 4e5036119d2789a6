"""A place for one of the tasks that a worker runs at the same time."""

from __future__ import annotations

from flamenco_p2p.worker import process
from flamenco_p2p.worker.blender.resident_blender import ResidentBlender
from flamenco_p2p.worker.process import ProcessRegistry


class Slot:
    """The programs of a task, and the Blender that stays open for the slot's next task.

    `card`: which of the machine's graphics cards its frames may use, from 0; None: all.
    `is_suspended`: a person needs the machine.
    """

    def __init__(self, registry: ProcessRegistry) -> None:
        self._registry = registry
        self._pids: set[int] = set()
        self.card: int | None = None
        self.is_suspended = self._is_gentle = False
        self.resident_blender = ResidentBlender(self.add, self.remove)

    def add(self, pid: int) -> None:
        """Add a running program."""
        self._pids.add(pid)
        self._registry.add(pid)
        if self._is_gentle:
            process.give_way(pid)
        if self.is_suspended:
            process.suspend(pid)

    def remove(self, pid: int) -> None:
        """Remove a program that has ended."""
        self._pids.discard(pid)
        self._registry.remove(pid)

    def set_gentle(self, *, is_gentle: bool) -> None:
        """Let the programs give way to all others, or those that start from now on not.

        Only administrators may raise the priority of a running program again. Without competition,
        a low one changes nothing.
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
        """Let the programs continue."""
        self.is_suspended = False
        for pid in self._pids:
            process.resume(pid)

    def busy_pids(self) -> tuple[int, ...]:
        """Return the ids of the programs that work for the task."""
        return tuple(self._pids - self.resident_blender.waiting_pids())

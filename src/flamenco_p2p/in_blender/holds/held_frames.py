"""Find the holds of a job, and copy their frames instead of rendering them.

The files of a frame in a hold are kept in Blender's temporary folder. A copy prints the same lines
as a render.
"""

from __future__ import annotations

import json
import time
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from functools import cached_property
from typing import Any

from ..console import print_lines
from ..outputs.render_outputs import paths_of_render
from ..protocol import lines
from ..protocol.frames import KEPT_HOLDS, HoldFacts, HoldFinding, HoldRequest
from .hold_proof import HoldProof
from .kept_frame import KeptFrame

_MOST_SPANS = 2000  # so many fit into a line; the farm may split later holds among machines

_FIRST_SEARCH_S = 0.05  # several ticks of Windows' clock for threads, which are 16 ms long
_SEARCH_SHARE = 0.01  # the search may take this share of the render time
_SEARCH_PER_FIND_S = 0.005  # a held frame saves more than that
_SECOND_CHECK = 32  # a check follows so many copies, and then each doubling of their number


class HeldFrames:
    """Finds the holds of one job in the open file, and keeps a rendered frame of each."""

    def __init__(self, order: HoldRequest, scene: Any) -> None:
        self.order = order
        self._scene = scene
        self._frames = (frame for start, end in order["frames"] for frame in range(start, end + 1))
        self._last_hold = [next(self._frames)]
        self._hold_of: dict[int, list[int]] = {}
        self._holds: list[list[int]] = []
        self._kept: dict[int, KeptFrame] = {}  # by the first frame of the hold; the oldest first
        self._budget_s = _FIRST_SEARCH_S
        self._copies = 0
        self._next_check = 0
        self._needs_fixed_seed = False
        self._differs = False
        self._has_given_up = False

    @cached_property
    def _proof(self) -> HoldProof:
        return HoldProof(self._scene)

    def copy(self, frame: int) -> bool:
        """Save a frame as a copy if that is possible, and return whether it was."""
        if self.order["is_checked"]:
            self._next_check = max(self._next_check, _SECOND_CHECK)
        kept = self._source_of(frame)
        if kept is None or not self._proof.is_complete or self._copies >= self._next_check:
            return False
        with self._or_give_up(), paths_of_render(self._scene):
            printed = kept.copy_to(self._scene, frame)
            print_lines(
                f"Frame {frame} is a copy of frame {kept.frame}: the picture is held.", *printed
            )
            self._copies += 1
            self._report({"copied": 1, "saved_s": round(kept.seconds, 2)})
        return not self._has_given_up

    def watching_render(self) -> AbstractContextManager[None]:
        """Complete the proof during a render. That is costly, so it waits for the first hold."""
        is_due = self._holds and not self._proof.is_complete
        return self._proof.watching_render() if is_due else nullcontext()

    def add_render(self, frame: int, seconds: float) -> None:
        """Search on after a frame was rendered; keep or compare its files."""
        self._budget_s += _SEARCH_SHARE * seconds
        with self._or_give_up():
            self._search()
            if frame in self._hold_of:
                with paths_of_render(self._scene):
                    self._keep(KeptFrame(self._scene, frame, seconds))
        # Each task tells of a difference, as the one that has found it may never be completed.
        self._report({"finding": HoldFinding.DIFFERS} if self._differs else {})

    def close(self) -> None:
        """Delete the files that were kept."""
        while self._kept:
            _, kept = self._kept.popitem()
            kept.delete()

    def _source_of(self, frame: int) -> KeptFrame | None:
        """Return another frame of the same hold whose files are kept, if there is one."""
        kept = self._kept.get(self._hold_of[frame][0]) if frame in self._hold_of else None
        return None if kept is None or kept.frame == frame else kept

    def _keep(self, new: KeptFrame) -> None:
        """Keep a rendered frame for its hold, and compare it with the one that it replaces."""
        source = self._source_of(new.frame)
        first = self._hold_of[new.frame][0]
        self._differs = source is not None  # this stays if the comparison raises an error
        if source is not None:
            self._differs = not source.looks_like(new)
        if first in self._kept:
            self._kept.pop(first).delete()
        elif len(self._kept) == KEPT_HOLDS:
            oldest = next(iter(self._kept))
            self._kept.pop(oldest).delete()
        self._kept[first] = new
        if source is None:
            return
        if self._differs:
            self.give_up(f"frame {new.frame} differs from frame {source.frame}")
        else:
            print_lines(
                f"Frame {new.frame} was rendered as a check, and equals frame {source.frame}."
            )
            self._next_check = max(_SECOND_CHECK, 2 * self._copies)
            self._report({"finding": HoldFinding.CHECKED})

    def _search(self) -> None:
        """Compare further frames with the one before, while there is time."""
        if self._has_given_up:
            return
        proof = self._proof
        began_s = time.thread_time()  # a busy or suspended machine searches just as far
        while not proof.obstacle and time.thread_time() - began_s < self._budget_s:
            hold = self._last_hold
            if (frame := next(self._frames, None)) is None:
                break
            if proof.is_held(hold[-1], frame):
                if not self._holds:  # the first find has read all settings, which is not counted
                    began_s = time.thread_time()
                if len(hold) == 1:
                    self._holds.append(hold)
                hold.append(frame)
                self._hold_of[hold[0]] = self._hold_of[frame] = hold
                self._budget_s += _SEARCH_PER_FIND_S
            else:
                self._last_hold = [frame]
                if not self._needs_fixed_seed and proof.needs_fixed_seed(hold[-1], frame):
                    self._needs_fixed_seed = True
                    self._report({"finding": HoldFinding.NEEDS_FIXED_SEED})
        self._budget_s -= time.thread_time() - began_s
        if proof.obstacle:
            self.give_up(proof.obstacle)

    def _report(self, facts: HoldFacts) -> None:
        """Print facts for the farm, with the holds if it knows fewer."""
        if (found := len(self._hold_of) - len(self._holds)) > self.order["known"]:
            self.order["known"] = facts["found"] = found
            facts["spans"] = [(hold[0], hold[-1]) for hold in self._holds[:_MOST_SPANS]]
        if facts:
            print_lines(f"{lines.HOLDS}{json.dumps(facts, separators=(',', ':'))}")

    @contextmanager
    def _or_give_up(self) -> Iterator[None]:
        """Give up the job's holds after any error."""
        try:
            yield
        except Exception as error:  # holds only save time, so no frame fails because of them
            self.give_up(str(error))

    def give_up(self, why: str) -> None:
        """Render all further frames, and print why."""
        print_lines(f"{lines.NO_HOLDS}{why}.")
        self._has_given_up = True
        self._hold_of = {}
        self._holds = []
        self.close()

"""Copy the frames of a job that have the key of a rendered one, instead of rendering them.

A copy prints the same lines as a render.
"""

from __future__ import annotations

import json
import time
from bisect import bisect_left
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from ...common.protocol import lines
from ...common.protocol.frames import HoldFacts, HoldFinding, HoldRequest
from ...common.protocol.keys import NoKeys
from ..check.checker import Checker
from ..check.miniatures import render_miniatures, temporary_folder
from ..console import print_lines
from ..costs import Costs
from ..keys.key_pass import key_maker
from ..outputs.render_outputs import paths_of_render
from .check_account import CheckAccount
from .equal_frames import EqualFrames
from .kept_frame import KeptFrame, is_retouched
from .kept_pictures import KeptPictures
from .key_search import KeySearch

_MOST_NAMED = 4


class HeldFrames:
    """Finds the holds and loops of one job in the open file, and keeps their pictures.

    Before a `copy` may come `compare_miniatures`. After a render come `add_render`, perhaps
    `make_keys`, and `end_render`.
    """

    def __init__(self, order: HoldRequest, scene: Any, costs: Costs) -> None:
        self.order = order
        self._scene = scene
        frames = [frame for start, end in order["frames"] for frame in range(start, end + 1)]
        self._equal = EqualFrames(frames)
        self._search: KeySearch | None = None
        self._pictures = KeptPictures()
        self._rendered: KeptFrame | None = None  # until `end_render`
        self._check = CheckAccount(costs)
        self._checker = Checker(scene, self._changes_in)
        self._sources: dict[int, int] = {}  # of the frames that are being compared
        self._can_copy = True
        with self._on_error(self.give_up):
            self._search = KeySearch(scene, self._equal, self._check.animated, costs)

    def has_picture(self, frame: int) -> bool:
        return self._source_of(frame) is not None

    def wants_miniatures(self, frame: int) -> bool:
        """Return whether a frame could be copied, and the time that this saves pays for them."""
        kept = self._source_of(frame)
        if kept is None or self._search is None or self._search.keeps_data:
            return False
        if not self._check.may_afford_miniatures(frame, kept.seconds):
            return False
        ahead = len(self._next_copies(frame))
        return self._check.time_for_miniatures_s(ahead, kept.seconds) > 0

    def compare_miniatures(self, frame: int) -> None:
        """Check the next held frames by their miniatures, outside any render call."""
        sources, kept = self._next_copies(frame), self._source_of(frame)
        limit_s = self._check.time_for_miniatures_s(len(sources), kept.seconds if kept else 0.0)
        began_s, made, self._sources = time.perf_counter(), [], sources
        with self._on_error(self.give_up), temporary_folder() as name:
            folder, frames = Path(name), sorted({*sources, *sources.values()})
            with suppress(ValueError):  # full frames are checked all the same
                made = render_miniatures(self._scene, frames, folder, limit_s)
            passed = self._checker.confirmed(sources, folder, folder)
            confirmed = *passed, *map(sources.__getitem__, passed)
            self._check.add_miniatures(time.perf_counter() - began_s, len(made), confirmed)
            if passed and not self._checker.failure:
                print_lines(
                    f"The miniatures of {len(passed)} held frames equal those of their originals."
                )
        self._give_up_after_failure()
        self._report({})

    def _next_copies(self, start: int) -> dict[int, int]:
        """Return held frames from one on, each with the frame whose picture it would get."""
        firsts: dict[str, int] = {}
        sources: dict[int, int] = {}
        for frame, key in self._equal.unfinished_from(start):
            kept = self._source_of(frame)
            if (source := kept.frame if kept else firsts.setdefault(key, frame)) != frame:
                sources[frame] = source
            if len(sources) == self._check.frames_ahead:
                break
        return sources

    def copy(self, frame: int) -> bool:
        """Save a frame as a copy if that is possible, and return whether it was."""
        kept, is_checked = self._source_of(frame), self.order["is_checked"]
        if kept is None or self._search is None:
            return False
        if self._check.is_due(frame, kept.frame, kept.seconds, job_is_checked=is_checked):
            return False
        with self._on_error(self._stop_copying), paths_of_render(self._scene):
            printed = kept.copy_to(self._scene, frame)
            print_lines(
                f"Frame {frame} is a copy of frame {kept.frame}: the picture is held.", *printed
            )
            self._check.add_copy()
            self._search.budget.add_copy(kept.seconds)
            self._equal.finish(frame)
            self._delete_if_needless(frame)
            self._report({"copied": 1, "saved_s": round(kept.seconds, 2)})
        return self._can_copy

    def add_render(self, frame: int, seconds: float, *, has_time: bool) -> bool:
        """Take the files of a rendered frame if they may be needed; return whether keys are due.

        `seconds`: what a copy of it saves. `has_time`: for a key pass.
        """
        if self._search is None:
            return False
        self._search.budget.add_render(bisect_left(self._equal.frames, frame))
        self._equal.finish(frame)
        is_due, key = has_time and self._search.is_due(frame), self._equal.keys.get(frame, "")
        if self._can_copy and (is_due or self._equal.is_needed(key) or self._source_of(frame)):
            # This cannot wait for the key, as a pass replaces the result that Blender holds.
            with self._on_error(self._stop_copying), paths_of_render(self._scene):
                if not is_retouched(self._scene, frame):
                    self._rendered = KeptFrame(self._scene, frame, seconds)
        return is_due

    @property
    def needs_keys_at_start(self) -> bool:
        """Whether keys are due before the first frame of the open file."""
        return self._search is not None and self._search.is_due_at_start

    def make_keys(self, frame: int, most_s: float) -> None:
        """Make the keys that are due before or after a frame, outside any render call."""
        with self._on_error(self.give_up):
            if self._search is not None and self._search.is_due_at_start:
                self._search.run_at_start(frame, most_s)
            elif self._search is not None:
                self._search.run(frame, most_s, can_copy=self._can_copy)
        if self._can_copy and self._equal.needs_fixed_seed:
            self._report({"finding": HoldFinding.NEEDS_FIXED_SEED})

    def end_render(self) -> None:
        """Compare the rendered frame with another one of its key, and keep it for later ones."""
        if (new := self._rendered) is not None:
            self._rendered = None
            if source := self._source_of(new.frame):
                with self._on_error(self.give_up):
                    self._compare(new, source)
            if key := self._equal.keys.get(new.frame):
                self._pictures.add(key, new)
                self._delete_if_needless(new.frame)
            else:
                new.delete()
        self._report({})

    def print_keys(self, frames: Iterable[int]) -> None:
        """Tell the node the keys of saved frames, as far as they are known."""
        for frame in frames:
            if keys := self._equal.key_sets.get(frame):
                print_lines(f"{lines.FRAME_KEY}{json.dumps([frame, keys, key_maker()])}")

    def close(self) -> None:
        """Delete the files that were kept."""
        self._pictures.clear()

    def give_up(self, why: str) -> None:
        """Trust no key any more, render all further frames, and print why."""
        self._stop_copying(why)
        self._search = None
        self._equal = EqualFrames(())

    def _stop_copying(self, why: str) -> None:
        """Render all further frames, and print why. Later versions can still use their keys."""
        if self._can_copy:
            print_lines(f"{lines.NO_HOLDS}{why}.")
        self._can_copy = False
        self.close()

    def _source_of(self, frame: int) -> KeptFrame | None:
        """Return another frame with the same key whose files are kept, if there is one."""
        kept = self._pictures.get(self._equal.keys.get(frame, ""))
        return None if kept is None or kept.frame == frame else kept

    def _delete_if_needless(self, frame: int) -> None:
        if not self._equal.is_needed(key := self._equal.keys[frame]):
            self._pictures.delete(key)

    def _compare(self, new: KeptFrame, source: KeptFrame) -> None:
        self._sources = {new.frame: source.frame}
        if self._checker.passes(new.frame, new.files, source.files):
            print_lines(
                f"Frame {new.frame} was rendered as a check, and equals frame {source.frame}."
            )
            self._check.add_passed(new.frame, source.frame)
            self._report({"finding": HoldFinding.CHECKED})
        self._give_up_after_failure()

    def _changes_in(self, frame: int) -> list[str]:
        channels = sorted(self._check.animated.differing(frame, self._sources[frame]))
        return [f"{one} changed" for one in channels[:_MOST_NAMED]]

    def _give_up_after_failure(self) -> None:
        if failure := self._checker.failure:
            frame = failure["frame"]
            self.give_up(f"frame {frame} differs from frame {self._sources[frame]}")

    def _report(self, facts: HoldFacts) -> None:
        """Print facts for the farm, with the holds if it knows fewer."""
        self._checker.report()
        if self._can_copy and self._equal.held > self.order["known"]:
            self.order["known"] = self._equal.held
            facts.update(self._equal.facts())
        if facts:
            print_lines(f"{lines.HOLDS}{json.dumps(facts, separators=(',', ':'))}")

    @staticmethod
    @contextmanager
    def _on_error(stop: Callable[[str], None]) -> Iterator[None]:
        """Call `stop` with the reason of any error."""
        try:
            yield
        except NoKeys as obstacle:
            stop(f"{obstacle} may change each frame")
        except Exception as error:  # holds only save time, so no frame fails because of them
            stop(str(error))

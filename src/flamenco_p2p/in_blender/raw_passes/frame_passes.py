"""Finish the frames of one open file from raw passes where that is possible, and save others'."""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import Any

from ...common.protocol import lines
from ...common.protocol.raw_passes import PassFacts, PassRequest
from ...common.protocol.shared_files import FileVersion, was_saved_again
from ..check.checker import Checker
from ..console import print_lines
from ..costs import Costs
from ..rendering.frame_sequence import FrameSequence
from .finishing import Finisher, intact_passes
from .limits import why_no_passes
from .pass_file import PassFile
from .saving import PassSaver


class FramePasses:
    """`prepare` comes before each frame, and `note_saved` after it. `opened`: its shared files."""

    def __init__(
        self, scene: Any, sequence: FrameSequence, costs: Costs, opened: Sequence[FileVersion]
    ) -> None:
        self._scene = scene
        self._sequence = sequence
        self._opened = opened
        self._obstacle = why_no_passes(scene)
        self._saver = PassSaver(scene, costs)
        self._finisher = Finisher(scene)
        self._checker = Checker(scene)
        self._is_check_due = False  # it moves on from an ordered frame that has lost its passes
        self._to_compare: PassFile | None = None

    def may_interrupt(self, frame: int, request: PassRequest | None) -> bool:
        """Return whether `prepare` may end the open animation."""
        if request is not None and frame in dict(request["names"]):
            return frame in request["checked"] or not self._finisher.is_open
        saves = request is not None and self._saver.wants_to_save and not self._why_not()
        return self._finisher.is_open or saves != self._saver.is_saving

    async def prepare(self, frame: int, request: PassRequest | None) -> bool:
        """Set Blender up for a frame; return whether it is finished again instead of rendered."""
        file = self._to_compare = None
        if request is not None:
            file = self._passes_for(frame, request)
            self._is_check_due |= frame in request["checked"]
        if self._is_check_due:
            file, self._to_compare = None, file
        if file is None:
            await self.use_own_engine()
        else:
            if not self._finisher.is_open:
                await self._sequence.interrupt()
            self._finisher.use(file)
            print_lines(f"Frame {frame} is finished again from its raw passes.")
        if not self._sequence.is_open:
            self._saver.cost.note_closed_animation()
        was_saving = self._saver.is_saving
        may_save = not (file or self._why_not())
        self._saver.prepare(request if may_save else None, is_check=bool(self._to_compare))
        if self._saver.is_saving != was_saving:
            await self._sequence.close()
        return file is not None

    async def use_own_engine(self) -> None:
        if self._finisher.is_open:
            await self._sequence.interrupt()
            self._finisher.close()

    def note_saved(self, frame: int, request: PassRequest | None) -> None:
        """Keep the passes of a frame that was rendered, and tell the node which ones it has."""
        if request is None:
            return
        is_finished = self._finisher.is_open
        if is_finished or self._passes_check(frame):
            name = dict(request["names"])[frame]
        else:
            name = self._saver.keep(request)
        if name:
            facts = PassFacts(frame=frame, name=name, is_finished_again=is_finished)
            print_lines(f"{lines.RAW_PASSES}{json.dumps(facts)}")

    def _passes_check(self, frame: int) -> bool:
        """Return whether a frame was rendered as a check, and equals its earlier passes."""
        if self._to_compare is None:
            return False
        try:
            written = self._saver.written()
        except (OSError, ValueError):  # the check stays due
            return False
        if not self._checker.passes(frame, [written.path], [self._to_compare.path]):
            self._checker.report()
            return False
        self._is_check_due = False
        print_lines(f"Frame {frame} was rendered as a check, and equals its raw passes.")
        return True

    def close(self) -> None:
        """Give the scene its own settings again, after the end of its animation."""
        self._finisher.close()
        self._saver.close()

    def _why_not(self) -> str:
        if self._sequence.needs_earlier_frames:
            return "a simulation or a script that may depend on earlier frames"
        return self._obstacle

    def _passes_for(self, frame: int, request: PassRequest) -> PassFile | None:
        if (name := dict(request["names"]).get(frame)) is None:
            return None
        submitted = [FileVersion(*one) for one in request["submitted"]]
        try:
            if obstacle := self._why_not():
                raise ValueError(f"raw passes do not work with {obstacle}")
            if any(was_saved_again(one, submitted) for one in self._opened):
                raise ValueError("the scene was saved again after its submission")
            return intact_passes(self._scene, request["folder"], name)
        except ValueError as why:
            print_lines(f"Frame {frame} is rendered, as {why}.")
            return None

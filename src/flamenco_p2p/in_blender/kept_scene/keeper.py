"""Keep the scene for the frames of one job, check it, and let it go when that is better."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from ...common.check.tolerance import Picture, look_alike
from ...common.protocol import lines
from ...common.protocol.frames import SceneFacts, SceneRequest
from ..console import end_answer, print_lines
from ..costs import Costs
from ..devices.device_choice import uses_card
from ..giving_up import give_up
from ..rendering.frame_sequence import FrameSequence
from .account import Account
from .graph_watch import GraphWatch
from .safe_scenes import Unsafe, check_safety


class SceneKeeper:
    """`prepare` comes before each frame that Cycles renders, and `rendering` around it."""

    def __init__(
        self, order: SceneRequest, scene: Any, sequence: FrameSequence, costs: Costs
    ) -> None:
        self.round = order["round"]
        self.frames_ahead = order["frames_ahead"]
        self._scene = scene
        self._sequence = sequence
        self._account = Account(costs)
        self._watch: GraphWatch | None = None  # once the scene is known to be safe
        self._is_prepared = False
        self._has_ended = False
        self._differing_frame: int | None = None

    @property
    def may_interrupt(self) -> bool:
        """Whether `prepare` may end the open animation."""
        if not self._sequence.keeps_scene:
            return self._should_begin()
        return self._has_ended or self._account.is_check_due(self.frames_ahead)

    def _should_begin(self) -> bool:
        render = self._scene.render
        is_possible = render.engine == "CYCLES" and not render.use_persistent_data
        return is_possible and not self._has_ended and self._account.may_pay(self.frames_ahead)

    async def prepare(self, frame: int) -> None:
        """Begin to keep the scene, check it, or let it go, if it `may_interrupt` before a frame."""
        sequence = self._sequence
        if self._watch is not None and sequence.keeps_scene and not self._has_ended:
            await self._check(frame, self._watch)
        elif not self._has_ended and self._is_safe():
            await sequence.keep_scene()
            self._is_prepared = False
            self._account.begin()
            end_answer(lines.KEEPS_SCENE)
        if self._has_ended:
            await sequence.let_scene_go()

    def _is_safe(self) -> bool:
        try:
            if self._sequence.needs_earlier_frames:
                raise Unsafe("a simulation or a script that may depend on earlier frames")
            self._watch = self._watch or GraphWatch(check_safety(self._scene))
        except Unsafe as obstacle:
            self._end(f"{obstacle} is not known to be safe")
        except Exception as error:  # keeping only saves time, so no frame fails because of it
            self._end(f"it cannot be read ({type(error).__name__}: {error})")
        return not self._has_ended

    @contextmanager
    def rendering(self) -> Iterator[None]:
        """Watch the frame that is rendered in this context, and report what it has saved."""
        if self._watch is None or not self._sequence.keeps_scene:
            yield
        else:
            with self._watch.watching(self._on_obstacle, is_new=not self._is_prepared):
                yield
            self._add_frame()
        self.frames_ahead -= 1
        # Each task tells of a difference, as the one that has found it may never be completed.
        if self._differing_frame is not None:
            print_lines(f"{lines.SCENE_DIFFERS}{self._differing_frame}")

    def _on_obstacle(self, obstacle: str) -> None:
        if self._is_prepared:
            give_up(f"the kept scene may be out of date with {obstacle}")
        self._end(f"{obstacle} is not known to be safe")

    def _add_frame(self) -> None:
        facts = SceneFacts()
        if self._is_prepared:
            facts = SceneFacts(frames=1, saved_s=round(self._account.add_kept(), 3))
        else:
            self._account.add_prepared(self._sequence.last_frame_s)
        self._is_prepared = True
        print_lines(f"{lines.KEPT_SCENE}{json.dumps(facts)}")
        if self._account.is_useless:
            self._end("keeping it saves no time")

    async def _check(self, frame: int, watch: GraphWatch) -> None:
        """Compare a frame's miniature with one from a new scene, which later frames then use."""
        await self._sequence.close()
        self._account.add_check()
        try:
            with watch.renewing():
                kept = self._miniature(frame)
            await self._sequence.let_scene_go()
            await self._sequence.keep_scene()
            new = self._miniature(frame)
        except ValueError as error:
            self._end(f"it cannot be checked: {error}")
            return
        if look_alike(kept, new, is_exact=not uses_card(self._scene)):
            print_lines(f"Frame {frame} is the same from the kept scene as from a new one.")
        else:
            self._differing_frame = frame
            self._end("a check has found a difference")

    def _miniature(self, frame: int) -> Picture:
        from ..check.miniatures import render_miniatures  # it is only needed many frames later

        pictures: dict[int, Picture] = {}
        render_miniatures(self._scene, [frame], 0.0, pictures.__setitem__, is_raw=True)
        return pictures[frame]

    def _end(self, why: str) -> None:
        if not self._has_ended:
            print_lines(f"{lines.SCENE_NOT_KEPT}{why}.")
        self._has_ended = True

"""Keep the scene for the frames of one job, check it, and let it go when that is better."""

from __future__ import annotations

import json
import re
import secrets
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path
from typing import Any

import bpy

from ...common.protocol import lines
from ...common.protocol.frames import SceneFacts, SceneRequest
from ..check.animated_values import AnimatedValues
from ..check.checker import Checker
from ..check.miniatures import render_miniatures, temporary_folder
from ..check.suspects import Seen, suspects
from ..console import end_answer, print_lines
from ..costs import Costs
from ..giving_up import give_up
from ..handlers import handling
from ..keys.survey import Survey
from ..rendering.frame_sequence import FrameSequence
from .account import Account, is_check_due
from .graph_watch import GraphWatch
from .safe_scenes import Unsafe, check_safety


class _Prepared:
    """One scene that Cycles has prepared for a frame, and the other frames that it has rendered.

    The farm counts those frames only after a check has confirmed the scene by its `name`.
    """

    def __init__(self, frame: int, blocks: list[Any]) -> None:
        self.name = secrets.token_hex(8)
        self.frame = frame
        self.unchecked: set[int] = set()
        self._blocks = blocks
        self._animated = AnimatedValues()
        self._cameras: dict[int, Seen] = {}

    def observing(self, frame: int) -> AbstractContextManager[None]:
        """Return a context in which a frame's camera and animated values are noted."""

        def observe(_: Any, graph: Any) -> None:
            is_of_frame = graph.mode == "RENDER" and graph.scene.frame_current == frame
            if is_of_frame and frame not in self._cameras:  # motion blur comes later
                camera = graph.scene_eval.camera
                place = (value for row in camera.matrix_world for value in row)
                self._animated.record(frame, graph, self._blocks)
                self._cameras[frame] = Seen(camera.name, tuple(place))

        return handling(bpy.app.handlers.frame_change_post, observe)

    def suspects(self) -> list[int]:
        """Return the frames to check; all frames that could not be observed are among them."""
        seen = self.unchecked & self._cameras.keys() if self.frame in self._cameras else set()
        frames = {one: self._cameras[one]._replace(changes=self._changes_in(one)) for one in seen}
        return sorted({*suspects(frames, self.frame), *(self.unchecked - seen)})

    def _changes_in(self, frame: int) -> set[tuple[str, str]]:
        """All bones of a rig count as one change, as hardly any frame has moved each of them."""
        channels = self._animated.differing(frame, self.frame)
        return {(owner, re.sub(r"(?<=bones)\[.*", "", path)) for owner, path in channels}


class SceneKeeper:
    """`prepare` comes before each frame that Cycles renders, and `rendering` around it.

    `report` follows each frame, also a copy. `frames_in_request`: those left, with the next one.
    `announce` sends the node a line at once.
    """

    def __init__(
        self,
        order: SceneRequest,
        scene: Any,
        sequence: FrameSequence,
        costs: Costs,
        announce: Callable[[str], None],
    ) -> None:
        self.order = order
        self.frames_in_request = 0
        self._announce = announce
        self._scene = scene
        self._sequence = sequence
        self._account = Account(costs)
        self._checker = Checker(scene, is_of_kept_scene=True)
        self._watch: GraphWatch | None = None  # once the scene is known to be safe
        self._blocks: list[Any] = []
        self._prepared: _Prepared | None = None
        self._has_ended = False

    @property
    def _frames_ahead(self) -> int:
        return self.frames_in_request + self.order["frames_ahead"]

    @property
    def is_check_due(self) -> bool:
        prepared = self._prepared
        return prepared is not None and is_check_due(len(prepared.unchecked), self._frames_ahead)

    @property
    def needs_check_in_request(self) -> bool:
        """Whether frames are unchecked, and no further request is promised."""
        prepared = self._prepared if self._sequence.keeps_scene else None
        return prepared is not None and bool(prepared.unchecked) and not self.order["frames_ahead"]

    @property
    def interruptions(self) -> int:
        """How often `prepare` may have Cycles prepare the scene; 0 if it has nothing to do."""
        if not self._sequence.keeps_scene:
            return self._should_begin()
        if self._prepared is not None and (self._has_ended or self.is_check_due):
            return max(1, len(self._prepared.suspects()))
        return self._has_ended

    def _should_begin(self) -> bool:
        render = self._scene.render
        is_possible = render.engine == "CYCLES" and not render.use_persistent_data
        return is_possible and not self._has_ended and self._account.may_pay(self._frames_ahead)

    async def prepare(self, frame: int) -> None:
        """Begin to keep the scene, check it, or let it go, before a frame with `interruptions`."""
        sequence = self._sequence
        if self._has_ended:
            await sequence.let_scene_go()
        elif sequence.keeps_scene:
            await self._check(frame)
        elif self._is_safe():
            self._blocks = self._blocks or Survey(self._scene).blocks
            await sequence.keep_scene(self._check)
            self._prepared = None
            self._account.begin()
            end_answer(lines.KEEPS_SCENE)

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
    def rendering(self, frame: int) -> Iterator[None]:
        """Watch the frame that is rendered in this context, and report what it has saved."""
        if self._watch is None or not self._sequence.keeps_scene:
            yield
            return
        is_new = self._prepared is None
        prepared = self._prepared or _Prepared(frame, self._blocks)
        with self._watch.watching(self._on_obstacle, is_new=is_new), prepared.observing(frame):
            yield
        self._prepared = prepared
        if is_new:
            self._account.add_prepared(self._sequence.last_frame_s)
        elif frame != prepared.frame:
            prepared.unchecked.add(frame)
            _print(SceneFacts(frames=1, saved_s=round(self._account.add_kept(), 3)))
        if self._account.is_useless:
            self._end("keeping it saves no time")

    def report(self) -> None:
        """Tell the node on which check a saved frame depends, and of a check that has failed."""
        if self._prepared is not None and self._prepared.unchecked:
            _print(SceneFacts(scenes=[self._prepared.name]))
        self._checker.report()

    def _on_obstacle(self, obstacle: str) -> None:
        if self._prepared is not None:
            give_up(f"the kept scene may be out of date with {obstacle}")
        self._end(f"{obstacle} is not known to be safe")

    async def _check(self, following: int | None = None) -> None:
        """Compare miniatures from the kept scene with those from new scenes, and end the kept one.

        The `following` frame is compared, too. Its new scene is kept, so it needs no further check.
        """
        prepared, self._prepared = self._prepared, None
        if prepared is None or not prepared.unchecked:
            await self._sequence.drop_scene()
            return
        self._announce(lines.CHECKS_SCENE)
        await self._sequence.close()
        with temporary_folder() as kept, temporary_folder() as new:
            try:
                frames = await self._render_both(prepared, following, Path(kept), Path(new))
                passed = self._checker.confirmed({at: at for at in frames}, Path(new), Path(kept))
            except ValueError as error:
                frames, passed = [prepared.frame], []
                self._end(f"it cannot be checked: {error}")
        if passed == frames:
            listed = ", ".join(map(str, frames))
            print_lines(f"The kept scene has the same pictures as a new one in: {listed}.")
            _print(SceneFacts(checked=[prepared.name]))
            self._prepared = None if following is None else _Prepared(following, self._blocks)
        else:
            self._end("a check has not confirmed it")
            await self._sequence.drop_scene()

    async def _render_both(
        self, prepared: _Prepared, following: int | None, kept: Path, new: Path
    ) -> list[int]:
        """Render the suspect frames from the kept scene and from new ones; return these frames."""
        # The settings of miniatures make Cycles renew some things in their first frame. So the
        # prepared frame comes first, and leaves these things as it has left them before.
        first = prepared.frame
        if following is not None:  # it may stand in for the frames before it
            self._miniatures([first, following], kept, prepared.observing(following))
            prepared.unchecked.add(following)
        if others := [frame for frame in prepared.suspects() if frame != following]:
            self._miniatures([first, *others], kept)
            await self._sequence.drop_scene()
            self._miniatures(others, new)
        await self._sequence.drop_scene()
        if following is None:
            return others
        await self._sequence.keep_scene(self._check)
        self._miniatures([following], new)
        return sorted([*others, following])

    def _miniatures(
        self, frames: list[int], folder: Path, *more: AbstractContextManager[None]
    ) -> None:
        if self._watch is not None:
            handlers = self._watch.renewing(), *more
            render_miniatures(self._scene, frames, folder, is_raw=True, handlers=handlers)

    def _end(self, why: str) -> None:
        if not self._has_ended:
            print_lines(f"{lines.SCENE_NOT_KEPT}{why}.")
        self._has_ended = True


def _print(facts: SceneFacts) -> None:
    print_lines(f"{lines.KEPT_SCENE}{json.dumps(facts)}")

"""Records about kept scenes: Cycles prepares a scene once for many frames, with equal pixels."""

from typing import Annotated

from msgspec import Meta, Struct


class SceneOrder(Struct, frozen=True, kw_only=True):
    """Allows a worker to keep the scene of a task, if that is safe and pays.

    `round`: what a Blender has found out in another one does not count. `frames_ahead`: how many
    frames the plan expects for this Blender, with those of the task.
    """

    round: str
    frames_ahead: int


class SceneReport(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Tells that a Blender keeps a task's scene.

    `frames`: those that have used the scene of an earlier frame. `saved_s`: by all of them.
    """

    frames: Annotated[int, Meta(ge=0, le=1 << 31)] = 0
    saved_s: Annotated[float, Meta(ge=0, le=1e9)] = 0.0

    def __add__(self, other: SceneReport) -> SceneReport:
        return SceneReport(frames=self.frames + other.frames, saved_s=self.saved_s + other.saved_s)

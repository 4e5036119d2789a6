"""Records about kept scenes: Cycles prepares a scene once for many frames, with equal pixels."""

from typing import Annotated

from msgspec import Meta, Struct

_Name = Annotated[str, Meta(max_length=32)]


class SceneOrder(Struct, frozen=True, kw_only=True):
    """Allows a worker to keep the scene of a task, if that is safe and pays.

    `round`: what a Blender has found out in another one does not count. `frames_ahead`: how many
    frames this Blender can count on after those of the task. With none, it checks its scene.
    """

    round: str
    frames_ahead: int


class SceneReport(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Tells that a Blender keeps a task's scene.

    `frames`: those that have used the scene of an earlier frame. `saved_s`: by all of them.
    `scenes`: the names of the prepared scenes on which the task's pictures rest. The task counts
    only once tasks of its job have `checked` all of them.
    """

    frames: Annotated[int, Meta(ge=0, le=1 << 31)] = 0
    saved_s: Annotated[float, Meta(ge=0, le=1e9)] = 0.0
    scenes: tuple[_Name, ...] = ()
    checked: tuple[_Name, ...] = ()

    def __add__(self, other: SceneReport) -> SceneReport:
        return SceneReport(
            frames=self.frames + other.frames,
            saved_s=self.saved_s + other.saved_s,
            scenes=(*dict.fromkeys(self.scenes + other.scenes),),
            checked=self.checked + other.checked,
        )

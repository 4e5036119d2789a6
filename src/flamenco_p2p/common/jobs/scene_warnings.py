"""The checks of a scene before its submission, for the panel and the terminal.

The add-on gathers the facts from the open scene, and `submit/blend` from the saved file.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from typing import Final, NamedTuple

from ..notices import Notice, warnings
from ..tables.engines import BUILT_IN_ENGINES

ENGINES: Final = BUILT_IN_ENGINES | {""}  # An empty engine means that Blender chooses it.
BAKES_FIRST: Final = "bake-then-render"  # This job type bakes simulations in a step of its own.
GPU_DENOISING_KIND: Final = "gpu-denoising"
GPU_DENOISING_OVERRIDE: Final = "cycles.denoising_use_gpu"

_SOLVED_BY: Final = {
    "camera": {"camera", "scene.camera"},
    "layers": {"view_layers"},
    "denoiser": {
        "engine",
        "cycles.denoiser",
        "scene.cycles.denoiser",
        "cycles.use_denoising",
        "scene.cycles.use_denoising",
    },
    GPU_DENOISING_KIND: {
        "engine",
        *(
            f"{owner}.{name}"
            for owner in ("cycles", "scene.cycles")
            for name in ("denoising_use_gpu", "use_denoising", "denoiser", "device")
        ),
    },
}


class SceneFacts(NamedTuple):
    """What is known about a scene. A fact that was not gathered causes no warning."""

    name: str
    has_camera: bool = True
    cameras: Sequence[str] = ()  # The names of the cameras from which a job can choose.
    has_layer: bool = True  # True if at least one view layer is rendered.
    engine: str = ""
    is_before_eevee: bool = False  # True if the file was saved before Blender had EEVEE.
    is_reversed: bool = False  # True if the frame range ends before it begins.
    has_empty_region: bool = False
    has_optix_denoiser: bool = False
    processor_denoises: bool = False  # True if a graphics card renders, and could denoise, too.
    unbaked: int = 0
    has_unbaked_bodies: bool = False
    in_order_because: str = ""


def scene_warnings(facts: SceneFacts) -> Iterator[Notice]:
    engine = warnings.FORMER_ENGINE if facts.is_before_eevee else warnings.OTHER_ENGINE
    camera = warnings.CAMERA_TO_CHOOSE if facts.cameras else warnings.NO_CAMERA
    unbaked = warnings.SEVERAL_UNBAKED if facts.unbaked > 1 else warnings.UNBAKED
    for applies, notice in (
        (facts.is_reversed, Notice(warnings.REVERSED_RANGE)),
        (facts.has_empty_region, Notice(warnings.EMPTY_REGION)),
        (facts.engine not in ENGINES, Notice(engine, {"engine": facts.engine})),
        (not facts.has_camera, Notice(camera, {"camera": next(iter(facts.cameras), "")})),
        (not facts.has_layer, Notice(warnings.NO_LAYER)),
        (facts.has_optix_denoiser, Notice(warnings.OPTIX_DENOISER)),
        (facts.processor_denoises, Notice(warnings.PROCESSOR_DENOISES)),
        (facts.has_unbaked_bodies, Notice(warnings.UNBAKED_BODIES)),
        (facts.unbaked, Notice(unbaked, {"count": facts.unbaked})),
        (facts.in_order_because, Notice(warnings.IN_ORDER, {"why": facts.in_order_because})),
    ):
        if applies:
            yield notice.with_values(scene=facts.name, used_by=f"scene “{facts.name}”")


def is_solved(kind: str, *, job_type: object = "", overridden: Collection[str] = ()) -> bool:
    """Return whether the job's type, or an override of the scene, solves this kind of warning."""
    if kind == "unbaked":
        return job_type == BAKES_FIRST
    return any(name in overridden for name in _SOLVED_BY.get(kind, ()))

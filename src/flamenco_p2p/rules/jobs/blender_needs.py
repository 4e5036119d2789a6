"""What a job needs of a worker's Blender: its version, and the devices that the scene uses.

A job's needs of devices only grow, and of two choices of a Blender the later one counts. So the
needs from two parts of a split farm can be merged.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from msgspec import UNSET, structs

from flamenco_p2p.farm.devices import (
    FEATURES,
    OPTIX_DENOISER,
    OVERRIDABLE,
    DeviceNeed,
    Drawing,
    RenderDevices,
)
from flamenco_p2p.farm.jobs import (
    BlenderNeed,
    ChosenBlender,
    JobSpec,
    overridden_denoiser,
    overridden_engine,
)
from flamenco_p2p.farm.workers import InstalledBlender, Worker

BEST_BLENDER: Final = ("blender", "blender.exe")
"""These names mean the best Blender for the job; any other is a program that a person chose."""


def version_fits(need: BlenderNeed | None, blender: InstalledBlender) -> bool:
    """Return whether a Blender's version suits a job.

    A Blender that is older than the file never does: it fails or crashes on newer files.
    """
    if need is None:
        return True
    wanted, series = (need.major, need.minor), (blender.major, blender.minor)
    if need.chosen is not None:
        return series == (need.chosen.major, need.chosen.minor)
    return series == wanted or (need.newer_allowed and series > wanted)


def device_fits(need: DeviceNeed, blender: InstalledBlender) -> bool:
    """Return whether a Blender has the devices that a job needs; True while they are unknown.

    If the job allows processors, they replace a graphics card. If its scene does not ask for a card
    either, every machine with enough memory and all features may try.
    """
    if f"{blender.major}.{blender.minor}" in need.unfit:
        return False
    if (devices := blender.devices) is UNSET:
        return True
    if not memory_fits(need, devices) or devices.lacking_for(need):
        return False
    if need.cpu_allowed and not need.gpu:
        return True
    if need.eevee and devices.eevee is Drawing.IMPOSSIBLE:
        return False
    if need.draws_on_card and devices.eevee is Drawing.CPU and not need.cpu_allowed:
        return False
    return not need.gpu or need.cpu_allowed or bool(devices.cards_for(need))


def memory_fits(need: DeviceNeed, devices: RenderDevices) -> bool:
    return not devices.memory_mib or devices.memory_mib > need.memory_over_mib


def platform_fits(need: DeviceNeed, platform: str) -> bool:
    """Return whether the scene's add-ons run on a worker's platform."""
    return need.platform in ("", platform.lower())


def lacking_features(spec: JobSpec, installed: Sequence[InstalledBlender]) -> tuple[str, ...]:
    """Return the features that a job needs and a worker lacks; empty if a Blender has them all."""
    need = _need_with_overrides(spec)
    lacking = [
        () if one.devices is UNSET else one.devices.lacking_for(need)
        for one in installed
        if version_fits(spec.blender, one)
    ]
    return min(lacking, key=len, default=())


def blender_fits(spec: JobSpec, installed: Sequence[InstalledBlender]) -> bool:
    """Return whether one of a worker's Blenders can render the job; True if it lists none."""
    return any_fits(spec.blender, _need_with_overrides(spec), installed)


def any_fits(
    version: BlenderNeed | None, device: DeviceNeed, installed: Sequence[InstalledBlender]
) -> bool:
    """Like `blender_fits`, for a job that does not exist yet."""
    return not installed or any(
        version_fits(version, one) and device_fits(device, one) for one in installed
    )


def _need_with_overrides(spec: JobSpec) -> DeviceNeed:
    need = spec.device_of_frames
    if not spec.overrides:
        return need
    # A Blender without the denoiser that an override names could not apply that override.
    uncertain = {*OVERRIDABLE} - {overridden_denoiser(spec.overrides)}
    features = tuple(one for one in need.features if one not in uncertain)
    return structs.replace(need, features=features)


def has_drawing_card(spec: JobSpec, workers: Iterable[Worker]) -> bool:
    """Return whether any machine that suits a job, even if off, runs EEVEE on a graphics card."""
    suitable = (
        one
        for one in workers
        if (spec.worker_tag is None or spec.worker_tag in one.tags)
        and platform_fits(spec.device, one.platform)
    )
    blenders = (one for worker in suitable for one in worker.blenders)
    on_cards = [one for one in blenders if one.devices and one.devices.eevee is Drawing.GPU]
    return bool(on_cards) and blender_fits(spec, on_cards)


def with_overridden_engine(need: DeviceNeed, overrides: Mapping[str, object]) -> DeviceNeed:
    """Return a scene's need of devices, adapted to the render engine that an override chooses."""
    if not (engine := overridden_engine(overrides)):
        return need
    draws = engine.removeprefix("BLENDER_").startswith(("EEVEE", "WORKBENCH"))
    features = tuple(one for one in need.features if one in FEATURES)
    if OPTIX_DENOISER in need.features and not draws:
        features = tuple(sorted((*features, OPTIX_DENOISER)))
    return structs.replace(need, features=features, eevee=draws, gpu=need.gpu and not draws)


def join_device_needs(one: DeviceNeed, other: DeviceNeed) -> DeviceNeed:
    return DeviceNeed(
        gpu=one.gpu or other.gpu,
        cpu_allowed=one.cpu_allowed or other.cpu_allowed,
        larger_than_mib=max(one.larger_than_mib, other.larger_than_mib),
        eevee=one.eevee or other.eevee,
        memory_over_mib=max(one.memory_over_mib, other.memory_over_mib),
        platform=max(one.platform, other.platform),
        features=tuple(sorted({*one.features, *other.features})),
        secondary=tuple(sorted({*one.secondary, *other.secondary})),
        unfit=tuple(sorted({*one.unfit, *other.unfit})),
        draws_on_card=one.draws_on_card or other.draws_on_card,
    )


def common_device_need(one: DeviceNeed, other: DeviceNeed) -> DeviceNeed:
    """Return those device needs of a scene that two machines have both reported.

    `unfit` is dropped: even if a Blender version lacks something on both machines, other machines
    may have another build of it.
    """
    return DeviceNeed(
        gpu=one.gpu and other.gpu,
        larger_than_mib=min(one.larger_than_mib, other.larger_than_mib),
        eevee=one.eevee and other.eevee,
        memory_over_mib=min(one.memory_over_mib, other.memory_over_mib),
        platform=one.platform if one.platform == other.platform else "",
        features=tuple(feature for feature in one.features if feature in other.features),
    )


def later_choice(one: ChosenBlender | None, other: ChosenBlender | None) -> ChosenBlender | None:
    return max(filter(None, (one, other)), default=None)

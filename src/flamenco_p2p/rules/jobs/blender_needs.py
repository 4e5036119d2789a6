"""What a job needs of a worker's Blender: its version, and the devices that the scene uses.

Both are stored as one text. Needs of devices only grow, and of two chosen Blenders the later one
counts, so those of two branches of history can be joined.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

from msgspec import UNSET, structs

from flamenco_p2p.farm.devices import FEATURES, OVERRIDABLE, DeviceNeed, Drawing, RenderDevices
from flamenco_p2p.farm.jobs import BlenderNeed, ChosenBlender, JobSpec
from flamenco_p2p.farm.workers import InstalledBlender

BEST_BLENDER: Final = ("blender", "blender.exe")
"""They stand for the best Blender for the job; a person may choose another program instead."""

_GPU: Final = "gpu"
_CPU_ALLOWED: Final = "cpu"
_EEVEE: Final = "eevee"
_LARGER_THAN: Final = ">"
_MEMORY_OVER: Final = "memory>"
_PLATFORM: Final = "on:"
_FEATURES: Final = "uses:"
_SECONDARY: Final = "also:"
_UNFIT: Final = "not:"
_CHOSEN: Final = "with:"
_COMPLETE: Final = "+"


def version_fits(need: BlenderNeed | None, blender: InstalledBlender) -> bool:
    """Return whether a Blender may render the job's file.

    Suitable are the same series, and newer ones if the job allows it; once one of them is chosen
    for all frames, only that one. An older Blender fails or crashes on newer files.
    """
    if need is None:
        return True
    wanted, series = (need.major, need.minor), (blender.major, blender.minor)
    if need.chosen is not None:
        return series == (need.chosen.major, need.chosen.minor)
    return series == wanted or (need.newer_allowed and series > wanted)


def device_fits(need: DeviceNeed, blender: InstalledBlender) -> bool:
    """Return whether a Blender can render with the devices that the job needs, if that is known.

    Processors that are allowed replace a card. If the scene needs none, people want every machine
    with enough memory and all features to try.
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
    return not need.gpu or need.cpu_allowed or bool(devices.cards_for(need))


def memory_fits(need: DeviceNeed, devices: RenderDevices) -> bool:
    """Return whether a machine has the main memory that the job needs, if that is known."""
    return not devices.memory_mib or devices.memory_mib > need.memory_over_mib


def platform_fits(need: DeviceNeed, platform: str) -> bool:
    """Return whether the scene's add-ons run on a worker's platform."""
    return need.platform in ("", platform.lower())


def lacking_features(spec: JobSpec, installed: Sequence[InstalledBlender]) -> tuple[str, ...]:
    """Return the features that the job needs and that a worker lacks; none if one Blender fits."""
    need = _need_with_overrides(spec)
    lacking = [
        () if one.devices is UNSET else one.devices.lacking_for(need)
        for one in installed
        if version_fits(spec.blender, one)
    ]
    return min(lacking, key=len, default=())


def blender_fits(spec: JobSpec, installed: Sequence[InstalledBlender]) -> bool:
    """Return whether one of a worker's Blenders can render the job. If none is known, it may."""
    return any_fits(spec.blender, _need_with_overrides(spec), installed)


def any_fits(
    version: BlenderNeed | None, device: DeviceNeed, installed: Sequence[InstalledBlender]
) -> bool:
    """Like `blender_fits`, for a job that does not exist yet."""
    return not installed or any(
        version_fits(version, one) and device_fits(device, one) for one in installed
    )


def _need_with_overrides(spec: JobSpec) -> DeviceNeed:
    """Return what the job needs whatever its overrides turn off."""
    need = spec.device_of_frames
    if not spec.overrides:
        return need
    features = tuple(one for one in need.features if one not in OVERRIDABLE)
    return structs.replace(need, features=features)


def without_replaced_engine(need: DeviceNeed, overrides: Iterable[str]) -> DeviceNeed:
    """Return a scene's need without the engines of add-ons, if an override chooses the engine."""
    if {"engine", "render.engine", "scene.render.engine"}.isdisjoint(overrides):
        return need
    return structs.replace(need, features=tuple(one for one in need.features if one in FEATURES))


def join_device_needs(one: DeviceNeed, other: DeviceNeed) -> DeviceNeed:
    """Return everything that one of the two needs or allows."""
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
    )


def common_device_need(one: DeviceNeed, other: DeviceNeed) -> DeviceNeed:
    """Return what both of two machines say that a scene needs.

    That they lack something in the same Blender says little: others may have another build of it.
    """
    return DeviceNeed(
        gpu=one.gpu and other.gpu,
        larger_than_mib=min(one.larger_than_mib, other.larger_than_mib),
        eevee=one.eevee and other.eevee,
        memory_over_mib=min(one.memory_over_mib, other.memory_over_mib),
        platform=one.platform if one.platform == other.platform else "",
        features=tuple(feature for feature in one.features if feature in other.features),
    )


def format_needs(blender: BlenderNeed | None, device: DeviceNeed) -> str:
    """Return the stored form, such as "3.4+ gpu >8192": 3.4 or newer, and a card with over 8 GiB.

    Without "+" only that series is suitable. The version is left out if it is unknown. Features of
    Blender follow: "uses:CYCLES,WEBP". Last comes the Blender that was chosen for all frames, with
    the epoch of that choice: "with:5.0@1".
    """
    if blender is None:
        return " ".join(["", *_device_words(device)])
    version = f"{blender.major}.{blender.minor}{'+' if blender.newer_allowed else ''}"
    return " ".join([version, *_device_words(device), *_chosen_words(blender.chosen)])


def parse_needs(text: str) -> tuple[BlenderNeed | None, DeviceNeed]:
    """Return what `format_needs` has written."""
    version, *words = text.split(" ")
    blender = None
    if version:
        major, minor = version.rstrip("+").split(".")
        blender = BlenderNeed(
            major=int(major), minor=int(minor), newer_allowed=version.endswith("+"),
            chosen=_parse_chosen(words),
        )  # fmt: skip
    return blender, _parse_device_words(words)


def join_stored_needs(one: str, other: str) -> str:
    """Return the stored form of two needs together. The version is the same everywhere."""
    (version, *words), (other_version, *other_words) = one.split(" "), other.split(" ")
    device = join_device_needs(_parse_device_words(words), _parse_device_words(other_words))
    choices = filter(None, (_parse_chosen(words), _parse_chosen(other_words)))
    return " ".join(
        [
            min(version, other_version),
            *_device_words(device),
            *_chosen_words(max(choices, default=None)),
        ]
    )


def _chosen_words(chosen: ChosenBlender | None) -> list[str]:
    if chosen is None:
        return []
    complete = _COMPLETE if chosen.complete else ""
    return [f"{_CHOSEN}{chosen.series}@{chosen.epoch}{complete}"]


def _parse_chosen(words: Sequence[str]) -> ChosenBlender | None:
    if not (value := _value_in(words, _CHOSEN)):
        return None
    version, epoch = value.removesuffix(_COMPLETE).split("@")
    major, minor = version.split(".")
    return ChosenBlender(
        epoch=int(epoch), major=int(major), minor=int(minor), complete=value.endswith(_COMPLETE)
    )


def _device_words(need: DeviceNeed) -> list[str]:
    words = [
        (_GPU, need.gpu),
        (_CPU_ALLOWED, need.cpu_allowed),
        (_EEVEE, need.eevee),
        (f"{_LARGER_THAN}{need.larger_than_mib}", need.larger_than_mib),
        (f"{_MEMORY_OVER}{need.memory_over_mib}", need.memory_over_mib),
        (f"{_PLATFORM}{need.platform}", need.platform),
        (f"{_FEATURES}{','.join(need.features)}", need.features),
        (f"{_SECONDARY}{','.join(need.secondary)}", need.secondary),
        (f"{_UNFIT}{','.join(need.unfit)}", need.unfit),
    ]
    return [word for word, is_needed in words if is_needed]


def _parse_device_words(words: Sequence[str]) -> DeviceNeed:
    return DeviceNeed(
        gpu=_GPU in words,
        cpu_allowed=_CPU_ALLOWED in words,
        larger_than_mib=_size_in(words, _LARGER_THAN),
        eevee=_EEVEE in words,
        memory_over_mib=_size_in(words, _MEMORY_OVER),
        platform=_value_in(words, _PLATFORM),
        features=_values_in(words, _FEATURES),
        secondary=_values_in(words, _SECONDARY),
        unfit=_values_in(words, _UNFIT),
    )


def _size_in(words: Sequence[str], prefix: str) -> int:
    return int(_value_in(words, prefix) or 0)


def _values_in(words: Sequence[str], prefix: str) -> tuple[str, ...]:
    return tuple(filter(None, _value_in(words, prefix).split(",")))


def _value_in(words: Sequence[str], prefix: str) -> str:
    return next((word.removeprefix(prefix) for word in words if word.startswith(prefix)), "")

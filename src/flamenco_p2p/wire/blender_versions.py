"""Blender versions in the API: "4.2" or "4.2.1" to numbers and back."""

import re
from collections.abc import Sequence
from typing import Final

from msgspec import UNSET, Struct, UnsetType

from flamenco_p2p.farm import jobs as farm_jobs
from flamenco_p2p.farm import workers as farm_workers
from flamenco_p2p.farm.devices import RenderDevices
from flamenco_p2p.wire.json import BadBody

_VERSION: Final = re.compile(r"([0-9]{1,4})\.([0-9]{1,4})(?:\.([0-9]{1,4}))?")


class BlenderNeed(Struct, frozen=True, kw_only=True):
    """The Blender series that saved a job's file, and whether newer ones may render it.

    `version`: such as "4.2". `chosen`: the series from which all frames come, once the first one
    has begun; the farm chooses it.
    """

    version: str
    newer_allowed: bool = True
    chosen: str | UnsetType = UNSET


class InstalledBlender(Struct, frozen=True, kw_only=True):
    """A Blender on a worker's machine.

    `version`: such as "4.2.1". `kind`: installed, embedded or configured. `devices`: what it can
    render with, if that is known.
    """

    version: str
    kind: str = "installed"
    devices: RenderDevices | UnsetType = UNSET


def parse_need(need: BlenderNeed) -> farm_jobs.BlenderNeed:
    major, minor, _ = _parse_version(need.version)
    return farm_jobs.BlenderNeed(major=major, minor=minor, newer_allowed=need.newer_allowed)


def render_need(need: farm_jobs.BlenderNeed) -> BlenderNeed:
    return BlenderNeed(
        version=f"{need.major}.{need.minor}",
        newer_allowed=need.newer_allowed,
        chosen=UNSET if need.chosen is None else need.chosen.series,
    )


def parse_installed(
    blenders: Sequence[InstalledBlender],
) -> tuple[farm_workers.InstalledBlender, ...]:
    installed = []
    for blender in blenders:
        major, minor, patch = _parse_version(blender.version)
        installed.append(
            farm_workers.InstalledBlender(
                major=major, minor=minor, patch=patch, kind=blender.kind, devices=blender.devices
            )
        )
    return tuple(installed)


def render_installed(
    blenders: Sequence[farm_workers.InstalledBlender],
) -> tuple[InstalledBlender, ...]:
    return tuple(
        InstalledBlender(version=f"{b.major}.{b.minor}.{b.patch}", kind=b.kind, devices=b.devices)
        for b in blenders
    )


def _parse_version(version: str) -> tuple[int, int, int]:
    if (match := _VERSION.fullmatch(version)) is None:
        raise BadBody(
            f"“{version[:20]}” is not a Blender version.",
            remedy="Write a version like 4.2 or 4.2.1.",
        )
    major, minor, patch = match.groups("0")
    return int(major), int(minor), int(patch)

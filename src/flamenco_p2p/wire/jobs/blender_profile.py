"""What a scene needs of the artist's Blender beyond files: add-ons, and a colour configuration."""

from __future__ import annotations

from typing import Final

from msgspec import Struct

FOLDER: Final = "blender-profile"
"""In a job's checkout."""

DESCRIPTION: Final = "profile.json"
COLOURS: Final = "colours/config.ocio"
ADDONS: Final = "addons"

PreferenceValue = bool | int | float | str


class UsedAddon(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """An add-on, extension or start-up script that a scene uses.

    `module`: its name in Blender. `path`: its folder or only file on the artist's machine.
    `reason`: for what the scene uses it. `preferences`: those that are not at their default and are
    numbers, choices or switches; texts are left out, as they may be private. `copy`: the artist
    allows that the farm copies it.
    """

    module: str
    title: str = ""
    path: str = ""
    reason: str = ""
    preferences: dict[str, PreferenceValue] = {}
    copy: bool = False


class BlenderProfile(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """What the job's Blender gets from the artist's one.

    `colours`: the OCIO configuration: a path on the artist's machine or in the job's files, or the
    name of one that is built into Blender; "" for Blender's usual one.
    """

    colours: str = ""
    addons: tuple[UsedAddon, ...] = ()

"""What the child process for inventories is asked, and what it answers."""

from __future__ import annotations

from typing import Any

from msgspec import Struct


class BlendVersion(Struct, frozen=True):
    """One content of a .blend. `key`: its SHA-256 if that is known; it names the inventory.

    `places`: where that content may still be. `status`: the size, time and inode by which it is
    recognized there; None if only its SHA-256 tells.
    """

    key: str
    places: tuple[bytes, ...]
    status: tuple[int, int, int] | None


class InventoryOrder(Struct, frozen=True, kw_only=True):
    """Keep the inventories of these files in `folder`. The others: as for `rules/changes`.

    `answer`: the name under which to save the `SceneChanges` from `old` to `new` there.
    """

    folder: bytes
    old: dict[str, BlendVersion]
    new: dict[str, BlendVersion] = {}
    frames: str = ""
    scene: str = ""
    overrides: dict[str, Any] = {}
    addons: tuple[str, ...] = ()
    answer: str = ""


class SceneChanges(Struct, frozen=True, kw_only=True):
    """`Changes` in words. `hears`: sound may reach the pictures."""

    frames: str = ""
    named: tuple[str, ...] = ()
    besides: tuple[str, ...] = ()
    obstacle: str = ""
    hears: bool = False

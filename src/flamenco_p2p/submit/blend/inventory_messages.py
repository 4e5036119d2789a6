"""What the child process for inventories is asked, and what it answers."""

from typing import Any

from msgspec import Struct


class BlendVersion(Struct, frozen=True):
    """Identifies one saved state of a .blend.

    `key` names its inventory, and is the SHA-256 of the content if that is known. `places` are the
    paths that may still have this content. `status` has the size, time and inode that identify the
    file there; it is None if only the SHA-256 can tell.
    """

    key: str
    places: tuple[bytes, ...]
    status: tuple[int, int, int] | None


class InventoryOrder(Struct, frozen=True, kw_only=True):
    """Tells the child process to save the inventories of `old` and `new` in `folder`.

    If `answer` is set, the child also compares them, and saves the `SceneChanges` under that name.
    The remaining fields are the arguments of `rules.changes.comparison.compare`.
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
    """The result of a comparison, as `rules.changes.comparison.Changes` put into words.

    `hears` is true if the pictures may depend on sound files.
    """

    frames: str = ""
    named: tuple[str, ...] = ()
    besides: tuple[str, ...] = ()
    obstacle: str = ""
    hears: bool = False

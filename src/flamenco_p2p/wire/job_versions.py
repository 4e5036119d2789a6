"""A job as one version of its shot: what changed in it, and going back to it."""

from msgspec import Struct


class JobVersion(Struct, frozen=True, kw_only=True):
    """A job among the versions of its shot, as far as the caller's machine knows.

    `changes`: one line on how it differs from the version before it; "" if that is unknown.
    `is_replaced`: its folder has the results of another version, or this is an earlier one that
    lacks results there. `is_reverted_to`: somebody has gone back to it, and it is still there.
    `can_revert`: it is replaced, and the farm can bring it back now. `obstacle`: why the caller
    cannot go back to it. `has_scene`: the farm can save a copy of its .blend.
    """

    changes: str = ""
    is_replaced: bool = False
    is_reverted_to: bool = False
    can_revert: bool = False
    obstacle: str = ""
    has_scene: bool = False


class Reverted(Struct, frozen=True, kw_only=True):
    """What going back to a version has done. Paths are below `folder`.

    `returned`: how many files have come back. `moved_aside`: the new names of the artist's files
    that were in their places. `left`: files that only later versions have; they stay.
    """

    folder: str
    returned: int
    moved_aside: tuple[str, ...] = ()
    left: tuple[str, ...] = ()
    sentence: str = ""


class SceneCopy(Struct, frozen=True, kw_only=True):
    """A copy of the .blend that a job was submitted with."""

    path: str
    sentence: str

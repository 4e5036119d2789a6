"""The inventory of a .blend: the digests and F-curves that are kept to compare later versions."""

import re
import struct
from typing import Final

from msgspec import Struct

from flamenco_p2p.common.notices import Notice

FORMAT: Final = 6  # Raise this number whenever a change gives the same .blend another inventory.
# The comparison of .blend files has been checked against the data fields of this range of Blender
# versions (503 is 5.3).
FIRST_BLENDER, LAST_BLENDER = 500, 503
KEY: Final = struct.Struct("<6f2B3f")
"""A packed keyframe: time and value of its left handle, point and right handle, followed by its
interpolation and the settings of that interpolation."""

RELIED_ON: Final = re.compile(
    r"\b(animation_data|actions|texts|particles?|rigidbody_world|ik_solver|chain_count|parent|mode|"
    r"active_\w+|show_only_shape_key|rotation_mode|frame_(map_\w+|subframe)|use_stamp\w*|\w*target|"
    r"use_freestyle|denoiser|attribute_(name|type)|timeline_markers|\w*texspace\w*|dimensions|"
    r"matrix_\w+|use_pixel_jitter)\b"
)
"""Matches properties that the comparison of two .blend files assumes to keep their stored values.

If a keyframe or an override sets such a property, frames cannot be proved to be unchanged.
"""
REACHING: Final = re.compile(r"motion_blur|use_pass_vector|denoising_store_")
_QUOTED: Final = re.compile(r"""(["'])(?:\\.|(?!\1).)*\1""")


def without_names(path: str) -> str:
    """Return the path of a property without its quoted names, such as those of bones or nodes."""
    return _QUOTED.sub("", path)


class Curve(Struct, frozen=True, array_like=True):
    """An F-curve, in a form that can be compared without evaluating it.

    `keys` holds the packed keyframes. `rest` is a digest of everything else that affects the
    curve's values, such as modifiers; it is empty for a curve of plain keyframes. `is_local` is
    true if the value at any time depends only on the two keyframes around that time.
    """

    keys: bytes
    extrapolates: bool = False
    rest: bytes = b""
    is_local: bool = True


class Block(Struct, frozen=True, array_like=True):
    """The summary of one data-block in an inventory.

    `digest` covers everything that may affect a picture, except `values` and `actions`. `uses` has
    the keys of the data-blocks that this block points to. `values` maps the paths of some
    properties, such as the location, to their stored values. `actions` has the indexes, in
    `Inventory.actions`, of the actions that the block plays unmodified. `limits` lists the features
    of the block that keep frames from being proved unchanged.
    """

    name: str  # The name begins with two letters for the type, as in OBCube.
    digest: bytes = b""
    uses: tuple[str, ...] = ()
    values: dict[str, float] = {}
    actions: tuple[int, ...] = ()
    limits: tuple[Notice, ...] = ()
    overwritten: bytes = b""  # These are the stored values that the block's animation replaces.
    active_textures: tuple[int, ...] = ()  # Workbench shows the texture nodes with these ids.
    is_override: bool = False
    is_linked: bool = False  # A linked block is only a placeholder for a block in a library.


class Scene(Struct, frozen=True):
    """The settings of a scene that are compared one by one, and not by its data-block's digest.

    `reach` says how many frames before and after its own time a picture depends on, for example
    through motion blur.
    """

    frames: tuple[int, int, int]
    current_frame: int
    shutter: float
    reach: float
    output: bytes
    sound: Block
    may_be_workbench: bool = False


class Inventory(Struct, frozen=True):
    """Everything that is kept of one .blend to compare it with another version.

    `content` is a digest of the whole file. `limit` names a feature of the whole file that keeps
    frames from being proved unchanged, such as a registered script.
    """

    format: int
    content: bytes
    blender: int = 0
    colours: bytes = b""
    open_scene: str = ""
    blocks: dict[str, Block] = {}
    scenes: dict[str, Scene] = {}
    actions: list[dict[str, Curve]] = []
    limit: Notice | None = None
    # This is the key of the text block in which the add-on stores variants, which are named sets of
    # overrides.
    variants: str = ""

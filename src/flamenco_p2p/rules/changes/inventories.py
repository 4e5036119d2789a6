"""What is kept of a .blend to compare it with a later version."""

from __future__ import annotations

import re
import struct
from typing import Final

from msgspec import Struct

from flamenco_p2p.farm.notices import Notice

FORMAT: Final = 6  # raise it whenever the same file gets another inventory
FIRST_BLENDER, LAST_BLENDER = 500, 503  # whose fields have been judged
KEY: Final = struct.Struct("<6f2B3f")
"""Time and value of the left handle, key and right handle; the interpolation and its settings."""

RELIED_ON: Final = re.compile(
    r"\b(animation_data|actions|texts|particles?|rigidbody_world|ik_solver|chain_count|parent|mode|"
    r"active_\w+|show_only_shape_key|rotation_mode|frame_(map_\w+|subframe)|use_stamp\w*|\w*target|"
    r"use_freestyle|denoiser|attribute_(name|type)|timeline_markers|\w*texspace\w*|dimensions|"
    r"matrix_\w+|use_pixel_jitter)\b"
)
"""Properties from which the proof concludes something, so keys and overrides must not set them."""
REACHING: Final = re.compile(r"motion_blur|use_pass_vector|denoising_store_")
_QUOTED: Final = re.compile(r"""(["'])(?:\\.|(?!\1).)*\1""")


def without_names(path: str) -> str:
    """Return the path of a property without the texts that people have chosen."""
    return _QUOTED.sub("", path)


class Curve(Struct, frozen=True, array_like=True):
    """An F-curve. `rest`: a digest of all else that it evaluates; empty if it has only keys.

    `is_local`: its value at a time depends on no keys but those before and after that time.
    """

    keys: bytes
    extrapolates: bool = False
    rest: bytes = b""
    is_local: bool = True


class Block(Struct, frozen=True, array_like=True):
    """A data-block. `digest`: of all that may matter, apart from `values` and `actions`.

    `uses`: the keys of other blocks. `values`: stored ones, by their properties' paths.
    `actions`: the indexes of those that it plays as they are. `limits`: what restricts the proof.
    """

    name: str  # with the two letters of its type, such as OBCube
    digest: bytes = b""
    uses: tuple[str, ...] = ()
    values: dict[str, float] = {}
    actions: tuple[int, ...] = ()
    limits: tuple[Notice, ...] = ()
    overwritten: bytes = b""  # the stored values that its animation replaces
    active_textures: tuple[int, ...] = ()  # the nodes that Workbench shows
    is_override: bool = False
    is_linked: bool = False  # it only stands for a block of a library


class Scene(Struct, frozen=True):
    """What a scene has besides its block. `reach`: how many frames a picture looks around."""

    frames: tuple[int, int, int]
    current_frame: int
    shutter: float
    reach: float
    output: bytes
    sound: Block
    may_be_workbench: bool = False


class Inventory(Struct, frozen=True):
    """`content`: a digest of the whole file. `limit`: what restricts the proof for all of it."""

    format: int
    content: bytes
    blender: int = 0
    colours: bytes = b""
    open_scene: str = ""
    blocks: dict[str, Block] = {}
    scenes: dict[str, Scene] = {}
    actions: list[dict[str, Curve]] = []
    limit: Notice | None = None
    variants: str = ""  # the key of the text that has them

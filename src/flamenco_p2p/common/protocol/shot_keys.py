"""A submission's request for the keys of a shot, to a Blender of its own. Both are JSON files."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TypedDict

from .frame_inputs import InputLine
from .keys import KeySet

LONGEST_WAIT_S = 60.0  # for the request, by a Blender that was started ahead of it


class MiniatureRequest(TypedDict):
    """Asks for miniatures instead of keys. `is_raw`: see `check/miniatures`.

    A later version has saved its own in `of_later`. `sources` pairs each of its frames with the
    frame of this version that it would reuse, and is empty if nothing is to be compared.
    """

    folder: str
    is_raw: bool
    of_later: str
    sources: Sequence[tuple[int, int]]


class KeyRequest(TypedDict):
    """The frames, and the settings with which a job renders the file."""

    opening: Sequence[str]  # the arguments that open the file, unless it is open already
    frames: Sequence[int]
    limit_s: float  # later frames get no key
    is_earlier: bool  # than the version that is being submitted
    with_inputs: bool  # dump what goes into the key; there is only one frame then
    scene: str
    scene_library: str
    overrides: str  # their script
    format: str
    addons: dict[str, str]  # the titles of those that machines must have themselves, by module
    answer_path: str
    miniatures: MiniatureRequest | None


class PixelFormat(TypedDict):
    """How a scene's frames store their pixels."""

    mode: str  # BW, RGB or RGBA
    depth: int


class KeyAnswer(TypedDict):
    """The keys of some frames, or what prevents them."""

    maker: str
    keys: dict[int, KeySet]
    pixels: PixelFormat | None
    can_finish_again: bool  # from raw passes
    stamps: dict[int, dict[str, str]]  # the metadata that depends on the frame, if it is known
    obstacle: str
    needs_earlier_frames: bool  # the obstacle is a `NeedsEarlierFrames`
    miniatures: list[int]  # the frames that have got one
    confirmed: list[int]  # the frames of the later version whose miniatures are the same
    differing: int | None
    waiting_s: float  # for the request
    working_s: float  # on the frames, without the time for opening the file
    inputs: list[InputLine]  # if the request has asked for them

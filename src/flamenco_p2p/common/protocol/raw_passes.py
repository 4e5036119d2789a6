"""Raw passes: the lossless result of an engine for one frame, before it is finished.

Each is an OpenEXR file in the node's folder for them, and is named after the digest of its content.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TypedDict

SUFFIX = ".exr"
INCOMING_FOLDER = "incoming"  # in it, each frame that is being rendered has a folder


class PassRequest(TypedDict):
    """The permission to save and use raw passes, which the worker passes on from a `PassOrder`."""

    folder: str
    room_bytes: int  # for new ones
    names: Sequence[tuple[int, str]]  # frames, each with the passes to finish it from
    checked: Sequence[int]  # these frames are rendered all the same, and compared with their passes
    submitted: Sequence[tuple[str, int, int]]  # the shared files, as `shared_files.FileVersion`


class PassFacts(TypedDict):
    """A saved frame has raw passes. `is_finished_again`: it was made from them, not rendered."""

    frame: int
    name: str
    is_finished_again: bool

"""What a task is, and the form in which decisions carry tasks."""

from enum import StrEnum
from typing import Final

from msgspec import Struct, msgpack


class TaskRole(StrEnum):
    """What a task does in its job. Its `frames` say for which frames, as text such as "1-3,7"."""

    FRAME = "frame"  # renders frames of the film; also test frames in full size
    IMAGE = "image"  # renders one still image, or finishes it from its slices
    ITEM = "item"  # runs a script for an item, or for a frame
    TEST = "test"  # renders a small test frame, which is no frame of the film
    PROBE = "probe"  # renders a test frame with fewer samples, for a deadline
    SLICE = "slice"  # renders a slice or the sketch of an image, which stay inside the farm
    TILE = "tile"  # renders a tile of an image into the output folder
    MERGE = "merge"  # joins the tiles
    BAKE = "bake"
    VIDEO = "video"
    PREVIEW = "preview"  # makes a video that nobody requested
    APPROVAL = "approval"  # the pause after the test frames
    OTHER = "other"

    @property
    def is_picture(self) -> bool:
        """Whether the task renders finished frames or images."""
        return self in (TaskRole.FRAME, TaskRole.IMAGE)

    @property
    def shows_frames(self) -> bool:
        """Whether people see the task's pictures in the place of its frames."""
        return self.is_picture or self in (TaskRole.TEST, TaskRole.TILE)


class PackedTask(Struct, frozen=True, array_like=True, gc=False):
    """A task in a page of `AddTasks` or `ExtendJob`. `role`: None if its job type declares none."""

    no: int
    name: str
    type: str
    priority: int
    steps: int
    commands: bytes
    role: TaskRole | None = None
    frames: str = ""


unpack_tasks: Final = msgpack.Decoder(
    tuple[list[PackedTask], list[tuple[int, list[tuple[int, int]]]]]
).decode
"""Decodes a page of tasks into the tasks, and the ranges of task numbers on which each depends."""

"""The list of thumbnails, small pictures of single frames. `fetchStill` returns the pictures."""

from __future__ import annotations

from msgspec import Struct


class Still(Struct, frozen=True, array_like=True):
    """A thumbnail, as a list: the frame, the number of the task that rendered it, and when it was
    made.

    The time is in milliseconds since 1970: a frame that is rendered again gets a new thumbnail.
    """

    frame: int
    task: int
    at: int


class JobStills(Struct, frozen=True, kw_only=True):
    """The thumbnails of a job, sorted by frame."""

    stills: list[Still]


class DoubtfulFrame(Struct, frozen=True, kw_only=True):
    """A frame that looks wrong. `fault`: such as "black" or "unlike its neighbours"."""

    frame: int
    fault: str


class DoubtfulFrames(Struct, frozen=True, kw_only=True):
    """The doubtful frames of a job, sorted by frame."""

    frames: list[DoubtfulFrame]


class NewestStill(Struct, frozen=True, kw_only=True):
    """The newest thumbnail of a job."""

    job_id: str
    frame: int
    task: int
    at: int


class NewestStills(Struct, frozen=True, kw_only=True):
    """The newest thumbnail of each job that has any, newest first."""

    stills: list[NewestStill]


class NewThumbnail(Struct, frozen=True, kw_only=True):
    """A thumbnail from a worker. `task`: its id. `digits`: those at the end of the frame's name."""

    task: str
    digits: str
    picture: bytes


class NewThumbnails(Struct, frozen=True, kw_only=True):
    """Thumbnails that a worker uploads together."""

    thumbnails: list[NewThumbnail]


class Picture(Struct, frozen=True, kw_only=True):
    """An image in full size, or a video. `version` changes with its content.

    `converted`: `url` has a PNG that Blender makes of it. `changed`: it lies in a shared folder,
    and was written after its task.
    """

    name: str
    url: str
    version: str
    converted: bool
    changed: bool


class Pictures(Struct, frozen=True, kw_only=True):
    """The images of one frame, the main one first; or the videos of a task."""

    pictures: list[Picture]

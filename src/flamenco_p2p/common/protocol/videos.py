"""The requests for a video, which Blender reads from a JSON file, and for a segment of one."""

from __future__ import annotations

from dataclasses import dataclass

SCENE_SETTINGS = "scene"
"""With this `VideoRequest.video`, Blender uses the scene's settings and its own file name."""

FINAL_STEM = "video"
"""Blender names a final video so, with its view and its container's extension."""

READY = "Ready for segments."
ENCODED = "The segment is encoded."


@dataclass(frozen=True)
class SegmentRequest:
    """A line of JSON on Blender's stdin. Blender prints `READY` first, and `ENCODED` for each."""

    frames: list[str]
    per_second: float
    video: str


@dataclass(frozen=True, kw_only=True)
class VideoRequest:
    """The files that Blender should make. Paths are absolute; an empty one: no such file."""

    scene: str
    frames: list[str]
    runs: list[tuple[int, int]]  # each a first frame and a number of frames
    named_for: tuple[int, int]  # the frame numbers that the video's name may contain
    per_second: float
    pictures: str = ""  # the folder for pictures made of `frames`: 00000001.png and so on
    sound: str = ""  # the file for the sound of `runs`
    video: str = ""  # its file, or `SCENE_SETTINGS` for one in `folder`
    folder: str = ""
    is_final: bool = False  # the scene saves pictures, and `video` is `SCENE_SETTINGS`
    overrides: str = ""  # the job's, as a script

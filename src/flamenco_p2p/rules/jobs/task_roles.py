"""Derive the role and the frames of a task whose job type has not declared them.

That concerns the job types of Flamenco and of studios. Nothing else parses a task's name.
The result is stored, so a change reaches existing tasks only through a migration.
"""

import re
from functools import lru_cache
from typing import Final

from flamenco_p2p.farm.tasks import TaskRole
from flamenco_p2p.rules.frames.blender_arguments import frames_of_task
from flamenco_p2p.rules.frames.frame_ranges import InvalidFrames, format_frames, parse_frames
from flamenco_p2p.rules.jobs.worker_commands import makes_video

_FRAMES: Final = r"([0-9]+(?:[-,][0-9]+)*)"
_MAX_DIGITS: Final = 10  # A frame number with fewer digits than this is always valid.
_CHUNK: Final = re.compile(f"render-{_FRAMES}")
_ENDING: Final = re.compile(f"[-_ ]{_FRAMES}$")
# Studios' job types that build on the shipped ones use these task names, too.
_SHIPPED_NAMES: Final = {
    re.compile("test-([0-9]+)"): TaskRole.TEST,
    re.compile("test-[0-9]+-samples-([0-9]+)"): TaskRole.PROBE,
    re.compile("frame-([0-9]+)(?:-camera-[0-9]+)?-(?:sketch|slice-[0-9]+)"): TaskRole.SLICE,
    re.compile("render-([0-9]+)-camera-[0-9]+"): TaskRole.IMAGE,
    re.compile("look-at-test-frames()"): TaskRole.APPROVAL,
    re.compile("preview-video()"): TaskRole.PREVIEW,
    re.compile("video()"): TaskRole.VIDEO,
    re.compile("bake()"): TaskRole.BAKE,
}
# For these job types, a task's name is enough, and its commands are not parsed.
_ROLES_OF_CHUNKS: Final = {
    "simple-blender-render": TaskRole.FRAME,
    "bake-then-render": TaskRole.FRAME,
    "render-image": TaskRole.IMAGE,
}


@lru_cache(2)  # One SQL statement calls this twice for a task: for its role and for its frames.
def derive_role(job_type: str, name: str, commands: bytes = b"[]") -> tuple[TaskRole, str]:
    """Return a task's role and frames. Without its commands, only its name tells them."""
    chunk = _CHUNK.fullmatch(name)
    if chunk and job_type in _ROLES_OF_CHUNKS:
        return _ROLES_OF_CHUNKS[job_type], _normalized(chunk[1])
    # An item of a script may have any name, so only its command tells whether it is a frame.
    if job_type == "run-script":
        is_frame = b"&frame=true&" in commands
        return TaskRole.ITEM, _normalized(name.removeprefix("frame-")) if is_frame else ""
    rendered = frames_of_task(commands)
    # The names of this job type's tiles look like ranges of frames, but are none.
    if job_type == "single-image-render":
        return {"merge": TaskRole.MERGE, "render": TaskRole.IMAGE}.get(
            name, TaskRole.TILE
        ), rendered
    for pattern, role in _SHIPPED_NAMES.items():
        if found := pattern.fullmatch(name):
            return role, rendered or _normalized(found[1])
    ending = _ENDING.search(name)
    frames = rendered or _normalized(ending[1] if ending else "")
    if frames and (rendered or chunk):
        return TaskRole.FRAME, frames
    if makes_video(commands):
        return TaskRole.PREVIEW if "preview" in name.lower() else TaskRole.VIDEO, frames
    return TaskRole.OTHER, frames


def _normalized(frames: str) -> str:
    if len(frames) < _MAX_DIGITS and frames.isdecimal():
        return str(int(frames))
    try:
        return frames and format_frames(parse_frames(frames))
    except InvalidFrames:
        return ""

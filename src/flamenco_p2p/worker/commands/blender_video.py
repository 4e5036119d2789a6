"""Help from Blender for a video: convert pictures for FFmpeg, render sound, or make all of it."""

from __future__ import annotations

import asyncio
import shutil
from collections.abc import Sequence
from functools import partial
from itertools import groupby
from pathlib import Path
from typing import Final, NamedTuple

import msgspec
from msgspec import Struct

from flamenco_p2p.farm.blender_features import VIDEOS
from flamenco_p2p.farm.devices import DeviceNeed
from flamenco_p2p.farm.patterns import lazy_pattern
from flamenco_p2p.rules import shell_words
from flamenco_p2p.worker.blender.output_parser import BlenderOutput
from flamenco_p2p.worker.blender.script_calls import script_call_arguments
from flamenco_p2p.worker.commands.blender_choice import run_best_blender
from flamenco_p2p.worker.commands.context import CommandContext, CommandFailed
from flamenco_p2p.worker.commands.program_runner import exit_status_text, run_logged

SCENE_SETTINGS: Final = "scene"
"""Value for `VideoRequest.video`: use the scene's settings and Blender's own file name."""

_SCRIPT: Final = Path(__file__).parents[1] / "blender" / "scripts" / "video_rendering.py"
_VIDEO_PREFIX: Final = "Video: "  # the script prints this before the path
_REMARK_PREFIX: Final = "Remark: "
_COLOURS: Final = lazy_pattern(r"bt709|bt470|bt2020|smpte")
_BLENDER_COLOUR_TAGS: Final = (
    "h264_metadata=video_full_range_flag=0:colour_primaries=1:transfer_characteristics=1"
    ":matrix_coefficients=6"
)
_MIN_RUN_S: Final = 0.5


class RenderSource(NamedTuple):
    """How the frames were rendered: Blender, its own arguments, the file and the scene."""

    program: str = "blender"
    program_args: str = "-b"
    blendfile: str = ""
    scene: str = ""


class VideoRequest(Struct, frozen=True, kw_only=True):
    """The files that Blender should make. Paths are absolute; an empty one: no such file.

    `pictures`: the folder for pictures made of `frames`, named 00000001.png and so on. `sound`: the
    file for the sound of `runs`, each with a first frame and a number of frames. `video`: the file
    for the whole video, or `SCENE_SETTINGS` for a file in `folder`, whose name may contain the
    numbers in `named_for`. `overrides`: the job's, as a script.
    """

    scene: str
    frames: list[str]
    runs: list[tuple[int, int]]
    named_for: tuple[int, int]
    per_second: float
    pictures: str = ""
    sound: str = ""
    video: str = ""
    folder: str = ""
    overrides: str = ""


def sound_runs(frames: Sequence[int], per_second: float) -> list[tuple[int, int]]:
    """Return the runs of frames whose sound the video gets, as pairs of first frame and length.

    If only every third frame was rendered, for example, the sound would be only clicks. Then it
    continues from the first frame, as in Blender's own videos.
    """
    runs = []
    for _, some in groupby(enumerate(frames), lambda pair: pair[1] - pair[0]):
        run = [number for _, number in some]
        runs.append((run[0], len(run)))
    if len(runs) > 1 and len(frames) / len(runs) < _MIN_RUN_S * per_second:
        return [(frames[0], len(frames))]
    return runs


async def run_in_blender(
    request: VideoRequest, source: RenderSource, temp: Path, context: CommandContext
) -> list[str]:
    """Make the requested files in Blender; return the paths of the videos, one for each view.

    `temp`: a folder for this call only. Raises `CommandFailed`.
    """
    request_file = temp / "request.json"
    await asyncio.to_thread(request_file.write_bytes, msgspec.json.encode(request))
    need = DeviceNeed(features=(VIDEOS,) if request.video else ())
    run = partial(_run_request, source, request_file, context)
    return await run_best_blender(
        source.program, source.blendfile, need, context, run, renders=False
    )


async def _run_request(
    source: RenderSource, request_file: Path, context: CommandContext, program: Sequence[str]
) -> list[str]:
    """Let a Blender make the requested files; return the paths of the videos."""
    argv = [
        *program, *shell_words.split(source.program_args), "--python-exit-code", "1",
        *([source.blendfile] if source.blendfile else []),
        *script_call_arguments(_SCRIPT, "run_video_request", str(request_file)),
    ]  # fmt: skip
    output = BlenderOutput()
    made: list[str] = []

    async def parse_output(line: str) -> None:
        output.parse_line(line)
        if line.startswith(_VIDEO_PREFIX):
            made.append(line.removeprefix(_VIDEO_PREFIX))
        elif line.startswith(_REMARK_PREFIX):
            await context.remark(line.removeprefix(_REMARK_PREFIX))

    status = await run_logged(argv, context, on_output=parse_output)
    if status != 0:
        why = output.explanation()
        raise CommandFailed(f"Blender ended with an error. {why} ({exit_status_text(status)})")
    return made


async def tag_colours(video: str, ffmpeg: str, temp: Path, context: CommandContext) -> None:
    """Write the meaning of its colours into a video, if Blender did not.

    Older Blenders convert colours as for old television sets; in HD videos, players expect others.
    """
    told = True

    async def parse_output(line: str) -> None:
        nonlocal told
        if "Video: h264" in line:
            told = _COLOURS.search(line) is not None

    await run_logged([ffmpeg, "-hide_banner", "-i", video], context, on_output=parse_output)
    if told:
        return
    tagged = temp / f"video{Path(video).suffix}"
    argv = [
        ffmpeg, "-y", "-v", "error", "-i", video, "-map", "0", "-c", "copy", "-bsf:v",
        _BLENDER_COLOUR_TAGS,
        str(tagged),
    ]  # fmt: skip
    if await run_logged(argv, context) == 0:
        await asyncio.to_thread(shutil.copyfile, tagged, video)

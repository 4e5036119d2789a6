"""The command `frames-to-video`: make a video of a job's frames."""

import asyncio
import fnmatch
import math
import re
import shutil
from collections import Counter
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import replace
from functools import partial
from itertools import groupby, pairwise
from pathlib import Path
from typing import Any, Final, NamedTuple

import msgspec
from PIL import Image

from flamenco_p2p.common.machine.blender_variables import environment_with
from flamenco_p2p.common.notices import Notice, remarks, said
from flamenco_p2p.common.protocol.lines import REMARK, VIDEO
from flamenco_p2p.common.protocol.videos import SCENE_SETTINGS, VideoRequest
from flamenco_p2p.common.results.staging import unstaged
from flamenco_p2p.farm.devices import VIDEOS, DeviceNeed
from flamenco_p2p.files.folders import temporary_folder
from flamenco_p2p.in_blender import calls
from flamenco_p2p.in_blender.loader import call_arguments
from flamenco_p2p.rules import shell_words
from flamenco_p2p.rules.frames.frame_ranges import format_frames
from flamenco_p2p.rules.jobs import worker_commands
from flamenco_p2p.system import disk, drives
from flamenco_p2p.worker import ffmpeg_arguments
from flamenco_p2p.worker.blender.frame_files import file_identity
from flamenco_p2p.worker.blender.output_parser import BlenderOutput
from flamenco_p2p.worker.commands.blender import artist_profile
from flamenco_p2p.worker.commands.context import (
    CommandContext,
    CommandFailed,
    Parameters,
    exit_code,
    run_best_blender,
    run_logged,
)
from flamenco_p2p.worker.commands.video_files import cannot_write, copy_final_video, saving_video
from flamenco_p2p.worker.commands.video_segments import join_segments
from flamenco_p2p.worker.programs import NO_FFMPEG
from flamenco_p2p.worker.video.encoders import Encoder, encoder_for
from flamenco_p2p.worker.video.frames import (
    Frame,
    VideoFrames,
    ffmpeg_input,
    find_frames,
    needs_blender,
    select_rendered,
    start_of,
    with_renamed_frames,
    with_skipped_frames,
)

_AAC: Final = ("-c:a", "aac", "-b:a", "192k")
_WITH_SOUND: Final = ("-map", "0:v:0", "-map", "1:a:0", *_AAC)
_MAX_OUTPUT_CHARACTERS: Final = 200  # An error quotes this much of FFmpeg's last line.
_UNFINISHED: Final = ("Error writing trailer", "Error closing file")
"""After these messages, as on a full disk, FFmpeg 5 still ends as if it had succeeded."""

_COLOURS: Final = re.compile(r"bt709|bt470|bt2020|smpte")
_BLENDER_COLOUR_TAGS: Final = (
    "h264_metadata=video_full_range_flag=0:colour_primaries=1:transfer_characteristics=1"
    ":matrix_coefficients=6"
)


class RenderSource(NamedTuple):
    """How the frames were rendered: Blender, its own arguments, the file and the scene."""

    program: str = "blender"
    program_args: str = "-b"
    blendfile: str = ""
    scene: str = ""


async def frames_to_video(values: Mapping[str, Any], context: CommandContext) -> None:
    """Make a video of a job's frames.

    If a preview video fails, or a final video that was requested afterwards, the task only gets a
    remark. The job has its frames, so it should not fail.
    """
    video = _Video(Parameters("frames-to-video", values), context)
    is_final = values.get(worker_commands.IS_FINAL_PARAMETER) is True
    encoder = encoder_for(values, context.programs)
    try:
        await (video.make_final() if is_final else video.make(encoder))
    except CommandFailed as error:
        if not is_final and values.get(worker_commands.IS_PREVIEW_PARAMETER) is not True:
            raise
        code = remarks.NO_FINAL_VIDEO if is_final else remarks.NO_PREVIEW
        await context.remark(Notice(code, {"why": str(error)}))


class _Video:
    def __init__(self, parameters: Parameters, context: CommandContext) -> None:
        self._parameters, self._context = parameters, context
        self._exe = parameters.text("exe")
        if not (fps := parameters.number_or_zero("fps")):
            raise parameters.missing("fps")
        self._rate = ffmpeg_arguments.exact_frame_rate(fps)
        self._pattern = parameters.text("inputGlob")
        self._output = parameters.text("outputFile")
        self._before, self._args = parameters.text_list("argsBefore"), parameters.text_list("args")
        self._own_args = parameters.arguments("exeArgs")
        paths = parameters.text_list(worker_commands.PATHS_PARAMETER)
        frames = parameters.text_list(worker_commands.FRAMES_PARAMETER)
        self._rendered = list(zip(paths, frames, strict=False))
        path, skipped = map(parameters.optional_text, ("skippedPath", "skippedFrames"))
        self._skipped = path, skipped
        rendered_by = parameters.text_list(worker_commands.RENDERED_BY_PARAMETER)
        self._source = RenderSource(*rendered_by[:4])
        self._overrides = parameters.optional_text(worker_commands.SCRIPT_PARAMETER)
        self._wants_sound = parameters.flag("sound")
        self._uses_scene_settings = parameters.flag("asTheScene")

    async def _run_in_blender(self, request: VideoRequest, temp: Path) -> list[str]:
        # Only frames that Blender converts need the artist's colour configuration. Other frames
        # have their colours already, and Blender's own configuration leaves them unchanged.
        _, colours = await artist_profile(self._parameters, self._context.folders)
        variables = colours if request.pictures else {}
        return await run_in_blender(request, self._source, temp, variables, self._context)

    async def make(self, encoder: Encoder | None) -> None:
        """Make the video. With an `encoder`, join it from segments if its frames allow that."""
        exe, args = self._program()
        frames = await self._frames()
        async with _temporary_folder(self._context) as folder:
            sound_track = partial(self._make_sound_track, exe, frames, folder)
            if encoder and await join_segments(
                frames, encoder, sound_track, Path(self._output), self._context
            ):
                return
            if exe is None or self._uses_scene_settings:
                await self._make_with_blender(frames, folder)
                return
            paths = [one.path for one in frames]
            frames, sound = await self._prepare_inputs(frames, folder)
            files = [one.path for one in frames]
            source = await drives.wait(self._pattern, ffmpeg_input, files, self._rate, folder)
            header = await drives.wait(self._pattern, start_of, files[0])
            args = ffmpeg_arguments.add_colour_conversion(args, header)
            argv = [
                exe, *self._own_args, *self._before, *source, *(["-i", sound] if sound else []),
                *args, *(_WITH_SOUND if sound else []),
                "-r", str(self._rate),
            ]  # fmt: skip
            async with saving_video(self._output, paths, self._context) as output:
                await self._run(argv, output)

    async def make_final(self) -> None:
        """Make the final video of all frames in Blender, which knows the scene's settings."""
        folders = self._context.folders
        frames = await self._all_frames(folders.lost if folders else ())
        async with (
            _temporary_folder(self._context) as folder,
            saving_video(self._output, [one.path for one in frames], self._context) as output,
        ):
            request = self._video_request(
                frames, folder, SCENE_SETTINGS, pictures=needs_blender(frames)
            )
            request = replace(request, is_final=True, folder=str(folder))
            for made in await self._encode_in_blender(request, folder):
                try:
                    await drives.wait(output, copy_final_video, made, output)
                except OSError as error:
                    raise cannot_write(self._output, error) from error
        if folders and folders.may_lack_retouches:
            await self._context.remark(Notice(remarks.RETOUCHES_UNKNOWN))

    async def _all_frames(self, lost: Sequence[str]) -> list[Frame]:
        """Return all frames of the video. Raises `CommandFailed` if a frame is missing.

        `lost` are the paths of the results that no connected machine has.
        """
        name = Path(self._pattern).name
        lost_files = (Path(one) for one in lost if fnmatch.fnmatch(Path(one).name, name))
        if lost_frames := select_rendered(lost_files, self._rendered).found:
            numbers = format_frames(frame.number or 0 for frame in lost_frames)
            raise CommandFailed(
                f"Neither the output folder nor a connected machine has {_named(numbers)} any "
                "more. Connect the machines that are off, or re-render what is missing."
            )
        frames = await self._find_frames()
        if frames.missing:
            raise CommandFailed(
                f"The output folder lacks {_named(frames.missing)}. Put back or re-render what is "
                "missing."
            )
        return frames.found

    def _video_request(
        self, frames: Sequence[Frame], folder: Path, video: str = "", *, pictures: bool
    ) -> VideoRequest:
        numbers = [frame.number for frame in frames if frame.number is not None]
        known = len(numbers) == len(frames)
        return VideoRequest(
            scene=self._source.scene,
            overrides=self._overrides,
            frames=[str(Path(frame.path).absolute()) for frame in frames],
            runs=sound_runs(numbers) if known else [(1, len(frames))],
            named_for=(min(numbers), max(numbers)) if known else (1, len(frames)),
            per_second=float(self._rate),
            sound=str(folder / "sound.wav") if known and self._wants_sound else "",
            pictures=str(folder) if pictures else "",
            video=video,
            folder=str(Path(self._output).parent),
        )

    async def _make_with_blender(self, frames: Sequence[Frame], folder: Path) -> None:
        async with saving_video(
            self._output, [one.path for one in frames], self._context
        ) as output:
            video = SCENE_SETTINGS if self._uses_scene_settings else output
            request = self._video_request(frames, folder, video, pictures=needs_blender(frames))
            await self._encode_in_blender(replace(request, folder=str(Path(output).parent)), folder)

    async def _encode_in_blender(self, request: VideoRequest, folder: Path) -> list[str]:
        videos = await self._run_in_blender(request, folder)
        if (ffmpeg := self._context.programs.ffmpeg) is not None:
            for path in videos:
                await tag_colours(path, ffmpeg.path, folder, self._context)
        return videos

    async def _prepare_inputs(self, frames: list[Frame], folder: Path) -> tuple[list[Frame], str]:
        """Return frames that FFmpeg can read, and the sound file; "" if there is no sound.

        Raises `CommandFailed`, but not for the sound: a silent video is better than none.
        """
        pictures = needs_blender(frames) and self._source.blendfile != ""
        if not pictures and not self._wants_sound:
            return frames, ""
        request = self._video_request(frames, folder, pictures=pictures)
        try:
            await self._run_in_blender(request, folder)
        except CommandFailed as error:
            if pictures:
                raise
            await self._context.remark(Notice(remarks.NO_SOUND, {"why": str(error)}))
            return frames, ""
        if pictures:
            frames = [
                Frame(str(folder / f"{place:08}.png"), frame.number)
                for place, frame in enumerate(frames, start=1)
            ]
        has_sound = await asyncio.to_thread((folder / "sound.wav").is_file)
        return frames, request.sound if has_sound else ""

    async def _make_sound_track(
        self, ffmpeg: str | None, frames: list[Frame], folder: Path
    ) -> Path | None:
        """Return an MP4 file with the video's sound; None if there is no sound."""
        if not self._wants_sound:
            return None
        track = folder / "sound.mp4"
        request = self._video_request(frames, folder, pictures=False)
        if ffmpeg is None:  # Blender writes an MP4 file only with pictures; one a second will do.
            await asyncio.to_thread(Image.new("RGB", (16, 16)).save, blank := folder / "blank.png")
            seconds = len(frames) / self._rate
            blanks = [str(blank)] * math.ceil(seconds)
            request = replace(
                request, frames=blanks, per_second=float(len(blanks) / seconds), video=str(track)
            )
        try:
            await self._run_in_blender(request, folder)
            if not await asyncio.to_thread(Path(request.sound).is_file):
                return None
            if ffmpeg is not None:
                await self._run([ffmpeg, "-i", request.sound, *_AAC], str(track))
        except CommandFailed as error:
            await self._context.remark(Notice(remarks.NO_SOUND, {"why": str(error)}))
            return None
        return track

    def _program(self) -> tuple[str | None, list[str]]:
        """Return the FFmpeg to use, and arguments that it supports.

        If there is no FFmpeg, the program is None, and Blender must encode the video.
        """
        if self._exe not in ffmpeg_arguments.DEFAULT_NAMES:
            return self._exe, self._args
        programs = self._context.programs
        ffmpeg = programs.ffmpeg_for_encoder(ffmpeg_arguments.requested_encoder(self._args))
        if ffmpeg is not None:
            args = ffmpeg_arguments.replace_missing_encoder(self._args, ffmpeg.encoders)
            return ffmpeg.path, args
        if not programs.blenders:
            raise CommandFailed(NO_FFMPEG)
        return None, []

    async def _frames(self) -> list[Frame]:
        frames = await self._find_frames()
        if frames.missing:
            await self._context.remark(
                Notice(remarks.VIDEO_GAPS, {"frames": _named(frames.missing)})
            )
        return frames.found

    async def _find_frames(self) -> VideoFrames:
        try:
            frames = await drives.wait(self._pattern, find_frames, self._pattern, self._rendered)
            if (folders := self._context.folders) is not None:
                frames = await asyncio.to_thread(self._with_renamed, frames, folders.outputs)
            if all(self._skipped):
                frames = await drives.wait(
                    self._pattern, with_skipped_frames, frames, *self._skipped
                )
        except OSError as error:
            raise CommandFailed(f"The frames cannot be listed: {error}") from error
        if not frames.found:
            raise CommandFailed(f"There are no frames at {self._pattern}.")
        return frames

    def _with_renamed(self, frames: VideoFrames, outputs: str) -> VideoFrames:
        frames = with_renamed_frames(frames, self._pattern, self._rendered, outputs)
        if frames.found and Path(self._output).is_relative_to(outputs):
            Path(self._output).parent.mkdir(parents=True, exist_ok=True)
        return frames

    async def _run(self, argv: Sequence[str], output: str) -> None:
        before = await drives.wait(output, file_identity, output)
        last_line = unfinished = ""

        async def parse_output(line: str) -> None:
            nonlocal last_line, unfinished
            if line.startswith(_UNFINISHED):
                unfinished = line.strip()
            last_line = line.strip() or last_line

        status = await run_logged([*argv, output], self._context, on_output=parse_output)
        if status != 0 or unfinished:
            await drives.wait(output, _delete_partial_video, output, before)
            why = f"Its last words: {unstaged(unfinished or last_line)[-_MAX_OUTPUT_CHARACTERS:]}"
            raise CommandFailed(f"FFmpeg made no video. {why}", exit_code=exit_code(status))


@asynccontextmanager
async def _temporary_folder(context: CommandContext) -> AsyncIterator[Path]:
    """Yield a temporary folder, if possible on the disk of the frames, which has room for pictures.

    Raises `CommandFailed`.
    """
    place = None if context.folders is None else Path(context.folders.outputs).parent
    if place is not None and "%" in str(place):
        place = None  # FFmpeg would read "%" as a number pattern, and not find the files.
    try:
        async with temporary_folder(place) as folder:
            yield folder
    except OSError as error:
        raise CommandFailed(
            f"This machine cannot write temporary files for the video: {error}. Make room there."
        ) from error


def _named(frames: str) -> str:
    return f"{'frame' if frames.isdigit() else 'the frames'} {frames}"


def _delete_partial_video(path: str, before: tuple[int, ...]) -> None:
    if file_identity(path) != before and Path(path).is_file():
        with suppress(OSError):  # People need FFmpeg's error, not a failure to delete.
            disk.delete_file(path)


def sound_runs(frames: Sequence[int]) -> list[tuple[int, int]]:
    """Return the runs of frames whose sound the video gets, as pairs of first frame and length.

    If only every third frame was rendered, for example, the sound would be only clicks. It then
    plays without cuts from the first frame on, as in Blender's own videos.
    """
    runs = []
    for _, some in groupby(enumerate(frames), lambda pair: pair[1] - pair[0]):
        run = [number for _, number in some]
        runs.append((run[0], len(run)))
    steps = Counter(after - one for one, after in pairwise(frames) if after > one + 1)
    has_step = 2 * max(steps.values(), default=0) > len(frames)
    return [(frames[0], len(frames))] if has_step else runs


async def run_in_blender(
    request: VideoRequest,
    source: RenderSource,
    temp: Path,
    variables: Mapping[str, str],
    context: CommandContext,
) -> list[str]:
    """Make the requested files in Blender; return the paths of the videos, one for each view.

    `temp` is a folder for this call only. Raises `CommandFailed`.
    """
    request_file = temp / "request.json"
    await asyncio.to_thread(request_file.write_bytes, msgspec.json.encode(request))
    need = DeviceNeed(features=(VIDEOS,) if request.video else ())

    async def run(program: Sequence[str]) -> list[str]:
        argv = [
            *program, *shell_words.split(source.program_args), "--python-exit-code", "1",
            *([source.blendfile] if source.blendfile else []),
            *call_arguments(calls.run_video_request, str(request_file)),
        ]  # fmt: skip
        output = BlenderOutput()
        made: list[str] = []

        async def parse_output(line: str) -> None:
            output.parse_line(line)
            if line.startswith(VIDEO):
                made.append(line.removeprefix(VIDEO))
            elif line.startswith(REMARK):
                await context.remark(said(line.removeprefix(REMARK)))

        status = await run_logged(
            argv, context, on_output=parse_output, env=environment_with(variables)
        )
        if status != 0:
            why = output.explanation()
            raise CommandFailed("Blender ended with an error.", *why, exit_code=exit_code(status))
        return made

    return await run_best_blender(
        source.program, source.blendfile, need, context, run, renders=False
    )


async def tag_colours(video: str, ffmpeg: str, temp: Path, context: CommandContext) -> None:
    """Tag a video with its colour space, if Blender did not.

    Older Blenders convert colours as for old television sets; in HD videos, players expect others.
    """
    is_tagged = True

    async def parse_output(line: str) -> None:
        nonlocal is_tagged
        if "Video: h264" in line:
            is_tagged = _COLOURS.search(line) is not None

    await run_logged([ffmpeg, "-hide_banner", "-i", video], context, on_output=parse_output)
    if is_tagged:
        return
    tagged = temp / f"tagged{Path(video).suffix}"
    argv = [
        ffmpeg, "-y", "-v", "error", "-i", video, "-map", "0", "-c", "copy", "-bsf:v",
        _BLENDER_COLOUR_TAGS, str(tagged),
    ]  # fmt: skip
    if await run_logged(argv, context) == 0:
        await drives.wait(video, shutil.copyfile, tagged, video)

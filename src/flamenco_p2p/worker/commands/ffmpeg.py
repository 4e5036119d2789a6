"""The command `frames-to-video`: make a video of a job's frames."""

from __future__ import annotations

import asyncio
import shutil
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import Any, Final

import msgspec

from flamenco_p2p import disk
from flamenco_p2p.files.temporary_folder import temporary_folder
from flamenco_p2p.rules.frames.overrides import SCRIPT_PARAMETER
from flamenco_p2p.rules.frames.video_inputs import (
    FRAMES_PARAMETER,
    IS_PREVIEW_PARAMETER,
    PATHS_PARAMETER,
    RENDERED_BY_PARAMETER,
)
from flamenco_p2p.worker.blender.frame_files import file_identity, mark_as_farms
from flamenco_p2p.worker.commands.blender_video import (
    SCENE_SETTINGS,
    RenderSource,
    VideoRequest,
    run_in_blender,
    sound_runs,
    tag_colours,
)
from flamenco_p2p.worker.commands.context import CommandContext, CommandFailed
from flamenco_p2p.worker.commands.parameters import Parameters
from flamenco_p2p.worker.commands.program_runner import exit_status_text, run_logged
from flamenco_p2p.worker.commands.video_frames import (
    Frame,
    VideoFrames,
    find_frames,
    with_renamed_frames,
    with_skipped_frames,
)
from flamenco_p2p.worker.ffmpeg_arguments import (
    add_colour_conversion,
    exact_frame_rate,
    replace_missing_encoder,
    requested_encoder,
)
from flamenco_p2p.worker.programs import NO_FFMPEG

_DEFAULT_NAMES: Final = ("ffmpeg", "ffmpeg.exe")
_NEEDS_BLENDER: Final = frozenset((".exr", ".hdr", ".dpx", ".cin"))
_WITH_SOUND: Final = ("-map", "0:v:0", "-map", "1:a:0", "-c:a", "aac", "-b:a", "192k")
_MAX_OUTPUT_CHARACTERS: Final = 200  # characters of FFmpeg's last line
_HEADER_BYTES: Final = 1 << 16
_UNFINISHED: Final = ("Error writing trailer", "Error closing file")
"""After these, as on a full disk, FFmpeg 5 ends as if it had succeeded."""


async def frames_to_video(values: Mapping[str, Any], context: CommandContext) -> None:
    """Make a video of a job's frames. If it is only a preview, the task succeeds without it."""
    video = _Video(Parameters("frames-to-video", values), context)
    try:
        await video.make()
    except CommandFailed as error:
        if values.get(IS_PREVIEW_PARAMETER) is not True:
            raise
        await context.remark(f"There is no preview video. {error}")


class _Video:
    """The video that a command should make."""

    def __init__(self, parameters: Parameters, context: CommandContext) -> None:
        self._context = context
        self._exe = parameters.text("exe")
        if not (fps := parameters.number_or_zero("fps")):
            raise parameters.missing("fps")
        self._rate = exact_frame_rate(fps)
        self._pattern = parameters.text("inputGlob")
        self._output = parameters.text("outputFile")
        self._before, self._args = parameters.text_list("argsBefore"), parameters.text_list("args")
        self._own_args = parameters.arguments("exeArgs")
        paths, frames = map(parameters.text_list, (PATHS_PARAMETER, FRAMES_PARAMETER))
        self._rendered = list(zip(paths, frames, strict=False))
        self._skipped = (
            parameters.optional_text("skippedPath"),
            parameters.optional_text("skippedFrames"),
        )
        self._source = RenderSource(*parameters.text_list(RENDERED_BY_PARAMETER)[:4])
        self._overrides = parameters.optional_text(SCRIPT_PARAMETER)
        self._wants_sound = parameters.flag("sound")
        self._uses_scene_settings = parameters.flag("asTheScene")

    async def make(self) -> None:
        """Make the video. Raises `CommandFailed`."""
        exe, args = self._program()
        frames = await self._frames()
        async with _temporary_folder(self._context) as folder:
            if exe is None or self._uses_scene_settings:
                video = SCENE_SETTINGS if self._uses_scene_settings else self._output
                await self._make_with_blender(frames, video, folder)
                return
            frames, sound = await self._prepare_inputs(frames, folder)
            names = folder / "frames.txt"
            await asyncio.to_thread(_write_list, names, frames, folder)
            args = add_colour_conversion(args, await asyncio.to_thread(_start_of, frames[0]))
            # Without a rate before the input, FFmpeg would drop or repeat frames.
            argv = [
                exe, *self._own_args, *self._before, "-r", str(self._rate),
                "-f", "concat", "-safe", "0", "-i", str(names), *(["-i", sound] if sound else []),
                *args, *(_WITH_SOUND if sound else []),
                "-r", str(self._rate), self._output,
            ]  # fmt: skip
            await self._run(argv)

    def _video_request(self, frames: Sequence[Frame], folder: Path) -> VideoRequest:
        numbers = [frame.number for frame in frames if frame.number is not None]
        known = len(numbers) == len(frames)
        return VideoRequest(
            scene=self._source.scene,
            overrides=self._overrides,
            frames=[str(Path(frame.path).absolute()) for frame in frames],
            runs=sound_runs(numbers, float(self._rate)) if known else [(1, len(frames))],
            named_for=(min(numbers), max(numbers)) if known else (1, len(frames)),
            per_second=float(self._rate),
            sound=str(folder / "sound.wav") if known and self._wants_sound else "",
        )

    async def _make_with_blender(self, frames: Sequence[Frame], video: str, folder: Path) -> None:
        """Make the whole video in Blender."""
        request = msgspec.structs.replace(
            self._video_request(frames, folder),
            pictures=str(folder) if _needs_blender(frames) else "",
            video=video,
            folder=str(Path(self._output).parent),
        )
        for path in await run_in_blender(request, self._source, folder, self._context):
            if (ffmpeg := self._context.programs.ffmpeg) is not None:
                await tag_colours(path, ffmpeg.path, folder, self._context)
            if self._context.folders is None:
                await asyncio.to_thread(mark_as_farms, path)

    async def _prepare_inputs(self, frames: list[Frame], folder: Path) -> tuple[list[Frame], str]:
        """Return frames that FFmpeg can read, and the sound file; "" if there is no sound.

        Raises `CommandFailed`, but not for the sound: a silent video is better than none.
        """
        pictures = _needs_blender(frames) and self._source.blendfile != ""
        if not pictures and not self._wants_sound:
            return frames, ""
        request = self._video_request(frames, folder)
        if pictures:
            request = msgspec.structs.replace(request, pictures=str(folder))
        try:
            await run_in_blender(request, self._source, folder, self._context)
        except CommandFailed as error:
            if pictures:
                raise
            await self._context.remark(f"The video has no sound. {error}")
            return frames, ""
        if pictures:
            frames = [
                Frame(str(folder / f"{place:08}.png"), frame.number)
                for place, frame in enumerate(frames, start=1)
            ]
        has_sound = await asyncio.to_thread((folder / "sound.wav").is_file)
        return frames, request.sound if has_sound else ""

    def _program(self) -> tuple[str | None, list[str]]:
        """Return the FFmpeg to use, and arguments that it supports.

        None: there is no FFmpeg, so use Blender, which contains one.
        """
        if self._exe not in _DEFAULT_NAMES:
            return self._exe, self._args
        programs = self._context.programs
        if (ffmpeg := programs.ffmpeg_for_encoder(requested_encoder(self._args))) is not None:
            return ffmpeg.path, replace_missing_encoder(self._args, ffmpeg.encoders)
        if not programs.blenders:
            raise CommandFailed(NO_FFMPEG)
        return None, []

    async def _frames(self) -> list[Frame]:
        try:
            frames = await asyncio.to_thread(find_frames, self._pattern, self._rendered)
            if (folders := self._context.folders) is not None:
                frames = await asyncio.to_thread(self._with_renamed, frames, folders.outputs)
            if all(self._skipped):
                frames = await asyncio.to_thread(with_skipped_frames, frames, *self._skipped)
        except OSError as error:
            raise CommandFailed(f"The frames cannot be listed: {error}") from error
        if not frames.found:
            raise CommandFailed(f"There are no frames at {self._pattern}.")
        if frames.missing:
            await self._context.remark(f"The video lacks the frames {frames.missing}.")
        return frames.found

    def _with_renamed(self, frames: VideoFrames, outputs: str) -> VideoFrames:
        frames = with_renamed_frames(frames, self._pattern, self._rendered, outputs)
        if frames.found and Path(self._output).is_relative_to(outputs):
            Path(self._output).parent.mkdir(parents=True, exist_ok=True)
        return frames

    async def _run(self, argv: Sequence[str]) -> None:
        before = await asyncio.to_thread(file_identity, self._output)
        last_words = unfinished = ""

        async def parse_output(line: str) -> None:
            nonlocal last_words, unfinished
            if line.startswith(_UNFINISHED):
                unfinished = line.strip()
            last_words = line.strip() or last_words

        status = await run_logged(argv, self._context, on_output=parse_output)
        if status != 0 or unfinished:
            await asyncio.to_thread(_delete_partial_video, self._output, before)
            why = f"Its last words: {(unfinished or last_words)[-_MAX_OUTPUT_CHARACTERS:]}"
            raise CommandFailed(f"FFmpeg made no video. {why} ({exit_status_text(status)})")


@asynccontextmanager
async def _temporary_folder(context: CommandContext) -> AsyncIterator[Path]:
    """Provide a folder with space for pictures, if possible on the disk with the frames.

    Raises `CommandFailed` if this is not possible.
    """
    place = None if context.folders is None else Path(context.folders.outputs).parent
    if place is not None and "%" in str(place):
        place = None  # FFmpeg would not find the files
    try:
        async with temporary_folder(place) as folder:
            yield folder
    except OSError as error:
        raise CommandFailed(
            f"This machine cannot write temporary files for the video: {error}. Make room there."
        ) from error


def _needs_blender(frames: Sequence[Frame]) -> bool:
    """Return whether FFmpeg would show these frames differently from Blender."""
    return any(Path(frame.path).suffix.lower() in _NEEDS_BLENDER for frame in frames)


def _start_of(frame: Frame) -> bytes:
    with suppress(OSError), Path(frame.path).open("rb") as file:  # FFmpeg reports it
        return file.read(_HEADER_BYTES)
    return b""


def _delete_partial_video(path: str, before: tuple[int, ...]) -> None:
    """Delete the unfinished video of a failed FFmpeg, which nobody can play."""
    if file_identity(path) != before and Path(path).is_file():
        with suppress(OSError):  # people need FFmpeg's error, not this one
            disk.delete_file(path)


def _write_list(path: Path, frames: Sequence[Frame], folder: Path) -> None:
    """Write a list for FFmpeg's concat format. Inside quotes, only the quote is special."""
    lines = ["ffconcat version 1.0\n"]
    for place, frame in enumerate(frames, start=1):
        file = Path(frame.path).absolute()
        if "%" in str(file):  # `%03d` in a name would stand for numbers
            original, file = file, folder / f"{place:08}{file.suffix}"
            if not disk.link(original, file):
                shutil.copyfile(original, file)
        quoted = file.as_posix().replace("'", r"'\''")
        lines.append(f"file '{quoted}'\n")
    path.write_text("".join(lines), encoding="utf-8", errors="surrogateescape")

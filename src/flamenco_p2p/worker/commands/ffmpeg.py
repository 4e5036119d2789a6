"""The command `frames-to-video`: make a video of a job's frames."""

from __future__ import annotations

import asyncio
import fnmatch
import os
import re
import shutil
from collections import Counter
from collections.abc import AsyncIterator, Iterable, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import replace
from glob import glob
from itertools import groupby, pairwise
from pathlib import Path
from typing import Any, Final, NamedTuple

import msgspec

from flamenco_p2p.farm.devices import VIDEOS, DeviceNeed
from flamenco_p2p.farm.notices import Notice, remarks, said
from flamenco_p2p.files import partial_files
from flamenco_p2p.files.folders import temporary_folder
from flamenco_p2p.in_blender import calls
from flamenco_p2p.in_blender.loader import call_arguments
from flamenco_p2p.in_blender.protocol.lines import REMARK, VIDEO
from flamenco_p2p.in_blender.protocol.videos import SCENE_SETTINGS, VideoRequest
from flamenco_p2p.in_blender.results.staging import unstaged
from flamenco_p2p.rules import shell_words
from flamenco_p2p.rules.files.file_names import split_number
from flamenco_p2p.rules.frames.blender_arguments import FrameNames, expected_image_paths
from flamenco_p2p.rules.frames.frame_ranges import format_frames, parse_frames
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
from flamenco_p2p.worker.programs import NO_FFMPEG

_DEFAULT_NAMES: Final = ("ffmpeg", "ffmpeg.exe")
_NEEDS_BLENDER: Final = frozenset((".exr", ".hdr", ".dpx", ".cin"))
_WITH_SOUND: Final = ("-map", "0:v:0", "-map", "1:a:0", "-c:a", "aac", "-b:a", "192k")
_MAX_OUTPUT_CHARACTERS: Final = 200  # An error quotes this much of FFmpeg's last line.
_HEADER_BYTES: Final = 1 << 16
_UNFINISHED: Final = ("Error writing trailer", "Error closing file")
"""After these messages, as on a full disk, FFmpeg 5 still ends as if it had succeeded."""

_PICTURES: Final = (
    *(".png", ".jpg", ".jpeg", ".tif", ".tiff", ".webp", ".bmp", ".tga", ".jp2", ".j2c"),
    *(".exr", ".hdr", ".dpx", ".cin", ".rgb"),
)
_BRACES: Final = re.compile(r"\{([^{}]*,[^{}]*)\}")

_COLOURS: Final = re.compile(r"bt709|bt470|bt2020|smpte")
_BLENDER_COLOUR_TAGS: Final = (
    "h264_metadata=video_full_range_flag=0:colour_primaries=1:transfer_characteristics=1"
    ":matrix_coefficients=6"
)


class Frame(NamedTuple):
    path: str
    number: int | None


class VideoFrames(NamedTuple):
    found: list[Frame]
    missing: str = ""  # These are the missing frames, written like "3,7-9".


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
    try:
        await (video.make_final() if is_final else video.make())
    except CommandFailed as error:
        if not is_final and values.get(worker_commands.IS_PREVIEW_PARAMETER) is not True:
            raise
        code = remarks.NO_FINAL_VIDEO if is_final else remarks.NO_PREVIEW
        await context.remark(Notice(code, {"why": str(error)}))


class _Video:
    def __init__(self, parameters: Parameters, context: CommandContext) -> None:
        self._context = context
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

    async def make(self) -> None:
        exe, args = self._program()
        frames = await self._frames()
        async with _temporary_folder(self._context) as folder:
            if exe is None or self._uses_scene_settings:
                await self._make_with_blender(frames, folder)
                return
            paths = [one.path for one in frames]
            frames, sound = await self._prepare_inputs(frames, folder)
            names = folder / "frames.txt"
            await drives.wait(self._pattern, _write_list, names, frames, folder)
            header = await drives.wait(self._pattern, _start_of, frames[0])
            args = ffmpeg_arguments.add_colour_conversion(args, header)
            # Without a frame rate (`-r`) before the input, FFmpeg would drop or repeat frames.
            argv = [
                exe, *self._own_args, *self._before, "-r", str(self._rate),
                "-f", "concat", "-safe", "0", "-i", str(names), *(["-i", sound] if sound else []),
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
                frames, folder, SCENE_SETTINGS, pictures=_needs_blender(frames)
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
        if lost_frames := _select_rendered(lost_files, self._rendered).found:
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
            request = self._video_request(frames, folder, video, pictures=_needs_blender(frames))
            await self._encode_in_blender(replace(request, folder=str(Path(output).parent)), folder)

    async def _encode_in_blender(self, request: VideoRequest, folder: Path) -> list[str]:
        videos = await run_in_blender(request, self._source, folder, self._context)
        if (ffmpeg := self._context.programs.ffmpeg) is not None:
            for path in videos:
                await tag_colours(path, ffmpeg.path, folder, self._context)
        return videos

    async def _prepare_inputs(self, frames: list[Frame], folder: Path) -> tuple[list[Frame], str]:
        """Return frames that FFmpeg can read, and the sound file; "" if there is no sound.

        Raises `CommandFailed`, but not for the sound: a silent video is better than none.
        """
        pictures = _needs_blender(frames) and self._source.blendfile != ""
        if not pictures and not self._wants_sound:
            return frames, ""
        request = self._video_request(frames, folder, pictures=pictures)
        try:
            await run_in_blender(request, self._source, folder, self._context)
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

    def _program(self) -> tuple[str | None, list[str]]:
        """Return the FFmpeg to use, and arguments that it supports.

        If there is no FFmpeg, the program is None, and Blender must encode the video.
        """
        if self._exe not in _DEFAULT_NAMES:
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


def _needs_blender(frames: Sequence[Frame]) -> bool:
    """Return whether FFmpeg would show these frames differently from Blender."""
    return any(Path(frame.path).suffix.lower() in _NEEDS_BLENDER for frame in frames)


def _start_of(frame: Frame) -> bytes:
    with suppress(OSError), Path(frame.path).open("rb") as file:  # FFmpeg will report a read error.
        return file.read(_HEADER_BYTES)
    return b""


def _delete_partial_video(path: str, before: tuple[int, ...]) -> None:
    if file_identity(path) != before and Path(path).is_file():
        with suppress(OSError):  # People need FFmpeg's error, not a failure to delete.
            disk.delete_file(path)


def _write_list(path: Path, frames: Sequence[Frame], folder: Path) -> None:
    """Write the list of the frames' files in FFmpeg's concat format."""
    lines = ["ffconcat version 1.0\n"]
    for place, frame in enumerate(frames, start=1):
        file = Path(frame.path).absolute()
        if "%" in str(file):  # FFmpeg would read `%03d` in a name as a number pattern.
            original, file = file, folder / f"{place:08}{file.suffix}"
            if not disk.link(original, file):
                shutil.copyfile(original, file)
        quoted = file.as_posix().replace("'", r"'\''")
        lines.append(f"file '{quoted}'\n")
    path.write_text("".join(lines), encoding="utf-8", errors="surrogateescape")


def find_frames(pattern: str, rendered: Sequence[tuple[str, str]] = ()) -> VideoFrames:
    """Return the frames for a pattern such as `/shot/*.png`, in order. Blocks. Raises `OSError`.

    `rendered` has Blender's output paths, each with the frames that were rendered to it. If it is
    given, other files are ignored. Brackets in folders are literal. The first view represents a
    stereo frame.
    """
    matching = _matching(pattern)
    folder = _normalized_folder(pattern)
    in_folder = [one for one in rendered if _normalized_folder(one[0]) == folder]
    frames = _select_rendered(matching, in_folder or rendered)
    # The frames may have another format than the job type expects.
    if not frames.found and in_folder:
        files = _matching(str(Path(pattern).with_name("*")))
        images = [path for path in files if path.suffix.lower() in _PICTURES]
        frames = _select_rendered(images, in_folder)
    if frames.found:
        return frames
    matching.sort(key=_natural_order)
    return VideoFrames([Frame(str(path), _number(path.name)) for path in matching])


def with_renamed_frames(
    frames: VideoFrames, pattern: str, rendered: Sequence[tuple[str, str]], outputs: str
) -> VideoFrames:
    """Add missing frames that scripts or templates have saved under other names. Blocks.

    A frame is only added if exactly one file has its number. `outputs` must be a folder with
    nothing but the job's results.
    """
    wanted = {number for _, numbers in rendered for number in parse_frames(numbers)}
    found = {frame.number or 0: frame for frame in frames.found}
    if frames.found and not frames.missing:
        return frames
    candidates: dict[int | None, list[Path]] = {}
    names = FrameNames(format_frames(wanted))
    for path in Path(outputs).rglob(f"*{Path(pattern).suffix}"):
        if path.suffix.lower() in _PICTURES:
            candidates.setdefault(names.frame_of(path.name), []).append(path)
    for number in wanted - found.keys():
        if len(paths := candidates.get(number, [])) == 1:
            found[number] = Frame(str(paths[0]), number)
    missing = format_frames(wanted - found.keys())
    return VideoFrames([found[number] for number in sorted(found)], missing)


def with_skipped_frames(frames: VideoFrames, output: str, numbers: str) -> VideoFrames:
    """Add the frames that the job has skipped because they existed. Blocks. Raises `OSError`.

    `output` is their path with `#` for the number. Empty files are placeholders, and are ignored.
    """
    if not frames.found:
        return frames
    kind, folder = Path(frames.found[0].path).suffix, Path(output).parent
    files = [one for one in folder.glob(f"*{kind}") if one.stat().st_size]
    skipped = _select_rendered(files, [(output, numbers)])
    by_number = {frame.number or 0: frame for frame in (*skipped.found, *frames.found)}
    lists = filter(None, (frames.missing, skipped.missing))
    missing = {number for text in lists for number in parse_frames(text)} - by_number.keys()
    return VideoFrames([by_number[number] for number in sorted(by_number)], format_frames(missing))


def _normalized_folder(path: str) -> str:
    return os.path.normcase(os.path.normpath(Path(path).parent))


def _matching(pattern: str) -> list[Path]:
    """Return the files that match a pattern: first taken literally, then as FFmpeg reads it."""
    folder, name = Path(pattern).parent, Path(pattern).name
    if not folder.is_dir():
        return [Path(path) for each in _expand_braces(pattern) for path in glob(each)]  # noqa: PTH207 - the pattern may be absolute
    whole = (one for one in folder.iterdir() if one.suffix != partial_files.SUFFIX)
    names = [one.name for one in whole if not one.name.startswith(".")]
    matching = fnmatch.filter(names, name.replace("[", "[[]"))
    if not matching:
        matching = [one for each in _expand_braces(name) for one in fnmatch.filter(names, each)]
    return [folder / one for one in dict.fromkeys(matching) if (folder / one).is_file()]


def _expand_braces(pattern: str) -> list[str]:
    """Return all patterns for one with braces: `*.{png,jpg}` means `*.png` and `*.jpg`."""
    if (braces := _BRACES.search(pattern)) is None:
        return [pattern]
    start, end = pattern[: braces.start()], pattern[braces.end() :]
    return [one for part in braces[1].split(",") for one in _expand_braces(start + part + end)]


def _select_rendered(found: Iterable[Path], rendered: Sequence[tuple[str, str]]) -> VideoFrames:
    """Pick the file for each rendered frame from the `found` files, and list the missing frames."""
    by_stem: dict[str, str] = {}
    for path in sorted(found, key=_preference):
        by_stem.setdefault(path.stem, str(path))
        # With Blender's option File Extensions off, text after a dot is part of the frame's name.
        if path.suffix.lower() not in _PICTURES:
            by_stem.setdefault(path.name, str(path))
    frames: dict[int, str] = {}
    missing: set[int] = set()
    for output, numbers in rendered:
        stems = {
            number: re.split(r"[/\\]", stem)[-1]
            for number, stem in expected_image_paths(output, parse_frames(numbers)).items()
        }
        is_mono = any(stem in by_stem for stem in stems.values())
        view = "" if is_mono else _first_view_suffix(by_stem, stems)
        for number, stem in stems.items():
            if file := by_stem.get(stem + view):
                frames.setdefault(number, file)
            else:
                missing.add(number)
    existing = [Frame(frames[number], number) for number in sorted(frames)]
    return VideoFrames(existing, format_frames(missing - frames.keys()))


def _preference(path: Path) -> tuple[int, str]:
    kind = path.suffix.lower()
    return _PICTURES.index(kind) if kind in _PICTURES else len(_PICTURES), path.name


def _first_view_suffix(by_stem: Iterable[str], stems: dict[int, str]) -> str:
    """Return what follows the frame number in the names of the first view, such as `_L`."""
    frame_stems = set(stems.values())
    counts: Counter[str] = Counter()
    for stem in by_stem:
        cuts = (cut for cut in range(1, len(stem)) if not stem[cut].isdigit())
        counts.update(stem[cut:] for cut in cuts if stem[:cut] in frame_stems)
    return min(counts, key=lambda tail: (-counts[tail], tail.count("_"), tail), default="")


def _natural_order(path: Path) -> tuple[str, int, str]:
    """Return a sort key by number, so that 1000000 comes after 999999."""
    head, number, tail = split_number(path.name)
    return head, int(number) if number.isdecimal() else -1, tail


def _number(name: str) -> int | None:
    number = split_number(name).number
    return int(number) if number.isdecimal() else None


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
    request: VideoRequest, source: RenderSource, temp: Path, context: CommandContext
) -> list[str]:
    """Make the requested files in Blender; return the paths of the videos, one for each view.

    `temp` is a folder for this call only. Raises `CommandFailed`.
    """
    request_file = temp / "request.json"
    await asyncio.to_thread(request_file.write_bytes, msgspec.json.encode(request))
    need = DeviceNeed(features=(VIDEOS,) if request.video else ())
    # Only frames that Blender converts need the artist's colour configuration. Other frames have
    # their colours already, and Blender's own configuration leaves them unchanged.
    _, colours = await asyncio.to_thread(
        artist_profile, context.folders if request.pictures else None
    )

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

        status = await run_logged(argv, context, on_output=parse_output, variables=colours)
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

"""The two programs that can encode the segments of a preview: FFmpeg, and else Blender."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from contextlib import asynccontextmanager
from fractions import Fraction
from pathlib import Path
from typing import Any, Final, NamedTuple

import msgspec

from flamenco_p2p.common.protocol.videos import ENCODED, READY, SegmentRequest
from flamenco_p2p.farm.devices import VIDEOS, DeviceNeed
from flamenco_p2p.in_blender import calls
from flamenco_p2p.in_blender.loader import call_arguments
from flamenco_p2p.rules.jobs.worker_commands import IS_FINAL_PARAMETER, IS_PREVIEW_PARAMETER
from flamenco_p2p.system.background import background
from flamenco_p2p.worker import ffmpeg_arguments, process
from flamenco_p2p.worker.programs import NoBlender, Programs, Version
from flamenco_p2p.worker.video.frames import ffmpeg_input, start_of

_OTHER_VIDEOS: Final = (IS_FINAL_PARAMETER, "asTheScene", "exeArgs", "argsBefore")
_FIRST_WITH_DENSITY: Final = (4, 5)  # Since then, a PNG tells the shape of its pixels.

Encode = Callable[[Sequence[str], Path], Awaitable[None]]
"""Encodes pictures into a file, whose folder may get further files."""

OnProcess = Callable[[int], None]


class EncodingFailed(Exception):
    pass


class Ffmpeg(NamedTuple):
    path: str
    args: tuple[str, ...]
    rate: Fraction

    @asynccontextmanager
    async def started(self, on_start: OnProcess, on_end: OnProcess) -> AsyncIterator[Encode]:
        async def encode(pictures: Sequence[str], target: Path) -> None:
            source = await asyncio.to_thread(ffmpeg_input, pictures, self.rate, target.parent)
            header = await asyncio.to_thread(start_of, pictures[0])
            args = ffmpeg_arguments.add_colour_conversion(self.args, header)
            argv = [self.path, "-v", "error", *source, *args, "-r", str(self.rate), str(target)]
            lines: list[str] = []
            if await process.collect_output(argv, lines, on_start=on_start, on_end=on_end):
                raise EncodingFailed(*lines[-1:])

        yield encode


class Blender(NamedTuple):
    """A Blender without a file. It stays open, as it starts more slowly than it encodes."""

    argv: tuple[str, ...]
    version: Version
    rate: Fraction

    @asynccontextmanager
    async def started(self, on_start: OnProcess, on_end: OnProcess) -> AsyncIterator[Encode]:
        stdin: list[asyncio.WriteTransport] = []
        answers = asyncio.Queue[Exception | None]()

        async def run() -> None:
            last_line = ""

            async def on_line(line: str) -> None:
                nonlocal last_line
                if line in (READY, ENCODED):
                    answers.put_nowait(None)
                last_line = line.strip() or last_line

            argv = [*self.argv, "-b", "--factory-startup", *call_arguments(calls.serve_segments)]
            try:
                await process.run(
                    argv, on_line=on_line, on_start=on_start, on_end=on_end, on_stdin=stdin.append
                )
            except process.CannotStart as error:
                last_line = str(error)
            answers.put_nowait(EncodingFailed(f"Blender has ended: {last_line}"))

        async def answer() -> None:
            if error := await answers.get():
                raise error

        async def encode(pictures: Sequence[str], target: Path) -> None:
            request = SegmentRequest([*pictures], float(self.rate), str(target))
            stdin[0].write(msgspec.json.encode(request) + b"\n")
            await answer()

        async with background(run()):
            await answer()
            yield encode


Encoder = Ffmpeg | Blender


def encoder_for(values: Mapping[str, Any], programs: Programs) -> Encoder | None:
    """Return the encoder for the parameters of a video command; None if segments do not suit it."""
    if values.get(IS_PREVIEW_PARAMETER) is not True or any(map(values.get, _OTHER_VIDEOS)):
        return None
    match values:
        case {"exe": exe, "fps": int(fps) | float(fps), "args": list(words), "outputFile": str(to)}:
            args, rate = [*map(str, words)], ffmpeg_arguments.exact_frame_rate(fps)
        case _:
            return None
    is_plain = exe in ffmpeg_arguments.DEFAULT_NAMES and ffmpeg_arguments.suit_segments(args)
    if not (is_plain and rate > 0 and Path(to).suffix == ".mp4"):
        return None
    if ffmpeg := programs.ffmpeg_for_encoder(ffmpeg_arguments.H264):
        has_h264 = ffmpeg_arguments.replace_missing_encoder(args, ffmpeg.encoders) == args
        return Ffmpeg(ffmpeg.path, tuple(args), rate) if has_h264 else None
    blender = programs.choose_blender(None, DeviceNeed(features=(VIDEOS,)))
    if isinstance(blender, NoBlender) or blender.version < _FIRST_WITH_DENSITY:
        return None
    return Blender(blender.argv, blender.version, rate)

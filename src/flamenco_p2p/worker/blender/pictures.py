"""Use Blender outside of tasks: convert and compare pictures, and render a test frame."""

import asyncio
from collections.abc import Iterable
from pathlib import Path
from typing import Final, NamedTuple

from msgspec import json

from flamenco_p2p import clock
from flamenco_p2p.bundled_files import example_scene
from flamenco_p2p.common.errors import InternalError, Refused, TemporarilyUnavailable
from flamenco_p2p.common.formats.pixel_digests import pixel_digest
from flamenco_p2p.common.machine.blender_variables import environment_with
from flamenco_p2p.common.protocol.lines import SAME_PICTURES
from flamenco_p2p.common.protocol.pictures import (
    ANSWER_FILE,
    OWN_COLOURS_KEY,
    PICTURE_FILE,
    REQUEST_FILE,
    ComparisonRequest,
    ConversionRequest,
)
from flamenco_p2p.files.folders import temporary_folder
from flamenco_p2p.in_blender import calls
from flamenco_p2p.in_blender.loader import call_arguments
from flamenco_p2p.rules.errors import error_line, quote_error
from flamenco_p2p.worker import process
from flamenco_p2p.worker.programs import (
    BlenderProgram,
    NoBlender,
    Programs,
    format_version,
)
from flamenco_p2p.worker.tasks.task_files import make_thumbnail_and_preview

_CONVERSION_LIMIT_S: Final = 120.0
_LINEAR: Final = (".exr", ".hdr", ".dpx", ".cin")  # Other formats have the view transform applied.

RENDER_LIMIT_S: Final = 120.0
TEST_FRAME: Final = 5


class Conversion(NamedTuple):
    path: Path
    name: str  # The format is read from this name, as `path` may have no extension.
    render_pass: str
    exposure: float
    view: dict[str, object]  # These are the job's overrides of `view_settings`.


async def convert(blender: BlenderProgram, wanted: Conversion) -> tuple[bytes, str]:
    """Convert one pass of an image to a PNG; return the PNG and a `ConversionAnswer` as JSON.

    Raises `Refused` if the image is at fault, else `TemporarilyUnavailable`.
    """
    async with temporary_folder() as folder:
        lines: list[str] = []

        call = call_arguments(calls.convert_picture, str(folder))
        argv = (*blender.argv, "-b", "--factory-startup", *call)
        # This machine's configuration may be the job's, but only if the job has one.
        env = None if OWN_COLOURS_KEY in wanted.view else environment_with({})
        try:
            await asyncio.to_thread(_write_request, folder, wanted)
            async with asyncio.timeout(_CONVERSION_LIMIT_S):
                await process.collect_output(argv, lines, env=env, keeps_priority=True)
        except (OSError, process.CannotStart) as error:
            why = str(error) or "it takes too long"
            raise TemporarilyUnavailable(f"Blender cannot convert the image: {why}.") from None
        try:
            answer = await asyncio.to_thread((folder / ANSWER_FILE).read_text, "ascii")
        except FileNotFoundError:
            raise Refused(f"Blender cannot read “{wanted.name}”: {error_line(lines)}") from None
        return await asyncio.to_thread((folder / PICTURE_FILE).read_bytes), answer


def _write_request(folder: Path, wanted: Conversion) -> None:
    request: ConversionRequest = {
        "path": str(wanted.path),
        "render_pass": wanted.render_pass,
        "exposure": wanted.exposure,
        "view": wanted.view,
        "is_linear": wanted.name.lower().endswith(_LINEAR),
    }
    (folder / REQUEST_FILE).write_bytes(json.encode(request))


async def look_the_same(pairs: Iterable[tuple[Path, Path]], programs: Programs) -> bool:
    """Return whether the two files of each pair show the same; see `in_blender/check/comparison`.

    No Blender starts if their pixels are equal. Raises `OSError`.
    """
    if not (differing := await asyncio.to_thread(_differing, pairs)):
        return True
    request = ComparisonRequest(pairs=differing)
    if isinstance(blender := programs.choose_blender(None), NoBlender):
        raise OSError(blender.reason)
    lines: list[str] = []
    async with temporary_folder() as folder:
        await asyncio.to_thread((folder / REQUEST_FILE).write_bytes, json.encode(request))
        script = call_arguments(calls.compare_pictures, str(folder / REQUEST_FILE))
        try:
            await process.collect_output((*blender.argv, "-b", "--factory-startup", *script), lines)
        except process.CannotStart as error:
            raise OSError(str(error)) from error
    return SAME_PICTURES in lines


def _differing(pairs: Iterable[tuple[Path, Path]]) -> list[tuple[str, str]]:
    return [(str(a), str(b)) for a, b in pairs if pixel_digest(a) != pixel_digest(b)]


class TestFrame(NamedTuple):
    blender: str
    seconds: float
    picture: bytes  # This is a JPEG thumbnail of the frame.


async def render_test_frame(programs: Programs) -> TestFrame:
    """Render the shipped scene, to check this machine. Raises `InternalError`."""
    blender = programs.choose_blender(None)
    if isinstance(blender, NoBlender):
        raise InternalError(blender.reason)
    scene = example_scene()
    began_s = clock.steady_s()
    lines: list[str] = []

    async with temporary_folder() as folder:
        output = "-o", f"{folder}/####", "-F", "PNG"
        argv = *blender.argv, "-b", str(scene), *output, "-f", str(TEST_FRAME)
        try:
            async with asyncio.timeout(RENDER_LIMIT_S):
                await process.collect_output(argv, lines)
        except TimeoutError:
            raise InternalError(
                f"Blender needed more than {RENDER_LIMIT_S:.0f} s.",
                remedy="Try again: its first start is the slowest.",
            ) from None
        except process.CannotStart as error:
            raise InternalError(str(error)) from error
        frame = folder / f"{TEST_FRAME:04}.png"
        pictures = await asyncio.to_thread(make_thumbnail_and_preview, frame)
    if pictures is None:
        raise InternalError("Blender rendered no frame.", remedy=quote_error(lines))
    seconds = clock.steady_s() - began_s
    return TestFrame(format_version(blender.version), seconds, pictures.thumbnail)

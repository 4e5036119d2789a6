"""Let Blender make a PNG of an image that browsers cannot show, such as a pass of an EXR."""

from __future__ import annotations

import asyncio
import struct
import tempfile
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final, NamedTuple

from msgspec import json

from flamenco_p2p import clock
from flamenco_p2p.bundled_files import example_scene
from flamenco_p2p.farm.errors import InternalError, Refused, TemporarilyUnavailable
from flamenco_p2p.rules.errors import error_line, quote_error
from flamenco_p2p.worker import process
from flamenco_p2p.worker.programs import BlenderProgram, NoBlender, Programs, format_version
from flamenco_p2p.worker.tasks.task_files import make_thumbnail_and_preview

_SCRIPT: Final = Path(__file__).parent / "scripts" / "picture_conversion.py"
_LIMIT_S: Final = 120.0
_LINEAR: Final = (".exr", ".hdr", ".dpx", ".cin")  # other files contain the view transform
_EXR_WINDOW: Final = b"dataWindow\0box2i\0\x10\0\0\0"
_EXR_HEADER_BYTES: Final = 8 << 20  # Cryptomatte lists all objects there


class Conversion(NamedTuple):
    """What to show. `name`: has the file's extension; `view`: the job's `view_settings`."""

    path: Path
    name: str
    render_pass: str
    exposure: float
    view: dict[str, object]


async def convert(blender: BlenderProgram, wanted: Conversion) -> tuple[bytes, str]:
    """Return the PNG, and as JSON its `pass`, `view` and `note`, and the image's `passes`.

    Raises `Refused` if the image is at fault, else `TemporarilyUnavailable`.
    """
    folder = await asyncio.to_thread(TemporaryDirectory, ignore_cleanup_errors=True)
    try:
        return await _convert_in(Path(folder.name), blender, wanted)
    finally:
        await asyncio.to_thread(folder.cleanup)


async def _convert_in(
    folder: Path, blender: BlenderProgram, wanted: Conversion
) -> tuple[bytes, str]:
    lines: list[str] = []

    async def on_line(line: str) -> None:
        lines.append(line)

    argv = (*blender.argv, "-b", "--factory-startup", "-P", str(_SCRIPT), "--", str(folder))
    try:
        await asyncio.to_thread(_write_request, folder, wanted)
        async with asyncio.timeout(_LIMIT_S):
            await process.run(argv, on_line=on_line, keeps_priority=True)
    except (OSError, process.CannotStart) as error:
        why = str(error) or "it takes too long"
        raise TemporarilyUnavailable(f"Blender cannot convert the image: {why}.") from None
    try:
        answer = await asyncio.to_thread((folder / "answer.json").read_text, "ascii")
    except FileNotFoundError:
        raise Refused(f"Blender cannot read “{wanted.name}”: {error_line(lines)}") from None
    return await asyncio.to_thread((folder / "picture.png").read_bytes), answer


def _write_request(folder: Path, wanted: Conversion) -> None:
    request = {
        "path": str(wanted.path),
        "size": _exr_size(wanted.path),
        "pass": wanted.render_pass,
        "exposure": wanted.exposure,
        "view": wanted.view,
        "is_linear": wanted.name.lower().endswith(_LINEAR),
    }
    (folder / "request.json").write_bytes(json.encode(request))


def _exr_size(path: Path) -> tuple[int, int] | None:
    """Return the size of an EXR: Blender does not tell that of one with layers."""
    with path.open("rb") as file:
        window = file.read(_EXR_HEADER_BYTES).partition(_EXR_WINDOW)[2][:16]
    if len(window) < 16:
        return None
    left, top, right, bottom = struct.unpack("<4i", window)
    return right - left + 1, bottom - top + 1


# --- Render a test frame of the shipped scene, to check that this machine can render.

RENDER_LIMIT_S: Final = 120.0
FRAME: Final = 5


class TestFrame(NamedTuple):
    """The result. `picture`: a thumbnail."""

    blender: str
    seconds: float
    picture: bytes


async def render_test_frame(programs: Programs) -> TestFrame:
    """Render the test frame. Raises `InternalError` with Blender's error."""
    blender = programs.choose_blender(None)
    if isinstance(blender, NoBlender):
        raise InternalError(blender.reason)
    scene = example_scene()
    began_s = clock.steady_s()
    lines: list[str] = []

    async def on_line(line: str) -> None:
        lines.append(line)

    with await asyncio.to_thread(tempfile.TemporaryDirectory, prefix="flamenco-test-") as folder:
        argv = (
            *blender.argv, "-b", str(scene), "-o", f"{folder}/####", "-F", "PNG", "-f", str(FRAME),
        )  # fmt: skip
        try:
            async with asyncio.timeout(RENDER_LIMIT_S):
                await process.run(argv, on_line=on_line)
        except TimeoutError:
            raise InternalError(
                f"Blender needed more than {RENDER_LIMIT_S:.0f} s.",
                remedy="Try again: its first start is the slowest.",
            ) from None
        except process.CannotStart as error:
            raise InternalError(str(error)) from error
        pictures = await asyncio.to_thread(
            make_thumbnail_and_preview, Path(folder, f"{FRAME:04}.png")
        )
    if pictures is None:
        raise InternalError("Blender rendered no frame.", remedy=quote_error(lines))
    return TestFrame(
        format_version(blender.version), clock.steady_s() - began_s, pictures.thumbnail
    )

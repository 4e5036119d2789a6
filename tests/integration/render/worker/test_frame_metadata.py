"""Frames name the artist's file, not its copy on a worker."""

import asyncio
from pathlib import Path

import OpenEXR
from PIL import Image

from flamenco_p2p.files.images import name_artists_file
from flamenco_p2p.worker.commands import run_command
from flamenco_p2p.worker.programs import BlenderProgram, Programs
from tests.support.forked_blender import OPTIONS
from tests.support.projects.blenders import make
from tests.unit.worker.recording_context import RecordingContext


def read(path: Path):
    """Return a picture's file name and note, and its pixels."""
    if path.suffix == ".exr":
        with OpenEXR.File(str(path)) as file:
            texts = dict(file.parts[0].header)
            pixels = [one.pixels.tobytes() for part in file.parts for one in part.channels.values()]
    else:
        with Image.open(path) as image:
            comments = [text for kind, text in getattr(image, "applist", ()) if kind == "COM"]
            texts = image.info | dict(one.decode().split(":", 2)[1:] for one in comments)
            pixels = image.tobytes()
    return (texts["Note"], texts.get("File")), pixels


def test_frames_name_the_artists_file_and_keep_their_pixels(
    program: BlenderProgram, tmp_path: Path
) -> None:
    make(program, tmp_path, "save_stamped")
    shown = f"File {tmp_path / 'own.blend'}"

    def rename(path: Path, outputs: Path) -> None:
        opened = f"{path.parent}.blend"
        name_artists_file(
            [str(path)], outputs=str(outputs), opened=opened, shown=shown, flushes=True
        )

    for path in (*(tmp_path / "copy").iterdir(), *(tmp_path / "burnt").iterdir()):
        own, before, content = read(tmp_path / "own" / path.name), read(path), path.read_bytes()
        assert before[0] != own[0]
        rename(path, tmp_path / "elsewhere")
        assert path.read_bytes() == content
        rename(path, path.parent)
        assert read(path) == (own[0], before[1]), path
        path.write_bytes(content[:60])
        rename(path, path.parent)
        assert path.read_bytes() == content[:60]

    context = RecordingContext(programs=Programs((program,)))
    values = {
        "exe": "blender", "exeArgs": " ".join(OPTIONS), "blendfile": str(tmp_path / "copy.blend"),
        "shownFile": shown, "args": ["-o", f"{tmp_path}/#", "-f", "1", "-f", "2"],
    }  # fmt: skip

    async def render() -> None:
        await run_command("blender-render", values, context)
        await context.resident_blender.close()

    asyncio.run(render())
    (remark,) = context.remarks
    assert "another layout" in remark

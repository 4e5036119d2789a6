"""Render a case with Blender alone and through the worker, with previews, holds and raw passes."""

import asyncio
import json
import re
import shutil
import subprocess
from pathlib import Path
from typing import NamedTuple

from flamenco_p2p.farm.holds import HoldOrder
from flamenco_p2p.farm.jobs import PassOrder
from flamenco_p2p.worker.commands import run_command
from flamenco_p2p.worker.commands.context import CommandFailed
from flamenco_p2p.worker.programs import BlenderProgram, Programs
from tests.support.forked_blender import OPTIONS
from tests.support.on_disk import files_below
from tests.trials.random_scenes.rendering import TIMES
from tests.unit.worker.recording_context import RecordingContext

FRAMES = range(1, 5)
_VALUE = rb"(?:\d{4}/\d\d/\d\d \d\d:\d\d:\d\d|\d\d:\d\d\.\d\d|[\d.]+M)"
# Blender stores when and how it has rendered: in PNG, where a checksum follows, in OpenEXR and
# JPEG, and in the headers of DPX and Cineon.
_OF_THE_MOMENT = re.compile(
    rb"(?:Date|RenderTime|Memory)(?:\0%b....|\0string\0....%b|:%b)" % (_VALUE, _VALUE, _VALUE)
    + rb"|\d{4}:\d\d:\d\d[:\0]+\d\d:\d\d:\d\d",
    re.DOTALL,
)


class Outcome(NamedTuple):
    """`wrong`: what differs from Blender alone. The others count what the worker has done."""

    wrong: list[str]
    frames: int = 0  # none if Blender alone cannot render the case
    previews: int = 0
    copies: int = 0
    raw_passes: int = 0


class _PassFolder(NamedTuple):
    path: Path

    async def room_for_raw_passes(self) -> tuple[str, int]:
        return str(self.path), 1 << 30


def _run(program: BlenderProgram, *arguments: object) -> subprocess.CompletedProcess:
    argv = [*program.argv, *OPTIONS, "--python-exit-code", "3", *map(str, arguments)]
    return subprocess.run(argv, capture_output=True, timeout=300, check=False)


def _run_script(program: BlenderProgram, *arguments: object) -> None:
    done = _run(program, "--python", Path(__file__).with_name("in_blender.py"), "--", *arguments)
    assert done.returncode == 0, (done.stdout + done.stderr)[-2000:].decode(errors="replace")


def list_cases(program: BlenderProgram, folder: Path) -> list[dict]:
    _run_script(program, folder / "cases.json")
    return json.loads((folder / "cases.json").read_text())


def title(case: dict) -> str:
    setup = case["setup"]["format"] + " with its own colours" * case["setup"]["has_own_colours"]
    return f"{setup}: {case['path']}.{case['name']} = {case['value']!r}"


def _take_files(folder: Path, name: str) -> dict[str, bytes]:
    """Return the files of a render, and move them away. Some formats have their path inside."""
    (folder / "out").mkdir(exist_ok=True)
    moved = (folder / "out").rename(folder / name)
    return {
        path.relative_to(moved).as_posix(): _OF_THE_MOMENT.sub(
            b"", TIMES.sub(b"", path.read_bytes())
        )
        for path in files_below(moved)
    }


async def _render_tasks(context: RecordingContext, file: Path, output: str) -> int:
    """Return how many frames have got raw passes."""
    command, raw_passes = {"exe": "blender", "exeArgs": " ".join(OPTIONS)}, 0
    try:
        for frame in FRAMES:
            task = {"blendfile": str(file), "args": ["-o", output, "-f", str(frame)]}
            await run_command("blender-render", command | task, context)
            raw_passes += bool(context.raw_passes)
    finally:
        await context.resident_blender.close()
    return raw_passes


def try_case(program: BlenderProgram, case: dict, folder: Path) -> Outcome:
    """Compare all bytes of all files. The new `folder` stays if some differ."""
    folder.mkdir()
    file, output = folder / "shot.blend", f"{folder}/out/####"
    _run_script(program, file, json.dumps(case))
    alone = _run(program, file, "-o", output, "-a")
    expected = _take_files(folder, "alone")
    if alone.returncode or not any(name.startswith(f"{FRAMES[-1]:04}") for name in expected):
        shutil.rmtree(folder)
        return Outcome([])
    context = RecordingContext(
        Programs((program,)),
        hold_order=HoldOrder(round="", frames=((1, FRAMES[-1]),), known=0, is_checked=False),
        pass_order=PassOrder(),
        file_provider=_PassFolder(folder / "raw"),
    )
    try:
        raw_passes = asyncio.run(_render_tasks(context, file, output))
    except CommandFailed as error:
        return Outcome([str(error)])
    made = _take_files(folder, "farm")
    wrong = sorted(name for name in made | expected if made.get(name) != expected.get(name))
    wrong += [line for line in context.lines if "safe mode" in line]
    if not wrong:
        shutil.rmtree(folder)
    return Outcome(wrong, len(FRAMES), len(context.previews), context.holds.copied, raw_passes)

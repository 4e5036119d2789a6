"""Generates the shots with the `blender` in PATH, and finds how many frames fill a given time."""

import asyncio
import json
import shutil
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from tests.bench.render.timing import run
from tests.trials.random_scenes.rendering import ON_PROCESSOR

SCRIPT = Path(__file__).with_name("shot_scenes.py")
SHOTS = (
    "eevee", "workbench", "workbench-script", "workbench-particles", "cycles-flight",
    "cycles-character", "cycles-changing", "cycles-script", "cycles-persistent", "character",
    "scatter", "textures", "passes", "workbench-hd", "cycles-hd",
)  # fmt: skip
LAST_FRAME = 5000
CALIBRATION_S = 3.0
CALIBRATION_TRIES = 3  # Blender sometimes aborts when it draws in software
CALIBRATION_LIMIT_S = 300.0


async def generate(name: str, file: Path, last_frame: int = LAST_FRAME, size: float = 1) -> None:
    """Save one of `SHOTS`, with its textures beside it. Tests use a `size` such as 0.1."""
    await run(
        *("blender", "-b", "--factory-startup", "--python-exit-code", 1),
        *("--python", SCRIPT, "--", file, name, last_frame, size),
    )


def animation_command(file: Path, output: Path, frames: int) -> list[str]:
    """Return the command of Blender alone. It runs the file's scripts, as the farm does."""
    # The farm subdivides on the processor. By default, Blender does so only for its first frame,
    # and later frames get slightly other pixels.
    start = ["blender", "-b", "-y", "--python-expr", ON_PROCESSOR]
    return [*start, str(file), "-o", str(output / "####"), "-e", str(frames), "-a"]


class Calibration(NamedTuple):
    """The seconds of Blender alone until its first frame, and for each further one."""

    first_s: float
    frame_s: float

    def frames_in(self, seconds: float) -> int:
        # The calibration's first frame may have compiled shaders, which later runs find cached.
        first_s = min(self.first_s, seconds / 4)
        return min(LAST_FRAME, max(2, 1 + round((seconds - first_s) / self.frame_s)))


class ShotFiles:
    """A folder of shots and their paces. Each is made when it is first needed."""

    def __init__(self, folder: Path, size: float) -> None:
        self._folder = folder
        self._size = size

    async def copy(self, name: str, target: Path) -> Path:
        """Copy a shot's project into a new folder; return its .blend there."""
        project = self._folder / name
        if not project.exists():
            unfinished = project.with_suffix(".new")
            shutil.rmtree(unfinished, ignore_errors=True)
            await generate(name, unfinished / f"{name}.blend", size=self._size)
            unfinished.rename(project)
        shutil.copytree(project, target)
        return target / f"{name}.blend"

    async def calibration(self, name: str, prefix: Sequence[str]) -> Calibration:
        """Time a Blender, which `prefix` may pin to a core. Raises `RuntimeError`."""
        record = self._folder / f"{name}.{'one-core' if prefix else 'all-cores'}.json"
        if record.exists():
            return Calibration(**json.loads(record.read_text()))
        for _ in range(CALIBRATION_TRIES):
            with tempfile.TemporaryDirectory(prefix="flamenco-p2p-calibration-") as place:
                calibration = await _calibrate(await self.copy(name, Path(place, name)), prefix)
            if calibration is not None:
                record.write_text(json.dumps(calibration._asdict()))
                return calibration
        raise RuntimeError(f"Blender has ended early in {CALIBRATION_TRIES} calibrations.")


async def _calibrate(file: Path, prefix: Sequence[str]) -> Calibration | None:
    """Render for some seconds after the first frame; return None if Blender ends before."""
    output, began_s = file.with_name("frames"), time.time()
    blender = await asyncio.create_subprocess_exec(
        *prefix, *animation_command(file, output, LAST_FRAME),
        stdout=asyncio.subprocess.DEVNULL, stderr=asyncio.subprocess.DEVNULL,
    )  # fmt: skip
    try:
        async with asyncio.timeout(CALIBRATION_LIMIT_S):
            while blender.returncode is None:
                saved_s = sorted(path.stat().st_ctime for path in output.glob("*.png"))
                if saved_s and (taken_s := saved_s[-1] - saved_s[0]) >= CALIBRATION_S:
                    return Calibration(saved_s[0] - began_s, taken_s / (len(saved_s) - 1))
                await asyncio.sleep(0.25)
        return None
    finally:
        if blender.returncode is None:
            blender.kill()
        await blender.wait()

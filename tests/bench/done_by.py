"""Short real nights: submit a job that is far too long for its deadline, and accept the offer.

`python -m tests.bench.done_by [--seconds 80] [plain] [adaptive] [prepared] [eevee] [twos]`

Each job should end before its deadline, and use at least 70 % of the time after the answer.
"""

import argparse
import asyncio
import sys
import tempfile
import time
from contextlib import AsyncExitStack
from pathlib import Path

from rich.console import Console

from flamenco_p2p import AsyncFarm
from tests.bench.many_workers import farm_of
from tests.bench.render import SCENES, run, until_idle

FRAME_S = 2.0
TOO_LONG = 2.5
NIGHTS = {
    "plain": "",
    "adaptive": "s.cycles.use_adaptive_sampling = True; s.cycles.adaptive_threshold = 1e-4",
    "prepared": "bpy.data.objects['Cube'].modifiers.new('s', 'SUBSURF').render_levels = 6",
    "eevee": "s.render.engine = 'BLENDER_EEVEE'; s.eevee.taa_render_samples = 128",
    "twos": "bpy.data.actions[0].fcurves[2].modifiers.new('STEPPED')",
}
SCRIPT = """import bpy, runpy
s = bpy.context.scene
s.render.resolution_percentage = 30
for curve in bpy.data.actions[0].fcurves:  # the cube never comes to rest
    curve.extrapolation = 'LINEAR'
    for key in curve.keyframe_points:
        key.interpolation = 'LINEAR'
{change}
if s.render.engine == 'CYCLES':
    runpy.run_path({scenes!r})['choose_samples'](s, {frame_s})
bpy.ops.wm.save_mainfile()
"""


async def night(name: str, seconds: int, folder: Path, console: Console) -> bool:
    file = folder / f"{name}.blend"
    script = SCRIPT.format(change=NIGHTS[name], scenes=str(SCENES), frame_s=FRAME_S)
    await run(
        *("blender", "-b", "--factory-startup", "--python-exit-code", 1, "--python", SCENES),
        *("--python-expr", script, "--", file, "plain", 1),
    )
    async with AsyncExitStack() as stack:
        [node] = await farm_of(1, folder, stack, worker=True)
        await until_idle([node])
        count = round(TOO_LONG * seconds / FRAME_S) * (2 if name == "twos" else 1)
        frames, began_s = f"1-{count}", time.time()
        farm = AsyncFarm(data_dir=node.folder)
        job = await farm.submit(file, frames=frames, done_by=f"{seconds}s", holds=True)
        while (answer := (await job.refresh()).deadline) and answer.state == "measuring":  # noqa: ASYNC110 -- another process
            await asyncio.sleep(0.3)
        answered_s = time.time() - began_s
        console.print(f"{name}, after {answered_s:.0f} s: {answer and answer.sentence}")
        if not answer or not answer.offered:
            return False
        await job.accept_samples(answer.offered)
        await job.wait()
        ended_s = time.time() - began_s
    used = (ended_s - answered_s) / (seconds - answered_s)
    console.print(f"{name}: done after {ended_s:.0f} of {seconds} s; {used:.0%} of what was left")
    return 0.7 <= used <= 1


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("nights", nargs="*", default=[*NIGHTS][:3])
    parser.add_argument("--seconds", type=int, default=80)
    options, missed = parser.parse_args(), 0
    for name in options.nights:
        with tempfile.TemporaryDirectory(prefix="flamenco-p2p-done-by-") as folder:
            missed += not asyncio.run(night(name, options.seconds, Path(folder), Console()))
    sys.exit(missed)


if __name__ == "__main__":
    main()

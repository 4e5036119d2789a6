"""48 frames of 5 s get another glare and exposure in at most 0.1 of the time of `blender -a`.

python -m tests.bench.new_look [--frames 48] [--seconds 5] [--percent 100] [--blender PROGRAM]

Its frames must equal those of `blender -a`, and its video that of a full render on the farm.
With `--cost`: a first version takes at most 1.03 times as long as without raw passes.
"""

import argparse
import json
import shutil
import sys
import tempfile
import time
from pathlib import Path

from tests.bench.changed_frames import output_of, render, video
from tests.bench.render import WAIT_S, pictures
from tests.integration.farm import terminal
from tests.support.embedded import EMBEDDED_BLENDER
from tests.support.projects.blenders import HERE

GOAL = 0.1
GOAL_OF_COST = 1.03
TURNS = (True, False, False, True) * 2  # a machine's speed drifts by more than the cost


def another_look(farm: terminal.Farm, blender: list[str]) -> bool:
    folder = farm.folder
    render(farm)
    shutil.copy(folder / "graded.blend", folder / "shot.blend")
    (new, new_s), (full, _) = render(farm, "--changed-frames"), render(farm)
    before = time.perf_counter()
    output_of(*blender, "-b", folder / "shot.blend", "-o", folder / "alone/####", "-a")
    alone_s = time.perf_counter() - before
    is_equal = pictures(new) == pictures(folder / "alone") and video(new) == video(full)
    sys.stdout.write(
        f"{new_s:.1f} s / {alone_s:.1f} s = {new_s / alone_s:.3f} (goal: {GOAL}); "
        f"frames and video {'are equal' if is_equal else 'DIFFER'}\n"
    )
    return is_equal and new_s <= GOAL * alone_s


def cost(farm: terminal.Farm, frames: int) -> bool:
    """Render the frames in several jobs, in turns with and without raw passes."""
    seconds, some = {True: 0.0, False: 0.0}, ("--frames", f"1-{frames // len(TURNS)}")
    render(farm, "--frames", "1")  # only the first job waits for Blender's start
    has_saved = farm.answer("files")["raw_passes_bytes"] > 0
    for saves in TURNS:
        farm.run("settings", "files.raw_passes", json.dumps(saves))
        seconds[saves] += render(farm, *some)[1]
    ratio = seconds[True] / seconds[False]
    sys.stdout.write(
        f"{seconds[True]:.1f} s / {seconds[False]:.1f} s = {ratio:.3f} (goal: {GOAL_OF_COST}); "
        f"raw passes {'are' if has_saved else 'are NOT'} kept\n"
    )
    return ratio <= GOAL_OF_COST


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--frames", type=int, default=48)
    parser.add_argument("--seconds", type=float, default=5)
    parser.add_argument("--percent", type=int, default=100, help="of 480 by 270 pixels")
    parser.add_argument("--blender", help="5.0 or newer; default: the module bpy")
    parser.add_argument("--cost", action="store_true", help="measure the first version instead")
    size = parser.parse_args()
    blender = [size.blender] if size.blender else EMBEDDED_BLENDER
    terminal.LIMIT_S = WAIT_S
    with tempfile.TemporaryDirectory() as temporary:
        farm, folder = terminal.Farm(Path(temporary)), Path(temporary)
        script = "--python-exit-code", 1, "--python", HERE / "make_looks.py"
        output_of(*blender, "-b", *script, "--", folder, size.frames, size.seconds, size.percent)
        if size.blender:
            farm.data_dir.mkdir()
            (farm.data_dir / "flamenco-p2p.toml").write_text(f"blenders = {json.dumps(blender)}")
        shutil.copy(folder / "first.blend", folder / "shot.blend")
        farm.start()
        try:
            is_reached = cost(farm, size.frames) if size.cost else another_look(farm, blender)
        finally:
            farm.stop()
    sys.exit(not is_reached)


if __name__ == "__main__":
    main()

"""48 frames of 5 s get another glare and exposure in at most 0.1 of the time of `blender -a`.

python -m tests.bench.new_look [--frames 48] [--seconds 5] [--percent 100] [--blender PROGRAM]

Its frames must equal those of `blender -a`, and its video that of a full render on the farm. The
first version takes at most 1.03 times as long as that render, for which raw passes are off.
"""

from __future__ import annotations

import argparse
import json
import shutil
import sys
import tempfile
import time
from pathlib import Path

from flamenco_p2p.worker.programs import EMBEDDED_SCRIPT
from tests.bench.changed_frames import output_of, render, video
from tests.bench.render import WAIT_S, pictures
from tests.integration import terminal
from tests.projects.blenders import HERE

GOAL = 0.1
GOAL_OF_FIRST = 1.03


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--frames", type=int, default=48)
    parser.add_argument("--seconds", type=float, default=5)
    parser.add_argument("--percent", type=int, default=100, help="of 480 by 270 pixels")
    parser.add_argument("--blender", help="5.0 or newer; default: the module bpy")
    size = parser.parse_args()
    blender = [size.blender] if size.blender else [sys.executable, EMBEDDED_SCRIPT]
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
            _, first_s = render(farm)
            shutil.copy(folder / "graded.blend", folder / "shot.blend")
            new, new_s = render(farm, "--changed-frames")
            farm.run("settings", "files.raw_passes", "false")
            full, full_s = render(farm)
        finally:
            farm.stop()
        before = time.perf_counter()
        output_of(*blender, "-b", folder / "shot.blend", "-o", folder / "alone/####", "-a")
        alone_s = time.perf_counter() - before
        is_equal = pictures(new) == pictures(folder / "alone") and video(new) == video(full)
    sys.stdout.write(
        f"another look: {new_s:.1f} s / {alone_s:.1f} s = {new_s / alone_s:.3f} (goal: {GOAL})\n"
        f"first version: {first_s:.1f} s / {full_s:.1f} s = {first_s / full_s:.3f} "
        f"(goal: {GOAL_OF_FIRST})\nframes and video {'are equal' if is_equal else 'DIFFER'}\n"
    )
    sys.exit(not is_equal or new_s > GOAL * alone_s or first_s > GOAL_OF_FIRST * full_s)


if __name__ == "__main__":
    main()

"""An edit changes 12 of 120 frames of 2 s: `--changed-frames` takes at most 0.16 of `blender -a`.

python -m tests.bench.changed_frames [--frames 120] [--seconds 2] [--blender PROGRAM] [--rigify]

Its frames must equal those of `blender -a`, and its video that of a full render on the farm.
"""

import argparse
import json
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from tests.bench.render import WAIT_S, pictures
from tests.integration.farm import terminal
from tests.support.embedded import EMBEDDED_BLENDER
from tests.support.projects.blenders import HERE

GOAL = 0.16
GOAL_OF_RIGIFY = 0.2


def output_of(*argv: object) -> bytes:
    return subprocess.run([*map(str, argv)], check=True, capture_output=True).stdout


def render(farm: terminal.Farm, *options: str) -> tuple[Path, float]:
    """Return the folder of a job's results, and the time until the command has ended."""
    before = time.perf_counter()
    job = json.loads(farm.run_apart("submit", "shot.blend", "--wait", "--json", *options).stdout)
    return Path(job["settings"]["render_output_path"]).parent, time.perf_counter() - before


def video(folder: Path) -> bytes:
    return output_of("ffmpeg", "-i", next(folder.glob("*.mp4")), "-f", "md5", "-")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--frames", type=int, default=120)
    parser.add_argument("--seconds", type=float, default=2)
    parser.add_argument("--blender", help="5.0 or newer; default: the module bpy")
    parser.add_argument("--rigify", action="store_true", help="a character with motion blur")
    size = parser.parse_args()
    goal, character = (GOAL_OF_RIGIFY, ["rigify"]) if size.rigify else (GOAL, [])
    blender = [size.blender] if size.blender else EMBEDDED_BLENDER
    terminal.LIMIT_S = WAIT_S
    with tempfile.TemporaryDirectory() as temporary:
        farm, folder = terminal.Farm(Path(temporary)), Path(temporary)
        script = "--python-exit-code", 1, "--python", HERE / "make_versions.py"
        output_of(*blender, "-b", *script, "--", folder, size.frames, size.seconds, *character)
        if size.blender:
            farm.data_dir.mkdir()
            (farm.data_dir / "flamenco-p2p.toml").write_text(f"blenders = {json.dumps(blender)}")
        shutil.copy(folder / "first.blend", folder / "shot.blend")
        farm.start()
        try:
            render(farm)
            shutil.copy(folder / "fixed.blend", folder / "shot.blend")
            before = time.perf_counter()
            output_of(*blender, "-b", folder / "shot.blend", "-o", folder / "alone/####", "-a")
            alone_s = time.perf_counter() - before
            (new, new_s), (full, _) = render(farm, "--changed-frames"), render(farm)
        finally:
            farm.stop()
        is_equal = pictures(new) == pictures(folder / "alone") and video(new) == video(full)
    sys.stdout.write(
        f"{new_s:.1f} s / {alone_s:.1f} s = {new_s / alone_s:.3f} (goal: {goal}); "
        f"frames and video {'are equal' if is_equal else 'DIFFER'}\n"
    )
    sys.exit(not is_equal or new_s > goal * alone_s)


if __name__ == "__main__":
    main()

"""Wherever the farm would let Cycles keep a scene, its pixels must be those of Blender without."""

import argparse
import json
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.support.embedded import EMBEDDED_BLENDER
from tests.trials.holds.__main__ import make_footage

# fmt: off
GROUPS = (
    "safe", "unsafe", "rigs", "pairs", "shaders", "properties", "types", "random", "clouds",
    "volumes",
)
# fmt: on


def try_group(blender, folder, group, *, count=None, seed=0, only="", unlisted=False):
    """Return a result for each scene: its `name`, its `obstacle`, and the frames that `differ`."""
    make_footage(folder)
    script = Path(__file__).with_name("in_blender.py")
    options = ("-b", "--factory-startup", "-y", "-t", "1", "--python-exit-code", "3", "-P", script)
    wanted = {"group": group, "count": count, "seed": seed, "only": only, "unlisted": unlisted}
    log, note = folder / "blender.log", folder / "making"
    while True:
        with log.open("wb") as output:
            command = (*blender, *options, "--", folder, json.dumps(wanted))
            done = subprocess.run(command, stdout=output, stderr=output, check=False)
        if not note.exists():
            break
        wanted["first"] = int(note.read_text()) + 1  # Blender has crashed while it made that scene
        note.unlink()
    assert done.returncode == 0, log.read_text("utf-8", "replace")[-2000:]
    return [*map(json.loads, (folder / "results.jsonl").read_text("utf-8").splitlines())]


def wrongly_kept(results):
    return [one for one in results if one["differ"] and not one["obstacle"]]


def main():
    parser = argparse.ArgumentParser(prog="python -m tests.trials.kept_scene", description=__doc__)
    parser.add_argument("groups", nargs="*", default=GROUPS, help=", ".join(GROUPS))
    parser.add_argument("--count", type=int, help="try only so many scenes of each group")
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--only", default="", help="a part of the names to try")
    parser.add_argument("--unlisted", action="store_true", help="also render what is not listed")
    given = vars(parser.parse_args())
    has_failed = False
    for group in given.pop("groups"):
        with tempfile.TemporaryDirectory(prefix="kept-scene-") as folder:
            results = try_group(EMBEDDED_BLENDER, Path(folder), group, **given)
        wrong = wrongly_kept(results)
        for one in results if given["unlisted"] else wrong:
            print(one)  # noqa: T201
        kept = sum(not one["obstacle"] for one in results)
        print(f"{group}: {len(results)} scenes, {kept} kept, {len(wrong)} wrongly.", flush=True)  # noqa: T201
        has_failed |= bool(wrong)
    return has_failed


if __name__ == "__main__":
    sys.exit(main())

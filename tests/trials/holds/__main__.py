"""`python -m tests.trials.holds`: compare the frames of equal keys with what Blender renders."""

import argparse
import json
import subprocess
import sys
import tempfile
from pathlib import Path

from PIL import Image

from tests.support.embedded import EMBEDDED_BLENDER

BLENDERS = {"5": EMBEDDED_BLENDER, "3.4": ("blender",)}


def make_footage(folder):
    (footage := folder / "footage").mkdir()
    images = [Image.new("RGB", (8, 8), (30 * number,) * 3) for number in range(1, 9)]
    for number, image in enumerate(images, 1):
        image.save(footage / f"{number}.png")
    images[0].save(footage / "movie.gif", save_all=True, append_images=images[1:], duration=40)


def try_scenes(blender, folder, **wanted):
    """Return what `in_blender` finds for some `seeds`, or else for each part by itself."""
    make_footage(folder)
    script = Path(__file__).with_name("in_blender.py")
    options = ("-b", "--factory-startup", "-y", "-t", "1", "--python-exit-code", "3", "-P", script)
    command = (*blender, *options, "--", folder, json.dumps(wanted))
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout[-1000:] + done.stderr[-3000:]
    return json.loads((folder / "results.json").read_text())


def wrongly_held(results):
    return [one for one in results if any(pair not in one["equal"] for pair in one["held"])]


def falsely_alarmed(results):
    """Return the scenes in which held frames have different miniatures."""
    return [one for one in results if any(at not in one["equal_miniatures"] for at in one["held"])]


def changed_by_keys(results):
    return [one for one in results if one["is_changed_by_keys"]]


def holds(results, key):
    """Count the frames that repeat the one before."""
    return sum(other == frame + 1 for one in results for frame, other in one[key])


def main():
    parser = argparse.ArgumentParser(prog="python -m tests.trials.holds", description=__doc__)
    parser.add_argument("--seeds", type=int, default=500, help="number of scenes")
    parser.add_argument("--first", type=int, default=0, help="the first seed")
    parser.add_argument("--blender", choices=BLENDERS, default="5")
    parser.add_argument("--drawn", action="store_true", help="EEVEE, Workbench and Grease Pencil")
    parser.add_argument("--types", action="store_true", help="each modifier, constraint and node")
    parser.add_argument("--settings", action="store_true", help="each switch of Cycles and passes")
    given = parser.parse_args()
    seeds = [*range(given.first, given.first + given.seeds)]
    with tempfile.TemporaryDirectory() as folder:
        kinds = {name: getattr(given, name) for name in ("drawn", "types", "settings")}
        results = try_scenes(BLENDERS[given.blender], Path(folder), seeds=seeds, **kinds)
    wrong, plain = wrongly_held(results), [one for one in results if one["is_plain"]]
    found, true = holds(plain, "held"), holds(plain, "equal")
    for one in wrong:
        print(one)  # noqa: T201
    for one in (changed := changed_by_keys(results)):
        print("Other pictures after keys and miniatures:", one)  # noqa: T201
    for one in (alarmed := falsely_alarmed(results)):
        print("Other miniatures of held frames:", one)  # noqa: T201
    print(f"{len(results)} scenes, {holds(results, 'held')} holds, {len(wrong)} with a wrong one.")  # noqa: T201
    print(f"In {len(plain)} plain scenes, {found} of {true} true holds were found.")  # noqa: T201
    return bool(wrong or changed or alarmed) or found < 0.9 * true


if __name__ == "__main__":
    sys.exit(main())

"""Compare frames that get another look with those of Blender alone."""

import argparse
import json
import subprocess
import sys
import tempfile
from collections import Counter
from pathlib import Path

from flamenco_p2p.worker.programs import EMBEDDED_SCRIPT
from tests.support.embedded import EMBEDDED_PYTHON
from tests.support.picture_contents import contents


def try_pairs(blender, folder, **wanted):
    """Return what `in_blender` finds for some `seeds` or `pairs`, with the files that differ."""
    script = Path(__file__).with_name("in_blender.py")
    options = ("-b", "--factory-startup", "-y", "-t", "1", "--python-exit-code", "3", "-P", script)
    command = (*blender, *options, "--", folder, json.dumps(wanted))
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout[-1000:] + done.stderr[-3000:]
    results = json.loads((folder / "results.json").read_text())
    return [one | {"differing": differing(folder / str(one["seed"]))} for one in results]


def differing(place):
    if not (place / "alone").exists():
        return []
    farm, alone = contents(place / "farm"), contents(place / "alone")
    return sorted(str(path) for path in farm | alone if farm.get(path) != alone.get(path))


def main():
    parser = argparse.ArgumentParser(prog="python -m tests.trials.looks", description=__doc__)
    parser.add_argument("--seeds", type=int, default=100, help="number of pairs")
    parser.add_argument("--first", type=int, default=0, help="the first seed")
    parser.add_argument("--python", default=EMBEDDED_PYTHON, help="with the module bpy to try")
    parser.add_argument("--nodes", action="store_true", help="each node of the compositor")
    parser.add_argument("--folder", type=Path, help="keep the files in this new folder")
    given = parser.parse_args()
    seeds, results = [*range(given.first, given.first + given.seeds)], []
    blender = given.python, EMBEDDED_SCRIPT
    with tempfile.TemporaryDirectory() as temporary:
        (folder := given.folder or Path(temporary, "pairs")).mkdir()
        if given.nodes:
            results = try_pairs(blender, folder, nodes=True)
        # Without a graphics card, the driver may crash if one Blender draws with several engines.
        for seed in () if given.nodes else seeds:
            results += try_pairs(blender, folder, seeds=[seed])
    for one in results:
        if one["differing"] or not one["is_finished_again"]:
            print(one)  # noqa: T201
    finished = [one for one in results if one["is_finished_again"]]
    wrong = sum(bool(one["differing"]) for one in results)
    print(Counter(name for one in finished for name in (*one["first"], *one["edits"])))  # noqa: T201
    print(f"{len(results)} pairs, {len(finished)} finished again, {wrong} differ.")  # noqa: T201
    return bool(wrong) or len(finished) < 0.8 * len(results)


if __name__ == "__main__":
    sys.exit(main())

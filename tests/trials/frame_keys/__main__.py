"""Change each property of a rich scene; compare keys and pixels."""

import argparse
import json
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.support.embedded import EMBEDDED_BLENDER

BLENDERS = {"5": EMBEDDED_BLENDER, "3.4": ("blender",)}
GROUPS = ("edits", "motions", "obstacles", "invariances", "dumps")


def try_keys(blender, folder, **wanted):
    """Return how many cases or properties were tried, and a text with all failures."""
    script = Path(__file__).with_name("in_blender.py")
    options = ("-b", "--factory-startup", "-y", "-t", "1", "--python-exit-code", "3", "-P", script)
    log = folder / "blender.log"
    with log.open("wb") as output:
        command = (*blender, *options, "--", folder, json.dumps(wanted))
        done = subprocess.run(command, stdout=output, stderr=output, check=False)
    lines = (folder / "results.jsonl").read_text("utf-8").splitlines()
    failures = [f"{name}: {failure}" for name, failure in map(json.loads, lines) if failure]
    if done.returncode:
        failures.append(f"Blender has failed: {log.read_text('utf-8', 'replace')[-1500:]}")
    return len(lines), "\n".join(failures)


def main():
    parser = argparse.ArgumentParser(prog="python -m tests.trials.frame_keys", description=__doc__)
    parser.add_argument("--blender", choices=BLENDERS, default="5")
    parser.add_argument("--engine", choices=("CYCLES", "BLENDER_EEVEE"), default="CYCLES")
    parser.add_argument("--count", type=int, help="try only so many properties")
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--animated", action="store_true", help="change them within one pass")
    parser.add_argument("--drawn", action="store_true", help="with Grease Pencil; needs OpenGL")
    parser.add_argument("--group", choices=GROUPS, help="try these cases instead")
    parser.add_argument("--only", default="", help="a part of the names to try")
    given = vars(parser.parse_args())
    names = ("group",) if given["group"] else ("engine", "count", "seed", "animated")
    wanted = {name: given[name] for name in (*names, "drawn", "only")}
    with tempfile.TemporaryDirectory(prefix="frame-keys-") as folder:
        count, failures = try_keys(BLENDERS[given["blender"]], Path(folder), **wanted)
    print(f"{count} were tried.\n{failures or 'None has failed.'}")  # noqa: T201
    return bool(failures)


if __name__ == "__main__":
    sys.exit(main())

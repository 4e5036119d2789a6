"""Locks a farm while it renders, and lets it grow, split and restart; or measures encryption."""

import argparse
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.integration.network.__main__ import print_now
from tests.integration.network.lab.namespaces import can_make_networks, privileged
from tests.trials.locked_farm import slow_line, speed, story


def main() -> int:
    """Run a trial; return 0 if it has passed."""
    parser = argparse.ArgumentParser(prog="python -m tests.trials.locked_farm", description=__doc__)
    parser.add_argument("--speed", type=int, metavar="ROUNDS", help="compare open and locked")
    parser.add_argument("--slow-line", action="store_true", help="render outside, with breaks")
    given = parser.parse_args()
    if not can_make_networks():
        if (
            again := privileged(sys.executable, "-m", "tests.trials.locked_farm", *sys.argv[1:])
        ) is None:
            print_now("Network namespaces cannot be made here.")
            return 2
        return subprocess.run(again, check=False).returncode
    with tempfile.TemporaryDirectory(prefix="flamenco-p2p-locked-") as folder:
        if given.speed:
            speed.compare(Path(folder), given.speed)
        elif given.slow_line:
            slow_line.play(Path(folder))
        else:
            story.play(Path(folder))
    return 0


if __name__ == "__main__":
    sys.exit(main())

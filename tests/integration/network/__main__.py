"""Measures how long a farm needs to replace a killed manager; `--long` runs all network tests."""

import argparse
import subprocess
import sys
import tempfile
from pathlib import Path
from random import Random, SystemRandom

from tests.integration.network.lab.failover import measure, summary
from tests.integration.network.lab.namespaces import ROOT, can_make_networks, privileged


def print_now(text: str) -> None:
    """Print a line, and flush it."""
    print(text, flush=True)  # noqa: T201 -- this is a command


def main() -> int:
    """Measure and print; return 0 if the farm survived every kill."""
    parser = argparse.ArgumentParser(
        prog="python -m tests.integration.network", description=__doc__
    )
    parser.add_argument("--kills", type=int, default=50, help="number of kills for each farm size")
    parser.add_argument("--nodes", type=int, help="number of nodes; default: 3, then 2")
    parser.add_argument("--seed", type=int, default=SystemRandom().randrange(10**6))
    parser.add_argument(
        "--long", action="store_true", help="run all tests instead; ignores the other arguments"
    )
    given = parser.parse_args()
    if given.long:
        tests = ["pytest", "tests/integration/network", "-m", "long or network", "--durations=20"]
        return subprocess.run([sys.executable, "-m", *tests], cwd=ROOT, check=False).returncode
    if not can_make_networks():
        again = privileged(sys.executable, "-m", "tests.integration.network", *sys.argv[1:])
        if again is None:
            print_now(
                "Network namespaces cannot be made here: needs Linux, `ip`, `nft`, `unshare`."
            )
            return 2
        return subprocess.run(again, check=False).returncode
    for size in [given.nodes] if given.nodes else [3, 2]:
        with tempfile.TemporaryDirectory(prefix="flamenco-p2p-network-") as folder:
            times = measure(Path(folder), size, given.kills, Random(given.seed), print_now)
        print_now(f"{size} nodes, {given.kills} kills, seed {given.seed}: {summary(times)}.")
    return 0


if __name__ == "__main__":
    sys.exit(main())

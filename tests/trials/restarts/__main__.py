"""`python -m tests.trials.restarts [--count 1000] [--seed N] [--daemon]`: run the restarts.

After a failure the last line has the seed. It repeats the load and the moments of the kills, but
the timing always differs.
"""

import argparse
import asyncio
import shutil
import sys
import tempfile
import time
from pathlib import Path
from random import Random, SystemRandom

from tests.trials.restarts.daemon import Failed as DaemonFailed
from tests.trials.restarts.daemon import kill_daemon
from tests.trials.restarts.killer import Failed, Killer


def print_line(text: str) -> None:
    """Print a line at once."""
    print(text, flush=True)  # noqa: T201 -- this is a command


def kill_replica(folder: Path, seed: int, count: int, power_cuts: float) -> str:
    """Restart a replica `count` times; return a summary."""
    killer = Killer(folder, seed, power_cuts=power_cuts)
    started_at = time.monotonic()
    killer.run(count, print_line)
    return (
        f"{count} runs in {time.monotonic() - started_at:.0f} s: "
        f"{killer.killed_at_work} killed at work, {killer.killed_at_start} while starting, "
        f"{killer.power_cuts} of all with a power cut; "
        f"{killer.ledger.acknowledged:,} acknowledgements, every one present."
    )


def main() -> int:
    """Return 0 if everything acknowledged was present, every time."""
    parser = argparse.ArgumentParser(prog="python -m tests.trials.restarts", description=__doc__)
    parser.add_argument("--count", type=int, help="number of restarts; default 1000 (--daemon: 15)")
    parser.add_argument("--seed", type=int, default=SystemRandom().randrange(10**6))
    parser.add_argument(
        "--power-cuts", type=float, default=0.06, help="share of the runs that end with one"
    )
    parser.add_argument("--daemon", action="store_true", help="restart a whole node instead")
    arguments = parser.parse_args()
    folder = Path(tempfile.mkdtemp(prefix="flamenco-p2p-restarts-"))
    try:
        if arguments.daemon:
            report = asyncio.run(kill_daemon(folder, Random(arguments.seed), arguments.count or 15))
        else:
            report = kill_replica(
                folder, arguments.seed, arguments.count or 1000, arguments.power_cuts
            )
    except (Failed, DaemonFailed) as failure:
        print_line(f"{failure}\nseed {arguments.seed}; the files are kept in {folder}")
        return 1
    shutil.rmtree(folder)
    print_line(f"{report} Seed {arguments.seed}.")
    return 0


if __name__ == "__main__":
    sys.exit(main())

"""Repeat lanes or paths under changing load, order and scheduling of threads; list what fails.

A round's seed decides its conditions, so `--seed N --rounds 1` repeats them.
"""

import argparse
import os
import subprocess
import sys
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from unittest.mock import patch

from tests.__main__ import main as run_tests
from tests.tools.hunt.disturbance import SEED
from tests.tools.lanes.results import Result, collecting_results

BUSY_PROGRAMS = (0, 2, 1)  # in turn
_BUSY = "import os\nparent = os.getppid()\nwhile os.getppid() == parent: sum(range(10**6))"


@contextmanager
def busy_programs(count: int) -> Iterator[None]:
    with ExitStack() as stack:
        for _ in range(count):
            program = stack.enter_context(subprocess.Popen([sys.executable, "-c", _BUSY]))
            stack.callback(program.kill)
        yield


def run_round(seed: int, arguments: Sequence[str]) -> list[Result]:
    """Return what has failed."""
    busy = BUSY_PROGRAMS[seed % len(BUSY_PROGRAMS)]
    print(f"\nSeed {seed}, beside {busy} busy programs", flush=True)  # noqa: T201 -- this is a command
    variables = {
        SEED: str(seed),
        "PYTEST_PLUGINS": "tests.tools.hunt.disturbance",
        "PYTHONHASHSEED": str(seed),
    }
    with patch.dict(os.environ, variables), busy_programs(busy), collecting_results() as results:
        status = run_tests(arguments)
    failed = [one for one in results if one.outcome in ("failed", "error")]
    return failed or [Result("a check, or pytest itself", "failed", "see above")] * bool(status)


def main() -> int:
    parser = argparse.ArgumentParser(
        prog="python -m tests.tools.hunt",
        usage="%(prog)s [--rounds N] [--seed N] [LANE…] [PATH…] [pytest's options]",
        description=__doc__,
        allow_abbrev=False,
    )
    parser.add_argument("--rounds", type=int, default=len(BUSY_PROGRAMS))
    parser.add_argument("--seed", type=int, default=0, help="of the first round")
    given, arguments = parser.parse_known_args()
    findings: dict[str, list[str]] = defaultdict(list)
    for seed in range(given.seed, given.seed + given.rounds):
        for one in run_round(seed, arguments):
            first_line = one.message.partition("\n")[0]
            findings[one.test].append(f"seed {seed}: {first_line:.200}")
    print(f"\n{len(findings)} tests have failed in {given.rounds} rounds.")  # noqa: T201
    for test, failures in findings.items():
        print(test, *failures, sep="\n    ")  # noqa: T201
    return int(bool(findings))


if __name__ == "__main__":
    sys.exit(main())

"""`python -m tests [LANE…] [PATH…]`: run checks and tests.

Without arguments, this runs the lane `quick`; `others` are all the rest. A lane installs the
programs that it needs (on Debian and Ubuntu, as root or through sudo). `--coverage` reports the
lines that no test runs. Paths and other options are passed to pytest, after the checks.
"""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
import time
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from tempfile import TemporaryFile

from tests.tools.lanes import blenders, newest_python, table
from tests.tools.lanes.results import collecting_results, summary
from tests.tools.lanes.running import (
    ROOT,
    in_memory,
    in_parallel,
    install_missing,
    run_checks,
    run_pytest,
)

CHECKS = (
    ("ruff", "format", "--check", "--quiet", "."),
    ("ruff", "check", "--quiet", "."),
    ("mypy", "--no-error-summary"),
    ("lint-imports", "--no-logo"),
)
LINTERS = (
    ("python", "-m", "tests.tools.linters"),
    ("pre-commit", "validate-config", ".pre-commit-config.yaml"),
)
OWN_OTHERS = tuple(name for name in table.PACKAGES if name != "quick")
OTHERS = (*OWN_OTHERS, *blenders.PARTS, newest_python.NAME, "windows")
NAMES = {name: (name,) for name in ("quick", *OTHERS)}
NAMES |= {"blenders": blenders.PARTS, "others": OTHERS}


def main(arguments: Sequence[str]) -> int:
    """Run the checks and the tests; return 0 if all succeed."""
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)  # several hundred nodes start
    if "--coverage" in arguments:
        return run_with_coverage([one for one in arguments if one != "--coverage"])
    lanes = [lane for one in arguments for lane in NAMES.get(one, ())]
    options = [one for one in arguments if one not in NAMES]
    if not lanes and any((ROOT / one.partition("::")[0]).exists() for one in options):
        return int(run_checks(CHECKS)) or run_pytest(options, {})
    if sys.platform == "linux":
        # Else a thread that is woken interrupts the one whose GIL it needs: a tenth of the time.
        os.sched_setscheduler(0, os.SCHED_BATCH, os.sched_param(0))
    return run_lanes(lanes or ["quick"], options)


def run_with_coverage(arguments: Sequence[str]) -> int:
    """Run this command under coverage.py; print its report, and write it to `htmlcov`."""

    def coverage(*argv: str) -> int:
        return subprocess.call([sys.executable, "-m", "coverage", *argv], cwd=ROOT)

    coverage("erase")
    failed = coverage("run", "-m", "tests", *arguments)
    return coverage("combine", "--quiet") or coverage("report") or coverage("html") or failed


def run_lanes(names: Sequence[str], options: Sequence[str]) -> int:
    """Run lanes, also after one has failed, and sum them up; return 0 if all succeed."""
    began_s, failed = time.monotonic(), False
    with collecting_results() as results, in_memory() as variables:
        if own := [name for name in table.PACKAGES if name in names]:
            failed |= run_side_by_side(own, options, variables)
        if parts := [name for name in blenders.PARTS if name in names]:
            failed |= blenders.run(parts, [*in_parallel(), *options], variables)
        if newest_python.NAME in names:
            failed |= newest_python.run([*in_parallel(), *options], variables)
        if "windows" in names:
            windows = [sys.executable, "-m", "tests.integration.windows"]
            failed |= bool(subprocess.call(windows, cwd=ROOT))
    for one in results:
        if one.outcome in ("failed", "error"):
            print(f"FAILED {one.test}: {one.message[-500:]}")  # noqa: T201 -- this is a command
    counts = summary(results)
    verdict = "; a check or test has FAILED, see above" if failed else ""
    print(f"{', '.join(names)}: {counts}, {time.monotonic() - began_s:.0f} s{verdict}")  # noqa: T201 -- this is a command
    return int(failed)


def run_side_by_side(
    names: Sequence[str], options: Sequence[str], variables: Mapping[str, str]
) -> bool:
    """Run lanes of this environment with their checks; return whether something has failed."""
    install_missing({k: v for name in names for k, v in table.PACKAGES[name].items()})
    checks = (CHECKS if "quick" in names else ()) + (LINTERS if "page" in names else ())
    together = [name for name in names if name != "network"]
    failed = False
    with TemporaryFile() as output, ThreadPoolExecutor() as executor:
        running = [executor.submit(run_checks, checks)]
        if "network" in names:
            # Apart from the others: without root they start again inside namespaces. They mostly
            # wait, so three files run at a time. Their output is shown after that of the others.
            network = (*in_parallel(3), "tests/integration/network")
            running.append(executor.submit(run_pytest, [*network, *options], {}, output))
        if together:
            selection = ("-m", " or ".join(together))
            failed |= bool(run_pytest([*in_parallel(), *selection, *options], variables))
        failed |= any([one.result() for one in running])  # noqa: C419 -- wait for all
        output.seek(0)
        shutil.copyfileobj(output, sys.stdout.buffer)
        sys.stdout.flush()
    return failed


if __name__ == "__main__":
    # For a pipe, Windows would use a code page, which lacks most characters.
    os.environ["PYTHONIOENCODING"] = "utf-8"
    sys.stdout.reconfigure(encoding="utf-8")
    sys.exit(main(sys.argv[1:]))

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
from collections import Counter
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from tempfile import TemporaryDirectory, TemporaryFile

from tests.tools.lanes import blenders, table
from tests.tools.lanes.running import ROOT, in_memory, install_missing, run_checks, run_pytest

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
OTHERS = (*(name for name in table.LANES if name != "quick"), *blenders.PARTS, "windows")
NAMES = {name: (name,) for name in ("quick", *OTHERS)}
NAMES |= {"blenders": blenders.PARTS, "others": OTHERS}
# These are only reliable if nothing else runs.
ALONE = ("tests/integration/network/test_large.py", "tests/integration/network/test_update_from_release.py")
# More than there are cores, as many tests wait; not many more, as memory is limited.
TOGETHER = f"--processes={min(5, (os.cpu_count() or 1) + 3)}"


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
    with TemporaryDirectory() as folder, in_memory() as variables:
        (outcomes := Path(folder, "outcomes")).touch()
        counted = [*options, f"--outcomes={outcomes}"]
        if own := [name for name in table.LANES if name in names]:
            failed |= run_side_by_side(own, counted, variables)
        if parts := [name for name in blenders.PARTS if name in names]:
            failed |= blenders.run(parts, [TOGETHER, *counted], variables)
        if "windows" in names:
            failed |= bool(subprocess.call([sys.executable, "-m", "tests.integration.windows"], cwd=ROOT))
        kinds = Counter(outcomes.read_text("ascii").split())
    counts = "".join(f"{n} {kind}, " for kind, n in kinds.items())
    verdict = "; a check or test has FAILED, see above" if failed else ""
    print(f"{', '.join(names)}: {counts}{time.monotonic() - began_s:.0f} s{verdict}")  # noqa: T201 -- this is a command
    return int(failed)


def run_side_by_side(
    names: Sequence[str], options: Sequence[str], variables: Mapping[str, str]
) -> bool:
    """Run lanes of this environment with their checks; return whether something has failed."""
    install_missing({k: v for name in names for k, v in table.LANES[name].packages.items()})
    checks = (CHECKS if "quick" in names else ()) + (LINTERS if "page" in names else ())
    together = [name for name in names if name != "network"]
    failed = "network" in names and run_pytest([*options, *ALONE], {})
    with TemporaryFile() as output, ThreadPoolExecutor() as executor:
        running = [executor.submit(run_checks, checks)]
        if "network" in names:
            # Apart from the others: without root they start again inside namespaces. They mostly
            # wait, so three files run at a time. Their output is shown after that of the others.
            network = ("--processes=3", "tests/integration/network", *(f"--ignore={file}" for file in ALONE))
            running.append(executor.submit(run_pytest, [*options, *network], {}, output))
        if together:
            places = table.to_collect(p for name in together for p in table.LANES[name].places)
            selection = [*(f"--lane={name}" for name in together), *places]
            failed |= run_pytest([TOGETHER, *options, *selection], variables)
        failed |= any([one.result() for one in running])  # noqa: C419 -- wait for all
        output.seek(0)
        shutil.copyfileobj(output, sys.stdout.buffer)
        sys.stdout.flush()
    return bool(failed)


if __name__ == "__main__":
    # For a pipe, Windows would use a code page, which lacks most characters.
    os.environ["PYTHONIOENCODING"] = "utf-8"
    sys.stdout.reconfigure(encoding="utf-8")
    sys.exit(main(sys.argv[1:]))

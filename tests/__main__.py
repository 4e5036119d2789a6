"""`python -m tests [LANE…] [PATH…]`: run checks and tests.

Without arguments, this runs the lane `quick`; `others` are all the rest. A lane installs the
programs that it needs (on Debian and Ubuntu, as root or through sudo). `--coverage` reports the
lines that no test runs. Paths and other options are passed to pytest, after the checks.
"""

import os
import subprocess
import sys
import time
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor

from tests.tools.lanes import blenders, costs, side_by_side, table, wheels
from tests.tools.lanes.results import Result, collecting_results, summary
from tests.tools.lanes.running import (
    ROOT,
    compile_tests_once,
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
ORDER = (
    "farm", "windows", "network", "quick", "container", "program", "5.2", "5.3", "page", "addon",
    "4.5", "render",
)  # fmt: skip
"""Long lanes begin first. The last one has many short files, so all cores work to the end."""
COSTS = ROOT / ".pytest_cache" / "costs.txt"
NAMES = {name: (name,) for name in ORDER}
NAMES |= {"blenders": blenders.PARTS, "others": tuple(one for one in NAMES if one != "quick")}


def main(arguments: Sequence[str]) -> int:
    """Run the checks and the tests; return 0 if all succeed."""
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)  # several hundred nodes start
    if "--coverage" in arguments:
        return run_with_coverage([one for one in arguments if one != "--coverage"])
    wheels.fetch_main()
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
    began_s, lanes = time.monotonic(), [one for one in ORDER if one in names]
    # All are installed now, as apt cannot run twice at a time.
    install_missing({k: v for lane in lanes for k, v in packages_of(lane).items()})
    with collecting_results(lanes[0]) as results:
        if lanes[1:]:
            ended = side_by_side.run(lanes, options)
        else:
            failed = run_lane(lanes[0], options)
            ended = [side_by_side.Ended(lanes[0], failed, time.monotonic() - began_s)]
    show_costs(results, ended)
    for one in ended:
        sys.stdout.write(one.end_of_failure)
    failed = ", ".join(one.lane for one in ended if one.failed)
    for one in results:
        if one.outcome in ("failed", "error"):
            print(f"FAILED {one.test}: {one.message[-500:]}")  # noqa: T201 -- this is a command
    counts = summary(results)
    verdict = f"; FAILED: {failed}" if failed else ""
    print(f"{', '.join(lanes)}: {counts}, {time.monotonic() - began_s:.0f} s{verdict}")  # noqa: T201 -- this is a command
    return int(bool(failed))


def show_costs(results: Sequence[Result], ended: Sequence[side_by_side.Ended]) -> None:
    """Print the times of the lanes and of the costliest files; write those of all to `COSTS`."""
    files = costs.of_files(results)
    COSTS.parent.mkdir(exist_ok=True)
    COSTS.write_text("\n".join([*files, ""]), "utf-8")
    lanes = costs.of_lanes(results, {one.lane: one.elapsed_s for one in ended})
    shown = 5 + 3 * len(ended)
    print(*files[: 1 + shown], "", *lanes, "", sep="\n")  # noqa: T201 -- this is a command


def packages_of(lane: str) -> Mapping[str, str]:
    """Return the Debian package of each program that a lane needs."""
    if lane in blenders.PARTS:
        return table.FOR_BLENDERS
    return table.FOR_WINDOWS if lane == "windows" else table.PACKAGES[lane]


def run_lane(lane: str, options: Sequence[str]) -> bool:
    """Run one lane with its checks; return whether something has failed."""
    if lane == "windows":
        return bool(subprocess.call([sys.executable, "-m", "tests.integration.windows"], cwd=ROOT))
    if lane == "network":  # by this path, they start again inside namespaces if they lack root
        return bool(run_pytest([*in_parallel(3), "tests/integration/network", *options], {}))
    arguments = [*in_parallel(), *options]
    with in_memory() as variables, ThreadPoolExecutor(1) as executor:
        if lane in blenders.PARTS:
            return blenders.run(lane, arguments, variables)
        checks = executor.submit(run_checks, {"quick": CHECKS, "page": LINTERS}.get(lane, ()))
        if lane == "quick" and in_parallel():
            compile_tests_once(variables)
        return bool(run_pytest(["-m", lane, *arguments], variables)) | checks.result()


if __name__ == "__main__":
    # For a pipe, Windows would use a code page, which lacks most characters.
    os.environ["PYTHONIOENCODING"] = "utf-8"
    sys.stdout.reconfigure(encoding="utf-8")
    sys.exit(main(sys.argv[1:]))

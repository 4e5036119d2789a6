"""`python -m tests`: run all checks and tests.

Without options, this runs the format check, linter, type check, import rules and quick tests.
`--all` adds the tests that need sockets, processes, Blender or FFmpeg, and installs missing
programs (on Debian and Ubuntu, as root or through sudo). `--coverage` reports the lines that no
test runs. Other arguments are passed to pytest.
"""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
import sysconfig
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from functools import partial
from importlib.util import find_spec
from pathlib import Path
from tempfile import NamedTemporaryFile, TemporaryDirectory, TemporaryFile
from typing import IO

from downloads.debian import install
from flamenco_p2p.worker.programs import LIBRARIES_DEBIAN

ROOT = Path(__file__).parent.parent
MEMORY = Path("/dev/shm")
CHECKS = (
    ("ruff", "format", "--check", "--quiet", "."),
    ("ruff", "check", "--quiet", "."),
    ("mypy", "--no-error-summary"),
    ("lint-imports", "--no-logo"),
)
THOROUGH_CHECKS = (
    ("python", "-m", "tests.linters"),
    ("pre-commit", "validate-config", ".pre-commit-config.yaml"),
)
QUICK = ("tests/simulation", "tests/explorer", "tests/unit", "tests/jobtypes", "tests/addon/core")
if sys.platform == "win32":
    QUICK += ("tests/windows/native",)
# Long files first, so that all cores are busy until the end.
THOROUGH = ("tests/browser", "tests/addon/blender", "tests/addon/farm", "tests/integration")
ALONE = "tests/network/test_large.py"  # only reliable if nothing else runs
# Apart from the others: without root they start again inside namespaces. As they mostly wait, three
# files run at a time.
NETWORK = ("--processes", "3", "tests/network", f"--ignore={ALONE}")
# More than there are cores, as many tests wait; not many more, as memory is limited.
TOGETHER = ("--processes", str(min(5, (os.cpu_count() or 1) + 3)))
PACKAGES = {
    "blender": "blender",
    "ffmpeg": "ffmpeg",
    "ip": "iproute2",
    "nft": "nftables",
    "mosquitto": "mosquitto",
    "nginx": "nginx",
    "chromium-headless-shell": "chromium-headless-shell",
    "firefox-esr": "firefox-esr",
    "munged": "munge",
    "sbatch": "slurm-client",
    "slurmctld": "slurmctld",
    "slurmd": "slurmd",
    "strip": "binutils",
    "Xvfb": "xvfb",
    "dbus-daemon": "dbus-daemon",
    "gio": "libglib2.0-bin",
}


def main() -> int:
    """Run the checks and the tests; return 0 if all succeed."""
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)  # several hundred nodes start
    arguments = sys.argv[1:]
    if "--coverage" in arguments:
        arguments.remove("--coverage")
        return run_with_coverage(arguments)
    everything = "--all" in arguments
    if everything:
        arguments.remove("--all")
        install(packages_missing(PACKAGES))
    is_part = any(not argument.startswith("-") for argument in arguments)
    if (is_part or not everything) and run_checks(CHECKS):
        return 1
    if is_part:
        return run_pytest(arguments, {})
    if sys.platform == "linux":
        # Else a thread that is woken interrupts the one whose GIL it needs: a tenth of the time.
        os.sched_setscheduler(0, os.SCHED_BATCH, os.sched_param(0))
    with in_memory() as variables:
        if everything:
            return run_everything(arguments, variables)
        return run_pytest([*TOGETHER, *arguments, *QUICK], variables)


def run_with_coverage(arguments: Sequence[str]) -> int:
    """Run this command under coverage.py; print its report, and write it to `htmlcov`."""

    def coverage(*argv: str) -> int:
        return subprocess.call([sys.executable, "-m", "coverage", *argv], cwd=ROOT)

    coverage("erase")
    failed = coverage("run", "-m", "tests", *arguments)
    return coverage("combine", "--quiet") or coverage("report") or coverage("html") or failed


def run_everything(arguments: Sequence[str], variables: dict[str, str]) -> int:
    """Run checks and tests side by side; return 0 if all succeed."""
    began_s = time.monotonic()
    with (
        TemporaryFile() as network_output,
        NamedTemporaryFile("r", encoding="ascii") as outcomes,
        ThreadPoolExecutor() as executor,
    ):
        arguments = [*arguments, f"--outcomes={outcomes.name}"]
        alone = run_pytest([*arguments, ALONE], {})
        checks = executor.submit(run_checks, CHECKS + THOROUGH_CHECKS, "nice", "-n", "19")
        # The network tests mostly wait. Their output is shown after that of the others.
        network = executor.submit(run_pytest, [*arguments, *NETWORK], {}, network_output)
        others = run_pytest([*TOGETHER, *arguments, *THOROUGH, *QUICK], variables)
        network.result()
        network_output.seek(0)
        shutil.copyfileobj(network_output, sys.stdout.buffer)
        sys.stdout.flush()
        failed = any((checks.result(), alone, others, network.result()))
        counts = ", ".join(f"{n} {kind}" for kind, n in Counter(outcomes.read().split()).items())
        verdict = "; a check or test has FAILED, see above" if failed else ""
        print(f"All parts: {counts} in {time.monotonic() - began_s:.0f}s{verdict}")  # noqa: T201 -- this is a command
        return int(failed)


@contextmanager
def in_memory() -> Iterator[dict[str, str]]:
    """Yield the variables that keep temporary files in memory, if there is a place for them.

    Each node flushes its files, which costs a twentieth of the time. Network tests use the disk.
    """
    if (
        sys.platform != "linux"
        or not os.access(MEMORY, os.W_OK)
        or os.statvfs(MEMORY).f_flag & os.ST_NOEXEC
        or shutil.disk_usage(MEMORY).free < 8 * 2**30
    ):
        yield {}
        return
    with TemporaryDirectory(dir=MEMORY, ignore_cleanup_errors=True) as folder:
        yield {"PYTEST_DEBUG_TEMPROOT": str(MEMORY), "TMPDIR": folder}


def run_checks(checks: Sequence[Sequence[str]], *prefix: str) -> bool:
    """Run checks, with `prefix` if that program exists; return whether one has failed."""
    before = prefix if prefix and shutil.which(prefix[0]) else ()
    with ThreadPoolExecutor() as executor:
        return any([*executor.map(partial(run_check, before), checks)])


def run_check(before: Sequence[str], check: Sequence[str]) -> int:
    """Run a check; show its output if it fails. Return 0 if it succeeds."""
    tool = Path(sysconfig.get_path("scripts"), check[0])
    done = subprocess.run(
        [*before, str(tool), *check[1:]], cwd=ROOT, check=False, text=True, errors="replace",
        stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
    )  # fmt: skip
    result = f"failed\n{done.stdout}" if done.returncode else "ok"
    print("·", *check, "·", result, flush=True)  # noqa: T201 -- this is a command
    return done.returncode


def run_pytest(
    arguments: Sequence[str], variables: dict[str, str], output: IO[bytes] | None = None
) -> int:
    """Run tests with output on the screen or in `output`; return 0 if all succeed."""
    command = [sys.executable, "-m", "pytest", "-p", "tests.parallel", *arguments]
    return subprocess.run(
        command, cwd=ROOT, env=variables | os.environ, check=False,
        stdout=output, stderr=subprocess.STDOUT if output else None,
    ).returncode  # fmt: skip


def packages_missing(packages: dict[str, str]) -> list[str]:
    """Return the Debian packages that the tests need. Tests without their program are skipped."""
    missing = [package for program, package in packages.items() if shutil.which(program) is None]
    embedded = [sys.executable, "-c", "import bpy"]
    if find_spec("bpy") and subprocess.run(embedded, check=False, capture_output=True).returncode:
        missing += LIBRARIES_DEBIAN.split()  # the wheel is installed, but not its libraries
    return missing


if __name__ == "__main__":
    sys.exit(main())

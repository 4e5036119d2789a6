"""Runs checks and pytest as programs, and finds the packages that they lack."""

import os
import shutil
import subprocess
import sys
import sysconfig
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

from downloads.debian import install
from flamenco_p2p.worker.programs import LIBRARIES_DEBIAN
from tests.support.embedded import EMBEDDED_PYTHON
from tests.tools.lanes.results import report_option

ROOT = Path(__file__).parents[3]
MEMORY = Path("/dev/shm")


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
        variables = {"PYTEST_DEBUG_TEMPROOT": str(MEMORY), "TMPDIR": folder}
        yield {name: os.environ.get(name, value) for name, value in variables.items()}


def in_parallel(processes: int | None = None) -> list[str]:
    """Return pytest's options for several processes. Only Linux gives each a network of its own."""
    # More than there are cores, as many tests wait; not many more, as memory is limited.
    processes = processes or min(5, (os.cpu_count() or 1) + 3)
    return [f"--numprocesses={processes}"] if sys.platform == "linux" else []


def run_checks(checks: Sequence[Sequence[str]], *prefix: str) -> bool:
    """Run checks, with `prefix` if that program exists; return whether one has failed."""
    before = prefix if prefix and shutil.which(prefix[0]) else ()
    with ThreadPoolExecutor() as executor:
        return any([*executor.map(partial(run_check, before), checks)])


def run_check(before: Sequence[str], check: Sequence[str]) -> int:
    """Run a check; show its output if it fails. Return 0 if it succeeds."""
    tool = Path(sysconfig.get_path("scripts"), check[0])
    done = subprocess.run(
        [*before, str(tool), *check[1:]], cwd=ROOT, check=False, encoding="utf-8", errors="replace",
        stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
    )  # fmt: skip
    result = f"failed\n{done.stdout}" if done.returncode else "ok"
    print("·", *check, "·", result, flush=True)  # noqa: T201 -- this is a command
    return done.returncode


def run_pytest(arguments: Sequence[str], variables: Mapping[str, str]) -> int:
    """Run tests; return 0 if all succeed."""
    command = [sys.executable, "-m", "pytest", *report_option(), *arguments]
    return subprocess.call(command, cwd=ROOT, env={**os.environ, **variables})


def compile_tests_once(variables: Mapping[str, str]) -> None:
    """Import the lane `quick` in a new checkout, where each parallel process would compile it.

    The run that follows reports any errors.
    """
    if not any(ROOT.glob("tests/unit/__pycache__/test_*")):
        command = [sys.executable, "-m", "pytest", "--collect-only"]
        subprocess.call(command, cwd=ROOT, env=os.environ | variables, stdout=subprocess.DEVNULL)


def install_missing(packages: Mapping[str, str]) -> None:
    """Install the Debian package of each missing program. Tests without theirs are skipped."""
    missing = [package for program, package in packages.items() if shutil.which(program) is None]
    embedded = [EMBEDDED_PYTHON, "-c", "import bpy"]
    nowhere = subprocess.DEVNULL  # under Wine, Blender starts a desktop, which would keep a pipe
    if Path(EMBEDDED_PYTHON).exists() and subprocess.call(embedded, stdout=nowhere, stderr=nowhere):
        missing += LIBRARIES_DEBIAN.split()  # the wheel is installed, but not its libraries
    install(missing)

"""Test the program on Windows, by Wine. Installs what that needs.

`--unit` only runs the tests of the lane `quick` on Windows' Python; with arguments, those that
they name. Other arguments are passed to the pytest on Linux that starts Windows nodes.
"""

import os
import platform
import shutil
import signal
import sys
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from io import BytesIO
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import IO

from downloads.program import build_wheel
from tests.integration.network.lab.namespaces import leave_the_machines_network
from tests.integration.windows import wine
from tests.tools.lanes.results import report_option
from tests.tools.lanes.running import in_parallel, install_missing, run_checks, run_pytest
from tests.tools.lanes.table import FOR_WINDOWS

CHECKS = [
    ("mypy", "--no-error-summary", f"--platform={system}", f"--cache-dir=.mypy_cache/{system}")
    for system in ("win32", "darwin")
]
ABOUT_DRIVES = (
    "tests/integration/windows/native",
    "tests/unit/files/test_output_folder.py",
    "tests/unit/files/test_storage_check.py",
    "tests/unit/submit/test_output_folder.py",
    "tests/unit/system",
    "tests/unit/transfers/test_hanging_folders.py",
)
"""The part of the lane `quick` that gets a Windows with Wine's slow mount manager."""
NO_WINE = (
    "The Windows lane has not run. It needs Linux on an Intel or AMD processor, and the packages "
    f"{', '.join(FOR_WINDOWS.values())}."
)


def main(arguments: Sequence[str]) -> int:
    """Run the tests; return 0 if all succeed. A machine without Wine fails only with CI=true."""
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that Wine is ended
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
    if not has_wine():
        print(NO_WINE)  # noqa: T201 -- this is a command
        return int(os.environ.get("CI") == "true")
    os.sched_setscheduler(0, os.SCHED_BATCH, os.sched_param(0))  # as in `tests.__main__`
    wine.use_fixed_addresses()
    wine.prepare()
    if arguments[:1] == ["--unit"]:
        if not arguments[1:]:
            return run_quick_lane(sys.stdout.buffer)
        return run_on_windows(arguments[1:], sys.stdout.buffer, lists_drives=True)
    with TemporaryDirectory() as folder, ThreadPoolExecutor() as executor:
        variables = {"TESTS_WHEEL": str(build_wheel(Path(folder)))}
        if arguments:
            return run_pytest([*in_parallel(2), *arguments], variables)
        types = executor.submit(run_checks, CHECKS, "nice", "-n", "19")
        unit = executor.submit(run_quick_lane, output := BytesIO())
        farms = run_pytest([*in_parallel(3), "-m", "windows"], variables)
    sys.stdout.buffer.write(output.getvalue())
    statuses = {"farms": farms, "quick lane": unit.result(), "types": types.result()}
    print("Exit statuses:", statuses)  # noqa: T201 -- this is a command
    return int(any(statuses.values()))


def has_wine() -> bool:
    """Install the programs that the lane needs; return whether they are there."""
    if (sys.platform, platform.machine()) != ("linux", "x86_64"):
        return False
    install_missing(FOR_WINDOWS)
    return all(map(shutil.which, FOR_WINDOWS))


def run_quick_lane(output: IO[bytes]) -> int:
    """Run each test of the lane `quick` once; return 0 if all succeed."""
    most = ["-q", "-m", "quick", *(f"--ignore={path}" for path in ABOUT_DRIVES)]
    rest = ["-q", "-m", "quick", *ABOUT_DRIVES]
    failed = run_on_windows(most, output, lists_drives=False)
    return run_on_windows(rest, output, lists_drives=True) or failed


def run_on_windows(arguments: Sequence[str], output: IO[bytes], *, lists_drives: bool) -> int:
    """Run pytest on Windows' Python; return 0 if all tests succeed."""
    leave_the_machines_network()
    variables = wine.WITH_BLENDER | {
        "PYTHONPATH": wine.on_drive_z(wine.ROOT / "src"),
        "PYTHONIOENCODING": "utf-8",  # for a pipe, Windows would use a code page
        # Compiled tests contain their paths, so Linux cannot use them.
        "PYTHONPYCACHEPREFIX": wine.on_drive_z(wine.TOOLS / "compiled"),
    }
    pytest = (wine.PYTHON, "-m", "pytest", "-p", "no:cacheprovider", *report_option(), *arguments)
    with (
        TemporaryDirectory() as folder,
        wine.new_windows(Path(folder) / "windows", lists_drives=lists_drives) as windows,
    ):
        program = windows.start(*pytest, output=output, cwd=wine.ROOT, variables=variables)
        program.wait()
    program.copying.join()
    return program.returncode


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

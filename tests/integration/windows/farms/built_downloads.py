"""The zip and the installer, built from this checkout, and a later version to update to."""

import fcntl
from functools import partial
from pathlib import Path
from tempfile import mkdtemp

import pytest

import downloads.windows
from downloads import pythons
from tests.integration.network.lab.namespaces import in_the_machines_network
from tests.integration.windows.farms.machines import HOME, run
from tests.integration.windows.wine import (
    LIMIT_S,
    adapt_to_wine,
)
from tests.trials.software.installations import install

INSTALLED = rf"{HOME}\AppData\Local\Programs\flamenco-p2p"

# An installer handles thousands of files, which takes Wine minutes on a busy machine.
run_installer = partial(run, limit_s=2 * LIMIT_S)


@pytest.fixture(scope="module")
def built(wheel: Path) -> dict[str, Path]:
    """The downloads by their suffix. The first process that needs them builds them for all."""
    listed = wheel.with_name("downloads.txt")
    with wheel.with_name("lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not listed.exists():
            listed.write_text("\n".join(map(str, _build(wheel))))
    return {path.suffix: path for path in map(Path, listed.read_text().splitlines())}


def _build(wheel: Path) -> list[Path]:
    fetch = pythons.fetch_for_windows

    def fetch_for_wine(folder: Path, **options: bool) -> bool:
        is_portable = fetch(folder, **options)
        adapt_to_wine(folder)
        return is_portable

    with pytest.MonkeyPatch.context() as patch, in_the_machines_network():
        patch.setenv("UV_PYTHON_DOWNLOADS", "never")
        patch.setattr(pythons, "fetch_for_windows", fetch_for_wine)
        patch.setattr(downloads.windows, "COMPRESSOR", "zlib")  # saves a minute
        folder, version = Path(mkdtemp(dir=wheel.parent)), wheel.name.split("-")[1]
        return [path for path, _ in downloads.windows.build(wheel, folder, version)]


@pytest.fixture
def linux_program(wheel: Path, tmp_path: Path) -> list[object]:
    """A later version, in which job types see that it is one."""
    package = install(wheel, tmp_path / "python")
    (package / "_version.py").write_text("__version__ = '9.0.0'\n")
    runner, start = package / "compiler" / "script_runner.py", 'if __name__ == "__main__":\n'
    mark = "    if sys.platform == 'win32': open('C:/new compiler', 'w').close()\n"
    runner.write_text(runner.read_text("utf-8").replace(start, start + mark), "utf-8")
    return [tmp_path / "python/bin/flamenco-p2p"]

"""Gives a Windows of Wine the programs of the runner's checks, as pip installs them on Windows."""

from __future__ import annotations

import shutil
from pathlib import Path

from downloads.tools import run
from downloads.windows import launcher
from tests.integration.windows.wine import PYTHON, Windows

_COMMANDS = {
    "mypy": "from mypy.__main__ import console_entry; console_entry()",
    "lint-imports": "from importlinter.cli import lint_imports_command; lint_imports_command()",
}
_RANDOM_BYTES = "LIBRARY bcryptprimitives.dll\nEXPORTS ProcessPrng = advapi32.SystemFunction036\n"


def install(windows: Windows) -> None:
    """Add the folder `Scripts` to this machine's Python; other machines share the rest."""
    python = windows.file(PYTHON).parent
    shared = python.readlink()
    python.unlink()
    python.mkdir()
    for entry in shared.iterdir():
        (python / entry.name).symlink_to(entry)
    (scripts := python / "Scripts").mkdir()
    shutil.copy(python / "Lib/site-packages/bin/ruff.exe", scripts)
    for name, source in _COMMANDS.items():
        (scripts / f"{name}.exe").write_bytes(launcher(PYTHON, source))
    shutil.copy(_link_random_bytes(python), scripts)


def _link_random_bytes(folder: Path) -> Path:
    """Make a library that Rust's programs need and Wine 8 lacks. It forwards to an older one."""
    exports, library = folder / "bcryptprimitives.def", folder / "bcryptprimitives.dll"
    exports.write_text(_RANDOM_BYTES, "ascii")
    run("ld", "-m", "i386pep", "--shared", "--entry=0", "-o", str(library), str(exports))
    return library

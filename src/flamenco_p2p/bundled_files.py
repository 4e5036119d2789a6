"""Find the files that come with the program, in a download, an installed package or a checkout."""

import json
import os
import sys
from pathlib import Path
from typing import Final, NamedTuple

INSTALLED_PYTHON_VARIABLE: Final = "_FLAMENCO_P2P_INSTALLED_PYTHON"
"""The `InstalledPython` as JSON. Earlier and later versions read it, so its fields must stay."""


class InstalledPython(NamedTuple):
    """The Python of the installed program, with the options and variables that it starts with."""

    executable: str
    prefix: str
    cache_tag: str
    options: list[str]
    variables: dict[str, str]


def installed_python() -> InstalledPython:
    """Return it also while an update runs on a Python that it has brought."""
    if handed_over := os.environ.get(INSTALLED_PYTHON_VARIABLE):
        python = InstalledPython(**json.loads(handed_over))
        return python._replace(executable=with_this_console(python.executable))
    variables = {key: value for key, value in os.environ.items() if key.startswith("PYTHON")}
    return InstalledPython(
        sys.executable, sys.prefix, sys.implementation.cache_tag,
        options=["-s"] if sys.flags.no_user_site else [],
        # In a download, they are meant for another Python.
        variables={} if sys.flags.ignore_environment else variables,
    )  # fmt: skip


def with_this_console(python: str) -> str:
    """On Windows, choose between a Python's `python.exe` and `pythonw.exe` as this process has."""
    is_windows = sys.platform == "win32"
    return str(Path(python).with_name(Path(sys.executable).name)) if is_windows else python


def bundled_folder(name: str) -> Path:
    """Return the folder `name` ("jobtypes", "examples" …) of the package or of the checkout."""
    inside = Path(__file__).parent / name
    return inside if inside.is_dir() else Path(__file__).parents[2] / name


def example_scene() -> Path:
    """Return the .blend that the demo and the checks of a machine render."""
    return bundled_folder("examples") / "orrery.blend"


def bundled_file(path: str) -> Path:
    """Return a file by its path in the checkout. An installed program has it in its package."""
    inside = Path(__file__).parent / path
    return inside if inside.is_file() else Path(__file__).parents[2] / path


def standalone_folder() -> Path | None:
    """Return the folder of a download, which has its own Python; None for other installations."""
    return download_around(Path(installed_python().prefix))


def download_around(prefix: Path) -> Path | None:
    """Return the folder of the download of which a Python is a part, if any."""
    return prefix.parent if (prefix.parent / "CONTENTS.txt").exists() else None


def is_standalone() -> bool:
    return standalone_folder() is not None


def is_in_image() -> bool:
    """Return whether this program is that of the container image (`examples/Dockerfile`)."""
    return Path(sys.prefix, "IMAGE").is_file()


def _installation_mark() -> tuple[int, int] | None:
    try:
        status = Path(__file__).stat()
    except OSError:
        return None
    return status.st_ino, status.st_mtime_ns


_MARK_AT_START: Final = _installation_mark()


def was_replaced() -> bool:
    """Return whether the program was installed again, or removed, while it runs. Blocks."""
    return _installation_mark() != _MARK_AT_START

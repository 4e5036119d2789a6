"""Find the files that come with the program, in a download, an installed package or a checkout."""

import sys
from pathlib import Path
from typing import Final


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
    program = Path(sys.prefix)
    folders = (folder for folder in (program, program.parent) if (folder / "CONTENTS.txt").exists())
    return next(folders, None)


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

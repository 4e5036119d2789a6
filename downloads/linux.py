"""Builds the download for Linux: a shell script, followed by the program as an archive."""

import platform
from collections.abc import Iterator
from pathlib import Path

from downloads import pythons
from downloads.program import install, list_contents
from downloads.tools import run, write_files
from flamenco_p2p.common.machine.program_folder import PACKAGES, PYTHON
from flamenco_p2p.distribution import own_copy, packing

SYSTEM = "linux-x86_64"
# glibc 2.28 or newer: Debian 10, Ubuntu 20.04, Fedora 29, RHEL 8.
PLATFORM = "x86_64-manylinux_2_28"


def build(
    wheel: Path, folder: Path, version: str, *, is_release: bool = False
) -> Iterator[tuple[Path, str]]:
    """Build the executable in `folder`; yield its path and a note for the person who builds it."""
    program = folder / "program"
    python, packages = program / PYTHON, program / PACKAGES
    is_portable = pythons.fetch(SYSTEM, python, is_required=is_release)
    if not is_portable:
        write_files(python, own_copy.linux_python())
    (library,) = (python / "lib").glob("python3.*/")
    series = library.name.removeprefix("python")
    install(wheel, packages, platform=PLATFORM, python=series)
    for path in packages.rglob("*.so*"):
        run("strip", "--strip-unneeded", str(path))
    python_parts = pythons.parts_of(python / "bin" / library.name)
    (program / "CONTENTS.txt").write_text(list_contents(packages, python_parts))
    files = packing.read_folder(program) | packing.start_files(SYSTEM, series)
    executable = folder / packing.download_name(SYSTEM, version)
    executable.write_bytes(packing.one_file(files, SYSTEM, version))
    executable.chmod(0o755)
    yield executable, "" if is_portable else _compatibility_note()


def _compatibility_note() -> str:
    system = platform.freedesktop_os_release()["PRETTY_NAME"]
    return f"only for machines like this one ({system}): no portable Python could be downloaded"

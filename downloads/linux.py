"""Builds the download for Linux: a shell script, followed by the program as an archive."""

import platform
from collections.abc import Iterator
from pathlib import Path

from downloads import pythons
from downloads.program import install, list_contents
from downloads.tools import run
from flamenco_p2p.distribution import own_copy, packing

SYSTEM = "linux-x86_64"
# glibc 2.28 or newer: Debian 10, Ubuntu 20.04, Fedora 29, RHEL 8.
PLATFORM = "x86_64-manylinux_2_28"


def build(
    wheel: Path, folder: Path, version: str, *, is_release: bool = False
) -> Iterator[tuple[Path, str]]:
    """Build the executable in `folder`; yield its path and a note for the person who builds it."""
    program = folder / "program"
    is_portable = pythons.fetch(SYSTEM, program, is_required=is_release)
    if not is_portable:
        _copy_own_python(program)
    (library,) = (program / "lib").glob("python3.*/")
    python = library.name.removeprefix("python")
    packages = library / "site-packages"
    install(wheel, packages, platform=PLATFORM, python=python)
    (packages / "sitecustomize.py").write_bytes(packing.script("sitecustomize_posix.py"))
    for path in packages.rglob("*.so*"):
        run("strip", "--strip-unneeded", str(path))
    python_parts = pythons.parts_of(program / "bin" / library.name)
    (program / "CONTENTS.txt").write_text(list_contents(packages, python_parts))
    files = packing.read_folder(program)
    files["bin/flamenco-p2p"] = packing.script("flamenco-p2p.sh", PYTHON=library.name)
    executable = folder / packing.download_name(SYSTEM, version)
    executable.write_bytes(packing.one_file(files, SYSTEM, version))
    executable.chmod(0o755)
    yield executable, "" if is_portable else _compatibility_note()


def _copy_own_python(folder: Path) -> None:
    for name, content in own_copy.linux_python().items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(content)
        (folder / name).chmod(0o755)


def _compatibility_note() -> str:
    system = platform.freedesktop_os_release()["PRETTY_NAME"]
    return f"only for machines like this one ({system}): no portable Python could be downloaded"

"""Builds the downloads for Windows: a zipped folder, and an installer for it."""

import io
import shutil
import zipfile
from collections.abc import Iterator
from pathlib import Path

import distlib

from downloads import pythons
from downloads.program import HERE, install, list_contents
from downloads.signing import makensis, sign_for_windows
from downloads.tools import run, write_files, write_zip
from flamenco_p2p.common.machine.program_folder import PACKAGES, PYTHON
from flamenco_p2p.distribution.fetching import SYSTEMS
from flamenco_p2p.distribution.packing import DATE, start_files

SYSTEM = "windows-x64"
SERIES = SYSTEMS[SYSTEM].python
PLATFORM = "x86_64-pc-windows-msvc"
COMPRESSOR = "/SOLID lzma"
SCRIPTS = HERE / "on_windows"
_PROGRAMS = {"flamenco-p2p.exe": ("python", "command.py"), "Render Farm.exe": ("pythonw", "app.py")}


def build(
    wheel: Path, folder: Path, version: str, *, is_release: bool = False
) -> Iterator[tuple[Path, str]]:
    """Build both in `folder`; yield each path and a note for the person who builds them."""
    program = folder / "flamenco-p2p"
    program.mkdir()
    is_portable = pythons.fetch_for_windows(program / PYTHON, is_required=is_release)
    note = "" if is_portable else "with conda-forge's Python: no portable one could be downloaded"
    install(wheel, program / PACKAGES, platform=PLATFORM, python=SERIES)
    write_files(program, start_files(SYSTEM, SERIES))
    for name, (interpreter, file) in _PROGRAMS.items():
        source = (SCRIPTS / file).read_text("utf-8")
        (program / name).write_bytes(launcher(rf"<launcher_dir>\python\{interpreter}.exe", source))
    (program / "CONTENTS.txt").write_text(
        list_contents(program / PACKAGES, [pythons.PARTS.format(SERIES)])
    )
    shutil.copy(HERE.parent / "src/flamenco_p2p/icons/favicon.ico", program / "icon.ico")
    name = f"flamenco-p2p-{version}-windows-x64"
    note = note if sign_for_windows(program) else f"unsigned {note}"
    write_zip(program, folder / f"{name}.zip")
    yield folder / f"{name}.zip", note
    setup = folder / f"{name}-setup.exe"
    values = {"PROGRAM": program, "VERSION": version, "OUT": setup, "NAME": setup.name}
    values["COMPRESSOR"] = COMPRESSOR
    definitions = [f"-D{key}={value}" for key, value in values.items()]
    run(*makensis(folder), "-V2", "-NOCD", *definitions, str(HERE / "setup.nsi"))
    sign_for_windows(setup)
    yield setup, note


def launcher(python: str, source: str) -> bytes:
    """Return a program that runs a script with this Python; `pythonw.exe` opens no console."""
    program = Path(distlib.__file__).with_name("w64.exe" if python.endswith("w.exe") else "t64.exe")
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w") as archive:
        archive.writestr(zipfile.ZipInfo("__main__.py", DATE), source)
    return program.read_bytes() + f"#!{python}\r\n".encode() + buffer.getvalue()

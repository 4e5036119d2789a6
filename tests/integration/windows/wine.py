"""A Windows machine made of Wine, with the program's libraries, and Blender in its own Python."""

import ctypes
import hashlib
import os
import re
import shutil
import subprocess
import sys
import threading
from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from typing import IO

from downloads import conda_forge, tools, windows
from flamenco_p2p.distribution import blender_fetch
from flamenco_p2p.distribution.blender_wheel import PYTHON_VARIABLE, pinned

ROOT = Path(__file__).parents[3]
TOOLS = Path(sys.prefix) / "windows"
"""What `prepare` installs. Tests only read it."""
_BLENDER = pinned("windows-x64")
_BLENDER_PLACE = _BLENDER.place_below(TOOLS / "bpy")
USER = "Jörg 渲染"
PYTHON = r"C:\Python\python.exe"
BLENDERS_PYTHON = r"C:\Bpy\python.exe"
WITH_BLENDER = {PYTHON_VARIABLE: BLENDERS_PYTHON}
LIMIT_S = 480.0  # against hanging; beside another lane, Wine may take minutes for one command

# The three drivers would poll for joysticks and USB devices all the time.
_UNUSED = "mscoree,mshtml,winemenubuilder.exe,winedbg.exe,winebus.sys,winehid.sys,wineusb.sys"
_VARIABLES = {
    "WINEARCH": "win64", "WINEDEBUG": "-all", "LC_ALL": "C.UTF-8", "USER": USER,
    # Microsoft's own C runtime, which lies beside Python, as Wine's forgives more.
    "WINEDLLOVERRIDES": f"{_UNUSED}=d;ucrtbase=n,b",
}  # fmt: skip
_ADDR_NO_RANDOMIZE = 0x40000
_NOISE = re.compile(rb"wine: Read access denied for device .*\n")
_WAKE = b"""
import select
def _wake(csock):
    while True:
        try:
            return csock.send(bytes(1))
        except BlockingIOError:
            if not select.select((), (csock,), (), 5)[1]:  # it is really full
                raise
"""
_RANDOM_BYTES = "LIBRARY bcryptprimitives.dll\nEXPORTS ProcessPrng = advapi32.SystemFunction036\n"
_INHERITED = (
    "PATH",
    "CI",
    "TMPDIR",
    "XDG_RUNTIME_DIR",
    "RENDER_FARM_POWER_BUS",
    "DBUS_SYSTEM_BUS_ADDRESS",
)


def use_fixed_addresses() -> None:
    """Start programs without random addresses from now on, where that is allowed.

    Debian's Wine ends without a word if its heap happens to cover a page that Windows reserves.
    """
    ctypes.CDLL(None).personality(_ADDR_NO_RANDOMIZE)


def prepare() -> None:
    """Install Python with its packages, and a new Windows, unless they are up to date."""
    sources = (ROOT / "pyproject.toml").read_bytes().partition(b"[project.scripts]")[0]
    sources += f"{windows.SERIES} {_BLENDER}".encode()
    mark = TOOLS / hashlib.sha256(sources + Path(__file__).read_bytes()).hexdigest()[:12]
    if not mark.exists():
        shutil.rmtree(TOOLS, ignore_errors=True)
        TOOLS.mkdir()
        with ThreadPoolExecutor() as threads:
            for step in [threads.submit(_install_pythons), threads.submit(_install_windows)]:
                step.result()
        mark.touch()


def _install_pythons() -> None:
    program = ("--requirement", str(ROOT / "pyproject.toml"), "--extra=embedded", "--extra=test")
    _install_python(TOOLS / "python", windows.SERIES, *program, "pip")
    _link_random_bytes(TOOLS / "python")
    blender_fetch.fetch(_BLENDER, _BLENDER_PLACE.parent, lambda _: None)
    shutil.copy(TOOLS / "python/ucrtbase.dll", _BLENDER_PLACE)  # Windows has it, too
    adapt_to_wine(_BLENDER_PLACE)
    _avoid_placeholders(_BLENDER_PLACE / "Lib/site-packages/bpy/__init__.pyd")


def _install_python(folder: Path, series: str, *packages: str) -> None:
    conda_forge.install_windows_python(series, folder)
    (folder / "DLLs/_wmi.pyd").unlink()  # Wine 8 lacks a function for it; downloads leave it out
    adapt_to_wine(folder)
    tools.run(
        "uv", "pip", "install", "--quiet", "--target", str(folder / "Lib/site-packages"),
        "--python-platform", windows.PLATFORM, "--python-version", series, *packages,
    )  # fmt: skip


def adapt_to_wine(python: Path) -> None:
    """Let a Python do without `CopyFile2`, which Wine 8 lacks, and keep its event loops awake.

    Wine 8 may call an empty socket full when two threads send at once. asyncio then drops the byte
    that wakes the loop, which sleeps until its next timer, if it has one.
    """
    _patch(python / "Lib/shutil.py", b'hasattr(_winapi, "CopyFile2")', b"False")
    _patch(python / "Lib/asyncio/proactor_events.py", rb"csock.send(b'\0')", b"_wake(csock)", _WAKE)


def _patch(file: Path, old: bytes, new: bytes, added: bytes = b"") -> None:
    content = file.read_bytes()
    assert old in content, file
    file.unlink()  # it may be a link into a cache
    file.write_bytes(content.replace(old, new) + added)


def _link_random_bytes(folder: Path) -> None:
    """Make a library that Hypothesis needs and Wine 8 lacks. It forwards to an older one."""
    exports, library = folder / "bcryptprimitives.def", folder / "bcryptprimitives.dll"
    exports.write_text(_RANDOM_BYTES, "ascii")
    tools.run("ld", "-m", "i386pep", "--shared", "--entry=0", "-o", str(library), str(exports))


def _avoid_placeholders(blender: Path) -> None:
    """Let Blender map files as on older Windows, where it does not find `MapViewOfFile3`.

    Wine 8 has only a part of that function, so Blender could read no pictures.
    """
    _patch(blender, b"MapViewOfFile3\0", b"MapViewOfFile_\0")


def _install_windows() -> None:
    template = Windows(TOOLS / "prefix")
    template.control("wine", "wineboot", "--init")
    template.control("wine", "winecfg", "-v", "win10")
    template.control("wineserver", "--wait")


@contextmanager
def new_windows(folder: Path, *, lists_drives: bool) -> Iterator[Windows]:
    """Start a Windows that nobody has used; end all of its programs afterwards."""
    system = TOOLS / "prefix" / "drive_c" / "windows"
    shutil.copytree(
        TOOLS / "prefix", folder, symlinks=True,
        ignore=shutil.ignore_patterns(system.name, "wineserver"),
    )  # fmt: skip
    (folder / "drive_c" / system.name).symlink_to(system)
    (folder / "drive_c" / "Python").symlink_to(TOOLS / "python")
    (folder / "drive_c" / "Bpy").symlink_to(_BLENDER_PLACE)
    machine = Windows(folder)
    try:
        machine.boot(lists_drives=lists_drives)
        yield machine
    finally:
        machine.shut_down()


class Windows:
    """A prefix of Wine. `variables`: the environment of its programs."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.variables = {name: os.environ[name] for name in _INHERITED if name in os.environ}
        self.variables |= _VARIABLES | {"WINEPREFIX": str(folder), "HOME": str(folder.parent)}

    def boot(self, *, lists_drives: bool) -> None:
        """Start the server and the services.

        Without `lists_drives`, Wine's mount manager is left out: it triples the time of a `stat`.
        All paths still work, but no drive is listed, and each has the serial number 0.
        """
        left_out = "" if lists_drives else ";mountmgr.sys=d"
        self.variables["WINEDLLOVERRIDES"] = _VARIABLES["WINEDLLOVERRIDES"] + left_out
        self.control("wineserver", "--persistent")
        self.control("wine", "wineboot")  # else the services keep a program's pipe open

    def shut_down(self) -> None:
        """End all programs."""
        self.control("wineserver", "--kill")
        self.control("wineserver", "--wait")

    def control(self, *argv: str) -> None:
        """Run one of Wine's own programs."""
        nothing = subprocess.DEVNULL
        subprocess.run(
            argv, env=self.variables, stdin=nothing, stdout=nothing, stderr=nothing,
            check=True, timeout=LIMIT_S,
        )  # fmt: skip

    def file(self, path: str) -> Path:
        """Return where Linux finds a file of a drive or a share."""
        path = path.replace("\\", "/")
        below = f"unc{path[1:]}" if path.startswith("//") else path[0].lower() + path[1:]
        return self.folder / "dosdevices" / below

    def start(
        self, *argv: object, output: IO[bytes], cwd: Path | None = None,
        variables: Mapping[str, str] | None = None,
    ) -> Program:  # fmt: skip
        """Start a program of Windows."""
        return Program(
            ["wine", *map(str, argv)], output,
            cwd=cwd or self.file("C:"), env={**self.variables, **(variables or {})},
        )  # fmt: skip


class Program(subprocess.Popen):
    """Copies its output from a pipe: under Wine, Python does not start with files as streams."""

    def __init__(self, argv: list[str], output: IO[bytes], **options) -> None:
        pipe = subprocess.PIPE
        super().__init__(argv, stdin=pipe, stdout=pipe, stderr=subprocess.STDOUT, **options)
        self.stdin.close()
        self.copying = threading.Thread(target=self._copy, args=(output,), daemon=True)
        self.copying.start()

    def _copy(self, output: IO[bytes]) -> None:
        with self.stdout:
            while data := self.stdout.read1():
                output.write(_NOISE.sub(b"", data))
                output.flush()


def on_drive_z(path: Path) -> str:
    """Return where Windows finds a file of Linux."""
    return "Z:" + str(path.resolve()).replace("/", "\\")

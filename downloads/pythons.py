"""Gets the Python that a download contains.

`uv` downloads it from python-build-standalone and checks it. If that fails, the Linux download gets
a copy of the running Python, and the Windows download conda-forge's.
"""

from __future__ import annotations

import re
import shutil
import sys
import sysconfig
import tempfile
from pathlib import Path

from downloads import conda_forge
from downloads.tools import run

SERIES = "3.13"
VERSION = f"{SERIES}.18"
BUILDS = {
    "linux": f"cpython-{VERSION}-linux-x86_64-gnu",
    "windows": f"cpython-{VERSION}-windows-x86_64-none",
    "macos": f"cpython-{VERSION}-macos-aarch64-none",
}

# Parts of the standard library that the program does not need: tests, Tk, pip.
_EXCLUDED = (
    *("test", "idlelib", "tkinter", "turtledemo", "turtle.py", "ensurepip"),
    *("site-packages", "dist-packages", "__pycache__", "config-*", "*.pyc", "*.a", "*.debug"),
    *("_tkinter*", "_test*", "_ctypes_test*", "_xxtestfuzz*", "xx*", "pydoc_data"),
    *("lib2to3", "sitecustomize.py"),
)
# Files for compilers and debuggers, Tk, and the C runtime that Windows 10 has itself.
_EXCLUDED_ON_WINDOWS = (
    *("include", "libs", "*.pdb", "CACHEDIR.TAG", "tcl*", "tk*.dll", "api-ms-*", "ucrtbase.dll"),
    "_wmi.pyd",  # `platform` would use it, which can take seconds
)
# The C library: every Linux has it, and a program must not load two versions of it.
_SYSTEM_LIBRARY = re.compile(r"^(ld-linux|linux-vdso|lib(c|m|dl|rt|pthread|util|resolv)\.so)")
_LINKED_LIBRARY = re.compile(r"^\s+(\S+) => (/\S+)", re.MULTILINE)

PARTS = f"Python {SERIES}: PSF-2.0, with OpenSSL, SQLite, libffi and others"
_PRINT_PARTS = """
import platform, sqlite3, ssl
print(f"Python {platform.python_version()}: PSF-2.0")
print(f"{' '.join(ssl.OPENSSL_VERSION.split()[:2])}: Apache-2.0")
print(f"SQLite {sqlite3.sqlite_version}: public domain")
print("bzip2, expat, libffi, XZ Utils, zlib: bzip2-1.0.6, MIT, MIT, 0BSD, Zlib")
"""


def fetch(system: str, folder: Path) -> bool:
    """Download a portable Python into `folder`; return whether that succeeded."""
    unpacked = folder.with_name(f"{folder.name}-fetched")
    command = ("uv", "python", "install", "--no-bin", "--no-registry", "--install-dir")
    done = run(*command, str(unpacked), BUILDS[system], check=False)
    found = [path for path in unpacked.glob("cpython-*") if not path.is_symlink()]
    if done.returncode or not found:
        shutil.rmtree(unpacked, ignore_errors=True)
        return False
    shutil.copytree(found[0], folder, symlinks=True, ignore=shutil.ignore_patterns(*_EXCLUDED))
    shutil.rmtree(unpacked)
    return True


def copy_own(folder: Path) -> None:
    """Copy the running Python and the libraries that it needs into `folder`."""
    name = f"python3.{sys.version_info.minor}"
    program = folder / "bin" / name
    program.parent.mkdir(parents=True)
    shutil.copy(Path(sys._base_executable).resolve(), program)  # type: ignore[attr-defined]
    library = folder / "lib" / name
    stdlib = sysconfig.get_path("stdlib", vars={"installed_base": sys.base_prefix})
    shutil.copytree(stdlib, library, ignore=shutil.ignore_patterns(*_EXCLUDED))
    (library / "dist-packages").mkdir()  # Debian's Python looks only there
    (library / "dist-packages" / "site-packages.pth").write_text("../site-packages\n")
    _copy_libraries([program, *library.rglob("*.so")], folder / "lib")


def _copy_libraries(programs: list[Path], folder: Path) -> None:
    """Copy the libraries that `programs` need into `folder`, and link the programs to them.

    Each file stores the path. With an environment variable, Blender would load them, too.
    """
    for path in programs:
        for name, place in _LINKED_LIBRARY.findall(run("ldd", str(path)).stdout):
            if not _SYSTEM_LIBRARY.match(name) and not (folder / name).exists():
                shutil.copy(place, folder / name)
    for path in (*programs, *folder.glob("*.so*")):
        run("strip", "--strip-unneeded", str(path))
        up = "/".join(".." for _ in path.parent.relative_to(folder.parent).parts)
        run("patchelf", "--set-rpath", f"$ORIGIN/{up}/lib", str(path))


def fetch_for_windows(folder: Path) -> bool:
    """Download a Python for Windows into `folder`; return whether it is the portable one."""
    with tempfile.TemporaryDirectory() as temporary:
        whole = Path(temporary) / "python"
        if not (is_portable := fetch("windows", whole)):
            conda_forge.install_windows_python(SERIES, whole)
        excluded = shutil.ignore_patterns(*_EXCLUDED, *_EXCLUDED_ON_WINDOWS)
        shutil.copytree(whole, folder, ignore=excluded)
    return is_portable


def parts_of(python: Path) -> list[str]:
    """Return the parts of a Python that runs on this system, with versions and licences."""
    return run(str(python), "-IB", "-c", _PRINT_PARTS).stdout.splitlines()

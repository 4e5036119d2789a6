"""Gets the Python that a download contains.

`uv` downloads it from python-build-standalone and checks it. If that fails, the Linux download gets
a copy of the running Python, the Windows download conda-forge's, and the Mac's app none. A release
accepts none of these.
"""

import shutil
import sys
import tempfile
from pathlib import Path

from downloads import conda_forge
from downloads.tools import run
from flamenco_p2p.distribution.fetching import SYSTEMS
from flamenco_p2p.distribution.packing import UNNEEDED, UNNEEDED_ON_WINDOWS

RELEASES = {"3.14": "3.14.11", "3.15": "3.15.3"}
"""The newest of each series that the pinned `uv` knows."""
BUILDS = {
    "linux-x86_64": "linux-x86_64-gnu",
    "windows-x64": "windows-x86_64-none",
    "macos-arm64": "macos-aarch64-none",
}

PARTS = "Python {}: PSF-2.0, with OpenSSL, SQLite, libffi and others"
_PRINT_PARTS = """
import platform, sqlite3, ssl
print(f"Python {platform.python_version()}: PSF-2.0")
print(f"{' '.join(ssl.OPENSSL_VERSION.split()[:2])}: Apache-2.0")
print(f"SQLite {sqlite3.sqlite_version}: public domain")
print("bzip2, expat, libffi, XZ Utils, zlib: bzip2-1.0.6, MIT, MIT, 0BSD, Zlib")
"""


def fetch(system: str, folder: Path, *, is_required: bool = False) -> bool:
    """Download a portable Python into `folder`; return whether that succeeded."""
    unpacked = folder.with_name(f"{folder.name}-fetched")
    build = f"cpython-{RELEASES[SYSTEMS[system].python]}-{BUILDS[system]}"
    command = ("uv", "python", "install", "--no-bin", "--no-registry", "--install-dir")
    done = run(*command, str(unpacked), build, check=False)
    found = [path for path in unpacked.glob("cpython-*") if not path.is_symlink()]
    if done.returncode or not found:
        shutil.rmtree(unpacked, ignore_errors=True)
        if is_required:
            sys.exit(f"A release needs {build}, which uv cannot get:\n{done.stderr}")
        return False
    shutil.copytree(found[0], folder, symlinks=True, ignore=shutil.ignore_patterns(*UNNEEDED))
    for link in [path for path in folder.rglob("*") if path.is_symlink()]:
        link.unlink()  # other names of large files; archives would have them twice
    shutil.rmtree(unpacked)
    return True


def fetch_for_windows(folder: Path, *, is_required: bool = False) -> bool:
    """Download a Python for Windows into `folder`; return whether it is the portable one."""
    with tempfile.TemporaryDirectory() as temporary:
        whole = Path(temporary) / "python"
        if not (is_portable := fetch("windows-x64", whole, is_required=is_required)):
            conda_forge.install_windows_python(SYSTEMS["windows-x64"].python, whole)
        excluded = shutil.ignore_patterns(*UNNEEDED, *UNNEEDED_ON_WINDOWS)
        shutil.copytree(whole, folder, ignore=excluded)
    return is_portable


def parts_of(python: Path) -> list[str]:
    """Return the parts of a Python that runs on this system, with versions and licences."""
    return run(str(python), "-IB", "-c", _PRINT_PARTS).stdout.splitlines()

"""The download for one system: a Python, the packages and this program, as one file.

It is put together in memory, so any system can make it for any other: Windows has neither links nor
a mark for executable files. The same files give the same bytes. All functions block.
"""

import fnmatch
import gzip
import hashlib
import io
import os
import plistlib
import re
import tarfile
import zipfile
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from flamenco_p2p.common.machine.program_folder import LINUX_START, PACKAGES, PYTHON

Files = dict[str, bytes]
"""Contents by their paths, with slashes."""

SCRIPTS: Final = Path(__file__).with_name("scripts")
APP: Final = "Render Farm.app"
APP_RESOURCES: Final = "Contents/Resources"
TIME_S: Final = 1_767_225_600  # of all files in archives
DATE: Final = (2026, 1, 1, 0, 0, 0)

UNNEEDED: Final = (
    *("test", "idlelib", "tkinter", "turtledemo", "turtle.py", "ensurepip"),
    *("site-packages", "dist-packages", "__pycache__", "config-*", "*.pyc", "*.a", "*.debug"),
    *("_tkinter*", "_test*", "_ctypes_test*", "_xxtestfuzz*", "xx*", "pydoc_data"),
    *("lib2to3", "sitecustomize.py"),
)
"""Parts of a Python that the program does not need: tests, Tk, pip."""
UNNEEDED_ON_WINDOWS: Final = (
    *("include", "libs", "*.pdb", "CACHEDIR.TAG", "tcl*", "tk*.dll", "api-ms-*", "ucrtbase.dll"),
    "_wmi.pyd",  # `platform` would use it, which can take seconds
)
"""Files for compilers and debuggers, Tk, and the C runtime that Windows 10 has itself."""

_WINDOWS_PATHS: Final = b"Lib\r\nDLLs\r\n.\r\npackages\r\nimport site\r\n"
"""The only places where the Python for Windows looks for modules, whatever the environment says."""
PATH_TO_PACKAGES: Final = b"../../../packages\n"
"""A `.pth` file for `lib/python3.X/site-packages` of the Python for Linux and macOS."""
_WINDOWS_COMMAND: Final = b'@"%~dp0python\\python.exe" -P -m flamenco_p2p.cli %*\r\n'


def download_name(system: str, version: str) -> str:
    """`system`: with its processor, such as "windows-x64"."""
    return f"flamenco-p2p-{version}-{system}{'' if system.startswith('linux') else '.zip'}"


def script(name: str, **values: str) -> bytes:
    """Return a file of `scripts`, with values in its placeholders."""
    text = (SCRIPTS / name).read_text("utf-8")  # a checkout on Windows has other line ends
    return re.sub(r"@([A-Z]+)@", lambda found: values[found[1]], text).encode()


def is_among(path: str, patterns: Sequence[str]) -> bool:
    """Return whether a pattern matches the file's name, or that of one of its folders."""
    return any(fnmatch.filter(path.split("/"), pattern) for pattern in patterns)


def read_folder(folder: Path, *, without: Sequence[str] = ()) -> Files:
    """Return the files in a folder, without the files and folders that these patterns name."""
    files = {}
    for place, folders, names in os.walk(folder):
        folders[:] = [name for name in folders if not is_among(name, without)]
        for path in (Path(place, name) for name in names if not is_among(name, without)):
            if path.is_file():
                files[path.relative_to(folder).as_posix()] = path.read_bytes()
    return files


def below(folder: str, files: Files) -> Files:
    return {f"{folder}/{path}": content for path, content in files.items()}


def windows_python(files: Files) -> Files:
    """Return the needed files of a Python in python.org's layout, which needs nothing in PATH."""
    return {
        path.replace("Library/bin/", "DLLs/"): content
        for path, content in files.items()
        if re.fullmatch(r"(Lib|DLLs)/.+|(Library/bin/)?[^/]+\.dll|pythonw?\.exe|LICENSE.*", path)
        and not is_among(path, (*UNNEEDED, *UNNEEDED_ON_WINDOWS))
    }


def laid_out(system: str, series: str, python: Files, packages: Files) -> Files:
    """Return the folder of a download without the program. `series`: such as "3.15"."""
    names = sorted({path.partition("/")[0] for path in packages if ".dist-info/" in path})
    lines = (f"Python {series}, and the packages whose licences are in these folders:", *names, "")
    files = {"CONTENTS.txt": "\n".join(lines).encode()}
    if system.startswith("windows"):  # a release has a launcher instead
        files["flamenco-p2p.cmd"] = _WINDOWS_COMMAND
    return files | below(PYTHON, python) | below(PACKAGES, packages) | start_files(system, series)


def start_files(system: str, series: str) -> Files:
    """Return the files of a download that lead its Python to the packages, and start it."""
    if system.startswith("windows"):
        return {
            f"{PYTHON}/python{series.replace('.', '')}._pth": _WINDOWS_PATHS,
            f"{PACKAGES}/sitecustomize.py": script("sitecustomize_windows.py"),
        }
    files = {
        f"{PYTHON}/lib/python{series}/site-packages/packages.pth": PATH_TO_PACKAGES,
        f"{PACKAGES}/sitecustomize.py": script("sitecustomize_posix.py"),
    }
    if system.startswith("linux"):
        files[LINUX_START] = script("flamenco-p2p.sh", SERIES=series)
    return files


def app_files(series: str, version: str) -> Files:
    """Return the files of the Mac's app outside `APP_RESOURCES`, where the download's folder is."""
    return {
        "Contents/MacOS/flamenco-p2p": script("start_macos.sh", SERIES=series),
        "Contents/Info.plist": plistlib.dumps(app_info(version)),
    }


def with_packages(folder: Files, packages: Files) -> Files:
    """Return the folder of a download, with these packages in place of their earlier versions."""
    names = {re.split("[/-]", path)[0] for path in packages}  # of modules, and of their metadata
    own = tuple(f"{PACKAGES}/{name}{end}" for name in names for end in "/-")
    files = {path: content for path, content in folder.items() if not path.startswith(own)}
    return files | below(PACKAGES, packages)


def pack(system: str, version: str, folder: Files, program: Files) -> bytes:
    """Return the download of a folder and a program."""
    files = with_packages(folder, program)
    if system.startswith("linux"):
        return one_file(files, system, version, level=1)  # somebody waits, on a fast network
    if system.startswith("windows"):
        return zipped(below("flamenco-p2p", files))
    return zipped(below(APP, below(APP_RESOURCES, files) | app_files(_series_of(files), version)))


def _series_of(folder: Files) -> str:
    libraries = (re.match(rf"{PYTHON}/lib/python(3\.\d+)/", path) for path in folder)
    return next(filter(None, libraries))[1]


def one_file(files: Files, system: str, version: str, level: int = 6) -> bytes:
    """Return a shell script that is followed by these files, and unpacks them once."""
    buffer = io.BytesIO()
    with (
        gzip.GzipFile("", "wb", level, buffer, mtime=0) as packed,
        tarfile.open(fileobj=packed, mode="w", encoding="utf-8") as archive,
    ):
        for path, content in sorted(below("program", files).items()):
            entry = tarfile.TarInfo(path)
            entry.size, entry.mode, entry.mtime = len(content), mode_of(path), TIME_S
            archive.addfile(entry, io.BytesIO(content))
    digest = hashlib.sha256(buffer.getvalue()).hexdigest()[:12]
    values = {"VERSION": version, "SUM": digest, "NAME": download_name(system, version)}
    length = len(script("start.sh", **values, START="00000"))
    return script("start.sh", **values, START=f"{length + 1:05}") + buffer.getvalue()


def zipped(files: Files) -> bytes:
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w") as archive:
        for path, content in sorted(files.items()):
            entry = zipfile.ZipInfo(path, DATE)
            entry.create_system, entry.external_attr = 3, (0o100000 | mode_of(path)) << 16  # Unix
            archive.writestr(entry, content, zipfile.ZIP_DEFLATED)
    return buffer.getvalue()


def is_executable(path: str) -> bool:
    return is_among(path, ("bin", "MacOS"))


def mode_of(path: str) -> int:
    return 0o755 if is_executable(path) else 0o644


def app_info(version: str) -> dict[str, object]:
    """Return the app's `Info.plist`."""
    return {
        "CFBundleName": "Render Farm", "CFBundleIdentifier": "org.flamenco-p2p",
        "CFBundleExecutable": "flamenco-p2p", "CFBundlePackageType": "APPL",
        "CFBundleShortVersionString": version, "CFBundleVersion": version,
        "LSMinimumSystemVersion": "11.0", "LSUIElement": True,
        # A script has no architecture, so macOS would ask for Rosetta.
        "LSArchitecturePriority": ["arm64"], "LSRequiresNativeExecution": True,
        "NSLocalNetworkUsageDescription": "To find the other computers of the farm.",
        "NSAppleEventsUsageDescription": "To shut down this Mac when the farm is done.",
    }  # fmt: skip

"""Runs the build tools, and writes reproducible archives."""

from __future__ import annotations

import gzip
import os
import shutil
import subprocess
import sys
import tarfile
import zipfile
from collections.abc import Iterator
from pathlib import Path

# The time of all files in archives, so that the same commit gives the same bytes.
TIME_S = 1_767_225_600
DATE = (2026, 1, 1, 0, 0, 0)


def run(*command: str, check: bool = True) -> subprocess.CompletedProcess[str]:
    """Run a program, preferably from this environment; if it fails, exit with its output."""
    in_environment = Path(sys.executable).parent / command[0]
    command = (str(in_environment) if in_environment.exists() else command[0], *command[1:])
    # A studio's proxy may have its own certificate, which only this machine trusts.
    defaults = {"UV_SYSTEM_CERTS": "true", "UV_HTTP_RETRIES": "8"}
    environ = {**defaults, **os.environ, "SOURCE_DATE_EPOCH": str(TIME_S)}
    if shutil.which(command[0]) is None:
        sys.exit(f"The program {command[0]} is missing. Install it, then try again.")
    done = subprocess.run(command, capture_output=True, text=True, check=False, env=environ)
    if check and done.returncode:
        sys.exit(f"{' '.join(command)} failed:\n{done.stdout}{done.stderr}".rstrip())
    return done


def write_tar(folder: Path, path: Path) -> None:
    """Write `folder` as a reproducible tar.gz."""

    def normalize(entry: tarfile.TarInfo) -> tarfile.TarInfo:
        entry.uid = entry.gid = 0
        entry.uname = entry.gname = ""
        entry.mtime = TIME_S
        entry.mode = 0o755 if entry.isdir() or entry.mode & 0o100 else 0o644
        return entry

    with (
        path.open("wb") as file,
        gzip.GzipFile("", "wb", 6, file, mtime=0) as packed,
        tarfile.open(fileobj=packed, mode="w", format=tarfile.GNU_FORMAT) as archive,
    ):
        for item in _entries(folder):
            name = str(item.relative_to(folder.parent))
            archive.add(item, name, recursive=False, filter=normalize)


def write_zip(folder: Path, path: Path) -> None:
    """Write `folder` as a reproducible zip."""
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED, compresslevel=9) as archive:
        for item in _entries(folder):
            if item.is_file():
                entry = zipfile.ZipInfo(item.relative_to(folder.parent).as_posix(), DATE)
                entry.compress_type = zipfile.ZIP_DEFLATED
                entry.external_attr = (0o100755 if os.access(item, os.X_OK) else 0o100644) << 16
                archive.writestr(entry, item.read_bytes(), compresslevel=9)


def _entries(folder: Path) -> Iterator[Path]:
    yield folder
    yield from sorted(folder.rglob("*"))

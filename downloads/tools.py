"""Runs the build tools, and writes reproducible archives."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

from flamenco_p2p.distribution.packing import TIME_S, Files, below, mode_of, read_folder, zipped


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


def write_files(folder: Path, files: Files) -> None:
    """Write files below a folder, with the permissions that they have in a download."""
    for name, content in files.items():
        (path := folder / name).parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)
        path.chmod(mode_of(name))


def write_zip(folder: Path, path: Path) -> None:
    """Write `folder` as a reproducible zip."""
    path.write_bytes(zipped(below(folder.name, read_folder(folder))))

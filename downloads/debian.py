"""Installs Debian packages without asking: as root, or with sudo if it needs no password."""

import os
import shutil
import subprocess
from collections.abc import Sequence

from downloads.retries import tries


def install(packages: Sequence[str]) -> None:
    """Try to install packages. Ignore errors: `run` reports missing programs."""
    apt = shutil.which("apt-get")
    if not packages or apt is None:
        return
    command = [apt, "-qq"] if os.geteuid() == 0 else ["sudo", "-n", apt, "-qq"]
    if shutil.which(command[0]) is None or not _succeeds(*command, "--version"):
        return
    for _ in tries():
        _succeeds(*command, "update")  # another source may be broken
        if _succeeds(*command, "install", "-y", "--no-install-recommends", *packages):
            return


def _succeeds(*command: str) -> bool:
    environment = {**os.environ, "DEBIAN_FRONTEND": "noninteractive"}
    return subprocess.call(command, env=environment, stdout=subprocess.DEVNULL) == 0

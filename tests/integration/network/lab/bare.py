"""A machine whose node is installed as pipx does it, and one that has no Python."""

import shutil
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from flamenco_p2p.distribution.archives import build_wheel, wheel_name
from tests import NO_POWER
from tests.integration.network.lab.machine import ENTER, Machine
from tests.integration.network.lab.namespaces import ROOT
from tests.trials.software.installations import install

TOOLS = ("sh", "chmod", "cp", "dirname", "gzip", "id", "mkdir", "mktemp", "mv", "readlink", "rm",
         "tail", "tar", "uname", "wget")  # fmt: skip
# A node that is told to start with its machine must not reach the real one's service manager.
OF_SYSTEMD = ("/etc/systemd", "/run/systemd", "/run/dbus")


def install_as_pipx_does(folder: Path) -> Path:
    """Install this checkout in an environment of its own, without Blender; return its package."""
    folder.mkdir(parents=True)
    (wheel := folder / str(wheel_name())).write_bytes(build_wheel())
    package = install(wheel, folder / "venv")
    (folder / "venv" / "pipx_metadata.json").write_text("{}")
    return package


def pipx_node(machine: Machine, folder: Path, *options: str) -> Path:
    """Start the machine's node from an installation in `folder`; return its package.

    It is installed unless it is there. The node does not render.
    """
    if not folder.exists():
        install_as_pipx_does(folder)
    machine.start_installed(folder / "venv" / "bin" / "flamenco-p2p", *options)
    return next(folder.glob("venv/lib/*/site-packages/flamenco_p2p"))


class BareMachine:
    """It has `TOOLS`, and sees neither this Python, nor this checkout, nor the folders `hidden`."""

    def __init__(self, machine: Machine, home: Path, hidden: Sequence[Path] = ()) -> None:
        self.machine, self.home = machine, home
        tools = home.with_name(f"{home.name}-tools")
        home.mkdir()
        tools.mkdir()
        for name in TOOLS:
            (tools / name).symlink_to(str(shutil.which(name)))
        self.environ = {"HOME": str(home), "PATH": str(tools), **NO_POWER}
        pythons = {Path(sys.prefix), Path(sys.base_prefix)} - {Path("/usr")}  # Blender needs that
        folders = {*hidden, *pythons, ROOT, *filter(Path.is_dir, map(Path, OF_SYSTEMD))}
        machine.hidden = [one for one in folders if folders.isdisjoint(one.parents)]

    def popen(self, argv: Sequence[str | Path], **options: Any) -> subprocess.Popen[str]:
        command = (sys.executable, "-IS", ENTER, *self.machine.where(), *argv)
        return subprocess.Popen(command, env=self.environ, cwd=self.home, text=True, **options)

    def run(self, line: str, within_s: float = 300) -> str:
        """Run a line in its shell; return the output. Fails if the line fails."""
        pipes = {
            "stdin": subprocess.DEVNULL,
            "stdout": subprocess.PIPE,
            "stderr": subprocess.STDOUT,
        }
        with self.popen(("sh", "-c", line), **pipes) as shell:
            try:
                output = shell.communicate(timeout=within_s)[0]
            finally:
                shell.kill()
        assert shell.returncode == 0, output
        return output

"""A server with users and units of its own. Nothing that it writes reaches the real system."""

import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from tests.integration.network.lab.bare import BareMachine

# An overlay does not show the mounts below it, so the machine's id is written into it.
_PREPARE = """
set -e
id=$(cat /etc/machine-id || true)
for folder in /run /usr/local/bin /usr/local/lib /var/lib /var/log; do
    mount -t tmpfs -o mode=755 tmpfs $folder
done
mkdir -p /run/systemd/system /run/etc /run/work
mount -t overlay overlay -o lowerdir=/etc,upperdir=/run/etc,workdir=/run/work /etc
echo "$id" > /etc/machine-id
mkdir -p /etc/systemd/system /etc/polkit-1/rules.d
echo ready
exec cat
"""
_VARIABLES = {
    "PATH": "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
    "SYSTEMD_OFFLINE": "1",  # `systemctl` changes the links itself, as systemd does not run
}


def has_all_users() -> bool:
    """Return False for the root of a user namespace, who cannot become another user."""
    return Path("/proc/self/uid_map").read_text().split()[2] != "1"


class Server:
    """Root's shell on the server. `process` keeps its mounts."""

    def __init__(self, bare: BareMachine, process: int) -> None:
        self._bare, self._process = bare, process

    def path(self, name: str) -> Path:
        """Return how the test reaches a file of the server."""
        return Path(f"/proc/{self._process}/root{name}")

    def of_the_node(self, field: str) -> set[str]:
        """Return the numbers in a field of the status of the server's nodes, such as "Uid"."""
        network = Path(f"/proc/{self._process}/ns/net").readlink()
        found: set[str] = set()
        for process in Path("/proc").glob("[0-9]*"):
            with suppress(OSError):  # it has ended
                is_here = (process / "ns/net").readlink() == network
                if is_here and b"flamenco_p2p.cli" in (process / "cmdline").read_bytes():
                    lines = (process / "status").read_text().splitlines()
                    found.update(dict(line.split(":", 1) for line in lines)[field].split())
        return found

    def run(self, line: str, status: int = 0) -> str:
        """Run a line in root's home folder; return the output. Fails with another exit status."""
        enter = ("nsenter", f"--target={self._process}", "--mount", "--net", "--uts")
        done = subprocess.run(
            (*enter, "sh", "-c", f"cd && umask 077 && {line}"),
            env=self._bare.environ,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=300,
            check=False,
        )
        assert done.returncode == status, done.stdout
        return done.stdout


@contextmanager
def with_own_system(bare: BareMachine) -> Iterator[Server]:
    bare.environ |= _VARIABLES
    bare.home.chmod(0o700)
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with bare.popen(("sh", "-c", _PREPARE), **pipes) as holder:
        assert holder.stdout.readline() == "ready\n"
        yield Server(bare, holder.pid)

"""A real Slurm of one computer, with all its files in one folder and a network of its own."""

import os
import shutil
import socket
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from tests.integration.farm.studio import patiently
from tests.integration.network.lab import namespaces
from tests.integration.network.lab.namespaces import run

# The computer claims room for three of the example's jobs.
CONFIGURATION = """
ClusterName=lab
SlurmctldHost={host}(127.0.0.1)
AuthInfo=socket={folder}/munge
StateSaveLocation={folder}/state
SlurmdSpoolDir={folder}/spool
SlurmctldPidFile={folder}/slurmctld.pid
SlurmdPidFile={folder}/slurmd.pid
MailProg=/bin/true
ProctrackType=proctrack/linuxproc
SelectType=select/cons_tres
SchedulerParameters=batch_sched_delay=0
SlurmdParameters=config_overrides
MinJobAge=3600
NodeName={host} NodeAddr=127.0.0.1 CPUs=24 RealMemory=50000
PartitionName=all Nodes=ALL Default=YES
"""


@contextmanager
def running_slurm(log: Path) -> Iterator[None]:
    """Run Slurm, and move this thread into its network. All processes there end with it."""
    if not all(map(shutil.which, ("munged", "slurmctld", "slurmd", "sbatch"))):
        pytest.skip("Slurm is not installed")
    if Path("/proc/self/setgroups").read_text().strip() == "deny":
        pytest.skip("Slurm needs the real root")
    with ExitStack() as stack:
        folder = Path(stack.enter_context(TemporaryDirectory()))  # short enough for sockets
        host = socket.gethostname().partition(".")[0]
        (folder / "slurm.conf").write_text(CONFIGURATION.format(host=host, folder=folder))
        (folder / "cgroup.conf").write_text("CgroupPlugin=cgroup/v1\n")  # v2 would call systemd
        (folder / "key").write_bytes(os.urandom(32))
        stack.enter_context(pytest.MonkeyPatch.context()).setenv(
            "SLURM_CONF", f"{folder}/slurm.conf"
        )
        daemons = stack.enter_context(ExitStack())
        (network,) = namespaces.make(["slurm"])
        stack.callback(namespaces.remove, [network])
        stack.enter_context(namespaces.inside(network))
        run("ip", "link", "set", "lo", "up")
        run("ip", "address", "add", "127.0.0.2/8", "dev", "lo")  # or `getaddrinfo` finds no IPv4
        output = stack.enter_context(log.open("ab"))

        def start(*argv: str) -> None:
            daemons.enter_context(subprocess.Popen(argv, stdout=output, stderr=output, cwd=folder))

        files = (f"--{name}-file={folder}/{name}" for name in ("key", "pid", "seed"))
        start("munged", "--foreground", "--force", f"--socket={folder}/munge", *files)
        patiently((folder / "munge").exists, 60)
        start("slurmctld", "-D")
        start("slurmd", "-D")
        patiently(lambda: run("sinfo", "--noheader", "--format=%T") == "idle\n", 60)
        yield


def slurm_jobs() -> dict[str, str]:
    """Return the states of all jobs, also of those that have ended, by their ids."""
    lines = run("squeue", "--noheader", "--array", "--states=all", "--format=%i %T").splitlines()
    return dict(sorted(map(str.split, lines)))

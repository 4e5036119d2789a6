"""A node keeps to the cores and the memory that Slurm, Kubernetes or Docker grant it."""

import os
import re
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import psutil
import pytest

from flamenco_p2p.common.notices import Notice, errors
from flamenco_p2p.system import hardware, resources
from flamenco_p2p.worker import capacity

GIB = 1 << 30
UNLIMITED = 9223372036854771712  # in version 1
DISK = "25 1 8:1 / / rw,relatime shared:1 - ext4 /dev/sda1 rw"
pytestmark = pytest.mark.linux


class Host:
    """Has 128 idle cores and 512 GiB, and the files of control groups in a folder."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.now_s, self.allowed, self.busy = folder, 100.0, set(range(128)), set()

    def mounts(self, groups: str, *mounts: tuple[str, str]) -> None:
        """`mounts`: the controllers ("" for version 2), and the group at the top of each."""
        lines = [
            f"30 25 0:26 {root} {self.folder}/{names or 'all'} rw shared:4 - "
            + (f"cgroup cgroup rw,{names}" if names else "cgroup2 cgroup2 rw,nsdelegate")
            for names, root in mounts
        ]
        self.write("", {"cgroup": groups, "mountinfo": "\n".join([DISK, *lines])})

    def write(self, group: str, files: dict[str, object]) -> None:
        (self.folder / group).mkdir(parents=True, exist_ok=True)
        for name, content in files.items():
            (self.folder / group / name).write_text(f"{content}\n")

    def times(self, *, percpu: bool = False) -> object:
        each = [0.0 if core in self.busy else self.now_s for core in range(128)]
        return (
            [SimpleNamespace(idle=s) for s in each] if percpu else SimpleNamespace(idle=sum(each))
        )


@pytest.fixture
def host(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Host:
    host, memory = Host(tmp_path), SimpleNamespace(total=512 * GIB, available=400 * GIB)
    monkeypatch.setattr(resources, "OWN_PROCESS", tmp_path)
    monkeypatch.setattr(resources, "steady_s", lambda: host.now_s)
    monkeypatch.setattr(psutil, "virtual_memory", lambda: memory)
    monkeypatch.setattr(psutil, "cpu_count", lambda: 128)
    monkeypatch.setattr(psutil, "cpu_times", host.times)
    monkeypatch.setattr(os, "sched_getaffinity", lambda _: host.allowed)
    return host


def test_without_limits_all_of_the_host_counts(host: Host) -> None:
    host.mounts("0::/user.slice", ("", "/"))
    host.write(
        "all/user.slice", {"memory.max": "max", "memory.current": GIB, "cpu.max": "max 1000"}
    )
    assert (resources.cores(), *resources.memory()) == (128, 512 * GIB, 400 * GIB)


def test_a_pod_has_its_limits_and_cached_files_are_free(host: Host) -> None:
    host.mounts("0::/", ("", "/"))
    stat = f"anon {2 * GIB}\nfile {13 * GIB}\nshmem {GIB}\n"
    stat += f"inactive_file {9 * GIB}\nactive_file {3 * GIB}"
    files = {"memory.max": 16 * GIB, "memory.current": 15 * GIB, "memory.stat": stat}
    host.write("all", files | {"memory.high": "max", "cpu.max": "750000 100000"})
    assert (resources.cores(), *resources.memory()) == (8, 16 * GIB, 13 * GIB)
    assert capacity.room_for_more(2 * GIB) == 4
    shown = hardware.hardware(host.folder)
    assert (shown.cores, shown.memory_bytes) == (8, 16 * GIB)


def test_the_tightest_of_nested_limits_counts(host: Host) -> None:
    host.mounts("0::/slurm/job_7/step_0/task_0", ("", "/"))
    host.write("all/slurm", {"memory.max": 64 * GIB, "memory.current": 61 * GIB})  # other jobs
    host.write("all/slurm/job_7", {"memory.high": 16 * GIB, "memory.current": GIB})
    host.write("all/slurm/job_7/step_0", {"cpu.max": "400000 100000"})
    host.write("all/slurm/job_7/step_0/task_0", {"memory.max": "max", "cpu.max": "600000 100000"})
    assert (resources.cores(), *resources.memory()) == (4, 16 * GIB, 3 * GIB)


def test_a_container_with_the_first_version_sees_its_group_at_the_top(host: Host) -> None:
    groups = "4:memory:/docker/a1/node\n3:cpuset:/\n2:cpu,cpuacct:/docker/a1/node\n0::/"
    mounts = ("memory", "/docker/a1"), ("cpu,cpuacct", "/docker/a1"), ("cpuset", "/"), ("", "/")
    host.mounts(groups, *mounts)
    stat = f"inactive_file 0\ntotal_inactive_file {GIB}"
    used = {"memory.usage_in_bytes": 3 * GIB, "memory.stat": stat}
    host.write("memory", {"memory.limit_in_bytes": 8 * GIB} | used)
    host.write("memory/node", {"memory.limit_in_bytes": UNLIMITED} | used)
    host.write("cpu,cpuacct", {"cpu.cfs_quota_us": -1, "cpu.cfs_period_us": 100000})
    host.write("cpu,cpuacct/node", {"cpu.cfs_quota_us": 50000, "cpu.cfs_period_us": 100000})
    assert (resources.cores(), *resources.memory()) == (1, 8 * GIB, 6 * GIB)


def test_only_cores_of_the_affinity_can_be_idle(host: Host) -> None:
    host.allowed, host.busy = set(range(16, 24)), set(range(22))
    idle = resources.IdleCores()
    idle.measure()
    host.now_s += 10
    assert (resources.cores(), idle.measure()) == (8, 2)


def test_a_quota_that_is_used_up_leaves_no_idle_cores(host: Host) -> None:
    host.mounts("0::/", ("", "/"))
    host.write("all", {"cpu.max": "800000 100000", "cpu.stat": "usage_usec 0"})
    idle = resources.IdleCores()
    assert idle.busy_percent() == 0
    for used_s, percent in ((20, 25), (100, 100)):
        host.now_s += 10
        host.write("all", {"cpu.stat": f"usage_usec {used_s * 10**6}"})
        assert idle.busy_percent() == percent


def test_the_affinity_of_a_real_process_counts() -> None:
    asks = f"from {resources.__name__} import CORES; exit(10 + CORES)"
    argv = "taskset", "--cpu-list", str(max(os.sched_getaffinity(0))), sys.executable, "-c", asks
    assert subprocess.run(argv, check=False).returncode == 11


def test_a_scene_that_fills_the_granted_memory_needs_more(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(resources, "MEMORY_BYTES", GIB)
    needed = capacity.missing_memory([Notice(errors.OUT_OF_MEMORY)], peak_bytes=GIB)
    assert needed is not None
    assert needed.memory_over_mib == 1024


def test_no_other_module_asks_for_the_hosts_cores_or_memory() -> None:
    asks = re.compile(r"cpu_count|virtual_memory|psutil\.cpu_(times|percent)")
    files = Path(resources.__file__).parents[1].rglob("*.py")
    assert [one.name for one in files if asks.search(one.read_text("utf-8"))] == ["resources.py"]

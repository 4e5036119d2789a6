"""File operations use another method if the file system does not support the first one."""

import errno
import os
import subprocess
import sys
from pathlib import Path

import pytest

from flamenco_p2p.common.results import file_operations
from flamenco_p2p.system import disk
from tests.support.failing_calls import where_calls_fail

pytestmark = pytest.mark.on_windows


@pytest.mark.linux
def test_a_mac_uses_fsync_on_network_drives(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """F_FULLFSYNC fails there; this test uses a command that Linux does not know."""
    import fcntl

    flushed = []
    real = os.fsync
    monkeypatch.setattr(fcntl, "F_FULLFSYNC", 9999, raising=False)
    monkeypatch.setattr(os, "fsync", lambda file: flushed.append(real(file)))
    monkeypatch.setattr(sys, "platform", "darwin")
    disk.flush(tmp_path)
    (tmp_path / "x").touch()
    disk.flush(tmp_path / "x")
    assert len(flushed) == 2


@pytest.mark.linux
@pytest.mark.parametrize("error", [errno.EXDEV, errno.EBUSY, errno.ENOSYS])
def test_a_file_is_copied_if_it_cannot_be_renamed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, error: int
) -> None:
    monkeypatch.setattr(file_operations, "BUSY_PAUSES_S", (0.0,))
    new, old = tmp_path / "new", tmp_path / "old"
    for act in (disk.replace, disk.rename_if_free):
        new.write_text(act.__name__)
        new.chmod(0o444)
        where_calls_fail(("link", "rename"), error, lambda act=act: act(new, old))
        assert old.read_text() == act.__name__
        assert not new.exists()
        old.unlink()


@pytest.mark.linux
def test_locking_works_on_a_disk_with_only_one_kind_of_locks(tmp_path: Path) -> None:
    lock = tmp_path / "lock"
    script = f"from flamenco_p2p.system.disk import lock; print(lock(open({str(lock)!r}, 'a+b')))"

    def both() -> tuple[bool, str]:
        with lock.open("a+b") as file:
            first = disk.lock(file)
            other = subprocess.run([sys.executable, "-c", script], capture_output=True, check=True)
            return first, other.stdout.decode().strip()

    assert where_calls_fail(("flock",), errno.ENOLCK, both) == (True, "False")

"""A rendered frame is delivered, whatever the disks on its way support."""

import errno
import os
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.common.results import file_operations
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.files.blobs.store import BlobStore
from flamenco_p2p.files.blobs.workspaces import Workspaces, put_manifest
from flamenco_p2p.files.output_folder import deliver_file
from flamenco_p2p.store.local.output_folders import OutputFolders
from flamenco_p2p.wire.files.checkout_manifest import ManifestFile
from tests.support.failing_calls import ACTS, where_calls_fail

pytestmark = [pytest.mark.on_windows, pytest.mark.linux]

ERRORS = (
    "EPERM", "ENOENT", "EIO", "EAGAIN", "ENOMEM", "EACCES", "EBUSY", "EEXIST", "EXDEV", "EISDIR",
    "EINVAL", "ENOTTY", "ETXTBSY", "ENOSPC", "EROFS", "EMLINK", "ENOLCK", "ENOSYS", "EOPNOTSUPP",
    "ESTALE", "EDQUOT", "ETIMEDOUT",
)  # fmt: skip
NFS_ENOTSUPP = 524  # has no name in Python
NO_OTHER_WAY = {
    "rename": {"ENOSPC", "EDQUOT", "EROFS"},
    "fsync": {"EIO", "ENOSPC", "EDQUOT", "EROFS", "ENOMEM", "ESTALE", "ETIMEDOUT"},
}


@pytest.fixture(autouse=True)
def impatient(monkeypatch: pytest.MonkeyPatch) -> None:
    """Do not wait for programs that keep a file open."""
    monkeypatch.setattr(file_operations, "BUSY_PAUSES_S", (0.0,))


class Farm:
    """A worker that has rendered a frame again, and the artist's output folder."""

    def __init__(self, folder: Path, threads: ThreadPoolExecutor, homes: OutputFolders) -> None:
        self.blobs = BlobStore(folder / "file-store", "anna", threads)
        self.places = Workspaces(folder / "work", self.blobs, "linux")
        self.home = folder / "renders"
        self.records = homes.deliveries_of(JobId(b"j" * 16))
        self.scene = self.blobs.put_pieces([b"scene"])
        self.brought = self.blobs.put_pieces([b"an earlier frame"])
        self.manifest = put_manifest(self.blobs, [ManifestFile("x.blend", *self.scene)])

    def render(self, attempt: str) -> None:
        """Do a task, from its input files to the frames in the output folder."""
        inputs = self.places.enter(attempt, self.manifest)
        assert Path(inputs, "x.blend").read_bytes() == b"scene"
        outputs = self.places.prepare_outputs(attempt, {"0001.png": self.brought})
        Path(outputs, "0002.png").write_text(attempt)
        Path(outputs, f"{attempt}.png").write_text(attempt)
        made = self.places.new_outputs(attempt, {"0001.png": self.brought})
        assert [path for path, _ in made] == ["0002.png", f"{attempt}.png"]
        for path, here in made:
            self.deliver(path, self.blobs.put_file(here))
        self.places.leave(attempt)
        self.places.delete_outputs(attempt)

    def deliver(self, path: str, blob: Blob) -> None:
        """Deliver a stored file."""
        assert self.blobs.touch_intact(blob)
        put = deliver_file(self.home, path, blob, self.blobs.path(blob), self.records, "linux")
        assert put.path == self.home / path

    def has(self, attempt: str) -> bool:
        """Return whether only the frames of an attempt are in the output folder."""
        others = [path for path in self.home.iterdir() if not path.name.startswith("again")]
        return [path.name for path in others] == ["0002.png"] and all(
            Path(self.home, name).read_text() == attempt for name in ("0002.png", f"{attempt}.png")
        )


@pytest.fixture
def farm() -> Iterator[Farm]:
    """Return a farm in memory if possible, where flushing takes no time."""
    with (
        TemporaryDirectory(dir="/dev/shm" if os.access("/dev/shm", os.W_OK) else None) as name,
        ThreadPoolExecutor(1) as threads,
        closing(OutputFolders(Path(name, "homes.db"))) as homes,
    ):
        yield Farm(Path(name), threads, homes)


@pytest.mark.parametrize("acts", [*((act,) for act in ACTS), ("clone", "link", "rename", "utime")])
def test_a_frame_is_delivered_despite_any_disk_error(farm: Farm, acts: tuple[str, ...]) -> None:
    """Each operation fails with each error. There is a fallback, or an error with a remedy."""
    errors = set()
    for name in (*ERRORS, ""):
        number = getattr(errno, name) if name else NFS_ENOTSUPP
        attempt = f"again-{name or number}"
        try:
            where_calls_fail(acts, number, lambda attempt=attempt: farm.render(attempt))
        except FarmError as error:
            errors.add(name if error.remedy else f"{name} without a remedy")
            farm.render(attempt)  # the disk works again
        assert farm.has(attempt), name
    assert errors == set().union(*(NO_OTHER_WAY.get(act, set()) for act in acts))


def test_a_name_that_the_disk_refuses_is_replaced(
    farm: Farm, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Linux accepts `take: 2`; a Windows disk mounted there does not."""
    real = os.mkdir

    def of_windows(path: str, mode: int = 0o777) -> None:
        if ":" in os.fspath(path):
            raise OSError(errno.EINVAL, os.strerror(errno.EINVAL), path)
        real(path, mode)

    monkeypatch.setattr(os, "mkdir", of_windows)
    put = deliver_file(
        farm.home, "take: 2/x.png", farm.scene, farm.blobs.path(farm.scene), farm.records, "linux"
    )
    assert put.path == farm.home / "take%3A 2/x.png"

"""Network drives are recognized in a table of mounts."""

import pytest

from flamenco_p2p.rules.files.network_filesystems import (
    Mount,
    has_stable_inodes,
    network_filesystem,
)

MOUNTS = (
    Mount("/", "ext4", "rw"),
    Mount("/home", "autofs"),
    Mount("/home", "nfs4", "rw,vers=4.2"),
    Mount("/home/anna/disk", "xfs"),
    Mount("/home/anna/phone", "fuse.sshfs"),
    Mount("/home/anna/vault", "fuse.gocryptfs"),
    Mount("/mnt/c", "9p"),
    Mount("/media/stick", "vfat"),
)


@pytest.mark.parametrize(
    ("path", "kind"),
    [
        ("/var/lib/node", None),
        ("/home/anna/node", "nfs4"),
        ("/home", "nfs4"),
        ("/homework/node", None),
        ("/home/anna/disk/node", None),
        ("/home/anna/disks/node", "nfs4"),
        ("/home/anna/phone/node", "fuse.sshfs"),
        ("/home/anna/vault/node", None),
        ("/mnt/c/Users/anna", "9p"),
        ("/media/stick/node", None),
    ],
)
def test_the_nearest_mount_above_a_folder_decides(path: str, kind: str | None) -> None:
    assert network_filesystem(path, MOUNTS) == kind


def test_an_unknown_mount_counts_as_local() -> None:
    assert network_filesystem("/anywhere", ()) is None
    assert has_stable_inodes("/anywhere", ())


def test_the_root_of_a_container_counts_as_local() -> None:
    assert network_filesystem("/data", [Mount("/", "9p")]) is None


def test_windows_network_drives_are_recognized() -> None:
    drives = [Mount("C:\\", "NTFS", "rw,fixed"), Mount("Z:\\", "NTFS", "rw,remote")]
    assert network_filesystem("c:\\Users\\anna", drives) is None
    assert network_filesystem("z:\\renders", drives) == "NTFS"
    assert network_filesystem("\\\\server\\renders", drives) is not None


def test_files_on_a_usb_stick_have_no_stable_inodes() -> None:
    assert has_stable_inodes("/var/lib/node", MOUNTS)
    assert not has_stable_inodes("/media/stick/node", MOUNTS)

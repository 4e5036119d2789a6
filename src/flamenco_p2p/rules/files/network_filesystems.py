"""Recognize network drives in a table of mounts.

Databases on network drives get damaged sooner or later, as locks and syncs are not reliable there.
"""

from collections.abc import Iterable
from typing import Final

from msgspec import Struct

_NETWORK_FILESYSTEMS: Final = frozenset({
    "nfs", "nfs4", "cifs", "smb", "smb2", "smb3", "smbfs", "afp", "afpfs", "webdav", "davfs",
    "ncpfs", "9p", "afs", "openafs", "coda", "ceph", "glusterfs", "lustre", "beegfs", "gpfs",
    "ocfs2", "gfs2", "orangefs", "pvfs2", "moosefs", "sshfs", "vboxsf", "prl_fs", "vmhgfs", "acfs",
    "panfs", "weka",
})  # fmt: skip
# These FUSE file systems show a local disk. All other FUSE file systems count as network drives.
_LOCAL_FUSE_FILESYSTEMS: Final = frozenset({
    "fuse.bindfs", "fuse.cryfs", "fuse.ecryptfs", "fuse.encfs", "fuse.exfat", "fuse.fuse-overlayfs",
    "fuse.gocryptfs", "fuse.lxcfs", "fuse.mergerfs", "fuse.ntfs", "fuse.ntfs-3g", "fuse.zfs",
})  # fmt: skip
# These file systems give files new inode numbers each time they are mounted.
_UNSTABLE_INODE_FILESYSTEMS: Final = frozenset({"vfat", "msdos", "exfat", "fat32", "fuseblk"})


class Mount(Struct, frozen=True):
    point: str
    kind: str  # This is the type of the file system, such as "nfs".
    options: str = ""


def network_filesystem(path: str, mounts: Iterable[Mount]) -> str | None:
    """Return the file system of an absolute path if it is on a network drive, else None."""
    if path.startswith("\\\\"):
        return "a share"
    mount = _find_mount(path, mounts)
    # A root file system of the type 9p is a container's own disk.
    if mount is None or (mount.kind == "9p" and mount.point == "/"):
        return None
    kind = mount.kind.lower()
    remote = (
        kind in _NETWORK_FILESYSTEMS
        or (kind.startswith("fuse.") and kind not in _LOCAL_FUSE_FILESYSTEMS)
        or "remote" in mount.options.split(",")
    )
    return mount.kind if remote else None


def has_stable_inodes(path: str, mounts: Iterable[Mount]) -> bool:
    mount = _find_mount(path, mounts)
    kind = "" if mount is None else mount.kind
    return kind.lower() not in _UNSTABLE_INODE_FILESYSTEMS and not kind.startswith("fuse.")


def _find_mount(path: str, mounts: Iterable[Mount]) -> Mount | None:
    """Return the innermost mount that contains a path. At one mount point, the last mount wins."""
    above = [mount for mount in mounts if _is_below(path, mount.point)]
    return max(reversed(above), key=lambda mount: len(mount.point), default=None)


def _is_below(path: str, folder: str) -> bool:
    if "\\" in folder:  # Paths on Windows ignore case.
        path, folder = path.lower(), folder.lower()
    separator = "\\" if "\\" in folder else "/"
    return path == folder or path.startswith(folder.rstrip(separator) + separator)

"""The node's data folder: its place, its lock, the node's identity, and the token of the user.

Each machine has its own folder, named by a hash of the machine's id, and never on a network drive.

Two nodes must never have the same identity: a node that votes twice loses jobs. So the identity
belongs to the machine and to the inode of its file. The folder can be renamed, moved to another
disk and restored from a backup, and the system can be installed anew. But in a copy beside it, or
on a copied disk in another machine, the node gets a new identity and takes over the data.
"""

import re
import secrets
import stat
import uuid
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec
import platformdirs
import psutil
from msgspec import Struct

from flamenco_p2p.bundled_files import is_in_image
from flamenco_p2p.common.errors import Conflict, InternalError, Refused
from flamenco_p2p.common.machine import node_search
from flamenco_p2p.common.machine.node_search import (
    ADDRESS_FILE,
    DATA_MARK,
    OWN_FOLDER,
    TOKEN_FILE,
    machine_id,
)
from flamenco_p2p.common.machine.node_search import NODE_FILE as NODE_FILE
from flamenco_p2p.farm.ids import NodeId, format_id, parse_id
from flamenco_p2p.rules.files import network_filesystems
from flamenco_p2p.rules.files.network_filesystems import Mount, network_filesystem
from flamenco_p2p.system import disk
from flamenco_p2p.system.tools import runs_on, user_id

PROGRAM_FILE = "program"
OPTIONS_FILE = "start-options.json"  # exists while a node runs
WORKER_FILE = "worker/credentials.json"
FORMAT_FILE = "format"
LOCK_FILE = "lock"
WRITE_FAILED_MARK = "write-failed"  # makes the next start check the databases
FORMAT = 2
"""Programs with a lower number leave the folder alone. Raising it thus ends the way back from an
update; changes of the databases need no higher number."""
_PRIVATE_KEY_BYTES = 32  # of Ed25519

_ETHERNET: Final = "[0-9a-f]{2}(:[0-9a-f]{2}){5}"
_VIRTUAL: Final = (  # VirtualBox, VMware, Hyper-V, Xen, Parallels: copied machines may share them
    "08:00:27", "00:05:69", "00:0c:29", "00:1c:14", "00:50:56", "00:15:5d", "00:16:3e", "00:1c:42",
)  # fmt: skip


class NodeFile(msgspec.Struct):
    """`node.json`. Empty values are unknown, and not checked."""

    node_id: str
    private_key: str  # raw Ed25519, hexadecimal
    machine: str = ""  # hash of the system's id
    number: int = 0  # this file's inode
    copied_from: str = ""  # the id of the node from which the folder was copied
    place: str = ""  # the folder
    cards: tuple[str, ...] = ()  # addresses of network cards; they outlast a reinstalled system


class Identity(Struct, frozen=True):
    node: NodeId
    public_key: bytes
    copied_from: NodeId | None = None  # whose data this node takes over; set at later starts, too
    private_key: bytes = b""


def default_folder(mounts: Sequence[Mount] | None = None) -> Path:
    """Return the first of the usual places that is on a local disk, else the first. Blocks."""
    mounts = disk.mounts() if mounts is None else mounts
    kinds = platformdirs.user_data_dir, platformdirs.user_state_dir, platformdirs.user_cache_dir
    bases = (Path(kind(OWN_FOLDER, appauthor=False)) for kind in kinds)
    places = [*node_search.folders_in(bases, machine_id())]
    local = (place for place in places if network_filesystem(_real(place), mounts) is None)
    return next(local, places[0])


def cache_folder() -> Path:
    """Return the folder for this user's caches. They can be deleted at any time."""
    return platformdirs.user_cache_path(OWN_FOLDER, appauthor=False)


class DataFolder:
    """An open data folder, locked for this process. All methods block."""

    def __init__(self, path: Path, mounts: Sequence[Mount] | None = None) -> None:
        """Create and lock it. Raises `Conflict` if it is in use, `Refused` on a network drive."""
        mounts = disk.mounts() if mounts is None else mounts
        if (kind := network_filesystem(_real(path), mounts)) is not None:
            raise Refused(
                f"The data folder {path} is on a network drive ({kind}), where databases break.",
                remedy="Name a folder on a disk of this machine with --data-dir.",
            )
        path.mkdir(parents=True, exist_ok=True)
        _refuse_foreign_owner(path)
        if not node_search.has_node_data(path):  # else a migration first marks the trees in it
            mark_data_folder(path)
        self.path, self._place = path, _real(path)
        self._has_stable_inodes = network_filesystems.has_stable_inodes(self._place, mounts)
        self._lock = (path / LOCK_FILE).open("a+b")
        try:
            is_ours = disk.lock(self._lock)
        except OSError as error:
            self._lock.close()
            raise Refused(
                f"Files in the data folder {path} cannot be locked ({error.strerror}), so two "
                "nodes could use it at once.",
                remedy="Name a folder on another disk of this machine with --data-dir.",
            ) from error
        if not is_ours:
            self._lock.close()
            raise Conflict(
                f"A node is running already with the data folder {path}.",
                remedy="Use that one, or start another with its own --data-dir.",
            )
        try:
            self._check_format()
        except BaseException:
            disk.unlock(self._lock)
            raise

    def _check_format(self) -> None:
        """Refuse a folder of a newer program, and keep older programs out of this one."""
        path = self.path / FORMAT_FILE
        text = path.read_text(encoding="utf-8", errors="replace").strip() if path.exists() else ""
        if text.isdecimal() and int(text) > FORMAT:
            raise Refused(
                f"The data folder {self.path} was used by a newer flamenco-p2p (format {text}).",
                remedy="Update this program, or name another folder with --data-dir.",
            )
        if text != str(FORMAT):
            disk.write_atomically(path, f"{FORMAT}\n".encode())

    def identity(self) -> Identity:
        """Return the identity, a new one at first and in a copy. Raises `InternalError`."""
        path = self.path / NODE_FILE
        machine = node_search.machine_hash(machine_id())
        known = _read_node_file(path)
        if known is None:
            known = self._write_node_file(_new_node_file(), machine)
        elif self._is_copy(known, path, machine) and self._is_at_its_place_alone(known, machine):
            # The disk was replaced, or a backup restored: the votes since then are unknown.
            (self.path / WRITE_FAILED_MARK).touch()
            disk.flush(self.path)
            known = self._write_node_file(known, machine)
        elif self._is_copy(known, path, machine):
            disk.write_atomically(self.path / f"{NODE_FILE}.old", path.read_bytes(), private=True)
            for secret in (TOKEN_FILE, WORKER_FILE):  # else both nodes would have one worker
                (self.path / secret).unlink(missing_ok=True)
            known = self._write_node_file(_new_node_file(copied_from=known.node_id), machine)
        elif (
            (machine and known.machine != machine)
            or (self._has_stable_inodes and not known.number)
            or known.place != self._place
            or (not known.cards and unique_addresses())
        ):
            known = self._write_node_file(known, machine)
        node, origin = parse_id(known.node_id), parse_id(known.copied_from)
        assert node is not None  # noqa: S101 -- checked when reading, or just created
        source = None if origin is None else NodeId(origin)
        return Identity(NodeId(node), _public_key(known), source, bytes.fromhex(known.private_key))

    def token(self) -> str:
        """Return the secret of this machine's user, from a private file; create it if necessary."""
        path = self.path / TOKEN_FILE
        token = node_search.read_token(self.path)
        if token is not None and (runs_on("win32") or not path.stat().st_mode & 0o077):
            return token
        token = secrets.token_hex(node_search.TOKEN_BYTES)
        disk.write_atomically(path, token.encode(), private=True)
        return token

    def _is_copy(self, file: NodeFile, path: Path, machine: str) -> bool:
        if file.machine and machine and not _is_this_computer(file, machine):
            return True
        return file.number != 0 and self._has_stable_inodes and file.number != path.stat().st_ino

    def _is_at_its_place_alone(self, file: NodeFile, machine: str) -> bool:
        """Return whether a copied folder is the only one: its origin on this machine is gone."""
        if is_in_image():  # each volume is mounted at the same place, and sees no other
            return False
        is_alone = file.place == self._place or read_node_id(Path(file.place)) != file.node_id
        return file.place != "" and is_alone and _is_this_computer(file, machine)

    def _write_node_file(self, file: NodeFile, machine: str) -> NodeFile:
        file.machine = machine or file.machine
        file.cards = unique_addresses() or file.cards
        file.place = self._place

        def content(number: int) -> bytes:
            file.number = number if self._has_stable_inodes else 0
            return msgspec.json.encode(file)

        disk.write_atomically(self.path / NODE_FILE, content, private=True)
        return file

    def forget_identity(self) -> None:
        """Create a new identity at the next start, because another machine has the same one."""
        disk.replace(self.path / NODE_FILE, self.path / f"{NODE_FILE}.old")

    def renew_key(self) -> None:
        """Use a new key from the next start on. The id stays, since jobs and files name it."""
        if (file := _read_node_file(self.path / NODE_FILE)) is not None:
            file.private_key = secrets.token_hex(_PRIVATE_KEY_BYTES)
            self._write_node_file(file, "")

    def write_address(self, url: str) -> None:
        """Save this node's address for commands on this machine."""
        disk.write_quickly(self.path / ADDRESS_FILE, f"{url}\n".encode())

    def write_start_command(self, command: Sequence[str]) -> None:
        """Save the command that starts this node, so that Blender's add-on can start it."""
        if read_start_command(self.path) == tuple(command):
            return  # so that the node also starts on a full disk
        disk.write_quickly(self.path / PROGRAM_FILE, msgspec.json.encode(list(command)))

    def write_start_options(self, options: Sequence[str]) -> None:
        """Save the options of the running node, so that `autostart` can keep them."""
        path = self.path / OPTIONS_FILE
        path.unlink(missing_ok=True)
        if options:
            with suppress(OSError):  # the node also starts on a full disk
                path.write_bytes(msgspec.json.encode(list(options)))

    def release(self) -> None:
        """Unlock the folder; a second call does nothing."""
        if self._lock.closed:
            return
        for name in (ADDRESS_FILE, OPTIONS_FILE):
            with suppress(OSError):  # `stop` may be reading it, which Windows minds
                disk.delete_file(self.path / name)
        disk.unlock(self._lock)


def mark_data_folder(folder: Path) -> None:
    """Record that a folder is a node's."""
    with suppress(OSError):  # the node also starts on a full disk, and tries again next time
        (folder / DATA_MARK).touch()


def read_node_id(folder: Path) -> str:
    return file.node_id if (file := disk.read_json(folder / NODE_FILE, NodeFile)) else ""


def was_on_this_computer(folder: Path) -> bool:
    file = _read_node_file(folder / NODE_FILE)
    return file is not None and _is_this_computer(file, "")


def read_start_command(folder: Path) -> tuple[str, ...]:
    return disk.read_json(folder / PROGRAM_FILE, tuple[str, ...]) or ()


def read_start_options(folder: Path) -> tuple[str, ...]:
    """Jobs can write this file, and a line break in an option would add a line to root's unit."""
    options = disk.read_json(folder / OPTIONS_FILE, tuple[str, ...]) or ()
    return tuple(one for one in options if one.startswith("--") and one.isprintable())


def _read_node_file(path: Path) -> NodeFile | None:
    try:
        file = msgspec.json.decode(path.read_bytes(), type=NodeFile)
        _public_key(file)
    except FileNotFoundError, ValueError, msgspec.MsgspecError:
        return None
    except OSError as error:  # a new identity would make this another node for ever
        raise InternalError(
            f"This node cannot read its identity from {path}: {error.strerror}.",
            remedy="Check that the disk works and that you may read the file.",
        ) from error
    return None if parse_id(file.node_id) is None else file


def _new_node_file(copied_from: str = "") -> NodeFile:
    private_key = secrets.token_hex(_PRIVATE_KEY_BYTES)
    return NodeFile(format_id(uuid.uuid4().bytes), private_key, copied_from=copied_from)


def _is_this_computer(file: NodeFile, machine: str) -> bool:
    """Return whether a node was on this computer, though maybe under another system."""
    is_same_system = machine != "" and file.machine == machine
    return is_same_system or is_same_computer(file.cards, unique_addresses())


def _public_key(file: NodeFile) -> bytes:
    from nacl.signing import SigningKey  # commands read this folder, too, but need no keys

    return SigningKey(bytes.fromhex(file.private_key)).verify_key.encode()


def _refuse_foreign_owner(path: Path) -> None:
    """Refuse a folder that another user has created where everyone may write."""
    if runs_on("win32") or not disk.real_path(path).parent.stat().st_mode & stat.S_IWOTH:
        return
    if path.stat().st_uid != user_id():
        raise Refused(
            f"The data folder {path} belongs to another user.",
            remedy=remedy_for_volume() or "Name a folder of your own with --data-dir.",
        )


def remedy_for_volume() -> str:
    """Return how a container gets the right to use its data folder; "" outside the image."""
    if not is_in_image():
        return ""
    return (
        f"This container runs as the user {user_id()}. Run it as the owner of its volume "
        f"(NODE_USER for compose.yaml), or run `chown -R {user_id()} FOLDER` on the host."
    )


def _real(path: Path) -> str:
    return str(disk.real_path(path))


def unique_addresses() -> tuple[str, ...]:
    """Return the addresses of network cards that no other computer has. Blocks."""
    found = (one for each in psutil.net_if_addrs().values() for one in each)
    cards = {one.address.replace("-", ":").lower() for one in found if one.family == psutil.AF_LINK}
    return tuple(sorted(filter(is_unique, cards)))


def is_unique(address: str) -> bool:
    """Return whether an address is globally unique, as those of manufacturers are."""
    if re.fullmatch(_ETHERNET, address) is None or address.startswith(_VIRTUAL):
        return False
    is_group_or_local = int(address[:2], 16) & 3
    return not is_group_or_local and address != "00:00:00:00:00:00"


def is_same_computer(before: tuple[str, ...], now: tuple[str, ...]) -> bool:
    """Compare addresses of cards. Adapters move between computers: one match proves nothing."""
    return bool(before and now) and (set(before) <= set(now) or set(now) <= set(before))

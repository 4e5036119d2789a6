"""The service that the line of `/get` makes for root on Linux: its user, and its places.

Jobs run as that user, so root runs nothing that the user can write: the program belongs to root,
and the data folder, with the updates in it, to the user. All functions block.
"""

import os
import shutil
import sys
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

import psutil

from flamenco_p2p.bundled_files import standalone_folder
from flamenco_p2p.common.errors import Conflict
from flamenco_p2p.common.machine.node_search import OWN_FOLDER, folder_name, machine_id
from flamenco_p2p.common.machine.own_folders import delete_tree
from flamenco_p2p.common.machine.program_folder import LINUX_START, Staging
from flamenco_p2p.system.tools import output_of, user_id

INSTALL_COMMAND: Final = "install-service"
USER: Final = "flamenco-p2p"
HOME: Final = Path("/var/lib/flamenco-p2p")
PROGRAM: Final = Path("/usr/local/lib/flamenco-p2p")
START: Final = PROGRAM / LINUX_START
COMMAND: Final = Path("/usr/local/bin/flamenco-p2p")
REMOVAL_VARIABLE: Final = "_FLAMENCO_P2P_ROOT_REMOVES"
"""Set for the user's `uninstall` if root removes the rest of the service afterwards."""

_END_LIMIT_S: Final = 10.0
_GRAPHICS_GROUPS: Final = ("video", "render")
_CACHES: Final = (".cache", ".config/pulse", ".nv")  # of Blender, its sound and graphics drivers


class Account(NamedTuple):
    user: int
    group: int
    groups: list[int]
    home: Path


def find_account() -> Account | None:
    if sys.platform != "win32":
        import pwd

        with suppress(KeyError):
            entry = pwd.getpwnam(USER)
            groups = os.getgrouplist(USER, entry.pw_gid)
            return Account(entry.pw_uid, entry.pw_gid, groups, Path(entry.pw_dir))
    return None


def is_this_process() -> bool:
    """Return whether root or the service's user runs the service's program.

    For other users, it is a program like any other.
    """
    if standalone_folder() not in (PROGRAM, Staging(PROGRAM).program):
        return False
    account = find_account()
    return user_id() == 0 or (account is not None and user_id() == account.user)


def data_folder() -> Path:
    """Return the default data folder of the service's user."""
    return HOME / ".local" / "share" / OWN_FOLDER / folder_name(machine_id())


def create_user() -> list[str]:
    """Create or complete the user and its home; return its groups for graphics cards.

    Raises `Conflict`, `OSError`.
    """
    if find_account() is None:
        has_group = output_of("getent", "group", USER) is not None
        group = f"--gid={USER}" if has_group else "--user-group"
        options = ("--system", "--no-create-home", f"--home-dir={HOME}", "--shell=/bin/false")
        output_of("useradd", *options, group, USER)
    if (account := find_account()) is None:
        raise Conflict(
            f"`useradd` could not create the user {USER}, as whom the service would run.",
            remedy="Paste the line as another user than root.",
        )
    if account.home != HOME:
        raise Conflict(
            f"There is a user {USER} already, with the home folder {account.home}.",
            remedy="Paste the line as that user.",
        )
    HOME.mkdir(exist_ok=True)
    shutil.chown(HOME, account.user, account.group)
    return [group for group in _GRAPHICS_GROUPS if _join(group)]


def _join(group: str) -> bool:
    """Return False if the system has no such group."""
    return output_of("usermod", "--append", f"--groups={group}", USER) is not None


def link_command() -> Path:
    """Return the command for terminals. Another program of that name stays. Raises `OSError`."""
    if not os.path.lexists(COMMAND):
        COMMAND.parent.mkdir(exist_ok=True)
        COMMAND.symlink_to(START)
    return Path(COMMAND.name) if _is_own_command() else START


def _is_own_command() -> bool:
    return COMMAND.is_symlink() and COMMAND.readlink() == START


def clear_home() -> None:
    """Delete the caches and empty folders in the user's home. The user does this, not root."""
    for name in _CACHES:
        delete_tree(HOME / name, ignore_errors=True, has_other_record=True)  # the user is ours
    for parent, folders, _ in os.walk(HOME, topdown=False):
        for name in folders:
            with suppress(OSError):  # it has people's files
                Path(parent, name).rmdir()


def remove_user() -> bool:
    """Return False if the user stays, because it still has files or processes."""
    with suppress(OSError):
        HOME.rmdir()
    if (account := find_account()) is not None and not HOME.exists():
        processes = psutil.process_iter(["uids"])
        own = [one for one in processes if account.user in (one.info["uids"] or ())]
        psutil.wait_procs(own, _END_LIMIT_S)  # a node ends a moment after it has freed its folder
        output_of("userdel", USER)
    return find_account() is None


def remove_program() -> None:
    """Raises `OSError`."""
    if _is_own_command():
        COMMAND.unlink()
    for folder in (Staging(PROGRAM).folder, PROGRAM):
        delete_tree(folder)

"""Operations on whole folders that differ between systems: create, delete, show and protect."""

import asyncio
import logging
import os
import re
import stat
import subprocess
import sys
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager, suppress
from pathlib import Path
from tempfile import mkdtemp
from typing import Final

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.machine.node_search import ADDRESS_FILE
from flamenco_p2p.common.machine.own_folders import delete_tree, mark_folder
from flamenco_p2p.system.disk import PRIVATE_FOLDER_MODE

log = logging.getLogger(__name__)

OWN_STORAGE: Final = "shared-storage"
RAW_PASSES: Final = "raw-passes"

_PUBLIC_FILES: Final = (ADDRESS_FILE,)
_LASTING_FOLDERS: Final = ("hooks", "job-files", "logs", RAW_PASSES, "work", "worker")
_PRIVATE_FOLDERS: Final = (*_LASTING_FOLDERS, "attic", "incoming", "snapshots", "submitting")
"""The subfolders of the data folder that other users must not read.

The other subfolders stay readable. They hold programs or the shared storage, or people have created
them, for example as an output folder.
"""


@asynccontextmanager
async def temporary_folder(parent: Path | None = None) -> AsyncIterator[Path]:
    """Yield a new, empty folder, and delete it at the end, without blocking the event loop.

    `parent` is a folder of the node in which to create it. The new folder then gets a marker file,
    which lets the node recognize and delete it even after this process was killed.
    """

    def create() -> Path:
        if parent is not None:
            parent.mkdir(mode=PRIVATE_FOLDER_MODE, parents=True, exist_ok=True)
        folder = Path(mkdtemp(prefix="flamenco-p2p-", dir=parent))
        if parent is not None:
            # The marker file is needed only if this process is killed before it deletes the folder.
            with suppress(OSError):
                mark_folder(folder, beside=True)
        return folder

    creating = asyncio.get_running_loop().run_in_executor(None, create)
    try:
        yield await asyncio.shield(creating)
    finally:  # The folder must also go if the caller was cancelled while it was being created.
        folder = await creating
        await asyncio.to_thread(delete_tree, folder, ignore_errors=True, has_other_record=True)


def open_folder(folder: Path) -> None:
    """Show a folder, or the next existing one above it, in the file manager. Blocks."""
    existing = next((one for one in (folder, *folder.parents) if one.is_dir()), None)
    if existing is None:
        raise Refused(
            f"The folder {folder} does not exist.", remedy="Is its disk or network drive connected?"
        )
    try:
        if sys.platform == "win32":
            os.startfile(existing)  # noqa: S606 -- a folder
        else:
            program = "open" if sys.platform == "darwin" else "xdg-open"
            subprocess.run([program, str(existing)], check=True, capture_output=True)  # noqa: S603
    except (OSError, subprocess.CalledProcessError) as error:
        raise Refused(
            "The file manager could not be started.", remedy=f"Open {existing} yourself."
        ) from error


def make_private(folder: Path) -> None:
    """Keep other users from reading a data folder; warn if its disk refuses that. Blocks.

    Other users must still reach a shared storage inside the folder. On Windows they can pass
    through a closed folder. On other systems the folder stays open, and its entries are closed. A
    umask is not used, because it would also close delivered frames. Raises `Refused` if this user
    is locked out.
    """
    if locked := [name for name in _PRIVATE_FOLDERS if not _regain_access(folder / name)]:
        raise Refused(
            f"Only administrators may use {', '.join(locked)} in the data folder {folder}, as an "
            "older flamenco-p2p was started as administrator.",
            remedy="Start this version once as administrator, and end it: that repairs them. "
            "Then start it as usual.",
        )
    for name in _LASTING_FOLDERS:
        with _warn_on_error(folder / name):
            (folder / name).mkdir(mode=PRIVATE_FOLDER_MODE, exist_ok=True)
    with _warn_on_error(folder):
        _restrict_access(folder)


def _is_public(entry: Path) -> bool:
    return entry.name not in _PRIVATE_FOLDERS if entry.is_dir() else entry.name in _PUBLIC_FILES


@contextmanager
def _warn_on_error(path: Path) -> Iterator[None]:
    try:
        yield
    except FileNotFoundError:
        pass
    except OSError as error:
        log.warning("other users of this machine may be able to read %s: %s", path, error.strerror)


if sys.platform == "win32":
    import ctypes
    from ctypes import byref, c_int, c_ulong, c_void_p, c_wchar_p

    _SECURITY: Final = ctypes.WinDLL("advapi32", use_last_error=True)
    _FILE: Final = 1  # Windows calls this SE_FILE_OBJECT.
    _ACL: Final = 4  # Windows calls this DACL_SECURITY_INFORMATION.
    # A protected access list inherits nothing from the parent folder.
    _PROTECTED_ACL: Final = c_ulong(0x80000000 | _ACL)
    _INHERITING_ACL: Final = c_ulong(0x20000000 | _ACL)
    _OWNER_ONLY: Final = ";OW)"
    _QUERY: Final = 8  # Windows calls this TOKEN_QUERY.
    _TOKEN_USER: Final = 1
    _ALL_USERS: Final = r";(WD|BU|AU|IU|DU)\)"

    def _restrict_access(folder: Path) -> None:
        """Allow only this user, the system and administrators into a folder and its entries.

        Public entries, such as the shared storage, keep their present rights.
        """
        acl = read_acl(folder)
        if acl.startswith("D:P") and not re.search(_ALL_USERS, acl):
            return  # The folder is already private, and Windows would rewrite each file's rights.
        (folder / OWN_STORAGE).mkdir(exist_ok=True)
        for entry in filter(_is_public, folder.iterdir()):
            # Turn the entry's inherited rights into its own, so that it stays public.
            with _warn_on_error(entry):
                _write_acl(entry, re.sub(r"(\(\w+;\w*)ID", r"\1", read_acl(entry)))
        entries = (f"(A;OICI;FA;;;{who})" for who in (_own_user(), "SY", "BA"))
        _write_acl(folder, "D:P" + "".join(entries))

    def _regain_access(folder: Path) -> bool:
        """Repair a folder that only its owner may use, by letting it inherit its rights again.

        Returns False if this user is denied that. `PRIVATE_FOLDER_MODE` explains how such folders
        arise.
        """
        try:
            # The folder itself is changed last. If one of its entries is denied, the next start
            # then tries again.
            if _OWNER_ONLY in read_acl(folder):
                acls = {path: read_acl(path) for path in (*folder.rglob("*"), folder)}
                for path in (path for path, acl in acls.items() if acl.startswith("D:P")):
                    _write_acl(path, "D:", _INHERITING_ACL)
        except OSError as error:
            return not isinstance(error, PermissionError)
        return True

    def read_acl(path: Path) -> str:
        """Return a file's access control list in Windows' text form, SDDL. Raises `OSError`."""
        descriptor, text = c_void_p(), c_wchar_p()
        get = _SECURITY.GetNamedSecurityInfoW
        if code := get(str(path), _FILE, _ACL, None, None, None, None, byref(descriptor)):
            raise ctypes.WinError(code)
        convert = _SECURITY.ConvertSecurityDescriptorToStringSecurityDescriptorW
        with _freeing(descriptor), _freeing(text):
            _check(convert(descriptor, 1, _ACL, byref(text), None))
            return text.value or ""

    def _write_acl(path: Path, text: str, kind: c_ulong = _PROTECTED_ACL) -> None:
        descriptor, acl, flag = c_void_p(), c_void_p(), byref(c_int())
        convert = _SECURITY.ConvertStringSecurityDescriptorToSecurityDescriptorW
        with _freeing(descriptor):
            _check(convert(text, 1, byref(descriptor), None))
            _check(_SECURITY.GetSecurityDescriptorDacl(descriptor, flag, byref(acl), flag))
            write = _SECURITY.SetNamedSecurityInfoW
            if code := write(str(path), _FILE, kind, None, None, acl, None):
                raise ctypes.WinError(code)

    def _own_user() -> str:
        token, user, text = c_void_p(), (c_void_p * 32)(), c_wchar_p()
        # The handle -1 stands for the current process.
        _check(_SECURITY.OpenProcessToken(c_void_p(-1), _QUERY, byref(token)))
        try:
            size = c_ulong(ctypes.sizeof(user))
            _check(_SECURITY.GetTokenInformation(token, _TOKEN_USER, user, size, byref(size)))
        finally:
            ctypes.windll.kernel32.CloseHandle(token)
        with _freeing(text):
            _check(_SECURITY.ConvertSidToStringSidW(c_void_p(user[0]), byref(text)))
            return text.value or ""

    def _check(has_worked: int) -> None:
        if not has_worked:
            raise ctypes.WinError(ctypes.get_last_error())

    @contextmanager
    def _freeing(pointer: c_void_p | c_wchar_p) -> Iterator[None]:
        try:
            yield
        finally:
            ctypes.windll.kernel32.LocalFree(pointer)

else:

    def _regain_access(folder: Path) -> bool:
        return True

    def _restrict_access(folder: Path) -> None:
        for entry in folder.iterdir():
            with _warn_on_error(entry):
                # Symbolic links are left alone, as other users may need the files to which they
                # lead.
                mode = entry.lstat().st_mode
                if mode & 0o077 and not stat.S_ISLNK(mode) and not _is_public(entry):
                    entry.chmod(stat.S_IMODE(mode) & ~0o077)

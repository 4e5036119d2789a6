"""Give this machine's programs to the other machines."""

from __future__ import annotations

import asyncio
import functools
import hashlib
import logging
import os
import sys
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from importlib import import_module
from pathlib import Path
from threading import Lock
from typing import Final

from flamenco_p2p import __version__, clock
from flamenco_p2p.bundled_files import standalone_folder, was_replaced
from flamenco_p2p.config import Config
from flamenco_p2p.data_folder import FORMAT
from flamenco_p2p.farm.errors import Conflict, FarmError
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.features.software import updates
from flamenco_p2p.features.software.copy_folder import CopyFolder, LocalProgram
from flamenco_p2p.features.software.records import Build
from flamenco_p2p.features.software.rules import package_name
from flamenco_p2p.store.database import local_formats
from flamenco_p2p.transfers.folder_copies import FolderCopies
from flamenco_p2p.wire.files.peers import Storing

log = logging.getLogger(__name__)

SEARCH_KEPT_S: Final = 10.0
PROBLEMS_SHOWN_S: Final = 120.0  # machines that lack a Blender ask more often
LISTING_KEPT_S: Final = 45.0  # afterwards, the disk cache may delete the blobs
ANSWER_WITHIN_S: Final = 5.0  # the other node gives up on a silent one


class Offers:
    """Call `run`. `named`: the paths of Blenders that are not in the usual places.

    `is_allowed`: whether the farm copies Blender and FFmpeg.
    """

    def __init__(
        self,
        folders: FolderCopies,
        copies: CopyFolder,
        named: Callable[[], Sequence[str]],
        is_allowed: Callable[[], bool],
    ) -> None:
        self._folders = folders
        self._copies = copies
        self._named = named
        self._is_allowed = is_allowed
        self._found: list[LocalProgram] = []
        self._problems: list[str] = []
        self._searched = (float("-inf"), tuple[str, ...]())
        self._searching = asyncio.Lock()
        self._wanted: asyncio.Queue[str] = asyncio.Queue()
        self._listings: dict[str, asyncio.Future[Storing]] = {}

    @property
    def problems(self) -> list[str]:
        """Sentences about this machine's Blenders that do not start, while one is looked for."""
        return self._problems if clock.steady_s() - self._searched[0] < PROBLEMS_SHOWN_S else []

    async def own_programs(self) -> list[LocalProgram]:
        """Return the portable programs that people have put on this machine, also just now."""
        async with self._searching:
            searched_s, named = self._searched
            if clock.steady_s() - searched_s > SEARCH_KEPT_S or named != tuple(self._named()):
                portable = await asyncio.to_thread(import_module, f"{__package__}.portable")  # slow
                named = tuple(self._named())
                self._found, self._problems = await portable.find_portable(named)
                self._searched = clock.steady_s(), named
            return self._found

    async def programs(self) -> list[LocalProgram]:
        """Return the Blenders and FFmpegs that other machines may copy."""
        if not self._is_allowed():
            return []
        copies = self._copies
        whole = await asyncio.to_thread(lambda: [*filter(copies.is_whole, copies.programs())])
        return [*await self.own_programs(), *whole]

    async def listing(self, program: str) -> Storing:
        """Store the files of a program or build, by its id; soon return how far that is."""
        if (stored := self._listings.get(program)) is None:
            stored = self._listings[program] = asyncio.get_running_loop().create_future()
            self._wanted.put_nowait(program)
        with suppress(TimeoutError):
            return await asyncio.wait_for(asyncio.shield(stored), ANSWER_WITHIN_S)
        return Storing()

    async def run(self) -> None:
        """Store the programs that others ask for, each once for all of them, until cancelled."""
        while True:
            program = await self._wanted.get()
            stored = await _outcome(self._store(program))
            self._listings[program].set_result(stored)
            kept_s = 1.0 if stored.problem else LISTING_KEPT_S
            asyncio.get_running_loop().call_later(kept_s, self._listings.pop, program)

    async def _store(self, program: str) -> Blob:
        build = await asyncio.to_thread(running_build)
        if build is not None and build.id == program:
            return await self._folders.store_contents(await asyncio.to_thread(contents))
        for one in await self.programs():
            if one.program.id == program:
                log.info("preparing %s in %s for other machines", one.program.title, one.folder)
                return await self._folders.store(await asyncio.to_thread(one.files))
        raise Conflict("The other machine does not have this program any more.")


async def _outcome(storing: Awaitable[Blob]) -> Storing:
    try:
        blob = await storing
    except FarmError as error:
        return Storing(problem=f"On the other machine: {error}")
    except OSError as error:
        return Storing(problem=f"The other machine cannot read {error.filename}: {error.strerror}.")
    return Storing(blob.sha, blob.size)


# --- The running version of this program: its files, and whether the farm may update it.
# All functions block.

_INSTALLERS: Final = frozenset(("pip", "setuptools", "wheel"))
_MARKS_OF_TOOLS: Final = ("pipx_metadata.json", "uv-receipt.toml")
_NOT_OF_THE_BUILD: Final = ("/_version.py", f"/{updates.COMMITTED_FILE}")
_READING: Final = Lock()  # else each repeated question would read all files, and slow the first
RESTART: Final = "Its program was replaced: restart flamenco-p2p there."


def running_build() -> Build | None:
    """Return the version that runs; None if its files are no longer there."""
    try:
        with _READING:
            return None if was_replaced() else _first_build()
    except (OSError, ModuleNotFoundError):  # the latter: the package was never installed
        return None


@functools.cache
def _first_build() -> Build:
    return Build(
        id=_id_of(_files()), version=__version__,
        committed_s=updates.committed_s(), formats=f"{FORMAT} {local_formats()}",
    )  # fmt: skip


def contents() -> dict[str, bytes]:
    """Return the files of the running version by their paths. Raises `Conflict`, `OSError`."""
    files, build = _files(), _first_build()
    if _id_of(files) != build.id:
        raise Conflict("Its program has changed while it ran.", remedy="Restart its node.")
    committed = f"{updates.PACKAGE.name}/{updates.COMMITTED_FILE}"
    return files | {committed: str(build.committed_s).encode()}


def _files() -> dict[str, bytes]:
    from flamenco_p2p.distribution.own_wheel import wheel_contents

    return wheel_contents()


def _id_of(files: dict[str, bytes]) -> str:
    """Return the same id for a version, however it was installed."""
    digest = hashlib.sha256(__version__.encode())
    for path, content in sorted(files.items()):
        if path.startswith(f"{updates.PACKAGE.name}/") and not path.endswith(_NOT_OF_THE_BUILD):
            digest.update(f"{path}\0{len(content)}\0".encode() + content)
    return digest.hexdigest()[:16]


def how_to_update(config: Config, url: str) -> str:
    """Return how a person updates this machine; "" if the farm does it.

    `url`: of a machine with the new version.
    """
    if config.once or config.temporary:
        return "It stays only for a short time."
    if config.updates == "never":
        return f'Its settings say `updates = "never"`. {install_by_hand(url)}'
    if config.updates == "always" or not (reason := _who_looks_after()):
        return ""
    return f"{reason} {install_by_hand(url)}"


def install_by_hand(url: str) -> str:
    """Return what installs a new version in this machine's way."""
    package = updates.installed_package()
    if not (package / "jobtypes").is_dir():
        return f"Run `git pull` in {package.parents[1]}, and restart it."
    if standalone_folder() is not None:
        return f"Install the new version from {url}/get, and restart it."
    if _installer() not in ("pip", "uv"):
        return "Update it with the system's package manager, and restart it."
    if "pipx" in Path(sys.prefix).parts:
        command = "pipx install --force"
    elif _installer() == "uv":
        command = f"uv pip install --python {sys.executable} --reinstall-package flamenco-p2p"
    else:
        command = f"{sys.executable} -m pip install --force-reinstall"
    return f"Run `{command} WHEEL` with the program from {url}/get, and restart it."


@functools.cache
def _who_looks_after() -> str:
    """Return why somebody else is in charge of the installation; "" if nobody is."""
    package = updates.installed_package()
    if not (package / "jobtypes").is_dir():
        return "It runs from a checkout."
    if sys.platform != "win32" and package.stat().st_uid != os.geteuid():
        return "Another user has installed it."
    if standalone_folder() is not None:
        return ""
    if sys.prefix == sys.base_prefix:
        return "It is installed in a shared Python."
    has_own_folder = any((Path(sys.prefix) / one).exists() for one in _MARKS_OF_TOOLS)
    if not has_own_folder and _has_other_packages(package.parent):
        return "It shares its Python environment."
    return ""


def _has_other_packages(folder: Path) -> bool:
    """Return whether a folder has packages that this program does not use, not even optionally."""
    from importlib import metadata

    needs = {
        package_name(str(one.name)): [package_name(each) for each in one.requires or ()]
        for one in metadata.distributions(path=[str(folder)])
    }
    used = ["flamenco-p2p", *_INSTALLERS]
    while used:
        used += needs.pop(used.pop(), ())
    return bool(needs)


@functools.cache
def _installer() -> str:
    from importlib import metadata

    path = [str(updates.installed_package().parent)]
    found = metadata.distributions(name="flamenco-p2p", path=path)
    return next(((one.read_text("INSTALLER") or "").strip() for one in found), "")

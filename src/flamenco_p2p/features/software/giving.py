"""The downloads that this node gives to new machines, by their system.

A child process packs each one once for a version: that takes seconds, and all its files in memory.
"""

import asyncio
import logging
import os
import platform
import sys
from collections import defaultdict
from contextlib import suppress
from pathlib import Path
from typing import Final

from flamenco_p2p import __version__
from flamenco_p2p.common.errors import NODE_LOG, Conflict, InternalError, Unknown
from flamenco_p2p.common.machine import own_files
from flamenco_p2p.common.machine.own_folders import MARK
from flamenco_p2p.common.machine.own_names import DATA_FOLDER
from flamenco_p2p.distribution import fetching, own_copy, packing
from flamenco_p2p.distribution.installation import setup_files
from flamenco_p2p.distribution.packing import Files
from flamenco_p2p.features.software import updates
from flamenco_p2p.system.disk import rename_durably, write_atomically
from flamenco_p2p.system.errors import file_error_text
from flamenco_p2p.system.tools import runs_on
from flamenco_p2p.worker import process

log = logging.getLogger(__name__)

FOLDER: Final = "get"
_EXIT_REFUSED: Final = 3  # the last line of the output says why


def own_system() -> str:
    if runs_on("win32"):  # not the processor: Windows on ARM emulates the other one
        return "windows-arm64" if "ARM64" in sys.version else "windows-x64"
    return f"{'macos' if runs_on('darwin') else 'linux'}-{platform.machine()}"


class Giving:
    def __init__(self, data_dir: Path) -> None:
        self._folder = data_dir / FOLDER
        self._locks: defaultdict[str, asyncio.Lock] = defaultdict(asyncio.Lock)

    def downloads(self) -> dict[str, str]:
        """Return the names of those that it can give without Internet. Blocks."""
        systems = [one for one in fetching.SYSTEMS if self._fetched(one).exists()]
        systems += [own_system()] if own_copy.can_be_copied() else []
        return {one: packing.download_name(one, __version__) for one in systems}

    def _fetched(self, system: str) -> Path:
        return _fetched(self._folder.parent, system)

    async def fetch(self, system: str) -> None:
        """Get from the Internet what the download for a system needs. Raises `FarmError`."""
        if system not in fetching.SYSTEMS:
            known = ", ".join(fetching.SYSTEMS)
            raise Unknown("There is no download for that system.", remedy=f"Choose from {known}.")
        await self._make(await asyncio.to_thread(self._fetched, system), system, "fetch")

    async def download(self, system: str) -> Path:
        """Return the file of one of `downloads`. Raises `FarmError`."""
        path, *source = await asyncio.to_thread(self._place_and_source, system)
        if source:
            await self._make(path, system, *map(str, source))
        return path

    def _place_and_source(self, system: str) -> tuple[Path] | tuple[Path, Path | str]:
        name = packing.download_name(system, __version__)
        fetched = self._fetched(system)  # it comes first: its Python runs on more machines
        if updates.installed_package() == updates.PACKAGE and not fetched.exists():
            for path in setup_files():
                if path.name == name:
                    return (path,)  # it may be signed
        if (build := updates.running_build()) is None:
            raise Conflict("This machine cannot give the program now.", remedy=updates.RESTART)
        if fetched.exists():
            return self._folder / system / f"{build.id}-{fetched.stem}" / name, fetched
        return self._folder / system / f"{build.id}-{updates.installation_mark():x}" / name, "own"

    async def _make(self, path: Path, system: str, source: str) -> None:
        """Let a child write a file, in place of its earlier versions and of unfinished ones."""
        kind = path.relative_to(self._folder).parts[0]
        async with self._locks[kind]:
            if await asyncio.to_thread(path.exists):
                return
            with suppress(OSError):  # the next download tries again
                data_dir, place = self._folder.parent, f"{FOLDER}/{kind}"
                await asyncio.to_thread(own_files.delete, data_dir, DATA_FOLDER, place)
            log.info("preparing %s", path)
            lines: list[str] = []
            argv = (sys.executable, "-P", "-m", __name__, str(path), system, source)
            try:
                status = await process.collect_output(argv, lines, keeps_priority=True)
            except process.CannotStart as error:
                raise InternalError(str(error)) from None
            if status == _EXIT_REFUSED:
                raise Conflict(lines[-1])
            if status:
                log.warning("could not prepare %s:\n%s", path, "\n".join(lines))
                raise InternalError("The download could not be made.", remedy=f"See {NODE_LOG}.")


def _fetched(data_dir: Path, system: str) -> Path:
    return data_dir / FOLDER / f"{system}-fetched" / f"{fetching.pins_id()}.zip"


def python_for(data_dir: Path, system: str) -> Files:
    """Return a Python with the packages of the running version, laid out as in a download.

    Blocks. Raises `Conflict`, `OSError`.
    """
    if system in fetching.SYSTEMS and (fetched := _fetched(data_dir, system)).exists():
        folder = _folder(system, str(fetched))
    elif system == own_system() and own_copy.can_be_copied():
        folder = _folder(system, "own")
    else:
        raise Conflict("It has no Python for that system.")
    program = ("flamenco_p2p", "flamenco_p2p-*")  # a download's own may be an earlier version
    return {path: one for path, one in folder.items() if not packing.is_among(path, program)}


def _folder(system: str, source: str) -> Files:
    """`source`: "own", or the path of what was fetched."""
    if source != "own":
        return fetching.unzipped(Path(source).read_bytes())
    folder = own_copy.read(system)
    if (update := updates.running_update()) is None:
        return folder
    others = ("flamenco_p2p*", "__pycache__", updates.PYTHON_FILE, MARK)
    return packing.with_packages(folder, packing.read_folder(update, without=others))


def _content(system: str, source: str) -> bytes:
    """`source`: "fetch", or that of the `_folder` which gets packed."""
    if source == "fetch":
        return packing.zipped(fetching.fetch(system))
    return packing.pack(system, __version__, _folder(system, source), updates.contents())


def main(target: str, system: str, source: str) -> int:
    try:
        content = _content(system, source)
        # The child of a killed node may still write the same file.
        own = Path(f"{target}.{os.getpid()}")
        write_atomically(own, content)
        rename_durably(own, Path(target))
    except Conflict as error:
        why = str(error)
    except OSError as error:
        why = f"The node cannot make the download: {file_error_text(error)}."
    else:
        return 0
    sys.stdout.buffer.write(why.encode(errors="replace"))
    return _EXIT_REFUSED


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))

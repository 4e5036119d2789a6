"""Offer this machine's programs to the others, and fetch theirs.

A program's files are stored as blobs, with a listing. So they travel like the files of a job:
checked by their digests, from all machines that have them, and only if they are missing.
"""

import asyncio
import logging
from collections.abc import Callable, Mapping
from contextlib import suppress
from importlib import import_module
from pathlib import Path
from typing import Final

from flamenco_p2p import clock
from flamenco_p2p.client.peer_software import ask_for_listing
from flamenco_p2p.common.errors import Conflict, FarmError
from flamenco_p2p.common.units import size_text
from flamenco_p2p.farm import software as records
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.software import FolderListing, ListedFile, Storing
from flamenco_p2p.features.software import updates
from flamenco_p2p.features.software.context import SoftwareContext
from flamenco_p2p.files import copy_folder
from flamenco_p2p.files.copy_folder import CopyFolder, FoundFolder, LocalProgram
from flamenco_p2p.transfers.disk_cache import DiskShareFull

log = logging.getLogger(__name__)

PACKAGE_PREFIX: Final = "package-"  # with its name, this is the id of a Python package
PYTHON_PREFIX: Final = "python-"  # with a build's id and a system: a Python that runs that build

SEARCH_KEPT_S: Final = 10.0
PROBLEMS_SHOWN_S: Final = 120.0  # machines that lack a Blender ask more often
LISTING_KEPT_S: Final = 45.0  # afterwards, the disk cache may delete the blobs
ANSWER_WITHIN_S: Final = 5.0  # the other node gives up on a silent one

FILES_AT_ONCE: Final = 32  # a node that stops waits for so many
IDLE_TIMEOUT_S: Final = 20.0


class Offers:
    def __init__(self, context: SoftwareContext, copies: CopyFolder) -> None:
        self._context = context
        self._folders = FolderCopies(context)
        self._copies = copies
        self._artists_blenders: dict[str, None] = {}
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

    def add_artists_blender(self, path: str) -> None:
        """Offer the Blender from which this machine's user submits, wherever it is."""
        if path.isprintable() and Path(path).is_absolute():
            self._artists_blenders[path] = None

    def _named(self) -> tuple[str, ...]:
        """Return the paths of Blenders that are not in the usual places."""
        named = self._context.named_blender()
        return (*filter(None, [named]), *self._context.config.blenders, *self._artists_blenders)

    async def own_programs(self) -> list[LocalProgram]:
        """Return the portable programs that people have put on this machine, also just now."""
        async with self._searching:
            searched_s, named = self._searched
            if clock.steady_s() - searched_s > SEARCH_KEPT_S or named != self._named():
                portable = await asyncio.to_thread(import_module, f"{__package__}.portable")  # slow
                named = self._named()
                self._found, self._problems = await portable.find_portable(named)
                self._searched = clock.steady_s(), named
            return self._found

    async def programs(self) -> list[LocalProgram]:
        if not self._context.settings.now.copy_programs:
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
            try:
                stored = Storing(*await self._store(program))
            except FarmError as error:
                stored = Storing(problem=f"On the other machine: {error}")
            except OSError as error:
                problem = f"The other machine cannot read {error.filename}: {error.strerror}."
                stored = Storing(problem=problem)
            self._listings[program].set_result(stored)
            kept_s = 1.0 if stored.problem else LISTING_KEPT_S
            asyncio.get_running_loop().call_later(kept_s, self._listings.pop, program)

    async def _store(self, program: str) -> Blob:
        if program.startswith(PACKAGE_PREFIX):
            files = await asyncio.to_thread(_read_package, program.removeprefix(PACKAGE_PREFIX))
            return await self._folders.store_contents(files)
        build = await asyncio.to_thread(updates.running_build)
        if build is not None and build.id == program:
            return await self._folders.store_contents(await asyncio.to_thread(updates.contents))
        if build is not None and program.startswith(prefix := f"{PYTHON_PREFIX}{build.id}-"):
            return await self._store_python(program.removeprefix(prefix))
        for one in await self.programs():
            if one.program.id == program:
                log.info("preparing %s in %s for other machines", one.program.title, one.folder)
                return await self._folders.store(await asyncio.to_thread(one.files))
        raise Conflict("The other machine does not have this program any more.")

    async def _store_python(self, system: str) -> Blob:
        await asyncio.to_thread(import_module, f"{__package__}.giving")  # the import is slow
        from flamenco_p2p.distribution.packing import is_executable
        from flamenco_p2p.features.software.giving import python_for

        files = await asyncio.to_thread(python_for, self._context.data_dir, system)
        return await self._folders.store_contents(files, is_executable)


def _read_package(name: str) -> Mapping[str, bytes]:
    from flamenco_p2p.distribution.own_copy import read_package  # a node rarely needs it

    return read_package(name)


class FolderCopies:
    """Stores folders for other machines, and fetches theirs. All methods raise `FarmError`."""

    def __init__(self, context: SoftwareContext) -> None:
        self._blobs = context.blobs
        self._peers = context.transfers.peers
        self._disk_cache = context.transfers.disk_cache
        self._downloader = context.transfers.downloader

    async def store(self, folder: FoundFolder) -> Blob:
        """Store the files of a folder; return the blob of their listing."""
        files: list[ListedFile] = []
        with self._disk_cache.keep_incoming():
            await self._make_room(sum(one.size for one in folder.files))
            for start in range(0, len(folder.files), FILES_AT_ONCE):
                some = folder.files[start : start + FILES_AT_ONCE]
                blobs = await asyncio.to_thread(self._blobs.put_files, [one.place for one in some])
                files += [
                    ListedFile(one.path, blob, one.is_executable)
                    for one, blob in zip(some, blobs, strict=True)
                ]
            listing = FolderListing(files, folder.links, folder.folders)
            return await self._put(records.encode_listing(listing))

    async def store_contents(
        self, contents: Mapping[str, bytes], is_executable: Callable[[str], bool] = lambda _: False
    ) -> Blob:
        """Store a folder that is in memory, by path; return the blob of its listing."""
        with self._disk_cache.keep_incoming():
            await self._make_room(sum(map(len, contents.values())))
            files = [
                ListedFile(path, await self._put(each), is_executable(path))
                for path, each in contents.items()
            ]
            return await self._put(records.encode_listing(FolderListing(files)))

    async def fetch(
        self,
        source: NodeView,
        program: str,
        folder: Path,
        *,
        as_links: bool,
        on_progress: Callable[[float], None] = lambda _: None,
    ) -> FolderListing:
        """`program`: its id. `as_links`: see `lay_out`. `on_progress` gets the share done."""
        listed = await ask_for_listing(self._peers, source.url, program)
        with self._disk_cache.keep_incoming():
            await self._downloader.fetch([listed], idle_timeout_s=IDLE_TIMEOUT_S)
            content = await self._blobs.in_thread(self._blobs.read, listed, 0, listed.size)
            listing = records.decode_listing(content)
            blobs = {one.blob for one in listing.files if one.blob.size}
            total = sum(blob.size for blob in blobs)
            left = await asyncio.to_thread(
                lambda: sum(blob.size for blob in blobs if not self._blobs.touch(blob))
            )

            def count(size: int) -> None:
                nonlocal left
                left = max(0, left - size)
                on_progress(1 - left / total)

            await self._make_room(left)
            await self._downloader.fetch(blobs, count, idle_timeout_s=IDLE_TIMEOUT_S)
            await self._blobs.in_thread(
                copy_folder.lay_out, self._blobs, listing, folder, as_links=as_links
            )
        return listing

    async def _put(self, content: bytes) -> Blob:
        return await asyncio.to_thread(self._blobs.put_pieces, [content])

    async def _make_room(self, size: int) -> None:
        try:
            await self._disk_cache.make_room(size, may_exceed_share=True)
        except DiskShareFull as error:
            raise Conflict(
                f"The program needs {size_text(error.needed_bytes)} on the disk.",
                remedy="Free some disk space.",
            ) from None

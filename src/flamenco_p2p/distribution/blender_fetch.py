"""Fetches the embedded Blender with its Python. All functions block.

Nodes and commands run this module as a child, which prints its progress and at last its error. It
may be killed at any moment: a Blender counts only once it is whole and on the disk, and the next
fetch continues the download.
"""

import hashlib
import os
import shutil
import sys
import time
import zipfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from flamenco_p2p.common.errors import Conflict
from flamenco_p2p.common.machine.own_folders import delete_tree, make_folder
from flamenco_p2p.distribution import blender_wheel, fetching
from flamenco_p2p.distribution.blender_wheel import Pin, PinnedBlender
from flamenco_p2p.distribution.mirrors import Mirror, conda_channels, package_index
from flamenco_p2p.system import disk
from flamenco_p2p.system.errors import file_error_text, forbids_programs

type Show = Callable[[str], None]

ROOM_FACTOR: Final = 4  # the downloads, and their unpacked files, with some room left
_LOCK_POLL_S: Final = 0.25
_WITHOUT_NETWORK: Final = (
    "Connect this machine to the Internet and try again, or install Blender from blender.org."
)


def fetch(blender: PinnedBlender, folder: Path, show: Show) -> Path:
    """Put a Blender into `folder` unless it is there; return its Python. Raises `Conflict`."""
    try:
        make_folder(folder)
        with _alone_in(folder, show):
            if not blender.is_in(folder):
                _fetch(blender, blender.place_below(folder), show)
    except OSError as error:
        raise Conflict(
            f"Blender cannot be stored in {folder}: {file_error_text(error)}.",
            remedy="Make room there, or install Blender from blender.org.",
        ) from None
    return blender.python_below(folder)


@contextmanager
def _alone_in(folder: Path, show: Show) -> Iterator[None]:
    with (folder / "lock").open("ab") as file:
        while not disk.lock(file):
            show("Waiting for another program that fetches Blender.")
            time.sleep(_LOCK_POLL_S)
        yield


def _fetch(blender: PinnedBlender, place: Path, show: Show) -> None:
    downloads = place.with_name("downloads")
    delete_tree(place)
    downloads.mkdir(exist_ok=True)
    _check_disk(blender, downloads)
    try:
        _download_all(blender, downloads, show)
        _unpack(blender, downloads, place, show)
        _flush_tree(place)
        disk.write_atomically(place / blender_wheel.COMPLETE, blender.program.encode())
    except OSError:  # a full disk must get its room back
        delete_tree(place, ignore_errors=True)
        delete_tree(downloads, ignore_errors=True)
        raise
    delete_tree(downloads, ignore_errors=True)


def _check_disk(blender: PinnedBlender, downloads: Path) -> None:
    folder = downloads.parent
    if forbids_programs(folder):
        raise Conflict(
            f"Blender could not run in {folder}, as that disk is mounted with noexec.",
            remedy="Mount it with `exec`, or install Blender from blender.org.",
        )
    needed = ROOM_FACTOR * blender.size - sum(one.stat().st_size for one in downloads.iterdir())
    if (free := shutil.disk_usage(folder).free) < needed:
        raise Conflict(
            f"Blender needs {needed / 1e9:.1f} GB in {folder}, but {free / 1e9:.1f} GB are free.",
            remedy="Make room on that disk, and try again.",
        )


def _download_all(blender: PinnedBlender, downloads: Path, show: Show) -> None:
    channels, index = conda_channels(_WITHOUT_NETWORK), package_index(_WITHOUT_NETWORK)
    done = 0

    def show_download(received: int) -> None:
        show(f"Fetching {blender.offer}: {(done + received) / blender.size:.0%}.")

    show_download(0)
    for pin in blender.files:
        mirror, file = index if pin.is_wheel else channels, downloads / pin.sha
        if not file.exists() or file.stat().st_size < pin.size:
            mirror.download(_address(mirror, pin), file, pin.size, show_download)
        with file.open("rb") as content:
            sha = hashlib.file_digest(content, "sha256").hexdigest()
        if sha != pin.sha:
            file.unlink()
            raise fetching.wrong_hash(pin.path)
        done += pin.size


def _address(mirror: Mirror, pin: Pin) -> str:
    if pin.is_wheel:
        package, _, name = pin.path.partition("/")
        return fetching.wheel_address(mirror, package, name)
    return f"{mirror.url}/conda-forge/{pin.path}"


def _unpack(blender: PinnedBlender, downloads: Path, place: Path, show: Show) -> None:
    library = "Lib" if blender.system.startswith("windows") else f"lib/python{blender.python}"
    done = 0
    for pin in blender.files:
        if not pin.is_wheel:
            files = fetching.conda_files((downloads / pin.sha).read_bytes())
            files = fetching.needed_of_python(files, blender.system, blender.python)
            for path, content in files.items():
                (place / path).parent.mkdir(parents=True, exist_ok=True)
                (place / path).write_bytes(content)
            done += pin.size
            continue
        with zipfile.ZipFile(downloads / pin.sha) as wheel:
            for entry in wheel.infolist():
                show(f"Unpacking Blender {blender.number}: {done / blender.size:.0%}.")
                wheel.extract(entry, place / library / "site-packages")
                done += entry.compress_size
    (place / blender.program).chmod(0o755)


def _flush_tree(place: Path) -> None:
    paths = [place, *place.rglob("*")]
    for file in filter(Path.is_file, paths):
        with file.open("rb") as content:
            disk.begin_flush(content.fileno())
    for path in paths:
        disk.flush(path)


def _print(line: str) -> None:
    try:
        os.write(sys.stdout.fileno(), f"{line}\n".encode(errors="replace"))
    except OSError:  # the parent has been killed
        sys.exit(1)


def main() -> int:
    last = ""

    def show(text: str) -> None:
        nonlocal last
        if text != last:
            last = text
            _print(blender_wheel.PROGRESS + text)

    try:
        if (blender := blender_wheel.pinned(blender_wheel.own_system())) is None:
            raise Conflict("There is none for this system.", remedy="Install Blender yourself.")
        fetch(blender, blender_wheel.usual_folder(), show)
    except Conflict as error:
        _print(str(error))
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())

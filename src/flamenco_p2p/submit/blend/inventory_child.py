"""The child process that keeps and compares inventories; see `submit/inventories`.

It reads an `InventoryOrder` from stdin. Its results are files, so it may outlive its parent.
"""

import os
import signal
import sys
from contextlib import suppress
from hashlib import file_digest
from pathlib import Path

import msgspec

from flamenco_p2p.common.notices import words
from flamenco_p2p.rules.changes.comparison import compare
from flamenco_p2p.rules.changes.inventories import FORMAT, Inventory
from flamenco_p2p.rules.frames.frame_ranges import format_frames, parse_frames
from flamenco_p2p.submit.blend.inventory import read_inventory
from flamenco_p2p.submit.blend.inventory_messages import (
    BlendVersion,
    InventoryOrder,
    SceneChanges,
)
from flamenco_p2p.system.disk import replace


def _inventory_of(version: BlendVersion, folder: Path) -> Inventory:
    """Load the saved inventory of a .blend, or make and save it.

    Raises `OSError`, also if no file has the wanted content any more.
    """
    kept = folder / version.key
    with suppress(OSError, msgspec.DecodeError):
        os.utime(kept)  # Touching the file protects it, as the oldest inventories are deleted.
        if (found := msgspec.msgpack.decode(kept.read_bytes(), type=Inventory)).format == FORMAT:
            return found
    for path in map(Path, map(os.fsdecode, version.places)):
        with suppress(OSError):
            if (before := _status(path)) == version.status or _sha(path) == version.key:
                found = read_inventory(path)
                if _status(path) == before:
                    _save(kept, msgspec.msgpack.encode(found))
                    return found
    raise FileNotFoundError(version.key)


def _status(path: Path) -> tuple[int, int, int]:
    status = path.stat()
    return status.st_size, status.st_mtime_ns, status.st_ino


def _sha(path: Path) -> str:
    with path.open("rb") as file:
        return file_digest(file, "sha256").hexdigest()


def _save(path: Path, content: bytes) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    # The process id is in the name because another child may be saving the same file.
    part = path.with_name(f"{path.name}.{os.getpid()}")
    part.write_bytes(content)
    replace(part, path)


def carry_out(order: InventoryOrder) -> None:
    """Make the inventories that `order` names, and compare them if asked to. Raises `OSError`."""
    folder = Path(os.fsdecode(order.folder))
    old, new = (
        {key: _inventory_of(one, folder) for key, one in files.items()}
        for files in (order.old, order.new)
    )
    if order.answer:
        frames = parse_frames(order.frames)
        found = compare(
            old, new, frames, scene=order.scene, overrides=order.overrides, addons=order.addons
        )
        answer = SceneChanges(
            frames=format_frames(found.frames),
            named=tuple(words(one).line for one in found.named),
            besides=tuple(words(one).line for one in found.besides),
            obstacle=str(found.obstacle or ""),
            hears=found.hears,
        )
        _save(folder / order.answer, msgspec.json.encode(answer))


def main() -> None:
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # On Ctrl-C, the parent decides what happens.
    with suppress(OSError, msgspec.DecodeError):  # The parent notices that the answer is missing.
        carry_out(msgspec.json.decode(sys.stdin.buffer.read(), type=InventoryOrder))


if __name__ == "__main__":
    main()

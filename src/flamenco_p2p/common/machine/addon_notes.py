"""Notes whether the program in the user's folder came with the add-on, and where add-ons lie.

The notes are among those about Blenders, which every version deletes when it is uninstalled. All
functions block.
"""

from __future__ import annotations

import hashlib
import os
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path

from .blender_variables import START_SCRIPTS
from .node_search import TOKEN_FILE, UNPACKED_FOLDER, user_folder
from .program_folder import DOWNLOADS, programs_in

ORIGIN_NOTE = "came-with-addon"
"""It has the folder of the program that the add-on has brought; nothing if it came another way."""


def notes_folder(environ: Mapping[str, str]) -> Path:
    return user_folder(environ) / START_SCRIPTS


def programs_folder(environ: Mapping[str, str]) -> Path:
    return user_folder(environ) / UNPACKED_FOLDER.parent


def write_note(environ: Mapping[str, str], name: str, text: str) -> None:
    """Replace a note in one step. Raises `OSError`."""
    note = notes_folder(environ) / name
    note.parent.mkdir(parents=True, exist_ok=True)
    part = note.with_name(f"{name}.{os.getpid()}")
    part.write_bytes(os.fsencode(text))
    part.replace(note)


def read_note(environ: Mapping[str, str], name: str) -> str | None:
    try:
        return os.fsdecode((notes_folder(environ) / name).read_bytes())
    except (OSError, ValueError):
        return None


def note_addon_folder(environ: Mapping[str, str], folder: Path) -> None:
    """Raises `OSError`."""
    name = hashlib.sha256(os.fsencode(folder)).hexdigest()[:16]
    write_note(environ, f"{name}.addon", str(folder))


def noted_paths(environ: Mapping[str, str], suffix: str) -> Iterator[Path]:
    """Yield the folders of add-ons (".addon") or the programs of Blenders (".path")."""
    for note in sorted(notes_folder(environ).glob(f"*{suffix}")):
        if text := read_note(environ, note.name):
            yield Path(text)


def note_origin(environ: Mapping[str, str], *, is_from_addon: bool) -> None:
    """Raises `OSError`."""
    write_note(environ, ORIGIN_NOTE, str(programs_folder(environ)) if is_from_addon else "")


def program_from_addon(environ: Mapping[str, str], data_folders: Iterable[Path]) -> Path | None:
    """Return the folder of the program that came with the add-on; None if none did.

    The first call notes the origin of a program without a note, before an update blurs its traces.
    """
    if read_note(environ, ORIGIN_NOTE) is None:
        with suppress(OSError):
            if programs_in(programs_folder(environ)):
                note_origin(environ, is_from_addon=_has_traces_of_addon(environ, data_folders))
    folder = read_note(environ, ORIGIN_NOTE)
    return Path(folder) if folder else None


def _has_traces_of_addon(environ: Mapping[str, str], data_folders: Iterable[Path]) -> bool:
    """Return whether the add-on of version 0.3.0 has unpacked the program. Raises `OSError`.

    It noted its Blender, then unpacked the program and started the node. The lines of `/get` note
    a Blender only after unpacking, and that version's `get.ps1` kept no zip.
    """
    notes = [*notes_folder(environ).glob("*.path")]
    downloads = [*programs_folder(environ).glob(f"*/{DOWNLOADS}")]
    if not notes or not downloads:
        return False
    if any(download.suffix == ".zip" for download in downloads):
        return True
    tokens = filter(Path.exists, (folder / TOKEN_FILE for folder in data_folders))
    noted_ns = min(path.stat().st_mtime_ns for path in (notes_folder(environ), *notes))
    unpacked_ns = min(path.stat().st_mtime_ns for path in downloads)
    return noted_ns < unpacked_ns and all(unpacked_ns < one.stat().st_mtime_ns for one in tokens)

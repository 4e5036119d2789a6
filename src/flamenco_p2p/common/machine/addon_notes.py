"""Notes whether the program in the user's folder came with the add-on, and where add-ons lie.

The notes lie among those about Blenders. All functions block.
"""

from __future__ import annotations

import hashlib
import os
from collections.abc import Iterator, Mapping
from pathlib import Path

from .blender_variables import START_SCRIPTS
from .node_search import UNPACKED_FOLDER, user_folder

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


def program_from_addon(environ: Mapping[str, str]) -> Path | None:
    """Return the folder of the program that came with the add-on; None if none did."""
    folder = read_note(environ, ORIGIN_NOTE)
    return Path(folder) if folder else None

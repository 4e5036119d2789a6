"""Read an OpenColorIO configuration, and find the files of its lookup tables."""

import re
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Final

from msgspec import Struct

_TABLES: Final = "tables"
_SEARCH_PATH: Final = re.compile(
    r"^search_path:[ \t]*(?P<line>[^\n]*)\n(?P<list>(?:[ \t]*-[^\n]*\n)*)", re.MULTILINE
)
_SOURCE: Final = re.compile(
    r"(?P<key>\bsrc:[ \t]*)"
    r"(?:\"(?P<double>[^\"\n]+)\"|'(?P<single>[^'\n]+)'|(?P<plain>[^\s,}][^,}\n]*))"
)


class ColourConfig(Struct, frozen=True):
    text: bytes
    files: Mapping[str, Path]  # This maps each lookup table's new path to its original file.


def read_colour_config(config: Path) -> ColourConfig:
    """Read a configuration, and rewrite it to find all tables in one folder beside it.

    A table that does not exist is left out: Blender complains about it if the scene needs it.
    Raises `OSError`. Blocks.
    """
    text = config.read_bytes().decode("utf-8", "surrogateescape").replace("\r\n", "\n")
    folders = [config.parent / folder for folder in _search_path(text)] or [config.parent]
    places: dict[str, str] = {}
    files: dict[str, Path] = {}

    def move(match: re.Match[str]) -> str:
        name = (match["double"] or match["single"] or match["plain"]).strip()
        if name not in places:
            found = next((one for folder in folders if (one := folder / name).is_file()), None)
            if found is None:
                return match[0]
            places[name] = f"{len(places)}{found.suffix}"
            files[f"{_TABLES}/{places[name]}"] = found
        return f"{match['key']}{places[name]}"

    text = _SOURCE.sub(move, text)
    line = f"search_path: {_TABLES}\n"
    text = _SEARCH_PATH.sub(line, text) if _SEARCH_PATH.search(text) else f"{text}\n{line}"
    return ColourConfig(text.encode("utf-8", "surrogateescape"), files)


def _search_path(text: str) -> Iterator[str]:
    if (found := _SEARCH_PATH.search(text)) is None:
        return
    listed = (entry.strip().removeprefix("-") for entry in found["list"].splitlines())
    for entry in (*re.split(r"[:,\[\]]", found["line"]), *listed):
        if folder := entry.strip().strip("\"'"):
            yield folder

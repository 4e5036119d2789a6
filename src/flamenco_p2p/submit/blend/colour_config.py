"""Read an OpenColorIO configuration, and find the files of its lookup tables."""

import json
import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final

from msgspec import Struct

from flamenco_p2p.common.machine.blender_variables import is_colour_archive, read_colours

_TABLES: Final = "tables"
_SEARCH_PATH: Final = re.compile(
    r"^search_path:[ \t]*(?P<line>[^\n]*)\n(?P<list>(?:[ \t]*-[^\n]*\n)*)", re.MULTILINE
)
_ENVIRONMENT: Final = re.compile(r"^environment:.*(?:\n(?:[ \t#].*)?)*", re.MULTILINE)
_SOURCE: Final = re.compile(
    r"(?P<key>\b(?:src|dst|cccid):[ \t]*)"
    r"(?:\"(?P<double>[^\"\n]+)\"|'(?P<single>[^'\n]+)'|(?P<plain>(?![\s,}])(?:\$\{\w+\}|[^,}\n])+))"
)


class ColourConfig(Struct, frozen=True):
    text: bytes
    files: Mapping[str, Path]  # This maps each lookup table's new path to its original file.


def read_colour_config(
    config: Path, context: Iterable[tuple[str, str]] = (), scratch: Path | None = None
) -> ColourConfig:
    """Read a configuration, and rewrite it to find all tables in one folder beside it.

    Its variables are replaced by their values in `context`, or else by its own defaults.
    A table that does not exist is left out: Blender complains about it if the scene needs it.
    The tables of an archive are unpacked into `scratch`; without it, they are left out.
    Raises `OSError`. Blocks.
    """
    text = read_colours(config).decode("utf-8", "surrogateescape").replace("\r\n", "\n")
    values = _variables(text, dict(context))
    folders = [Path(_expand(one, values)) for one in [*_search_path(text)] or [""]]
    places: dict[str, str] = {}
    files: dict[str, Path] = {}

    def find(table: Path) -> Path | None:
        if not is_colour_archive(config):
            return path if (path := config.parent / table).is_file() else None
        if scratch is not None:
            with suppress(FileNotFoundError):
                path = scratch / f"table-{len(places)}{table.suffix}"
                path.write_bytes(read_colours(config, str(table)))
                return path
        return None

    def move(match: re.Match[str]) -> str:
        written = (match["double"] or match["single"] or match["plain"]).strip()
        name = _expand(written, values)
        if name not in places:
            found = next(filter(None, (find(folder / name) for folder in folders)), None)
            if found is None:
                quoted = json.dumps(name, ensure_ascii=False)
                return match[0] if name == written else match["key"] + quoted
            places[name] = f"{len(places)}{found.suffix}"
            files[f"{_TABLES}/{places[name]}"] = found
        return f"{match['key']}{places[name]}"

    text = _SOURCE.sub(move, text)
    line = f"search_path: {_TABLES}\n"
    text = _SEARCH_PATH.sub(line, text) if _SEARCH_PATH.search(text) else f"{text}\n{line}"
    return ColourConfig(text.encode("utf-8", "surrogateescape"), files)


def _variables(text: str, context: Mapping[str, str]) -> Mapping[str, str]:
    """Return the values of a configuration's variables. If it declares some, only those count."""
    if (section := _ENVIRONMENT.search(text)) is None:
        return context
    import yaml  # The import is late because each scan would wait for it.

    try:
        defaults = dict(yaml.load(section[0], yaml.BaseLoader)["environment"])  # noqa: S506 -- only texts
    except yaml.YAMLError, ValueError:
        return {}  # Blender will refuse the configuration.
    return {name: context.get(name, str(default)) for name, default in defaults.items()}


def _expand(text: str, values: Mapping[str, str]) -> str:
    """Replace variables as OpenColorIO does: longer names first, and also within values."""
    for name in sorted(values, key=len, reverse=True):
        for mention in (f"${{{name}}}", f"${name}", f"%{name}%"):
            if mention in text:
                others = {other: one for other, one in values.items() if other != name}
                text = text.replace(mention, _expand(values[name], others))
    return text


def _search_path(text: str) -> Iterator[str]:
    if (found := _SEARCH_PATH.search(text)) is None:
        return
    listed = (entry.strip().removeprefix("-") for entry in found["list"].splitlines())
    for entry in (*re.split(r"[:,\[\]]", found["line"]), *listed):
        if folder := entry.strip().strip("\"'"):
            yield folder

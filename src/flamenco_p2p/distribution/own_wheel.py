"""Pack the running program as a wheel again, so that other machines can install it with pip."""

from __future__ import annotations

import base64
import csv
import hashlib
import io
import tomllib
import zipfile
from collections.abc import Iterator
from importlib import metadata
from pathlib import Path
from typing import Final

_PACKAGE: Final = Path(__file__).parents[1]
_DISTRIBUTION: Final = "flamenco-p2p"
_METADATA_FILES: Final = ("METADATA", "WHEEL", "entry_points.txt", "licenses/LICENSE")
_DATE: Final = (2026, 1, 1, 0, 0, 0)  # so that the same program gives the same bytes


def wheel_name() -> str | None:
    """Return the name of the wheel's file; None if the program was never installed. Blocks."""
    try:
        return f"{_PACKAGE.name}-{metadata.version(_DISTRIBUTION)}-py3-none-any.whl"
    except metadata.PackageNotFoundError:
        return None


def wheel_contents() -> dict[str, bytes]:
    """Return the files of the wheel by their paths. Blocks; raises `OSError`."""
    distribution = metadata.distribution(_DISTRIBUTION)
    info = f"{_PACKAGE.name}-{distribution.version}.dist-info"
    contents = {name: path.read_bytes() for name, path in _files()}
    for name in _METADATA_FILES:
        if (text := distribution.read_text(name)) is not None:
            contents[f"{info}/{name}"] = text.encode()
    record = io.StringIO()
    rows = [(name, _digest(content), len(content)) for name, content in contents.items()]
    csv.writer(record, lineterminator="\n").writerows([*rows, (f"{info}/RECORD", "", "")])
    contents[f"{info}/RECORD"] = record.getvalue().encode()
    return contents


def build_wheel() -> bytes:
    """Return the wheel that `wheel_name` names. Blocks; raises `OSError`."""
    wheel = io.BytesIO()
    with zipfile.ZipFile(wheel, "w") as archive:
        for name, content in wheel_contents().items():
            entry = zipfile.ZipInfo(name, _DATE)
            entry.external_attr = 0o100644 << 16
            archive.writestr(entry, content, zipfile.ZIP_DEFLATED)
    return wheel.getvalue()


def _files() -> Iterator[tuple[str, Path]]:
    """Yield the program's files with their names in the wheel."""
    sources = {_PACKAGE: _PACKAGE.name}
    if not (_PACKAGE / "jobtypes").is_dir():  # a checkout has some of them beside the package
        checkout = _PACKAGE.parents[1]
        project = tomllib.loads((checkout / "pyproject.toml").read_text("utf-8"))
        included = project["tool"]["hatch"]["build"]["targets"]["wheel"]["force-include"]
        sources |= {checkout / path: name for path, name in included.items()}
    for source, name in sources.items():
        for path in sorted(source.rglob("*")) if source.is_dir() else [source]:
            below = path.relative_to(source).parts
            if path.is_file() and not any(part.startswith((".", "__pycache__")) for part in below):
                yield "/".join((name, *below)), path


def _digest(content: bytes) -> str:
    digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest())
    return f"sha256={digest.rstrip(b'=').decode()}"

"""The archives that a node gives out: Blender's add-on, and the running program as a wheel.

Blender since 3.1 accepts a zip with one folder that has `bl_info`. Newer versions also accept an
extension's manifest in this folder. So there is only one add-on, and nobody can choose the wrong
one.
"""

import base64
import csv
import hashlib
import io
import json
import re
import shutil
import tomllib
from collections.abc import Iterator, Mapping
from functools import lru_cache
from pathlib import Path
from typing import IO, Any, Final

from msgspec import Struct

from flamenco_p2p import __version__
from flamenco_p2p.bundled_files import bundled_folder
from flamenco_p2p.in_blender import loader

FOLDER: Final = "flamenco_p2p_addon"
"""The add-on's name in older Blenders. The program's own package may be installed beside `bpy`."""

ORIGIN_FILE: Final = "core/origin.json"
NODE_FOLDER: Final = "node"  # of the add-on: it has the download for one system, as a plain file
_PROGRAM_IMPORT: Final = r"(?m)^from flamenco_p2p\."
_COPIES: Final = "program"  # the add-on's folder with modules of this program
_MANIFEST: Final = "blender_manifest.toml"
_SOURCE_VERSION: Final = "0.1.0"
"""The version in the source. The archive gets the program's, so that Blender offers updates."""
_VERSION_IMPORT: Final = r"(?m)^from flamenco_p2p import __version__ as VERSION.*"
_DATE: Final = (2026, 1, 1, 0, 0, 0)  # for all files, so that the same source makes the same bytes

_PACKAGE: Final = Path(__file__).parents[1]
_DISTRIBUTION: Final = "flamenco-p2p"
_METADATA_FILES: Final = ("METADATA", "WHEEL", "entry_points.txt", "licenses/LICENSE")


class Archive(Struct, frozen=True):
    name: str
    content: bytes
    manifest: dict[str, Any]

    @property
    def oldest_extension(self) -> str:
        """The first Blender that accepts it as an extension."""
        return str(self.manifest["blender_version_min"])

    def repository_index(self) -> dict[str, Any]:
        """Return the listing of a repository with only this add-on. `archive_url` is relative."""
        entry = {
            **self.manifest,
            "archive_url": f"./{self.name}",
            "archive_size": len(self.content),
            "archive_hash": f"sha256:{hashlib.sha256(self.content).hexdigest()}",
        }
        return {"version": "v1", "blocklist": [], "data": [entry]}


@lru_cache(maxsize=8)
def addon_archive(data_dir: str = "", url: str = "") -> Archive:
    """Return the add-on, which will look for the node with this `data_dir` or `url`. Blocks."""
    files = _addon_files(bundled_folder("blender_addon"))
    manifest = tomllib.loads(files[_MANIFEST])
    if data_dir or url:
        files[ORIGIN_FILE] = json.dumps({"data_dir": data_dir, "url": url})
    content = _zipped({f"{FOLDER}/{name}": text for name, text in sorted(files.items())})
    return Archive(f"{manifest['id']}-{manifest['version']}.zip", content, manifest)


def addon_name(download: str) -> str:
    """Return the name of the add-on that brings the download with this name."""
    return f"{download.removesuffix('.zip')}-addon.zip"


def write_addon_with_node(download: Path, target: Path | IO[bytes], url: str = "") -> None:
    """Write the add-on with a download in it. Its node will join the one at `url`. Blocks."""
    import zipfile

    with (
        zipfile.ZipFile(io.BytesIO(addon_archive("", url).content)) as addon,
        zipfile.ZipFile(target, "w") as archive,
    ):
        for entry in addon.infolist():
            archive.writestr(entry, addon.read(entry))
        entry = zipfile.ZipInfo(f"{FOLDER}/{NODE_FOLDER}/{download.name}", _DATE)
        entry.external_attr = 0o100644 << 16
        with download.open("rb") as source, archive.open(entry, "w") as copy:  # packed already
            shutil.copyfileobj(source, copy)


def _with_version(path: Path) -> str:
    text = path.read_text(encoding="utf-8").replace(f'"{_SOURCE_VERSION}"', f'"{__version__}"')
    old, new = (f"({', '.join(one.split('.'))})" for one in (_SOURCE_VERSION, __version__))
    return re.sub(_VERSION_IMPORT, f'VERSION = "{__version__}"', text.replace(old, new))


def _addon_files(source: Path) -> dict[str, str]:
    """Return the texts of the add-on's files, by path.

    Blender does not have this program, so the add-on gets a copy of the packages that Blender can
    run, and imports them by relative names.
    """
    files = {}
    for path in (*source.rglob("*.py"), source / _MANIFEST):
        name = path.relative_to(source).as_posix()
        top = "." * (name.count("/") + 1)
        files[name] = re.sub(_PROGRAM_IMPORT, f"from {top}{_COPIES}.", _with_version(path))
    for path in (one for package in loader.PACKAGES for one in package.rglob("*")):
        if path.suffix in (".py", ".txt"):
            files[f"{_COPIES}/{path.relative_to(_PACKAGE).as_posix()}"] = path.read_text("utf-8")
    return files


def wheel_name() -> str | None:
    """Return the name of the wheel's file; None if the program was never installed. Blocks."""
    from importlib import metadata

    try:
        return f"{_PACKAGE.name}-{metadata.version(_DISTRIBUTION)}-py3-none-any.whl"
    except metadata.PackageNotFoundError:
        return None


def wheel_contents() -> dict[str, bytes]:
    """Return the files of the wheel by their paths. Blocks; raises `OSError`."""
    from importlib import metadata

    distribution = metadata.distribution(_DISTRIBUTION)
    info = f"{_PACKAGE.name}-{distribution.version}.dist-info"
    contents = {name: path.read_bytes() for name, path in _wheel_files()}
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
    return _zipped(wheel_contents())


def _zipped(contents: Mapping[str, str | bytes]) -> bytes:
    import zipfile

    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w") as archive:
        for name, content in contents.items():
            entry = zipfile.ZipInfo(name, _DATE)
            entry.external_attr = 0o100644 << 16
            archive.writestr(entry, content, zipfile.ZIP_DEFLATED)
    return buffer.getvalue()


def _wheel_files() -> Iterator[tuple[str, Path]]:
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

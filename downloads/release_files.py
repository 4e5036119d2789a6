"""The files of a release, and the receipts that say which of them have passed their check."""

import hashlib
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

DIST = Path(__file__).parents[1] / "dist"

Kind = Literal["executable", "zip", "app", "installer", "add-on"]


@dataclass(frozen=True)
class Download:
    platform: str  # as in `sys.platform`
    kind: Kind
    ending: str

    def name(self, version: str) -> str:
        return f"flamenco-p2p-{version}-{self.ending}"


DOWNLOADS = (
    Download("linux", "executable", "linux-x86_64"),
    Download("linux", "add-on", "linux-x86_64-addon.zip"),
    Download("win32", "zip", "windows-x64.zip"),
    Download("win32", "add-on", "windows-x64-addon.zip"),
    Download("win32", "installer", "windows-x64-setup.exe"),
    Download("darwin", "app", "macos-arm64.zip"),
    Download("darwin", "add-on", "macos-arm64-addon.zip"),
)


def digest(file: Path) -> str:
    with file.open("rb") as opened:
        return hashlib.file_digest(opened, "sha256").hexdigest()


def receipt(file: Path) -> Path:
    """Return the file that holds the digest with which a download has passed its check."""
    return file.parent / "checked" / f"{file.name}.sha256"


def obstacles(folder: Path, version: str) -> Iterator[str]:
    """Yield each reason why the downloads in a folder must not be published."""
    for file in (folder / download.name(version) for download in DOWNLOADS):
        if not file.is_file():
            yield f"{file.name} is missing."
        elif not receipt(file).is_file():
            yield f"{file.name} has not passed its check."
        elif receipt(file).read_text("ascii") != digest(file):
            yield f"{file.name} is not the file that was checked."

"""Builds the download for Macs with Apple's processors: a zipped app. Not tested on a Mac yet."""

from collections.abc import Iterator
from pathlib import Path

from downloads import pythons
from downloads.program import install, list_contents
from downloads.signing import sign_app
from downloads.tools import write_files, write_zip
from flamenco_p2p.common.machine.program_folder import PACKAGES, PYTHON
from flamenco_p2p.distribution.fetching import SYSTEMS
from flamenco_p2p.distribution.packing import APP, APP_RESOURCES, app_files, start_files

SYSTEM = "macos-arm64"
SERIES = SYSTEMS[SYSTEM].python
PLATFORM = "aarch64-apple-darwin"


def build(
    wheel: Path, folder: Path, version: str, *, is_release: bool = False
) -> Iterator[tuple[Path, str]]:
    """Build the zip in `folder`; yield its path and a note for the person who builds it."""
    app = folder / APP
    resources = app / APP_RESOURCES
    resources.mkdir(parents=True)
    has_python = pythons.fetch(SYSTEM, resources / PYTHON, is_required=is_release)
    install(wheel, resources / PACKAGES, platform=PLATFORM, python=SERIES)
    (resources / "CONTENTS.txt").write_text(
        list_contents(resources / PACKAGES, [pythons.PARTS.format(SERIES)] if has_python else [])
    )
    write_files(resources, start_files(SYSTEM, SERIES))
    write_files(app, app_files(SERIES, version))
    notes = [] if sign_app(app) else ["unsigned"]
    notes += [] if has_python else [f"without Python: the Mac needs Python {SERIES}"]
    archive = folder / f"flamenco-p2p-{version}-macos-arm64.zip"
    write_zip(app, archive)
    yield archive, " ".join(notes)

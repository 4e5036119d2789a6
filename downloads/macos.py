"""Builds the download for Macs with Apple's processors: a zipped app. Not tested on a Mac yet."""

import plistlib
from collections.abc import Iterator
from pathlib import Path

from downloads import pythons
from downloads.program import install, list_contents
from downloads.signing import sign_app
from downloads.tools import write_zip
from flamenco_p2p.distribution.fetching import SYSTEMS
from flamenco_p2p.distribution.packing import APP, app_info, script

SYSTEM = "macos-arm64"
SERIES = SYSTEMS[SYSTEM].python
PLATFORM = "aarch64-apple-darwin"


def build(
    wheel: Path, folder: Path, version: str, *, is_release: bool = False
) -> Iterator[tuple[Path, str]]:
    """Build the zip in `folder`; yield its path and a note for the person who builds it."""
    app = folder / APP
    resources = app / "Contents" / "Resources"
    resources.mkdir(parents=True)
    has_python = pythons.fetch(SYSTEM, resources / "python", is_required=is_release)
    install(wheel, resources / "packages", platform=PLATFORM, python=SERIES)
    (resources / "CONTENTS.txt").write_text(
        list_contents(resources / "packages", [pythons.PARTS.format(SERIES)] if has_python else [])
    )
    start = app / "Contents" / "MacOS" / "flamenco-p2p"
    start.parent.mkdir()
    start.write_bytes(script("start_macos.sh", SERIES=SERIES))
    start.chmod(0o755)
    (app / "Contents" / "Info.plist").write_bytes(plistlib.dumps(app_info(version)))
    notes = [] if sign_app(app) else ["unsigned"]
    notes += [] if has_python else [f"without Python: the Mac needs Python {SERIES}"]
    archive = folder / f"flamenco-p2p-{version}-macos-arm64.zip"
    write_zip(app, archive)
    yield archive, " ".join(notes)

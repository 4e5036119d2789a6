"""Builds the download for Macs with Apple's processors: a zipped app. Not tested on a Mac yet."""

from __future__ import annotations

import plistlib
import shutil
from collections.abc import Iterator
from pathlib import Path

from downloads import pythons
from downloads.program import HERE, install, list_contents
from downloads.signing import sign_app
from downloads.tools import write_zip

PLATFORM = "aarch64-apple-darwin"


def build(wheel: Path, folder: Path, version: str) -> Iterator[tuple[Path, str]]:
    """Build the zip in `folder`; yield its path and a note for the person who builds it."""
    app = folder / "Render Farm.app"
    resources = app / "Contents" / "Resources"
    resources.mkdir(parents=True)
    has_python = pythons.fetch("macos", resources / "python")
    install(wheel, resources / "packages", platform=PLATFORM, python=pythons.SERIES)
    (resources / "CONTENTS.txt").write_text(
        list_contents(resources / "packages", [pythons.PARTS] if has_python else [])
    )
    start = app / "Contents" / "MacOS" / "flamenco-p2p"
    start.parent.mkdir()
    shutil.copy(HERE / "start_macos.sh", start)
    start.chmod(0o755)
    (app / "Contents" / "Info.plist").write_bytes(plistlib.dumps(app_info(version)))
    notes = [] if sign_app(app) else ["unsigned"]
    notes += [] if has_python else [f"without Python: the Mac needs Python {pythons.SERIES}"]
    archive = folder / f"flamenco-p2p-{version}-macos-arm64.zip"
    write_zip(app, archive)
    yield archive, " ".join(notes)


def app_info(version: str) -> dict[str, object]:
    """Return the app's `Info.plist`."""
    return {
        "CFBundleName": "Render Farm", "CFBundleIdentifier": "org.flamenco-p2p",
        "CFBundleExecutable": "flamenco-p2p", "CFBundlePackageType": "APPL",
        "CFBundleShortVersionString": version, "CFBundleVersion": version,
        "LSMinimumSystemVersion": "11.0", "LSUIElement": True,
        # A script has no architecture, so macOS would ask for Rosetta.
        "LSArchitecturePriority": ["arm64"], "LSRequiresNativeExecution": True,
        "NSLocalNetworkUsageDescription": "To find the other computers of the farm.",
        "NSAppleEventsUsageDescription": "To shut down this Mac when the farm is done.",
    }  # fmt: skip

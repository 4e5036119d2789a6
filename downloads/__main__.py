"""Builds the downloads into dist/: `python -m downloads [--release] [linux] [windows] [macos]`.

With `--release`, a Python that cannot be downloaded ends the build.
"""

import shutil
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path

from downloads import linux, macos, windows
from downloads.debian import install
from downloads.program import build_wheel
from downloads.release_files import DIST
from flamenco_p2p.distribution.archives import addon_name, write_addon_with_node

PACKAGES = {"strip": "binutils", "makensis": "nsis"}
SYSTEMS = {"linux": linux, "windows": windows, "macos": macos}


def main(arguments: Sequence[str]) -> None:
    """Build the downloads and the add-ons with them for these systems; without any, for all."""
    is_release = "--release" in arguments
    systems = [one for one in arguments if one != "--release"]
    if not {*systems} <= SYSTEMS.keys():
        sys.exit(__doc__)
    install([package for program, package in PACKAGES.items() if shutil.which(program) is None])
    DIST.mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory() as temporary:
        folder = Path(temporary)
        wheel = build_wheel(folder)
        version = wheel.name.split("-")[1]
        for system in systems or SYSTEMS:
            for path, note in SYSTEMS[system].build(wheel, folder, version, is_release=is_release):
                made = [Path(shutil.copy(path, DIST))]
                if path.suffix != ".exe":  # the installer has the same program as the zip
                    made.append(DIST / addon_name(path.name))
                    write_addon_with_node(path, made[-1])
                for one in made:
                    print(f"dist/{one.name}  {one.stat().st_size / 1e6:.0f} MB  {note}".rstrip())


if __name__ == "__main__":
    main(sys.argv[1:])

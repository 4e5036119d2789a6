"""Keep people's files from being overwritten by scripts in a shared folder.

A script chooses how it writes, so its files cannot be staged. The writer sets a person's file aside
just before, and claims the new one afterwards.
"""

from __future__ import annotations

import json
from contextlib import suppress
from pathlib import Path

import bpy

from ...common.protocol import lines
from ...common.results.writer import Version, Writer, version_of
from ..console import print_on_new_line


class SharedWrites:
    def __init__(self) -> None:
        self._before: dict[Path, Version | None] = {}  # of the files that are being written

    def begin(self, path: Path) -> None:
        """Prepare a file that a script is about to overwrite. Raises `OSError`."""
        own_folders = bpy.app.tempdir, bpy.utils.resource_path("USER")
        if path in self._before or any(one and path.is_relative_to(one) for one in own_folders):
            return
        if backup := Writer.for_shared(path.parent).protect(path):
            print_on_new_line(f"{lines.SET_ASIDE}{json.dumps(str(backup))}")
        self._before[path] = version_of(path)

    def end(self) -> None:
        """Claim the files that scripts have written since the last call."""
        written, self._before = self._before, {}
        for path, before in written.items():
            with suppress(OSError):  # then it counts as a person's
                if version_of(path) != before and path.is_file():
                    Writer.for_shared(path.parent).claim(path)

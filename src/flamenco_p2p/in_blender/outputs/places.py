"""Find the place in a task's output folder for each path of the artist."""

# Paths are texts, as they may begin with // or end with a slash.
# ruff: noqa: PTH120

from __future__ import annotations

import os
import posixpath
from pathlib import Path

import bpy

from ..console import print_on_new_line
from ..protocol import lines
from .paths import artists_file, escape_braces, path_below, resolve, valid_path, with_slashes

OUTPUTS = "\0"  # in a remembered path: the output folder, which differs from task to task


class Places:
    """Finds the place in the output folder for a path of the artist."""

    def __init__(self, outputs: str, checkout: str, rules: dict[str, str]) -> None:
        self.outputs, self.checkout, self.rules = (
            with_slashes(outputs),
            with_slashes(checkout),
            rules,
        )
        self.frames = self.outputs  # the job's own folder for frames; a template
        self._distant: dict[str, str] = {}

    def allows(self, path: str, of_job: str) -> bool:
        """Return whether frames follow a script's path. A folder that was asked for wins."""
        if "root" in self.rules or of_job.startswith("//"):  # the scene's own output
            return True
        path = resolve(path)
        if self.outputs and path.startswith(("//", OUTPUTS)):
            return True  # it gets a place in the job's folder
        folders = (
            with_slashes(os.path.dirname(of_job)),
            escape_braces(self.outputs),
            escape_braces(self.checkout),
        )
        return any(one and path_below(path, one) is not None for one in folders)

    def for_blender(self, path: str) -> str:
        """Return the place for a path in a setting, which may be a template."""
        root = escape_braces(self.outputs)
        if not root or path_below(with_slashes(path), root) is not None:
            return path
        folder, name = posixpath.split(with_slashes(resolve(path)))
        below = self._folder(folder)[len(root) :].rstrip("/")
        return root + valid_path(f"{below}/{name}")

    def for_artist(self, place: str) -> str:
        """Return a path of which `for_blender` makes this place in the output folder."""
        if "root" in self.rules:
            return (
                escape_braces(self.rules["root"])
                + with_slashes(place)[len(escape_braces(self.outputs)) :]
            )
        is_with_frames = path_below(with_slashes(place), self.frames) is not None
        start = self.frames if is_with_frames else escape_braces(self.outputs)
        return "//" + with_slashes(place)[len(start) :].lstrip("/")

    def shown(self, text: str) -> str:
        """Return a text with the artist's folders instead of the task's, as far as known."""
        opened = os.path.dirname(bpy.data.filepath) if self.checkout else ""
        for here, rule in ((self.outputs, "root"), (opened, "project")):
            for spelling in {here, os.path.normpath(here)} if here else ():
                text = text.replace(spelling, self.rules.get(rule, "/"))
        return text

    def for_file(self, path: Path) -> Path:
        """Return the place for a file in the checkout."""
        place = self._folder(escape_braces(path.parent.as_posix()))
        if escape_braces("{") != "{":
            place = place.replace("{{", "{").replace("}}", "}")
        return Path(place, self.rules.get("camera", ""), path.name)

    def _folder(self, folder: str) -> str:
        opened = escape_braces(with_slashes(os.path.dirname(bpy.data.filepath)))
        whole = f"{opened}/{folder[2:]}" if folder.startswith("//") else folder
        if self.checkout and path_below(whole, escape_braces(self.checkout)) is not None:
            # The scripts of a baked copy lead to the folder of its original.
            here = escape_braces(with_slashes(os.path.dirname(artists_file())))
            folder = "//" + posixpath.relpath(f"/{whole}", f"/{here}")
        is_relative = folder.startswith("//")
        # All names stay, so that no two folders become one.
        names = (one for one in folder.split("/") if one.strip(". ") and not one.endswith(":"))
        beside = "/".join((self.frames, *names))
        if root := escape_braces(self.rules.get("root", "")):
            own = f"{escape_braces(self.rules['project'])}/{folder[2:]}" if is_relative else folder
            if (below := path_below(own, root)) is not None:
                return f"{escape_braces(self.outputs)}/{below}"
            self._distant[beside] = posixpath.normpath(own)
        return beside

    def name_distant(self) -> None:
        """Name the folders that have another place than for the artist, and were really used."""
        for place, own in self._distant.items():
            if "{" in place or Path(place).exists():
                print_on_new_line(f"{lines.SAVED_BESIDE}{own}")

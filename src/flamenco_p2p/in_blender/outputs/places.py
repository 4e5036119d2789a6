"""Find the place in a task's output folder for each path of the artist."""

# Paths are texts, as they may begin with // or end with a slash.
# ruff: noqa: PTH120

from __future__ import annotations

import os
import posixpath
from pathlib import Path

import bpy

from ...common.protocol import lines
from ..console import print_on_new_line
from .paths import (
    artists_file,
    escape_braces,
    folder_names,
    path_below,
    resolve,
    unescape_braces,
    valid_path,
    with_slashes,
)

OUTPUTS = "\0"
"""In a remembered path, this stands for the output folder, which differs from task to task."""


class Places:
    """This class maps the artist's paths to places in the output folder, and back.

    `outputs` and `checkout` are "" if the job's files are shared. `rules` are the `outputRules`
    that jobtypes/README.md describes.
    """

    def __init__(self, outputs: str, checkout: str, rules: dict[str, str]) -> None:
        self.outputs = with_slashes(outputs)
        self.checkout = with_slashes(checkout)
        self.rules = rules
        self.frames = self.outputs  # the job's own folder for frames; a template
        self._distant: dict[str, str] = {}  # the artist's folders outside the root, by their places

    def allows(self, path: str, job_path: str) -> bool:
        """Return whether frames may follow a script's path. A folder that the job names wins."""
        if "root" in self.rules or job_path.startswith("//"):  # the job uses the scene's own output
            return True
        path = resolve(path)
        if self.outputs and path.startswith(("//", OUTPUTS)):
            return True  # it gets a place in the job's folder
        folders = (
            with_slashes(os.path.dirname(job_path)),
            escape_braces(self.outputs),
            escape_braces(self.checkout),
        )
        return any(folder and path_below(path, folder) is not None for folder in folders)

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
            below = with_slashes(place)[len(escape_braces(self.outputs)) :]
            return escape_braces(self.rules["root"]) + below
        is_with_frames = path_below(with_slashes(place), self.frames) is not None
        start = self.frames if is_with_frames else escape_braces(self.outputs)
        return "//" + with_slashes(place)[len(start) :].lstrip("/")

    def shown(self, text: str) -> str:
        """Return a text with the artist's folders instead of the task's, as far as known."""
        blend_folder = os.path.dirname(bpy.data.filepath) if self.checkout else ""
        for task_folder, rule in ((self.outputs, "root"), (blend_folder, "project")):
            if not task_folder:
                continue
            for spelling in {task_folder, os.path.normpath(task_folder)}:
                text = text.replace(spelling, self.rules.get(rule, "/"))
        return text

    def for_file(self, path: Path) -> Path:
        """Return the place for a file in the checkout."""
        place = self._folder(escape_braces(path.parent.as_posix()))
        return Path(unescape_braces(place), self.rules.get("camera", ""), path.name)

    def _folder(self, folder: str) -> str:
        """Return the place for a folder: as below the artist's root, or else beside the frames."""
        blend_folder = escape_braces(with_slashes(os.path.dirname(bpy.data.filepath)))
        absolute = f"{blend_folder}/{folder[2:]}" if folder.startswith("//") else folder
        if self.checkout and path_below(absolute, escape_braces(self.checkout)) is not None:
            # The scripts of a baked copy lead to the folder of its original.
            original_folder = escape_braces(with_slashes(os.path.dirname(artists_file())))
            folder = "//" + posixpath.relpath(f"/{absolute}", f"/{original_folder}")
        is_relative = folder.startswith("//")
        # All names stay, so that no two folders become one.
        beside_frames = "/".join((self.frames, *folder_names(folder)))
        if root := escape_braces(self.rules.get("root", "")):
            artists_folder = (
                f"{escape_braces(self.rules['project'])}/{folder[2:]}" if is_relative else folder
            )
            if (below := path_below(artists_folder, root)) is not None:
                return f"{escape_braces(self.outputs)}/{below}"
            self._distant[beside_frames] = posixpath.normpath(artists_folder)
        return beside_frames

    def name_distant(self) -> None:
        """Print the used folders whose files are beside the frames, unlike for the artist."""
        for place, artists_folder in self._distant.items():
            if "{" in place or Path(place).exists():
                print_on_new_line(f"{lines.SAVED_BESIDE}{artists_folder}")

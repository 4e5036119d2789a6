"""Save the raw passes of rendered frames.

Blender's render cache writes them when the engine and Grease Pencil have ended. *Render Result*
would not do: by the time that a script sees it, text is burnt in and the border is filled up.
"""

from __future__ import annotations

import os
import shutil
import time
import uuid
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any

import bpy

from ...common.protocol.raw_passes import INCOMING_FOLDER, SUFFIX, PassRequest
from ..costs import Costs
from ..temporary_changes import changed
from .pass_file import PassFile, digest_of, read_pass_file
from .saving_cost import SavingCost

# For each pixel of each view layer and view, until a file shows its size.
_LEAST_BYTES = 16
_MOST_BYTES = 512


def _delete_passes(incoming: Path) -> None:
    """Delete the folder that `prepare` has made for one frame; Blender writes no subfolders."""
    with suppress(OSError):
        for path in incoming.glob(f"*{SUFFIX}"):
            path.unlink()
        incoming.rmdir()


class PassSaver:
    """Saves the passes of one open file: `prepare` comes before each frame, and `keep` after it."""

    def __init__(self, scene: Any, costs: Costs) -> None:
        self._scene = scene
        self.cost = SavingCost(costs)
        self._can_write = True
        self._file_bytes = 0
        self._preparing_s = 0.0
        self._incoming: Path | None = None
        self._changes = ExitStack()
        self._own_folder = bpy.context.preferences.filepaths.render_cache_directory

    @property
    def is_saving(self) -> bool:
        """Whether Blender writes passes. An open animation keeps what it has begun with."""
        return self._incoming is not None

    @property
    def wants_to_save(self) -> bool:
        return self._can_write and self.cost.goes_on

    def prepare(self, request: PassRequest | None, *, is_check: bool = False) -> None:
        """Let Blender write the passes of the next frame, if they are checked or worth it."""
        began_s = time.perf_counter()
        self._delete_incoming()
        if request is not None and (is_check or self.wants_to_save):
            folder = Path(request["folder"], INCOMING_FOLDER, uuid.uuid4().hex)
            with suppress(OSError):
                folder.mkdir(parents=True)
                self._incoming = folder
                bpy.context.preferences.filepaths.render_cache_directory = f"{folder}{os.sep}"
            if not (is_check or self._has_room(request)):
                self._delete_incoming()
        if self._scene.render.use_render_cache != self.is_saving:
            self._changes.close()
            self._changes.enter_context(
                changed(self._scene.render, use_render_cache=self.is_saving)
            )
        self._preparing_s = time.perf_counter() - began_s

    def close(self) -> None:
        """Give the scene and Blender their own settings for the render cache again."""
        self._delete_incoming()
        self._changes.close()
        bpy.context.preferences.filepaths.render_cache_directory = self._own_folder

    def written(self) -> PassFile:
        """Return the passes of the frame that was saved just now, before `keep`.

        Raises `ValueError` or `OSError` if Blender could not write them.
        """
        (path,) = [*self._incoming.iterdir()] if self._incoming else []
        return read_pass_file(path)

    def keep(self, request: PassRequest) -> str:
        """Take the passes of the frame that was saved just now; return their name, or ""."""
        if (incoming := self._incoming) is None:
            self.cost.add_not_kept(0.0)
            return ""
        began_s = time.perf_counter()
        try:
            (path,) = incoming.iterdir()
            status = path.stat()
            # The folder has changed when Blender created the file.
            writing_s = self._preparing_s + max(0.0, status.st_mtime - incoming.stat().st_mtime)
            self._file_bytes = status.st_size
            if not self.cost.is_worth:
                _delete_passes(incoming)
                self.cost.add_not_kept(writing_s + time.perf_counter() - began_s)
                return ""
            read_pass_file(path)
            name = digest_of(path)
            self.cost.add_kept(writing_s + time.perf_counter() - began_s)
            if not self.cost.is_worth or status.st_size > request["room_bytes"]:
                return ""
            path.replace(Path(request["folder"], name + SUFFIX))
        except OSError:  # the folder was deleted
            return ""
        except ValueError:  # Blender could not write the file, and would say so for each frame
            self._can_write = False
            return ""
        finally:
            _delete_passes(incoming)
        request["room_bytes"] -= status.st_size
        return name

    def _delete_incoming(self) -> None:
        if self._incoming is not None:
            _delete_passes(self._incoming)
        self._incoming = None

    def _has_room(self, request: PassRequest) -> bool:
        """A file that fills the disk would make its frame fail."""
        render = self._scene.render
        pixels = render.resolution_x * render.resolution_y * render.resolution_percentage**2 / 1e4
        pixels *= sum(layer.use for layer in self._scene.view_layers)
        pixels *= sum(view.use for view in render.views) if render.use_multiview else 1
        try:
            free_bytes = shutil.disk_usage(request["folder"]).free
        except OSError:
            return False
        fits_share = (self._file_bytes or _LEAST_BYTES * pixels) <= request["room_bytes"]
        return bool(fits_share and (self._file_bytes or _MOST_BYTES * pixels) < free_bytes)

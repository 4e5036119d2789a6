"""Hand raw passes to Blender as an engine's result.

Blender then runs the compositor, burns in text and saves the files, as after a render.
"""

from __future__ import annotations

import os
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any, ClassVar

import bpy

from ...common.protocol.raw_passes import SUFFIX
from ..rendering.pass_pixels import transfer
from ..temporary_changes import changed
from .pass_file import Pass, PassFile, digest_of, read_pass_file


class _PassEngine(bpy.types.RenderEngine):  # type: ignore[misc]
    """This engine loads the passes of a file instead of rendering them."""

    bl_idname = "FLAMENCO_P2P_RAW_PASSES"
    bl_label = "Raw Passes"
    bl_use_postprocess = True
    bl_use_shading_nodes_custom = False
    file: ClassVar[PassFile]

    def update_render_passes(self, scene: Any = None, renderlayer: Any = None) -> None:
        """Offer the file's passes, so that *Render Layers* nodes keep their sockets."""
        for one in self.file.passes_of(renderlayer.name):
            values = one.name, len(one.channels), one.channels, one.socket_type
            self.register_pass(scene, renderlayer, *values)

    def render(self, depsgraph: Any) -> None:
        try:
            self._hand_in(depsgraph.view_layer)
        except Exception as error:  # else Blender would save a black picture
            self.report({"ERROR"}, f"The raw passes cannot be used: {error}")

    def _hand_in(self, layer: Any) -> None:
        whole, file = self.get_result(), self.file
        if (whole.resolution_x, whole.resolution_y) != file.size or layer.use_grease_pencil:
            raise ValueError("the scene has other settings")
        for view in whole.views:
            result = self.begin_result(0, 0, *file.size, layer=layer.name, view=view.name)
            for one in result.layers[0].passes:
                pixels = file.pixels(layer.name, view.name, Pass(one.name, one.channel_id))
                transfer(one, "foreach_set", pixels)
            self.end_result(result)
        for key, text in file.metadata.items():
            whole.stamp_data_add_field(key, text)


def intact_passes(scene: Any, folder: str, name: str) -> PassFile:
    """Return raw passes for a scene. Raises `ValueError` with the reason why there are none."""
    path = Path(folder, name + SUFFIX)
    try:
        os.utime(path)  # the node deletes the longest unused ones first
        if digest_of(path) != name:
            path.unlink()
            raise ValueError("its raw passes were damaged")
        file = read_pass_file(path)
    except OSError:
        raise ValueError("this machine no longer has its raw passes") from None
    if {one.layer for one in file.planes} != {one.name for one in scene.view_layers if one.use}:
        raise ValueError("its raw passes have other view layers")
    return file


class Finisher:
    """Replaces a scene's engine, from `use` until `close`. Call both outside any render call."""

    def __init__(self, scene: Any) -> None:
        self._scene = scene
        self._changes: ExitStack | None = None

    @property
    def is_open(self) -> bool:
        return self._changes is not None

    def use(self, file: PassFile) -> None:
        """Let the next frame come from these passes. If it `is_open`, a call may be running."""
        _PassEngine.file = file
        if self._changes is not None:
            return
        with suppress(ValueError):  # the engine is registered already
            bpy.utils.register_class(_PassEngine)
        changes = self._changes = ExitStack()
        # With Persistent Data, Blender evaluates the set only once.
        settings = {"engine": _PassEngine.bl_idname, "use_persistent_data": True}
        changes.enter_context(changed(self._scene.render, **settings))
        # The passes show Grease Pencil already, which Blender would draw over any engine's picture.
        for layer in self._scene.view_layers:
            changes.enter_context(changed(layer, use_grease_pencil=False))

    def close(self) -> None:
        if self._changes is not None:
            self._changes.close()
        self._changes = None

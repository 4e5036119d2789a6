"""Keep the view layers of all scenes fit for a change of the output path."""

from __future__ import annotations

import bpy


def update_view_layers() -> None:
    """Make Blender list the objects of each view layer anew, if data was added or removed.

    A new output path makes it copy the scene before the next frame. It crashes with an old list.
    """
    for scene in bpy.data.scenes:
        for layer in scene.view_layers:
            layer.objects.active  # noqa: B018 -- reading it has this effect

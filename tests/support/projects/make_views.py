"""Creates files that can be rendered, and files with a problem. Runs in Blender:

    blender -b --factory-startup --python make_views.py -- FOLDER

FOLDER/views/KIND/*.blend   KIND: the kind of problem of these files, or `none`

Each file is named after the function that prepares its scene.
"""

from __future__ import annotations

import os
import sys
from pathlib import Path
from typing import Any

import bpy

sys.path.append(str(Path(__file__).parent))
from in_blender import add_camera, add_compositor, strips


def add_colour(scene: Any) -> Any:
    """Add a colour strip."""
    length = {"length": 5} if bpy.app.version >= (5, 0) else {"frame_end": 5}
    return strips(scene).new_effect(name="red", type="COLOR", channel=1, frame_start=1, **length)


def no_camera(scene: Any) -> None:
    """There is no camera."""


def not_chosen(scene: Any) -> None:
    """There is a camera, but it is not the active one."""
    add_camera(scene)


def muted_edit(scene: Any) -> None:
    """The sequencer has only a muted strip."""
    add_colour(scene).mute = True


def edit_not_used(scene: Any) -> None:
    """The sequencer has a strip, but is not rendered."""
    add_colour(scene)
    scene.render.use_sequencer = False


def edit_of_scene(scene: Any) -> None:
    """The sequencer shows a scene without a camera."""
    strips(scene).new_scene("other", bpy.data.scenes.new("other"), 1, 1)


def composed(scene: Any) -> None:
    """The compositor uses this scene, which has no camera."""
    add_compositor(scene)


def composed_of_blind(scene: Any) -> None:
    """The compositor uses another scene, which has no camera."""
    scene.camera = add_camera(scene)
    _, picture = add_compositor(scene)
    picture.node.scene = bpy.data.scenes.new("other")


def chosen(scene: Any) -> None:
    """The scene has an active camera."""
    scene.camera = add_camera(scene)


def by_marker(scene: Any) -> None:
    """A marker activates the camera."""
    scene.timeline_markers.new("cut", frame=1).camera = add_camera(scene)


def edit(scene: Any) -> None:
    """The sequencer makes the picture."""
    add_colour(scene)


def composed_of_nothing(scene: Any) -> None:
    """The compositor makes the picture without any scene."""
    tree, picture = add_compositor(scene)
    tree.nodes.remove(picture.node)
    tree.nodes.new("CompositorNodeGroup")


def composed_of_other(scene: Any) -> None:
    """The compositor uses only another scene, which has a camera."""
    other = bpy.data.scenes.new("other")
    other.camera = add_camera(other)
    _, picture = add_compositor(scene)
    picture.node.scene = other


def no_layer(scene: Any) -> None:
    """No view layer is rendered."""
    scene.camera = add_camera(scene)
    scene.view_layers[0].use = False


def no_region(scene: Any) -> None:
    """The render region has no pixels."""
    scene.camera = add_camera(scene)
    scene.render.use_border = True
    scene.render.border_min_x = scene.render.border_max_x = 0.5


FILES = {
    "camera": (
        *(no_camera, not_chosen, muted_edit, edit_not_used, edit_of_scene),
        *(composed, composed_of_blind),
    ),
    "none": (chosen, by_marker, edit, composed_of_nothing, composed_of_other),
    "layers": (no_layer,),
    "region": (no_region,),
}


def main(folder: Path) -> None:
    """Create all files."""
    for problem, functions in FILES.items():
        (folder / problem).mkdir(parents=True)
        for prepare in functions:
            bpy.ops.wm.read_homefile(use_empty=True, use_factory_startup=True)
            prepare(bpy.context.scene)
            path = folder / problem / f"{prepare.__name__}.blend"
            bpy.ops.wm.save_as_mainfile(filepath=str(path))


if __name__ == "__main__":
    main(Path(os.path.abspath(sys.argv[-1])) / "views")  # noqa: PTH100 -- as Blender's own paths

"""What a file offers for sets of jobs."""

from __future__ import annotations

from typing import Any

from ...common.jobs.stored_variants import stored_text
from ...common.protocol.scenes import Contents, SceneContents
from ..scene.compositor import composed_layers


def read_contents(bpy: Any) -> Contents:
    """Return the open file's scenes, cameras, view layers and variants. This visits all objects."""
    scenes: dict[str, SceneContents] = {
        scene.name: {
            "cameras": sorted({obj.name for obj in scene.objects if obj.type == "CAMERA"}),
            "view_layers": {layer.name: layer.use for layer in scene.view_layers},
            "composed_layers": sorted(composed_layers(scene)),
            "percentage": scene.render.resolution_percentage,
        }
        # The open scene comes last, as a linked scene may have the same name.
        for scene in (*bpy.data.scenes, bpy.context.scene)
    }
    return {"scene": bpy.context.scene.name, "scenes": scenes, "variants": stored_text(bpy)}

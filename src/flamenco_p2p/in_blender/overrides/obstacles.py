"""Find what in a scene keeps an override from showing in the picture."""

from __future__ import annotations

from typing import Any

import bpy

from ..scene import compositor
from ..scene.sequencer import all_strips
from .properties import Property


def rivals(target: Property, scenes: list[Any]) -> list[tuple[Property, Any]]:
    """Return the properties that Blender would prefer, with the values that turn them off."""
    scene = target.owner.id_data
    if scene not in scenes:
        return []
    if target.name == "camera" and target.is_of("Scene"):
        cameras = [Property(marker, "camera") for marker in scene.timeline_markers]
        cameras += [
            Property(strip, "scene_camera")
            for shown in scenes
            for strip in _strips(shown)
            if getattr(strip, "scene", None) == scene
        ]
        return [(camera, None) for camera in cameras]
    samples = "samples" if scene.render.engine == "CYCLES" else "taa_render_samples"
    if target.name == samples and not target.is_of("ViewLayer"):
        return [(Property(layer, "samples"), 0) for layer in scene.view_layers]
    return []


def comes_from_bake(target: Property) -> bool:
    """Return whether a property only affects simulations that are all baked."""
    block = target.owner.id_data
    kind = target.owner.bl_rna.identifier
    bodies = bpy.context.scene.rigidbody_world
    if kind.startswith(("Cloth", "SoftBody")) and kind.endswith("Settings"):
        users = list(block.modifiers)
    elif kind.startswith("RigidBody") and target.name != "enabled":
        users = [bodies]
    elif kind == "Scene" and target.name in ("gravity", "use_gravity"):
        users = [bodies, *(modifier for obj in block.objects for modifier in obj.modifiers)]
        users += [system for obj in block.objects for system in obj.particle_systems]
    else:
        return False
    caches = [user.point_cache for user in users if hasattr(user, "point_cache")]
    return bool(caches) and all(cache.is_baked for cache in caches)


def _strips(scene: Any) -> list[Any]:
    """Return the strips that may add to a scene's picture."""
    strips = all_strips(scene) if scene.render.use_sequencer else ()
    return [strip for strip in strips if strip.type != "SOUND"]


def _sources(scene: Any) -> list[Any]:
    """Return the scenes of which a scene's picture is made, mostly just itself."""
    if strips := _strips(scene):
        return [strip.scene for strip in strips if strip.type == "SCENE" and strip.scene]
    return _composed_scenes(scene)


def _composed_scenes(scene: Any) -> list[Any]:
    return compositor.composed_scenes(scene) or [scene]


def shown_scenes(scene: Any) -> list[Any]:
    """Return a scene, and then all scenes that it shows through strips or the compositor."""
    scenes = [scene]
    for shown in scenes:  # the list grows by the scenes that are found
        others = dict.fromkeys(_sources(shown) + _composed_scenes(shown))
        scenes += [other for other in others if other not in scenes]
    return scenes


def why_unseen(owner: Any, name: str, value: Any, scene: Any) -> str:
    """Return `why_ignored` for the add-on, which asks when a property is added to a variant."""
    target = Property(owner, name)
    return why_ignored(target, value, scene) if target.is_of("bpy_struct") else ""


def why_ignored(target: Property, value: Any, scene: Any) -> str:
    """Return why the picture ignores a property whatever its value; "" if no reason is known."""
    owner = target.owner
    name = target.name
    sources = _sources(scene)
    is_of_view = name in ("camera", "world", "use", "film_transparent", "material_override")
    if is_of_view and owner.id_data == scene and scene not in sources:
        hint = f'; name a property of scenes["{sources[0].name}"]' if sources else ""
        return f"the picture is made of strips or other scenes{hint}"
    if target.is_of("FFmpegSettings") and not scene.render.is_movie_format and "audio" not in name:
        return "the scene saves no video, and the preview video has its own format"
    is_input = target.is_of("NodeSocket") and name == "default_value" and not owner.is_output
    for link in owner.links if is_input else ():
        if not link.is_muted and not link.from_node.mute:
            return f"the input gets its value from the node “{link.from_node.name}”; override that"
    if name == "rotation_euler" and getattr(owner, "rotation_mode", "") == "QUATERNION":
        return "it is rotated by rotation_quaternion; override that"
    if scene.render.engine == "BLENDER_WORKBENCH" or set(sources) != {scene}:
        return ""
    return _why_not_shaded(target, value, scene)


def _why_not_shaded(target: Property, value: Any, scene: Any) -> str:
    """Return why the engine ignores a property of a material or world; "" if it does not."""
    owner = target.owner
    name = target.name
    is_for_viewport = name in ("color", "diffuse_color", "metallic", "roughness")
    has_nodes = is_for_viewport and target.is_of("Material", "World") and owner.node_tree
    if has_nodes and (bpy.app.version >= (5, 0) or owner.use_nodes):
        return "only the viewport shows it; override the input of a node"
    layers = [layer for layer in scene.view_layers if layer.use]
    for kind, blocks in (("material", bpy.data.materials), ("world", bpy.data.worlds)):
        instead = [getattr(layer, f"{kind}_override", None) for layer in layers]
        applies = layers and all(instead) and scene.render.engine == "CYCLES"
        for block in blocks if applies else ():
            if block not in instead and (block == value or block.node_tree == owner.id_data):
                path = f'view_layers["{layers[0].name}"].{kind}_override'
                return f"the view layer has a {kind} override; add {path}=None"
    return ""

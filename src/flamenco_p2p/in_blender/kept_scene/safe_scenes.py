"""List the scenes that have the same pixels whether or not Cycles keeps them between frames.

Cycles does not renew everything that changes. So each entry here is one for which
`python -m tests.trials.kept_scene` has shown equal pixels; a missing one only costs time.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable
from typing import Any, NamedTuple

import bpy

from ...common.protocol.keys import NoKeys
from ...common.tables import timeless_types
from ..keys import obstacles
from ..keys.dependency_cycles import has_cycle
from ..keys.persistent_data import displaces, has_volume
from ..keys.survey import Survey, is_in_use, subdivides_adaptively, used_nodes
from ..scene import compositor
from ..scene.judged_settings import used_blocks
from . import shaders
from .changes import ChangingPaths, with_users

OLDEST_BLENDER, NEWEST_BLENDER = (4, 5), (5, 3)
HAS_RACES = not (5, 2, 6) <= bpy.app.version < (5, 3)
"""Whether Cycles may lose a change or a material while its threads renew shapes and lamps."""

_NAME = r'\["(?:[^"\\]|\\.)*"\]'
_PLACE = r"location|scale|rotation_(?:euler|quaternion|axis_angle)"
_OF_CONSTRAINT = rf"constraints{_NAME}\.\w+"
_OF_BENDY_BONE = r"bbone_(?:curve(?:in|out)[xz]|(?:ease|roll|scale)(?:in|out))"
_CUSTOM_PROPERTY = re.compile(rf"(?:(?:pose\.)?bones{_NAME})?{_NAME}")
_PROPERTIES = {
    "OBJECT": rf"(?:delta_)?(?:{_PLACE})|{_OF_CONSTRAINT}"
    rf"|pose\.bones{_NAME}\.(?:{_PLACE}|{_OF_CONSTRAINT}|{_OF_BENDY_BONE})",
    "ARMATURE": rf"bones{_NAME}\.(?:hide|{_OF_BENDY_BONE})",
    "KEY": rf"key_blocks{_NAME}\.value|eval_time",
    "CURVE": "eval_time",
    "CAMERA": r"lens|ortho_scale|shift_[xy]|clip_(?:start|end)|sensor_(?:width|height)"
    r"|dof\.(?:focus_distance|aperture_(?:fstop|rotation|ratio))",
    "LIGHT": "energy|color",
    "SCENE": r"cycles\.seed|view_settings\.(?:exposure|gamma)",
    "CompositorNodeTree": rf"nodes{_NAME}\.(?:in|out)puts\[\d+\]\.default_value",
}
"""What may change, by the type of its data-block."""

# fmt: off
_BLOCKS = {
    "ACTION", "ARMATURE", "CAMERA", "COLLECTION", "CURVE", "CURVES", "FONT", "IMAGE", "KEY",
    "LATTICE", "LIBRARY", "LIGHT", "LIGHT_PROBE", "LINESTYLE", "MATERIAL", "MESH", "META",
    "NODETREE", "OBJECT", "PARTICLE", "POINTCLOUD", "SCENE", "SOUND", "SPEAKER", "TEXT", "TEXTURE",
    "WORLD",
    # Only the interface uses these; the first is the type of annotations.
    "GREASEPENCIL", "BRUSH", "PALETTE", "PAINTCURVE",
}
_OBJECTS = {
    "ARMATURE", "CAMERA", "CURVE", "CURVES", "EMPTY", "FONT", "LATTICE", "LIGHT", "LIGHT_PROBE",
    "MESH", "POINTCLOUD", "SPEAKER", "SURFACE",
}
_KEEPING_WEIGHTS_AND_FACES = {
    "ARMATURE", "CAST", "CLOTH", "COLLISION", "CORRECTIVE_SMOOTH", "CURVE", "DISPLACE", "HOOK",
    "LAPLACIANSMOOTH", "LATTICE", "MESH_DEFORM", "MULTIRES", "SHRINKWRAP", "SIMPLE_DEFORM",
    "SMOOTH", "SOFT_BODY", "SUBSURF", "SURFACE_DEFORM", "WARP", "WAVE",
}
"""These modifiers give the same vertex weights and faces in each frame."""
MOVING_MODIFIERS = _KEEPING_WEIGHTS_AND_FACES | {
    "ARRAY", "BEVEL", "BOOLEAN", "DATA_TRANSFER", "EDGE_SPLIT", "MASK", "MIRROR", "NODES",
    "NORMAL_EDIT", "SCREW", "SOLIDIFY", "TRIANGULATE", "UV_PROJECT", "UV_WARP",
    "VERTEX_WEIGHT_EDIT", "VERTEX_WEIGHT_MIX", "VERTEX_WEIGHT_PROXIMITY", "WEIGHTED_NORMAL", "WELD",
    "WIREFRAME",
}
"""The modifiers of an object that may move."""
_CONSTRAINTS = {
    "ACTION", "ARMATURE", "CHILD_OF", "CLAMP_TO", "COPY_LOCATION", "COPY_ROTATION", "COPY_SCALE",
    "COPY_TRANSFORMS", "DAMPED_TRACK", "FLOOR", "FOLLOW_PATH", "GEOMETRY_ATTRIBUTE", "IK",
    "LIMIT_DISTANCE", "LIMIT_LOCATION", "LIMIT_ROTATION", "LIMIT_SCALE", "LOCKED_TRACK",
    "MAINTAIN_VOLUME", "PIVOT", "SHRINKWRAP", "SPLINE_IK", "STRETCH_TO", "TRACK_TO", "TRANSFORM",
}
# fmt: on
_SHAPELESS = ("ARMATURE", "CAMERA", "EMPTY", "LATTICE", "LIGHT", "LIGHT_PROBE", "SPEAKER")
_STILL_MODIFIERS = timeless_types.MODIFIERS | {"PARTICLE_SYSTEM"}
_STILL_IMAGES = ("FILE", "GENERATED", "TILED", "VIEWER")


class Unsafe(Exception):
    """Names something in a scene that is not listed."""


class Watched(NamedTuple):
    """The parts of a listed scene that `graph_watch` must attend to in each frame."""

    driven: list[Any]  # data-blocks with drivers
    with_nodes: list[Any]  # objects with geometry nodes that may move
    blurred: list[Any]  # objects whose motion may be blurred


def check_safety(scene: Any) -> Watched:
    """Raise `Unsafe` unless all that may change between the frames of a scene is listed."""
    _require(OLDEST_BLENDER <= bpy.app.version[:2] <= NEWEST_BLENDER, "this version of Blender")
    _check_settings(scene)
    try:
        # A key pass evaluates one graph for many frames, too, so it has the same obstacles.
        obstacles.check_handlers()
        obstacles.check_scene(scene)
        obstacles.check_blocks(survey := Survey(scene))
    except NoKeys as obstacle:
        raise Unsafe(str(obstacle)) from obstacle
    # The new call that keeping needs would move a cycle on, as it evaluates the viewport.
    graph = bpy.context.view_layer.depsgraph
    _require(graph is None or not has_cycle(graph), "a dependency cycle")
    blocks = list(used_blocks(scene))
    for block in blocks:
        _check_kind(block)
    _check_properties(survey)
    motion = _Motion(scene, blocks)
    moving = motion.blocks
    for block in blocks:
        if isinstance(block, bpy.types.Object):
            _check_object(block, may_move=block in moving)
        elif isinstance(block, (bpy.types.Material, bpy.types.World, bpy.types.Light)):
            _check_shader(block, motion)
    _check_particle_hair(survey.objects)
    animations = ((block, getattr(block, "animation_data", None)) for block in survey.blocks)
    objects = [obj for obj in survey.objects if obj in moving]
    _check_races(objects)
    return Watched(
        driven=[block for block, animation in animations if animation and animation.drivers],
        with_nodes=list(filter(_has_nodes, objects)),
        blurred=_with_instances(objects) if scene.render.use_motion_blur else [],
    )


class _Motion:
    """`blocks`: those that Blender may evaluate again for a frame."""

    def __init__(self, scene: Any, used: list[Any]) -> None:
        self._users = bpy.data.user_map()
        self.blocks = with_users(filter(_may_change, used), self._users)
        objects = {block for block in used if isinstance(block, bpy.types.Object)}
        for layer in scene.view_layers:
            if layer.material_override is not None:
                self._users[layer.material_override] |= objects

    def shapes_with(self, blocks: Iterable[Any]) -> set[Any]:
        """Return the objects that may show one of some materials or objects."""
        found = with_users(blocks, self._users)
        return {one for one in found if isinstance(one, bpy.types.Object) and _has_shape(one)}

    def reaches(self, blocks: Collection[Any]) -> bool:
        """Return whether one of some data-blocks may change, or an object that shows it."""
        return not self.blocks.isdisjoint([*blocks, *self.shapes_with(blocks)])


def _has_shape(obj: Any) -> bool:
    return bool(obj.type not in _SHAPELESS or obj.instance_collection or _has_nodes(obj))


def _has_nodes(obj: Any) -> bool:
    return any(modifier.type == "NODES" for modifier in obj.modifiers)


def _check_races(moving: list[Any]) -> None:
    """Even one thread that renews a shape or a lamp races with the one that has started it."""
    for obj in moving if HAS_RACES else ():
        is_renewed = obj.type == "LIGHT" or _has_shape(obj)
        _require(not is_renewed, f"the moving “{obj.name}” in Blender {bpy.app.version_string}")


def _with_instances(objects: list[Any]) -> list[Any]:
    """Return objects and those of the collections that they show, directly or not."""
    found, seen = list(objects), set(objects)
    for obj in found:  # the list grows by the objects that are found
        if obj.instance_collection is not None:
            found += (new := set(obj.instance_collection.all_objects) - seen)
            seen |= new
    return found


def _check_settings(scene: Any) -> None:
    render, cycles = scene.render, scene.cycles
    _require(sum(layer.use for layer in scene.view_layers) == 1, "a further view layer")
    _require(compositor.composed_scenes(scene) == [scene], "another scene in the compositor")
    _require(not render.use_multiview, "stereoscopy")
    _require(not render.use_freestyle, "Freestyle")
    _require(not cycles.shading_system, "Open Shading Language")
    culls = render.use_simplify and (cycles.use_camera_cull or cycles.use_distance_cull)
    _require(not culls, "culling")


def _check_kind(block: Any) -> None:
    title = f"“{block.name}”"
    _require(block.id_type in _BLOCKS, title)
    if isinstance(block, bpy.types.Image):
        _require(block.source in _STILL_IMAGES, f"the moving image {title}")
    elif isinstance(block, bpy.types.Camera):
        _require(block.type != "CUSTOM", f"the custom camera {title}")
    elif isinstance(block, bpy.types.ParticleSettings):
        _require(block.type == "HAIR", f"the particles {title}")


def _check_properties(survey: Survey) -> None:
    changing = ChangingPaths()
    owners = {getattr(block, "node_tree", None): block for block in survey.blocks}
    for block in survey.blocks:
        listed = _PROPERTIES.get(getattr(block, "bl_idname", block.id_type), "")
        name = owners.get(block, block).name if block.is_embedded_data else block.name
        for path in sorted(changing.of(block)):
            # Other drivers read a custom property, and are checked themselves. So may a shader.
            is_switch = _CUSTOM_PROPERTY.fullmatch(path) and not survey.property_names
            _require(is_switch or re.fullmatch(listed, path), f"the animated {path} of “{name}”")


def _may_change(block: Any) -> bool:
    """Return whether Blender may evaluate a data-block again although nothing that it uses has."""
    owners = block, getattr(block, "node_tree", None)
    if any(getattr(owner, "animation_data", None) for owner in owners):
        return True
    if isinstance(block, bpy.types.GeometryNodeTree):
        nodes = filter(is_in_use, block.nodes)
        return any(map(_reads_time_or_camera, nodes)) or shaders.has_timed_input(block)
    if not isinstance(block, bpy.types.Object):
        return False
    has_timed_modifier = any(one.type not in _STILL_MODIFIERS for one in block.modifiers)
    return bool(has_timed_modifier or block.rigid_body or block.constraints)


def _reads_time_or_camera(node: Any) -> bool:
    kind = node.bl_idname
    is_zone = kind == "GeometryNodeSimulationOutput"
    return is_zone or kind == "GeometryNodeInputActiveCamera" or kind not in timeless_types.NODES


def _check_object(obj: Any, *, may_move: bool) -> None:
    _require(obj.type in _OBJECTS or (obj.type == "META" and not may_move), f"“{obj.name}”")
    _require(not obj.pose or obj.pose.ik_solver == "LEGACY", f"the IK solver of “{obj.name}”")
    has_copies = obj.instance_type in ("VERTS", "FACES")
    _require(not (may_move and has_copies), f"the moving instances of “{obj.name}”")
    _check_modifiers(obj, may_move=may_move)
    for owner in (obj, *(obj.pose.bones if obj.pose else ())):
        for constraint in owner.constraints:
            is_listed = constraint.type in _CONSTRAINTS and not _measures_at_first_use(constraint)
            _require(is_listed, f"the constraint “{constraint.name}” of “{owner.name}”")


def _check_modifiers(obj: Any, *, may_move: bool) -> None:
    gets_same_mesh = True
    for modifier in obj.modifiers:
        title = f"the modifier “{modifier.name}” of “{obj.name}”"
        _require(not subdivides_adaptively(obj, modifier), title)
        if may_move:
            _require(modifier.type in MOVING_MODIFIERS, title)
            # This one computes its correction from the weights and faces of its first frame.
            _require(gets_same_mesh or modifier.type != "CORRECTIVE_SMOOTH", title)
        gets_same_mesh &= modifier.type in _KEEPING_WEIGHTS_AND_FACES


def _measures_at_first_use(constraint: Any) -> bool:
    """Return whether a constraint has yet to take a value from the first frame in which it acts.

    A kept scene remembers that value, while a new one takes it in each frame.
    """
    lacks_distance = constraint.type == "LIMIT_DISTANCE" and not constraint.distance
    lacks_length = constraint.type == "STRETCH_TO" and not constraint.rest_length
    return lacks_distance or lacks_length or getattr(constraint, "set_inverse_pending", False)


def _check_shader(block: Any, motion: _Motion) -> None:
    """Require that nothing varies from which Cycles computes something beforehand."""
    nodes, title = used_nodes(block.node_tree), f"“{block.name}”"
    for node in nodes:
        _require(shaders.is_listed(node), f"the node “{node.name}” of {title}")
    varies = any(map(shaders.varies, nodes))
    if displaces(block) or has_volume(block):
        part = "displacement" if displaces(block) else "volume"
        _require(not varies and not motion.reaches([block]), f"the moving {part} of {title}")
    # If an object moves that the world's shader follows, Cycles does compute its light again.
    if isinstance(block, bpy.types.World) and block.cycles.sampling_method != "NONE":
        _require(not varies, f"the changing light of {title}")
    if any(map(shaders.may_be_transparent, nodes)):
        hairy = list(filter(_may_have_hair, motion.shapes_with([block])))
        changes = varies or block in motion.blocks or motion.reaches(hairy)
        _require(not (hairy and changes), f"the changing shadow of transparent hair with {title}")


def _may_have_hair(obj: Any) -> bool:
    """Cycles does not show the curves that geometry nodes make on a mesh object."""
    has_curves = obj.type == "CURVES" or (obj.type != "MESH" and _has_nodes(obj))
    return bool(has_curves or obj.particle_systems)


def _check_particle_hair(objects: list[Any]) -> None:
    has_forces = any(obj.field and obj.field.type != "NONE" for obj in objects)
    has_hair = any(obj.particle_systems for obj in objects)
    _require(not (has_forces and has_hair), "particle hair in a force field")


def _require(is_safe: object, otherwise: str) -> None:
    if not is_safe:
        raise Unsafe(otherwise)

"""Read what the nodes of shaders and of the compositor take from outside their properties."""

from __future__ import annotations

import re
from typing import Any

import bpy

from ...common.protocol.keys import NoKeys
from ...common.tables import timeless_types
from .files import path_of
from .footage import add_shown_frame
from .node_inputs import check_inputs
from .reading import Reading
from .survey import is_in_use

_ONLY_IN_EDITOR = ("NodeFrame", "CompositorNodeViewer")
_OSL_READS_FILES = re.compile(
    rb"^\s+(texture|gettextureinfo|environment|pointcloud|dict_find|getattribute)", re.MULTILINE
)


def add_tree(reading: Reading, tree: Any) -> None:
    """Add nodes and links, without those that artists only keep at hand."""
    shows_texture = reading.walk.survey.engine == "BLENDER_WORKBENCH"
    idle = {
        node for node in tree.nodes if _is_idle(node) and not (shows_texture and node.show_texture)
    }
    reading.add_value([node for node in tree.nodes if node not in idle])
    reading.add_value([link for link in tree.links if link.to_node not in idle])


def _is_idle(node: Any) -> bool:
    if node.bl_idname in _ONLY_IN_EDITOR:
        return True
    if hasattr(node, "node_tree") or node.type == "R_LAYERS":  # they act without a link, too
        return False
    return bool(node.outputs) and not any(socket.is_linked for socket in node.outputs)


def add_node(reading: Reading, node: Any) -> None:
    if reading.walk.survey.engine == "BLENDER_WORKBENCH":  # it shows the active texture
        reading.add(node.show_texture)
    elif not is_in_use(node):
        return
    if is_in_use(node):
        check_inputs(node)
    add_shown_frame(reading, node)
    image = getattr(node, "image", None)
    if image and image.type == "MULTILAYER":
        image.size[:]  # this loads the image, without which its layers have no names
    if _is_timeless(node):
        return
    title = f"the node “{node.name}”"
    if _blurs_mask(node):  # it reads the shapes at other times
        raise NoKeys(title)
    if node.bl_idname == "ShaderNodeScript":
        add_osl(reading, node, node.bytecode, node.filepath)
    reading.add_frame_number(title)


def _is_timeless(node: Any) -> bool:
    if node.bl_idname == "CompositorNodeLensdist":
        return not getattr(node, "use_jitter", False)  # old Blenders seed it by the clock
    return node.bl_idname in timeless_types.NODES


def _blurs_mask(node: Any) -> bool:
    if node.bl_idname != "CompositorNodeMask":
        return False
    switch = node.inputs.get("Motion Blur")
    return bool(switch.is_linked or switch.default_value if switch else node.use_motion_blur)


def add_osl(reading: Reading, owner: Any, bytecode: str, filepath: str) -> None:
    """Add a compiled shader, unless it looks up files or attributes by itself."""
    compiled = path_of(owner, re.sub(r"\.osl$", ".oso", filepath))
    code = bytecode.encode() + (compiled.read_bytes() if compiled.is_file() else b"")
    if _OSL_READS_FILES.search(code):
        raise NoKeys(f"the OSL script of “{owner.name}”")
    reading.add_bytes(code)


def add_group_input(reading: Reading, socket: Any) -> None:
    if getattr(socket, "default_input", "VALUE") not in timeless_types.DEFAULT_INPUTS:
        reading.add_frame_number(f"the default of the input “{socket.name}”")


def add_compositor_effect(reading: Reading, effect: Any) -> None:
    inputs = getattr(effect.properties, "inputs", None)
    for name in inputs.bl_rna.properties.keys() if inputs else ():
        given = getattr(inputs, name)
        title = f"an input of “{effect.name}”"
        # The compositor may get such a data-block as the viewport has it, and not in this frame.
        value = getattr(given, "value", None)
        if isinstance(value, bpy.types.ID) and not isinstance(value, bpy.types.VectorFont):
            raise NoKeys(title)
        if getattr(given, "type", "VALUE") not in timeless_types.INPUT_TYPES:
            reading.add_frame_number(title)


def add_asked_properties(reading: Reading, *owners: Any) -> None:
    """Add what Attribute nodes find in some owners, as a custom property or by a path."""
    for name in reading.walk.survey.property_names:
        for position, owner in enumerate(owners):
            for path in (f'["{bpy.utils.escape_identifier(name)}"]', name) if owner else ():
                try:
                    value = owner.path_resolve(path)
                except ValueError:
                    continue
                reading.add(position, path)
                reading.add_value(value)

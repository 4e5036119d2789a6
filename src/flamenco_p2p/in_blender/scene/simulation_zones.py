"""Find the simulation zones of geometry nodes that a render really runs."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable
from functools import cache, partial
from typing import Any

import bpy

from ...common.tables.zone_nodes import END_SUFFIXES, MENU_SWITCH, OLDEST_BLENDER, SWITCHES, ZONE
from .animation import channelbags


def simulated_by_nodes(objects: Iterable[Any]) -> Any:
    """Return the first object that runs a simulation zone, or None.

    Having a zone is not enough: Blender's fur has one that a menu switches off.
    """
    is_old = bpy.app.version < OLDEST_BLENDER

    @cache
    def has_zone(tree: Any) -> bool:
        if any(node.bl_idname == ZONE for node in tree.nodes):
            return True
        groups = (getattr(node, "node_tree", None) for node in tree.nodes)
        return any(has_zone(group) for group in groups if group)

    for obj in objects:
        for modifier in obj.modifiers:
            tree = modifier.node_group if modifier.type == "NODES" else None
            may_run = tree and has_zone(tree)
            if may_run and (is_old or _needs_zone(tree, _inputs(modifier), has_zone)):
                return obj
    return None


def _inputs(modifier: Any) -> dict[str, Any]:
    """Return the inputs of a modifier that are the same in all frames, and for all points."""
    if hasattr(modifier, "properties"):  # since 5.2
        inputs = modifier.properties.inputs
        found = {name: getattr(inputs, name) for name in inputs.bl_rna.properties.keys()}  # noqa: SIM118
        values = {
            key: entry.value
            for key, entry in found.items()
            if getattr(entry, "type", "") == "VALUE"
        }
    else:
        values = {
            key: entry
            for key, entry in modifier.items()
            if not modifier.get(f"{key}_use_attribute")
        }
    if animation := modifier.id_data.animation_data:
        bags = (bag for action in bpy.data.actions for bag in channelbags(action))
        keyed = (curve for bag in bags for curve in bag.fcurves)
        for curve in (*animation.drivers, *keyed):
            if curve.data_path.startswith("modifiers["):
                for name in re.findall(r"\w+", curve.data_path):
                    values.pop(name, None)
    return values


def _needs_zone(tree: Any, given: dict[str, Any], has_zone: Callable[[Any], bool]) -> bool:
    """Return whether a node group runs a zone, by following its links back from the outputs.

    `given`: the group's inputs that never change. `submit/blend/simulation_zones` does the same in
    the file.
    """
    links: dict[Any, list[Any]] = {}
    for link in tree.links:
        links.setdefault(link.to_socket, []).append(link)
    fixed = partial(_fixed, links=links, given=given)
    nodes = [node for node in tree.nodes if node.bl_idname.endswith(END_SUFFIXES)]
    for node in nodes:  # the list grows by the nodes that feed these
        inputs = node.inputs[:]
        group = getattr(node, "node_tree", None)
        if node.bl_idname == ZONE:
            return True
        if group and has_zone(group):
            if _needs_zone(
                group, {socket.identifier: fixed(socket) for socket in inputs}, has_zone
            ):
                return True
        elif node.bl_idname in SWITCHES and not node.mute:
            inputs = _chosen_inputs(node, fixed(inputs[0]))
        sources = {link.from_node for socket in inputs for link in links.get(socket, ())}
        nodes += sources.difference(nodes)
    return False


def _chosen_inputs(switch: Any, choice: Any) -> list[Any]:
    """Return the inputs that a switch passes on; all of them if its choice may change."""
    inputs = list(switch.inputs)
    if choice is None:
        return inputs
    if switch.bl_idname == MENU_SWITCH:
        return [socket for socket in inputs if _is_item(socket, choice)]
    # The last input is for True. Enable Output has none for False.
    return inputs[-1:] if choice else inputs[1:-1]


def _fixed(socket: Any, links: dict[Any, list[Any]], given: dict[str, Any]) -> Any:
    """Return the value of a checkbox or menu; None if it may change."""
    if socket not in links:
        is_fixed = socket.type in ("BOOLEAN", "MENU") and not socket.id_data.animation_data
        return socket.default_value if is_fixed else None
    link = links[socket][0]
    node = link.from_node
    source = link.from_socket
    if link.is_muted or not link.is_valid or node.mute or source.type != socket.type:
        return None
    # The further outputs of a menu switch tell whether each item is chosen.
    is_item = node.bl_idname == MENU_SWITCH and source != node.outputs[0]
    if is_item or node.type == "REROUTE":
        value = _fixed(node.inputs[0], links, given)
        return _is_item(source, value) if is_item and value is not None else value
    return given.get(source.identifier) if node.type == "GROUP_INPUT" else None


def _is_item(socket: Any, choice: str | int) -> bool:
    """Return whether a socket is that of a menu's item, which is given by name or by number."""
    return bool(socket.name == choice or socket.identifier == f"Item_{choice}")

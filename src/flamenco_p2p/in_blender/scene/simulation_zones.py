"""Find the simulation zones of geometry nodes that a render really runs."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable
from functools import cache, partial
from typing import Any

import bpy

from ..tables.zone_nodes import END_SUFFIXES, MENU_SWITCH, OLDEST_BLENDER, SWITCHES, ZONE


def simulated_by_nodes(objects: Iterable[Any]) -> Any:
    """Return an object that needs a simulation zone; fur has one that a menu switches off."""
    is_old = bpy.app.version < OLDEST_BLENDER

    @cache
    def has_zone(tree: Any) -> bool:
        groups = (getattr(one, "node_tree", None) for one in tree.nodes)
        return any(one.bl_idname == ZONE for one in tree.nodes) or any(
            map(has_zone, filter(None, groups))
        )

    for one in (one for obj in objects for one in obj.modifiers if one.type == "NODES"):
        may_run = one.node_group and has_zone(one.node_group)
        if may_run and (is_old or _needs_zone(one.node_group, _inputs(one), has_zone)):
            return one.id_data
    return None


def _inputs(modifier: Any) -> dict[str, Any]:
    """Return the inputs of a modifier that are the same in all frames, and for all points."""
    if hasattr(modifier, "properties"):  # since 5.2
        inputs = modifier.properties.inputs
        found = {name: getattr(inputs, name) for name in inputs.bl_rna.properties.keys()}  # noqa: SIM118
        values = {k: v.value for k, v in found.items() if getattr(v, "type", "") == "VALUE"}
    else:
        values = {k: v for k, v in modifier.items() if not modifier.get(f"{k}_use_attribute")}
    if animation := modifier.id_data.animation_data:
        strips = (one for a in bpy.data.actions for layer in a.layers for one in layer.strips)
        curves = (one for strip in strips for bag in strip.channelbags for one in bag.fcurves)
        paths = (one.data_path for one in (*animation.drivers, *curves))
        for name in re.findall(r"\w+", " ".join(p for p in paths if p.startswith("modifiers["))):
            values.pop(name, None)
    return values


def _needs_zone(tree: Any, given: dict[str, Any], has_zone: Callable[[Any], bool]) -> bool:
    """Follow links back from the outputs, as `submit/blend/simulation_zones` does in the file."""
    links: dict[Any, list[Any]] = {}
    for link in tree.links:
        links.setdefault(link.to_socket, []).append(link)
    fixed = partial(_fixed, links=links, given=given)
    nodes = [one for one in tree.nodes if one.bl_idname.endswith(END_SUFFIXES)]
    for node in nodes:  # grows meanwhile
        inputs, group = node.inputs[:], getattr(node, "node_tree", None)
        if node.bl_idname == ZONE:
            return True
        if group and has_zone(group):
            if _needs_zone(group, {one.identifier: fixed(one) for one in inputs}, has_zone):
                return True
        elif node.bl_idname in SWITCHES and not node.mute:
            if (choice := fixed(inputs[0])) is not None and node.bl_idname == MENU_SWITCH:
                inputs = [one for one in inputs if _is_item(one, choice)]
            elif choice is not None:
                inputs = inputs[-1:] if choice else inputs[1:-1]
        nodes += {link.from_node for one in inputs for link in links.get(one, ())}.difference(nodes)
    return False


def _fixed(socket: Any, links: dict[Any, list[Any]], given: dict[str, Any]) -> Any:
    """Return the value of a checkbox or menu; None if it may change."""
    if socket not in links:
        is_fixed = socket.type in ("BOOLEAN", "MENU") and not socket.id_data.animation_data
        return socket.default_value if is_fixed else None
    link = links[socket][0]
    node, source = link.from_node, link.from_socket
    if link.is_muted or not link.is_valid or node.mute or source.type != socket.type:
        return None
    is_item = node.bl_idname == MENU_SWITCH and source != node.outputs[0]  # whether it is chosen
    if is_item or node.type == "REROUTE":
        value = _fixed(node.inputs[0], links, given)
        return _is_item(source, value) if is_item and value is not None else value
    return given.get(source.identifier) if node.type == "GROUP_INPUT" else None


def _is_item(socket: Any, choice: str | int) -> bool:
    return bool(socket.name == choice or socket.identifier == f"Item_{choice}")

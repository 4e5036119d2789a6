"""The compositor of a scene, in whichever way this Blender stores it.

Since 5.3 a scene has a stack of effects, each with a node tree. Before, it had one tree, which was
a part of the scene until 5.0. `submit/blend/compositor` reads the same from a file.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any


def trees(scene: Any) -> list[Any]:
    """Return the node trees that a render runs, in their order."""
    if hasattr(scene, "compositor_effects"):
        found = [
            effect.node_group for effect in scene.compositor_effects if effect.enable_for_render
        ]
    elif hasattr(scene, "compositing_node_group"):
        found = [scene.compositing_node_group]
    else:
        found = [scene.node_tree if scene.use_nodes else None]
    return [tree for tree in found if tree is not None and scene.render.use_compositing]


def nodes(scene: Any) -> Iterator[Any]:
    """Yield the nodes that a render runs, also those in groups."""
    found = list(dict.fromkeys(trees(scene)))
    for tree in found:  # the list grows by the groups that are found
        for node in tree.nodes:
            if node.mute:
                continue
            yield node
            if getattr(node, "node_tree", None) not in (None, *found):
                found.append(node.node_tree)


def _sources(scene: Any) -> Iterator[tuple[Any, Any, str]]:
    """Yield the nodes for which Blender renders a scene, with that scene and their view layer."""
    own_trees = trees(scene)
    is_stack = hasattr(scene, "compositor_effects")
    if own_trees and is_stack:
        for node in own_trees[0].nodes:  # later effects get the result of the one before
            if node.type == "GROUP_INPUT":
                yield node, scene, scene.view_layers[0].name
    for node in nodes(scene):
        if node.type == "R_LAYERS" and (is_stack or node.id_data in own_trees):
            yield node, node.scene or scene, node.layer


def composed_scenes(scene: Any) -> list[Any]:
    """Return the scenes that are rendered for a scene: itself, or those in its compositor."""
    if not any(tree.nodes for tree in trees(scene)):
        return [scene]
    return list(dict.fromkeys(source for _, source, _ in _sources(scene)))


def composed_layers(scene: Any) -> set[str]:
    """Return the scene's own view layers that its compositor reads."""
    return {
        layer
        for node, source, layer in _sources(scene)
        if source == scene and any(output.is_linked for output in node.outputs)
    }


def replace(bpy: Any, scene: Any) -> tuple[Any, Any]:
    """Give a scene an empty compositor; return its tree, and the socket for its result."""
    if bpy.app.version >= (5, 0):
        tree = bpy.data.node_groups.new("", "CompositorNodeTree")
        tree.interface.new_socket("Image", in_out="OUTPUT", socket_type="NodeSocketColor")
        if hasattr(scene, "compositor_effects"):
            scene.compositor_effects.clear()
            scene.compositor_effects.new("").node_group = tree
        else:
            scene.compositing_node_group = tree
        return tree, tree.nodes.new("NodeGroupOutput").inputs[0]
    scene.use_nodes = True
    scene.node_tree.nodes.clear()
    return scene.node_tree, scene.node_tree.nodes.new("CompositorNodeComposite").inputs[0]

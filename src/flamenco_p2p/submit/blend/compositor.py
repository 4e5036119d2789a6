"""Read a scene's compositor from a .blend, as `in_blender/scene/compositor` does inside Blender."""

from typing import Final

from blender_asset_tracer.blendfile import BlendFileBlock

from flamenco_p2p.submit.blend.data_blocks import Blend, DataBlock, list_items

MUTED_NODE: Final = 512
_USE_COMPOSITING, _EFFECT_RENDERS = 64, 1  # These are flags of a scene and of a compositor effect.
_STACK: Final = b"compositor_effects"


def trees(blend: Blend, scene: DataBlock) -> list[DataBlock]:
    """Return the data-blocks that hold the compositor trees which a render runs.

    Before Blender 5, the scene itself holds its tree.
    """
    if not scene.head[(b"r", b"scemode")] & _USE_COMPOSITING:
        return []
    if scene.head.has_field(_STACK):
        effects = list_items(blend, scene.head, _STACK)
        addresses = [one[b"node_group"] for one in effects if one[b"flags"] & _EFFECT_RENDERS]
    elif group := scene.head[b"compositing_node_group"]:
        addresses = [group]
    else:
        return [scene] if scene.head[b"use_nodes"] else []
    return [blend.data_blocks[one] for one in addresses if one in blend.data_blocks]


def unused_effects(blend: Blend, owner: DataBlock) -> list[BlendFileBlock]:
    effects = blend.pieces_of(owner, b"SceneCompositorEffect") if owner.kind == b"SC" else []
    used = {one.head.addr_old for one in trees(blend, owner)} if effects else ()
    return [one for one in effects if one[b"node_group"] not in used]


def nodes(blend: Blend, scene: DataBlock, kind: bytes) -> list[BlendFileBlock]:
    """Return the compositor nodes of a kind that a render runs, also within local node groups."""
    owners = trees(blend, scene)
    for owner in owners:  # The loop appends to this list.
        for node in _unmuted(blend, owner, b"CompositorNodeGroup"):
            if (group := blend.data_blocks.get(node[b"id"])) and group not in owners:
                owners.append(group)
    return [node for owner in owners for node in _unmuted(blend, owner, kind)]


def composed_scenes(blend: Blend, scene: DataBlock) -> list[DataBlock]:
    """Return the scenes that Blender renders for a scene: itself, or the compositor's inputs."""
    own = trees(blend, scene)
    first = blend.pieces_of(own[0], b"bNode") if own else []
    if scene.head.has_field(_STACK):
        used = [0 for node in first if node[b"idname"] == b"NodeGroupInput"]
        layers = nodes(blend, scene, b"CompositorNodeRLayers")
    else:  # Before Blender had a stack of effects, it rendered no layers for nodes in groups.
        used, layers = [], _unmuted(blend, own[0], b"CompositorNodeRLayers") if own else []
    used += [node[b"id"] for node in layers]
    if not first:  # The scene has no nodes, or they are in another file, so it is rendered itself.
        used.append(0)
    found = (blend.data_blocks.get(address, scene) for address in used)
    return [*{one.head.addr_old: one for one in found}.values()]


def _unmuted(blend: Blend, owner: DataBlock, kind: bytes) -> list[BlendFileBlock]:
    found = blend.pieces_of(owner, b"bNode")
    return [one for one in found if one[b"idname"] == kind and not one[b"flag"] & MUTED_NODE]

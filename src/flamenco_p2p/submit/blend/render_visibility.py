"""Find out which data-blocks of a .blend affect the rendered pictures.

This follows what a scene uses, except what is hidden, turned off or only for editing. The result
only decides which problems people see; all files are copied. When in doubt, a data-block counts as
visible.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from typing import Final

from blender_asset_tracer.blendfile import BlendFileBlock

from flamenco_p2p.rules.graphs import reachable
from flamenco_p2p.submit.blend import compositor
from flamenco_p2p.submit.blend.data_blocks import Blend, DataBlock, list_items

# These are Blender's flags, as the file stores them.
_HIDDEN_OBJECT, _HIDDEN_COLLECTION, _EXCLUDED = 4, 8, 16
_MODIFIER_RENDERS, _MUTED_STRIP, _MUTED_CHANNEL = 2, 32, 2
LAYER_RENDERS, USE_SEQUENCER = 1, 1
_EMPTY: Final = 0  # The image of an object of this type shows only in the viewport.

_EDITOR_ONLY: Final = frozenset(
    {
        b"Base", b"LayerCollection",  # These only repeat what the collections contain.
        b"CameraBGImage", b"bPoseChannel", b"AssetMetaData",
        b"ToolSettings", b"Paint", b"Sculpt", b"VPaint", b"UvSculpt", b"GpPaint", b"GpVertexPaint",
        b"GpSculptPaint", b"GpWeightPaint", b"CurvesSculpt",
        b"IDOverrideLibrary", b"IDOverrideLibraryProperty", b"IDOverrideLibraryPropertyOperation",
        b"MTexPoly", b"MTFace", b"TFace",  # Since 2.80, images on mesh faces are ignored.
    }
)  # fmt: skip
# Since Blender 2.80, these data-blocks use nodes for textures, and ignore their texture slots.
_WITH_FORMER_TEXTURES: Final = (b"MA", b"LA", b"WO")
_MEMBERS: Final = frozenset({b"Base", b"CollectionObject", b"CollectionChild"})
_COLLECTIONS_VERSION: Final = 280  # Before Blender 2.80, scenes contained their objects directly.

# The add-on puts this property on the rendered frames that it opens for viewing.
_SHOWN_FRAME: Final = b"flamenco_p2p_shown"
_WINDOWS: Final = (b"SR", b"WS", b"WM")

_ALWAYS_VERSION: Final = 500  # Since Blender 5, a node tree cannot be switched off.


def viewed_frames(blend: Blend) -> set[int]:
    """Return the images that the add-on has opened for viewing, unless the scene uses them."""
    viewed = {
        address
        for address, one in blend.data_blocks.items()
        if one.kind == b"IM"
        if any(piece[b"name"] == _SHOWN_FRAME for piece in blend.pieces_of(one, b"IDProperty"))
    }
    users = (one for one in blend.data_blocks.values() if one.kind not in _WINDOWS)
    return viewed and viewed.difference(*map(blend.dependencies_of, users))


def visible_in_render(blend: Blend, start: Iterable[int]) -> set[int]:
    """Return which of these data-blocks and their dependencies affect the picture."""
    blocks = blend.data_blocks
    # A hidden object in `start` still counts, because objects of other files may use it.
    first = [
        one for one in start if blocks[one].kind == b"OB" or not _is_hidden(blend, blocks[one])
    ]
    scenes = (blocks[one] for one in first if blocks[one].kind == b"SC")
    excluded = {address for scene in scenes for address in _excluded_collections(blend, scene)}
    # An instance or another scene can show a collection that these scenes' view layers exclude.
    # Such collections are collected here.
    shown: set[int] = set()
    found, pending = set(first), list(first)
    while pending:
        address = pending.pop()
        data_block = blocks[address]
        if data_block.kind == b"BR":
            continue  # Scenes refer to brushes for painting, whose textures are not rendered.
        unrendered = unrendered_pieces(blend, data_block)
        for piece, targets in blend.links(data_block):
            if piece.addr_old in unrendered:
                continue
            structure = blend.structure(piece)
            by_view_layer = structure in _MEMBERS and address not in shown
            if structure in _MEMBERS:
                members = targets - excluded if by_view_layer else targets
                targets = {one for one in members if not _is_hidden(blend, blocks[one])}
            new = targets - _for_viewport(blend, piece, structure)
            if structure == b"Object":
                new |= _parent_cache_files(blend, piece[b"parent"])
            # A scene counts as a collection here, because it contains its master collection.
            collections = {one for one in new if blocks[one].kind in (b"GR", b"SC")}
            new_collections = set() if by_view_layer else collections - shown.union(first)
            shown |= new_collections
            # A collection that turns out to be shown is visited again, for its excluded members.
            new = (new - found) | new_collections
            found |= new
            pending += new
    return found


def unrendered_pieces(blend: Blend, data_block: DataBlock) -> set[int]:
    """Return the addresses of a data-block's own pieces that do not affect the picture."""
    unrendered = {one.addr_old for one in compositor.unused_effects(blend, data_block)}
    for node in unused_nodes(blend, data_block):
        unrendered |= {node.addr_old, node[b"storage"]}
    for piece in data_block.pieces:
        structure = blend.structure(piece)
        if structure == b"Base" and blend.version < _COLLECTIONS_VERSION:
            continue
        if structure in _EDITOR_ONLY or (
            structure == b"MTex" and data_block.kind in _WITH_FORMER_TEXTURES
        ):
            unrendered.add(piece.addr_old)
        elif structure.endswith(b"ModifierData"):
            if not piece.get((b"modifier", b"mode"), _MODIFIER_RENDERS) & _MODIFIER_RENDERS:
                unrendered |= {piece.addr_old, *blend.own_pointers(piece)}
                if structure == b"SoftbodyModifierData":  # The object holds a soft body's settings.
                    settings = blend.pieces_of(data_block, b"SoftBody_Shared")
                    unrendered.update(p.addr_old for p in settings)
        elif structure == b"Editing":
            renders = data_block.head.get((b"r", b"scemode"), USE_SEQUENCER) & USE_SEQUENCER
            unrendered.update(muted_strips(blend, piece, muted=not renders))
    return unrendered


def muted_strips(blend: Blend, owner: BlendFileBlock, *, muted: bool) -> Iterator[int]:
    """Yield the addresses of muted strips, also if only their channel or meta strip is muted.

    With `muted`, the owner itself is muted, and so are all its strips.
    """
    channels = list_items(blend, owner, b"channels") if owner.has_field(b"channels") else ()
    muted_channels = {one[b"index"] for one in channels if one[b"flag"] & _MUTED_CHANNEL}
    for strip in list_items(blend, owner, b"seqbase"):
        is_muted = (
            muted or bool(strip[b"flag"] & _MUTED_STRIP) or strip[b"machine"] in muted_channels
        )
        if is_muted:
            yield strip.addr_old
        yield from muted_strips(blend, strip, muted=is_muted)


def _for_viewport(blend: Blend, piece: BlendFileBlock, structure: bytes) -> set[int]:
    """Return the dependencies of a scene or object that are visible only while editing."""
    if structure == b"Object":
        return {piece[b"parent"], *((piece[b"data"],) if piece[b"type"] == _EMPTY else ())}
    if structure == b"Scene":
        trees = compositor.trees(blend, blend.data_blocks[piece.addr_old])
        unused = {piece[b"compositing_node_group"]} - {one.head.addr_old for one in trees}
        return {piece[b"clip"], *unused}
    return set()


def _parent_cache_files(blend: Blend, parent: int) -> set[int]:
    """Return the cache files that move an object through its parents.

    Nothing else of a parent affects the picture. A linked parent is returned itself, as its cache
    files are unknown here.
    """
    cache_files: set[int] = set()
    visited = {0}
    while parent not in visited and (data_block := blend.data_blocks.get(parent)) is not None:
        visited.add(parent)
        if data_block.is_linked:
            return cache_files | {parent}
        cache_files |= {
            one for one in blend.dependencies_of(data_block) if blend.data_blocks[one].kind == b"CF"
        }
        parent = data_block.head[b"parent"]
    return cache_files


def _is_hidden(blend: Blend, data_block: DataBlock) -> bool:
    """Return whether an object or collection is never rendered. Linked ones count as rendered."""
    if data_block.is_linked:
        return False
    if data_block.kind == b"OB":
        hidden = data_block.head[b"restrictflag"] & _HIDDEN_OBJECT
    else:
        hidden = data_block.kind == b"GR" and data_block.head.get(b"flag", 0) & _HIDDEN_COLLECTION
    return bool(hidden) and "hide_render" not in blend.animated_paths(data_block)


def _excluded_collections(blend: Blend, scene: DataBlock) -> set[int]:
    """Return the collections that all rendered view layers of a scene exclude."""
    layers = blend.pieces_of(scene, b"ViewLayer")
    pending = [layer for layer in layers if layer[b"flag"] & LAYER_RENDERS]
    included: set[int] = set()
    excluded: set[int] = set()
    while pending:
        for one in list_items(blend, pending.pop(), b"layer_collections"):
            (excluded if one[b"flag"] & _EXCLUDED else included).add(one[b"collection"])
            pending.append(one)
    return excluded - included


def unused_nodes(blend: Blend, data_block: DataBlock) -> Iterator[BlendFileBlock]:
    """Yield a data-block's nodes that are muted or switched off, or lead to no output."""
    nodes = blend.pieces_of(data_block, b"bNode")
    if not nodes:
        return
    used = _connected(blend, data_block, nodes) if _uses_nodes(blend, data_block) else set()
    yield from (
        one for one in nodes if one.addr_old not in used or one[b"flag"] & compositor.MUTED_NODE
    )


def _uses_nodes(blend: Blend, data_block: DataBlock) -> bool:
    head = data_block.head
    if blend.version >= _ALWAYS_VERSION:
        return True
    if data_block.kind == b"SC":
        return bool(compositor.trees(blend, data_block))
    return bool(head.get(b"use_nodes", 1))  # Node groups have no such switch.


def _connected(blend: Blend, data_block: DataBlock, nodes: list[BlendFileBlock]) -> set[int]:
    """Return the addresses of a tree's output nodes, and of all nodes that lead to them."""
    sources: dict[int, list[int]] = defaultdict(list)
    for link in blend.pieces_of(data_block, b"bNodeLink"):
        sources[link[b"tonode"]].append(link[b"fromnode"])
    return set(reachable((node.addr_old for node in nodes if _is_end(node)), sources.__getitem__))


def _is_end(node: BlendFileBlock) -> bool:
    """Return whether a node counts as an output of its tree.

    The input node of a zone, such as a simulation, counts too: no link leads from it to the
    zone's output node.
    """
    return not node[(b"outputs", b"first")] or node.get(b"idname", b"").endswith(b"Input")

"""Find out whether a Geometry Nodes modifier really runs a simulation zone.

Having a zone is not enough: Blender's fur, for example, has a zone that a menu switches off.
`in_blender/scene/simulation_zones` does the same inside Blender.
"""

import re
from collections.abc import Mapping
from functools import partial
from typing import Final

from blender_asset_tracer.blendfile import BlendFileBlock

from flamenco_p2p.common.tables import zone_nodes
from flamenco_p2p.submit.blend.compositor import MUTED_NODE
from flamenco_p2p.submit.blend.data_blocks import Blend, list_items

ZONE: Final = zone_nodes.ZONE.encode()
_ENDS: Final = tuple(suffix.encode() for suffix in zone_nodes.END_SUFFIXES)
_MENU: Final = zone_nodes.MENU_SWITCH.encode()
_SWITCHES: Final = tuple(name.encode() for name in zone_nodes.SWITCHES)
_CHOICES: Final = (b"NodeSocketBool", b"NodeSocketMenu")
_VALID_LINK, _MUTED_LINK = 2, 16
_VALUE: Final = 1  # A modifier's input of this type is a plain value, and no attribute.


def needs_zone(blend: Blend, modifier: BlendFileBlock) -> bool:
    """Return whether a modifier runs a simulation zone; True also if that is unknown."""
    if divmod(blend.version, 100) < zone_nodes.OLDEST_BLENDER:
        return True
    return _needs(blend, modifier[b"node_group"], _inputs(blend, modifier))


def _inputs(blend: Blend, modifier: BlendFileBlock) -> dict[bytes, int | None]:
    """Return the inputs of a modifier that are the same in all frames, and for all points."""
    objects = (one for one in blend.data_blocks.values() if one.kind == b"OB")
    owner = next(one for one in objects if any(piece is modifier for piece in one.pieces))

    def group(owner: BlendFileBlock | None) -> dict[bytes, BlendFileBlock]:
        items = list_items(blend, owner, b"data", b"group") if owner else ()
        return {one[b"name"]: one for one in items}

    def numbers(owner: BlendFileBlock | None) -> dict[bytes, int]:
        return {name: one[(b"data", b"val")] for name, one in group(owner).items()}

    # Since Blender 5.2, the inputs are in `system_properties`.
    if new := group(blend.follow(modifier, (b"modifier", b"system_properties"))):
        inputs = {name: numbers(one) for name, one in group(new.get(b"inputs")).items()}
        values = {k: v.get(b"value") for k, v in inputs.items() if v.get(b"type") == _VALUE}
    else:
        old = numbers(blend.follow(modifier, (b"settings", b"properties")))
        values = {k: v for k, v in old.items() if not old.get(k + b"_use_attribute")}
    paths = " ".join(one for one in blend.animated_paths(owner) if one.startswith("modifiers["))
    return values | dict.fromkeys(re.findall(rb"\w+", paths.encode(errors="replace")))


def _needs(blend: Blend, address: int, given: Mapping[bytes, int | None]) -> bool:
    """Return whether a node group's outputs depend on a simulation zone, given its fixed inputs."""
    if (tree := blend.data_blocks.get(address)) is None or tree.is_linked:
        return tree is not None
    pieces = {one.addr_old: one for one in tree.pieces}
    links: dict[int, list[BlendFileBlock]] = {}
    for link in blend.pieces_of(tree, b"bNodeLink"):
        links.setdefault(link[b"tosock"], []).append(link)
    fixed = partial(_fixed, pieces=pieces, links=links, given=given, is_keyed=tree.head[b"adt"])
    nodes = [one for one in blend.pieces_of(tree, b"bNode") if one[b"idname"].endswith(_ENDS)]
    for node in nodes:  # The loop appends to this list.
        kind, inputs = node[b"idname"], list(list_items(blend, node, b"inputs"))
        if kind == ZONE:
            return True
        if kind == b"GeometryNodeGroup":
            if _needs(blend, node[b"id"], {one[b"identifier"]: fixed(one) for one in inputs}):
                return True
        elif kind in _SWITCHES and not node[b"flag"] & MUTED_NODE:
            if (choice := fixed(inputs[0])) is not None and kind == _MENU:
                inputs = [one for one in inputs if one[b"identifier"] == b"Item_%d" % choice]
            elif choice is not None:
                inputs = inputs[-1:] if choice else inputs[1:-1]
        sources = (link[b"fromnode"] for one in inputs for link in links.get(one.addr_old, ()))
        nodes += {pieces[one] for one in sources}.difference(nodes)
    return False


def _fixed(
    socket: BlendFileBlock, pieces: Mapping[int, BlendFileBlock],
    links: Mapping[int, list[BlendFileBlock]], given: Mapping[bytes, int | None], is_keyed: int,
) -> int | None:  # fmt: skip
    """Return the value of a checkbox or menu; None if it may change."""
    if socket.addr_old not in links:
        is_fixed = socket[b"idname"] in _CHOICES and not is_keyed
        return int(pieces[socket[b"default_value"]][b"value"]) if is_fixed else None
    link = links[socket.addr_old][0]
    node, source = pieces[link[b"fromnode"]], pieces[link[b"fromsock"]]
    kind, name = node[b"idname"], source[b"identifier"]
    is_plain = link[b"flag"] & (_VALID_LINK | _MUTED_LINK) == _VALID_LINK
    if not is_plain or node[b"flag"] & MUTED_NODE or source[b"idname"] != socket[b"idname"]:
        return None
    if kind == b"NodeReroute" or (kind == _MENU and name.startswith(b"Item_")):
        value = _fixed(pieces[node[(b"inputs", b"first")]], pieces, links, given, is_keyed)
        return name == b"Item_%d" % value if kind == _MENU and value is not None else value
    return given.get(name) if kind == b"NodeGroupInput" else None

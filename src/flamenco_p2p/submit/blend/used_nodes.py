"""Find out which nodes affect the result of their tree."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from typing import Final

from blender_asset_tracer.blendfile import BlendFileBlock

from flamenco_p2p.rules.graphs import reachable
from flamenco_p2p.submit.blend.data_blocks import Blend, DataBlock

_ALWAYS_VERSION: Final = 500  # since Blender 5, nodes cannot be switched off
_USE_COMPOSITING, _MUTED = 64, 512  # flags of scenes and nodes


def unused_nodes(blend: Blend, data_block: DataBlock) -> Iterator[BlendFileBlock]:
    """Yield a data-block's nodes that are muted or switched off, or lead to no output."""
    nodes = [piece for piece in data_block.pieces if blend.structure(piece) == b"bNode"]
    if not nodes:
        return
    used = _connected(blend, data_block, nodes) if _uses_nodes(blend, data_block) else set()
    yield from (one for one in nodes if one.addr_old not in used or one[b"flag"] & _MUTED)


def _uses_nodes(blend: Blend, data_block: DataBlock) -> bool:
    head = data_block.head
    if blend.version >= _ALWAYS_VERSION:
        return True
    if data_block.name.startswith(b"SC") and not head[(b"r", b"scemode")] & _USE_COMPOSITING:
        return False
    return bool(head.get(b"use_nodes", 1))  # node groups have no such switch


def _connected(blend: Blend, data_block: DataBlock, nodes: list[BlendFileBlock]) -> set[int]:
    """Return the addresses of nodes that lead to an end of the tree, and of those ends."""
    sources: dict[int, list[int]] = defaultdict(list)
    for link in blend.pieces_of(data_block, b"bNodeLink"):
        sources[link[b"tonode"]].append(link[b"fromnode"])
    return set(reachable((node.addr_old for node in nodes if _is_end(node)), sources.__getitem__))


def _is_end(node: BlendFileBlock) -> bool:
    """Return whether a node needs no other one behind it.

    From the input of a zone, such as a simulation, no link leads to the zone's output.
    """
    return not node[(b"outputs", b"first")] or node.get(b"idname", b"").endswith(b"Input")

"""Find the caches of simulations in a data-block, and the simulations that are not baked."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Final

from blender_asset_tracer.blendfile import BlendFileBlock

from flamenco_p2p.submit.blend.data_blocks import Blend, array_items, list_items
from flamenco_p2p.submit.blend.findings import (
    FileReference,
    Finding,
    Reader,
    ReferenceKind,
    SceneWarning,
    path_in,
    text_in,
    text_of,
)

_BAKED, _ON_DISK, _EXTERNAL = 1, 64, 512  # flags of a PointCache
_PACKED_BAKE: Final = 1
_OWN_FOLDER: Final = 2  # flag of a bake
_EMITTER, _STILL = 0, 0
_MUTED_WORLD, _ACTIVE_BODY = 1, 0
_SIMULATION: Final = b"GeometryNodeSimulationOutput"


def _point_cache(blend: Blend, cache: BlendFileBlock) -> Iterator[Finding]:
    flag = cache[b"flag"]
    if flag & _EXTERNAL:
        name = text_in(cache, b"name")
        matching = f"{re.escape(name)}_.*" if name else ""
        yield from path_in(blend, cache, b"path", ReferenceKind.FOLDER, matching=matching)
    elif flag & _ON_DISK:
        yield FileReference(f"//blendcache_{blend.path.stem}", ReferenceKind.BESIDE, sure=False)


def _unbaked(field: bytes, warning: SceneWarning = SceneWarning.UNBAKED) -> Reader:
    """Read a simulation with its cache in this field."""

    def read(blend: Blend, block: BlendFileBlock) -> Iterator[Finding]:
        cache = blend.block_at(block.get(field, 0))
        if cache is not None and not cache[b"flag"] & (_BAKED | _EXTERNAL):
            yield warning

    return read


def _rigid_bodies(blend: Blend, world: BlendFileBlock) -> Iterator[Finding]:
    shared = blend.block_at(world.get(b"shared", 0))
    if shared is not None and not world[b"flag"] & _MUTED_WORLD and _moves_bodies(blend, world):
        yield from _unbaked(b"pointcache", SceneWarning.UNBAKED_BODIES)(blend, shared)


def _moves_bodies(blend: Blend, world: BlendFileBlock) -> bool:
    """Return whether a rigid body simulation moves anything. In another file, something may be."""
    collection = blend.data_blocks.get(world[b"group"])
    if collection is None or collection.is_linked:
        return collection is not None
    members = [blend.data_blocks[one] for one in blend.dependencies_of(collection)]
    return any(
        one.is_linked
        or one.name.startswith(b"GR")
        or any(body[b"type"] == _ACTIVE_BODY for body in blend.pieces_of(one, b"RigidBodyOb"))
        for one in members
    )


def _particles(blend: Blend, system: BlendFileBlock) -> Iterator[Finding]:
    part = blend.block_at(system.get(b"part", 0))
    if part is None or blend.structure(part) != b"ParticleSettings":
        return  # linked, and so is the cache
    if part[b"type"] == _EMITTER and part[b"phystype"] != _STILL:
        yield from _unbaked(b"pointcache")(blend, system)


def _fluid(blend: Blend, domain: BlendFileBlock) -> Iterator[Finding]:
    matching = "(config|data|noise|mesh|particles|guiding)/.*"
    yield from path_in(blend, domain, b"cache_directory", ReferenceKind.FOLDER, matching=matching)


def _ocean(blend: Blend, ocean: BlendFileBlock) -> Iterator[Finding]:
    if ocean[b"cached"]:
        matching = "(disp|foam|normal|spray|spray_inverse)_[0-9]+[.].*"
        yield from path_in(blend, ocean, b"cachepath", ReferenceKind.FOLDER, matching=matching)


def _node_bakes(blend: Blend, modifier: BlendFileBlock) -> Iterator[Finding]:
    default_folder = modifier.get(b"simulation_bake_directory", 0)
    bakes = blend.block_at(modifier.get(b"bakes", 0))
    if bakes is None:  # before Blender 4.1 there was only this folder
        if (text := blend.block_at(default_folder)) is not None:
            yield FileReference(
                text_of(text), ReferenceKind.FOLDER, blend.slot_of_text(text), sure=False
            )
        return
    default_target = modifier.get(b"bake_target", 0)
    for bake in array_items(bakes):
        if (bake.get(b"bake_target", 0) or default_target) == _PACKED_BAKE:
            if not bake.get(b"packed", 0) and _simulates(blend, modifier, bake[b"id"]):
                yield SceneWarning.UNBAKED
            continue
        has_own_folder = bake[b"flag"] & _OWN_FOLDER
        text = blend.block_at(bake[b"directory"] if has_own_folder else default_folder)
        simulates = _simulates(blend, modifier, bake[b"id"])
        if text is not None:
            slot = blend.slot_of_text(text)
            yield FileReference(text_of(text), ReferenceKind.FOLDER, slot, sure=simulates)
        elif simulates:
            yield SceneWarning.UNBAKED


def _simulates(blend: Blend, modifier: BlendFileBlock, bake: int) -> bool:
    """Return whether a bake belongs to a simulation; other nodes work without their bakes."""
    tree = modifier[b"node_group"]
    while (data_block := blend.data_blocks.get(tree)) is not None and not data_block.is_linked:
        refs = blend.pieces_of(data_block, b"bNestedNodeRef")
        items = array_items(refs[0]) if refs else ()
        ref = next((one for one in items if one[b"id"] == bake), None)
        if ref is None:
            return True
        wanted, bake = ref[(b"path", b"node_id")], ref[(b"path", b"id_in_node")]
        nodes = list_items(blend, data_block.head, b"nodes")
        node = next((one for one in nodes if one[b"identifier"] == wanted), None)
        if node is None or node[b"idname"] != b"GeometryNodeGroup":
            return node is None or node[b"idname"] == _SIMULATION
        tree = node[b"id"]
    return True  # a node group in another file


SIMULATION_READERS: Final[Mapping[bytes, Reader]] = {
    b"PointCache": _point_cache,
    b"ClothModifierData": _unbaked(b"point_cache"),
    b"SoftBody_Shared": _unbaked(b"pointcache"),
    b"RigidBodyWorld": _rigid_bodies,
    b"ParticleSystem": _particles,
    b"FluidDomainSettings": _fluid,
    b"OceanModifierData": _ocean,
    b"NodesModifierData": _node_bakes,
}

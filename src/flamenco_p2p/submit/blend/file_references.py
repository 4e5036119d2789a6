"""Find the file paths in a data-block, and problems such as simulations that are not baked.

The table `READERS` maps the structures that contain paths to functions that read them. Structures
and fields go by their names in the file, which Blender never changes.
"""

import re
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final

from blender_asset_tracer.blendfile import BlendFileBlock
from blender_asset_tracer.blendfile.dna import FieldPath

from flamenco_p2p.common.tables.simulation_kinds import PHYSICS_WITHOUT_BAKE, SimulationKind
from flamenco_p2p.submit.blend.data_blocks import (
    Blend,
    DataBlock,
    FileReference,
    Finding,
    Reader,
    ReferenceKind,
    SceneWarning,
    array_items,
    list_items,
    path_in,
    text_in,
    text_of,
)
from flamenco_p2p.submit.blend.render_visibility import unrendered_pieces
from flamenco_p2p.submit.blend.script_paths import guessed_files
from flamenco_p2p.submit.blend.simulation_zones import ZONE, needs_zone

# These are flags of a PointCache.
_BAKED, _ON_DISK, _EXTERNAL, _BESIDE_MAIN_FILE = 1, 64, 512, 2048
_PACKED_BAKE: Final = 1
_BAKE_HAS_OWN_FOLDER: Final = 2
_BAKE_TEMPLATES_VERSION: Final = 503
_PARTICLE_EMITTER: Final = 0
_HAIR_DYNAMICS: Final = 4  # A particle system with this flag simulates its hair.
_PAINT_CANVAS: Final = 1
_ACTIVE_SURFACE: Final = 1  # A surface of a Dynamic Paint canvas has this flag if it is active.
_VERTEX_SURFACE: Final = 1  # Only surfaces of this format have a cache; the others bake images.
_BAKED_FLUID: Final = 2  # A fluid domain has this cache flag once it is baked.
_MUTED_WORLD, _ACTIVE_BODY = 1, 0

_SEPARATORS: Final = "/\\"
_STRIP_IMAGE, _STRIP_MOVIE = 0, 3
_STRIP_HAS_VIEWS, _VIEW_FILES, _RENDERS_VIEWS = 1 << 29, 0, 1 << 21
_IMAGE_SOURCES: Final = {
    1: ReferenceKind.FILE, 2: ReferenceKind.FRAMES, 3: ReferenceKind.FILE, 6: ReferenceKind.TILES,
}  # fmt: skip
_CUSTOM_CAMERA: Final = 3


def file_references(blend: Blend, data_block: DataBlock) -> Iterator[Finding]:
    unrendered: set[int] | None = None
    # Hair keeps its own cloth modifier even after its dynamics are turned off, so that is skipped.
    systems = blend.pieces_of(data_block, b"ParticleSystem") if data_block.kind == b"OB" else ()
    cloth_of_hair = {system[b"clmd"] for system in systems}
    for piece in data_block.pieces:
        reader = READERS.get(blend.structure(piece))
        if reader is None or piece.addr_old in cloth_of_hair:
            continue
        for one in array_items(piece):
            for finding in reader(blend, one):
                if unrendered is None:
                    unrendered = unrendered_pieces(blend, data_block)
                if piece.addr_old not in unrendered:
                    yield finding
                elif isinstance(finding, FileReference):
                    yield finding._replace(needed=False, seen=False)


def _point_cache(blend: Blend, cache: BlendFileBlock) -> Iterator[Finding]:
    flag = cache[b"flag"]
    if flag & _EXTERNAL:
        name = text_in(cache, b"name")
        matching = f"{re.escape(name)}_.*" if name else r".*\.bphys"
        yield from path_in(blend, cache, b"path", ReferenceKind.FOLDER, matching=matching)
    elif flag & _ON_DISK:
        yield _disk_cache(blend)._replace(sure=False)


def _disk_cache(blend: Blend) -> FileReference:
    return FileReference(f"//blendcache_{blend.path.stem}", ReferenceKind.BESIDE)


def _unbaked(field: bytes, warning: SceneWarning = SceneWarning.UNBAKED) -> Reader:
    """Return a reader that warns if the simulation whose cache is in `field` is not baked."""

    def read(blend: Blend, block: BlendFileBlock) -> Iterator[Finding]:
        cache = blend.follow(block, field)
        if cache is None or (flag := cache[b"flag"]) & _EXTERNAL:
            return
        if not flag & _BAKED:
            yield warning
        elif flag & (_ON_DISK | _BESIDE_MAIN_FILE) == _ON_DISK:
            yield _disk_cache(blend)  # Without the cache on disk, nothing would move.

    return read


def _rigid_bodies(blend: Blend, world: BlendFileBlock) -> Iterator[Finding]:
    shared = blend.follow(world, b"shared")
    if shared is not None and not world[b"flag"] & _MUTED_WORLD and _moves_bodies(blend, world):
        yield from _unbaked(b"pointcache", SceneWarning.UNBAKED_BODIES)(blend, shared)


def _moves_bodies(blend: Blend, world: BlendFileBlock) -> bool:
    """Return whether a rigid body world has an active body. Linked members count as active."""
    collection = blend.data_blocks.get(world[b"group"])
    if collection is None or collection.is_linked:
        return collection is not None
    members = [blend.data_blocks[one] for one in blend.dependencies_of(collection)]
    return any(
        one.is_linked
        or one.kind == b"GR"
        or any(body[b"type"] == _ACTIVE_BODY for body in blend.pieces_of(one, b"RigidBodyOb"))
        for one in members
    )


def _particles(blend: Blend, system: BlendFileBlock) -> Iterator[Finding]:
    """Check that a particle system is baked, if it simulates anything.

    If its settings are linked from a library, only hair dynamics are recognised as a simulation.
    """
    part = blend.follow(system, b"part")
    if (
        part is not None
        and blend.structure(part) == b"ParticleSettings"
        and part[b"type"] == _PARTICLE_EMITTER
    ):
        can_bake = part[b"phystype"] not in PHYSICS_WITHOUT_BAKE.values()
    else:
        can_bake = bool(system[b"flag"] & _HAIR_DYNAMICS)
    if can_bake:
        yield from _unbaked(b"pointcache")(blend, system)


def _dynamic_paint(blend: Blend, modifier: BlendFileBlock) -> Iterator[Finding]:
    canvas = blend.follow(modifier, b"canvas")
    if canvas is None or modifier[b"type"] != _PAINT_CANVAS:
        return
    for surface in list_items(blend, canvas, b"surfaces"):
        if surface[b"flags"] & _ACTIVE_SURFACE and surface[b"format"] == _VERTEX_SURFACE:
            yield from _unbaked(b"pointcache")(blend, surface)


def _fluid(blend: Blend, domain: BlendFileBlock) -> Iterator[Finding]:
    """Yield the cache folder of a fluid domain, and a warning if the fluid is not baked.

    Files in the folder do not prove a bake, as playing the animation leaves files there, too.
    """
    is_baked = bool(domain[b"cache_flag"] & _BAKED_FLUID)
    if not is_baked:
        yield SceneWarning.UNBAKED
    matching = "(config|data|noise|mesh|particles|guiding)/.*"
    yield from path_in(
        blend, domain, b"cache_directory", ReferenceKind.FOLDER, matching=matching, seen=is_baked
    )


def _ocean(blend: Blend, ocean: BlendFileBlock) -> Iterator[Finding]:
    if ocean[b"cached"]:
        matching = "(disp|foam|normal|spray|spray_inverse)_[0-9]+[.].*"
        yield from path_in(blend, ocean, b"cachepath", ReferenceKind.FOLDER, matching=matching)


def _node_bakes(blend: Blend, modifier: BlendFileBlock) -> Iterator[Finding]:
    default_folder = blend.follow(modifier, b"simulation_bake_directory")
    bakes = blend.follow(modifier, b"bakes")
    if bakes is None:  # Before Blender 4.1, a modifier had only the default folder.
        if (text := default_folder) is not None:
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
        has_own_folder = bake[b"flag"] & _BAKE_HAS_OWN_FOLDER
        text = blend.follow(bake, b"directory") if has_own_folder else default_folder
        simulates = _simulates(blend, modifier, bake[b"id"])
        if text is not None:
            slot = blend.slot_of_text(text)
            folder = FileReference(text_of(text), ReferenceKind.FOLDER, slot, sure=simulates)
            yield folder._replace(is_template=blend.version >= _BAKE_TEMPLATES_VERSION)
        elif simulates:
            yield SceneWarning.UNBAKED


def _simulates(blend: Blend, modifier: BlendFileBlock, bake: int) -> bool:
    """Return whether a bake belongs to a simulation; other nodes work without their bakes."""
    if not needs_zone(blend, modifier):
        return False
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
            return node is None or node[b"idname"] == ZONE
        tree = node[b"id"]
    return True  # A node group in another file may have a simulation.


def _image(blend: Blend, image: BlendFileBlock) -> Iterator[Finding]:
    kind = _IMAGE_SOURCES.get(image.get(b"source", 1))
    packed = _is_packed(image) or image.get((b"packedfiles", b"first"), 0)
    if kind is None or packed:
        return
    if not (text := text_in(image, b"name")):
        yield SceneWarning.UNSAVED
        return
    tiles = list_items(blend, image, b"tiles") if kind is ReferenceKind.TILES else ()
    numbers = tuple(one[b"tile_number"] for one in tiles)
    yield FileReference(text, kind, blend.slot(image, b"name"), tiles=numbers)
    for view in list_items(blend, image, b"views"):
        yield from path_in(blend, view, b"filepath", kind, sure=False)


def _library(blend: Blend, library: BlendFileBlock) -> Iterator[Finding]:
    """Yield a library's path.

    A packed library needs no file, but its relative paths still start from that path.
    """
    inside = library.get(b"archive_parent_library", 0) or _is_packed(library)
    kind = ReferenceKind.NO_FILE if inside else ReferenceKind.LIBRARY
    yield from path_in(blend, library, b"name", kind)


def _file_field(
    field: bytes, has_frames: Callable[[BlendFileBlock], bool] = lambda _: False, **more: Any
) -> Reader:
    def read(blend: Blend, block: BlendFileBlock) -> Iterator[Finding]:
        if not _is_packed(block):
            kind = ReferenceKind.FRAMES if has_frames(block) else ReferenceKind.FILE
            yield from path_in(blend, block, field, kind, **more)

    return read


def _font(blend: Blend, font: BlendFileBlock) -> Iterator[Finding]:
    if not _is_packed(font) and text_in(font, b"name") != "<builtin>":
        yield from path_in(blend, font, b"name")


def _optional_file(blend: Blend, node: BlendFileBlock, prefix: bytes = b"") -> Iterator[Finding]:
    """Yield the path of a shader script or IES profile, unless a text block holds its content."""
    if node.get(prefix + b"mode", 0) == 1:
        yield from path_in(blend, node, prefix + b"filepath")


def _camera(blend: Blend, camera: BlendFileBlock) -> Iterator[Finding]:
    """Yield the path of the shader of a custom camera, which exists since Blender 5."""
    if camera[b"type"] == _CUSTOM_CAMERA:
        yield from _optional_file(blend, camera, b"custom_")


def _strip(blend: Blend, sequence: BlendFileBlock) -> Iterator[Finding]:
    strip = blend.follow(sequence, b"strip")
    if strip is None or sequence[b"type"] not in (_STRIP_IMAGE, _STRIP_MOVIE):
        return  # The path of a sound strip is in its sound data-block.
    elements = blend.follow(strip, b"stripdata")
    if elements is None or not (folder := text_in(strip, b"dir")):
        return
    items = array_items(elements)
    names = tuple(
        (name, blend.slot(one, b"name")) for one in items if (name := text_in(one, b"name"))
    )
    views: tuple[str, ...] = ()
    if sequence[b"flag"] & _STRIP_HAS_VIEWS and sequence[b"views_format"] == _VIEW_FILES:
        views = tuple(text_in(view, b"suffix") for view in _views(blend))
    yield FileReference(folder, ReferenceKind.LISTED, blend.slot(strip, b"dir"), names, views=views)
    if sequence[b"type"] == _STRIP_MOVIE and names:
        # Final renders also use the time codes that Blender builds with a movie's proxies.
        proxies = f"{folder.rstrip(_SEPARATORS)}/BL_proxy/{names[0][0]}"
        yield FileReference(proxies, ReferenceKind.BESIDE, matching=r".*\.blen_tc", sure=False)


def _views(blend: Blend) -> Iterator[BlendFileBlock]:
    """Yield the views, such as left and right, of scenes that render several."""
    for one in blend.data_blocks.values():
        if one.kind == b"SC" and not one.is_linked and one.head[b"r", b"scemode"] & _RENDERS_VIEWS:
            yield from list_items(blend, one.head, b"r", b"views")


def _script(blend: Blend, text: BlendFileBlock) -> Iterator[Finding]:
    """Yield the files that a text block may open or import, if it is a script."""
    blocks = (blend.follow(line, b"line") for line in list_items(blend, text, b"lines"))
    lines = [one.as_bytes_string() for one in blocks if one is not None]
    yield from guessed_files(b"\n".join(lines))


def _socket(blend: Blend, socket: BlendFileBlock) -> Iterator[Finding]:
    """Yield the text in a node's socket if it looks like a path, as in nodes that import files."""
    if _looks_like_a_path(text_in(socket, b"value")):
        yield from path_in(blend, socket, b"value", ReferenceKind.BUILT, sure=False)


def _property(blend: Blend, value: BlendFileBlock) -> Iterator[Finding]:
    """Yield an input of a Geometry Nodes modifier if it looks like a path."""
    name = text_in(value, b"name")
    if value[b"type"] == 0 and (name == "value" or name.startswith(("Socket_", "Input_"))):
        yield from _possible_path(blend, value, (b"data", b"pointer"))


def _possible_path(blend: Blend, owner: BlendFileBlock, field: FieldPath) -> Iterator[Finding]:
    text = blend.follow(owner, field)
    if text is not None and _looks_like_a_path(path := text_of(text)):
        yield FileReference(path, ReferenceKind.BUILT, blend.slot_of_text(text), sure=False)


READERS: Final[Mapping[bytes, Reader]] = {
    b"Image": _image,
    b"Library": _library,
    b"MovieClip": _file_field(b"name", lambda clip: clip[b"source"] == 1),
    b"bSound": _file_field(b"name", needed=False),
    b"VFont": _font,
    b"CacheFile": _file_field(b"filepath", lambda cache: bool(cache.get(b"is_sequence", 0))),
    b"CacheFileLayer": _file_field(b"filepath"),
    b"Volume": _file_field(b"filepath", lambda volume: bool(volume[b"is_sequence"])),
    b"CustomDataExternal": _file_field(b"filename"),
    b"MeshCacheModifierData": _file_field(b"filepath"),
    b"Camera": _camera,
    b"NodeShaderScript": _optional_file,
    b"NodeShaderTexIES": _optional_file,
    b"NodeInputString": lambda blend, node: _possible_path(blend, node, b"string"),
    b"Sequence": _strip,
    b"Text": _script,
    b"PointCache": _point_cache,
    SimulationKind.CLOTH.structure: _unbaked(b"point_cache"),
    SimulationKind.SOFT_BODY.structure: _unbaked(b"pointcache"),
    SimulationKind.PARTICLES.structure: _particles,
    SimulationKind.DYNAMIC_PAINT.structure: _dynamic_paint,
    SimulationKind.FLUID.structure: _fluid,
    SimulationKind.ZONE.structure: _node_bakes,
    SimulationKind.RIGID_BODIES.structure: _rigid_bodies,
    b"OceanModifierData": _ocean,
    b"bNodeSocketValueString": _socket,
    b"IDProperty": _property,
}


def _is_packed(block: BlendFileBlock) -> bool:
    return bool(block.get(b"packedfile", 0))


def _looks_like_a_path(text: str) -> bool:
    return text.startswith(("/", "\\\\")) or text[1:3] in (":\\", ":/")

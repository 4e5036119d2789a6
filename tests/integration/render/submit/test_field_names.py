"""Each supported Blender has the fields that the readers of .blend files ask for.

The readers take a missing field for 0, as older files need that. So a misspelt or renamed field
would silently switch a rule off. `read_fields.toml` gives each name in the code its structure.
"""

import ast
import re
import tomllib
from pathlib import Path

import pytest
from blender_asset_tracer.blendfile import BlendFile

from flamenco_p2p.common.tables.simulation_kinds import SimulationKind
from flamenco_p2p.rules.changes.inventories import FIRST_BLENDER
from flamenco_p2p.submit import blend
from flamenco_p2p.submit.blend.inventory import animation, ignored_fields
from tests.support.projects.blenders import BOTH, make

pytestmark = pytest.mark.each_wheel

FOLDER = Path(blend.__file__).parent
MODULES = sorted(path.relative_to(FOLDER).as_posix() for path in FOLDER.rglob("*.py"))
FIELDS = tomllib.loads(Path(__file__).with_name("read_fields.toml").read_text("utf-8"))

ADDED = {
    405: [
        "Camera.custom_filepath",
        "Camera.custom_mode",
        "NodesModifierBake",
        "NodesModifierData.bake_target",
        "NodesModifierData.bakes",
        "NodesModifierData.simulation_bake_directory",
        "Scene.id.system_properties",
        "Sequence.retiming_handle_num",
        "ViewLayer.system_properties",
        "bNestedNodeRef",
        "bNode.identifier",
        "bNodeSocketValueMenu",
    ],
    500: [
        "Library.archive_parent_library",
        "NodeCompositorFileOutputItem",
        "NodeImageMultiFile.file_name",
        "NodeImageMultiFile.items",
        "Scene.compositing_node_group",
    ],
    502: [
        "FCurve.local_view_bits",
        "NodesModifierData.modifier.system_properties",
        "Scene.playback_loop_mode",
        "bNodeTree.view_width",
    ],
    503: ["Scene.compositor_effects", "SceneCompositorEffect"],
}
"""Structures and fields by the first tested Blender that has them. Before it, 0 is right."""
REMOVED = {280: ["MTexPoly"], 503: ["FCurve.curval"]}

OTHER_WORDS = {
    "cached_textures.py": {
        *("data", "sRGB", "associated", "unassociated", "channel_packed", "ignore", "auto"),
        *("plain", "equiangular"),
    },
    "file_references.py": {"custom_"},
    "render_visibility.py": {"flamenco_p2p_shown", "Input"},
    "scene_checks.py": {
        *("cycles", "denoiser", "denoising_use_gpu", "device", "shading_system", "use_denoising"),
        *("x", "y", "sch", "min", "max"),
    },
    "simulation_zones.py": {"type", "Item_"},
}
"""Bytes in the code that are custom properties, values, or only parts of names."""
JOINED_NAMES = {"custom_mode", "custom_filepath", "xsch", "ysch"}
NODE_TYPE = re.compile(r"(Compositor|Geometry)Node|Node(Socket|Group|Reroute|Enable)")
STRUCTURE = re.compile(r"b?[A-Z]\w*[a-z]\w*")


def words_in(tree: ast.AST, kind: type) -> set[str]:
    """Return the parts of all literals of one type that look like names, such as `r.sfra`."""
    values = (one.value for one in ast.walk(tree) if isinstance(one, ast.Constant))
    texts = (one.decode("latin-1") if kind is bytes else one for one in values if type(one) is kind)
    words = (word for text in texts if re.fullmatch(r"[\w.]+", text) for word in text.split("."))
    return {word for word in words if word[:1].isalpha() and not word.isupper()}


def parsed(module: str) -> ast.AST:
    return ast.parse((FOLDER / module).read_text("utf-8"))


def names_asked_by(module: str) -> set[str]:
    """Return the structures and fields that a module names: as bytes, or to a `Piece`."""
    if not module.startswith("inventory/"):
        words = words_in(parsed(module), bytes) - OTHER_WORDS.get(module, set())
        return {word for word in words if not NODE_TYPE.match(word)}
    words = set()
    for node in ast.walk(parsed(module)):
        match node:
            case ast.Subscript(slice=name) | ast.Call(
                ast.Attribute(attr="text" | "follow" | "items" | "take"), [name]
            ):
                words |= words_in(name, str)
    return words


def names_to_check(version: int) -> set[str]:
    """Return all structures, and fields such as `Scene.r.sfra`, that count in a Blender's files."""
    has_inventories = version >= FIRST_BLENDER
    names = {kind.structure.decode() for kind in SimulationKind}
    for module in MODULES:
        if has_inventories or not module.startswith("inventory/"):
            names.update(filter(STRUCTURE.fullmatch, names_asked_by(module)))
            for owner, fields in FIELDS.get(module, {}).items():
                names.update(f"{owner}.{field}" for field in fields)
    if has_inventories:
        names.update(map(".".join, ignored_fields._BITS))
        for owner, properties in animation._PROPERTIES.items():
            example = "ArrayModifierData" if owner == "ModifierData" else owner
            names.update(f"{example}.{field}" for field, _, _ in properties.values())
    return names


def exists(file: BlendFile, name: str) -> bool:
    owner, *path = (part for part in name.encode().split(b".") if not part.isdigit())
    try:
        structure = file.structs[file.sdna_index_from_id[owner]]
        for field in path:
            structure = {one.name.name_only: one.dna_type for one in structure.fields}[field]
    except KeyError:
        return False
    return True


@pytest.mark.parametrize("module", MODULES)
def test_the_table_has_exactly_the_fields_that_a_module_names(module):
    paths = (path for fields in FIELDS.get(module, {}).values() for path in fields)
    listed = {part for path in paths for part in path.split(".") if not part.isdigit()}
    asked = {name for name in names_asked_by(module) if not STRUCTURE.fullmatch(name)}
    assert not asked - listed, "add these to read_fields.toml"
    written = words_in(parsed(module), str if module.startswith("inventory/") else bytes)
    assert not listed - written - JOINED_NAMES, "the module no longer names these"


@pytest.mark.parametrize("blender", BOTH)
def test_blender_has_each_field_that_is_read_from_its_files(blender, tmp_path):
    make(blender, tmp_path, "factory_scene")
    with BlendFile(tmp_path / "factory.blend") as file:
        version = file.header.version
        missing = {name for name in names_to_check(version) if not exists(file, name)}
    absent = {name for since, names in ADDED.items() if version < since for name in names}
    absent |= {name for since, names in REMOVED.items() if version >= since for name in names}
    assert not {name for name in missing - absent if name.partition(".")[0] not in absent}

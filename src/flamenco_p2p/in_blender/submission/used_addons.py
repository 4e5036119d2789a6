"""Find the add-ons, extensions and start-up scripts that the open scene uses in a render."""

from __future__ import annotations

import re
import sys
from collections.abc import Iterator
from functools import lru_cache
from pathlib import Path
from types import ModuleType
from typing import Any

from ..protocol.scenes import AddonFacts

_OURS = "flamenco"  # begins the names of add-ons that submit the scene
_WHILE_RENDERING = (
    "frame_change_pre",
    "frame_change_post",
    "render_init",
    "render_pre",
    "render_post",
    "render_write",
    "render_complete",
)
_WHILE_OPENING = ("load_post", "depsgraph_update_pre", "depsgraph_update_post")
_HANDLER_REASONS = {
    _WHILE_RENDERING: "it changes frames while they are rendered",
    _WHILE_OPENING: "it changes the scene when the file is opened",
}
_OWN_PROPERTY = re.compile(r"\btypes\.\w+\.\w+\s*=[^=]")
_WITH_NODE_TREES = ("materials", "worlds", "lights", "linestyles", "textures", "scenes")
_WITH_PROPERTIES = ("scenes", "objects", "worlds", "materials", "collections")
_PROPERTIES_OF_BLENDER = ("_RNA_UI", "cycles", "cycles_visibility", "cycles_curves")
_PREFERENCE_TYPES = ("BOOLEAN", "INT", "FLOAT", "ENUM")


def used_addons(bpy: Any) -> list[AddonFacts]:
    """Return each used add-on once, with the first reason that was found."""
    found: dict[str, AddonFacts] = {}
    for name, reason in _uses(bpy):
        module = _addon_of(name, also_bundled=reason == _HANDLER_REASONS[_WHILE_RENDERING])
        if module is not None and module.__name__ not in found:
            found[module.__name__] = {
                "module": module.__name__,
                "title": _title(module),
                "path": str(_package_or_file(module)),
                "reason": reason,
                "preferences": _preferences(bpy, module.__name__),
            }
    return list(found.values())


def _uses(bpy: Any) -> Iterator[tuple[str, str]]:
    """Yield the names of modules whose code runs for the scene, and what it does."""
    scene = bpy.context.scene
    for engine in bpy.types.RenderEngine.__subclasses__():
        if getattr(engine, "bl_idname", "") == scene.render.engine:
            yield engine.__module__, "it renders the scene"
    yield from _uses_by_nodes(bpy)
    yield from _uses_by_drivers(bpy)
    yield from _uses_by_handlers(bpy)


def _uses_by_handlers(bpy: Any) -> Iterator[tuple[str, str]]:
    """Yield the add-ons whose handlers act on this file, each with a reason."""
    names = frozenset(_custom_property_names(bpy))
    for kinds, reason in _HANDLER_REASONS.items():
        functions = (function for kind in kinds for function in getattr(bpy.app.handlers, kind, ()))
        is_in_frames = kinds is _WHILE_RENDERING
        modules = {
            _addon_of(_module_of(function), also_bundled=is_in_frames) for function in functions
        }
        for module in modules:
            if module and _acts_on(module, names, always=is_in_frames):
                yield module.__name__, reason


def _uses_by_nodes(bpy: Any) -> Iterator[tuple[str, str]]:
    """Yield the modules that define the file's node trees and nodes, each with a reason."""
    trees = [(group.name, group) for group in bpy.data.node_groups]
    for kind in _WITH_NODE_TREES:
        for block in getattr(bpy.data, kind):
            tree = getattr(block, "node_tree", None)
            if tree is not None:
                trees.append((block.name, tree))
    for name, tree in trees:
        for cls in (type(tree), *{type(node) for node in tree.nodes}):
            yield cls.__module__, f"it has nodes of “{name}”"


def _uses_by_drivers(bpy: Any) -> Iterator[tuple[str, str]]:
    """Yield the modules whose functions the file's drivers call, each with a reason."""
    functions = {
        name: function
        for name, function in bpy.app.driver_namespace.items()
        if callable(function) and not name.startswith("__")
    }
    if not functions:
        return
    for collection in bpy.data.bl_rna.properties:
        if collection.type != "COLLECTION":
            continue
        for block in getattr(bpy.data, collection.identifier):
            animation = getattr(block, "animation_data", None)
            for curve in animation.drivers if animation else ():
                for word in re.findall(r"[A-Za-z_]\w*", curve.driver.expression):
                    if word in functions:
                        yield _module_of(functions[word]), f"drivers of “{block.name}” call it"


def _custom_property_names(bpy: Any) -> Iterator[str]:
    """Yield the names of custom properties, except those of Blender and of submitting add-ons."""
    for kind in _WITH_PROPERTIES:
        for block in getattr(bpy.data, kind):
            stored = [block]
            if hasattr(block, "bl_system_properties_get"):  # since 5.0, add-ons store theirs here
                stored.append(block.bl_system_properties_get())
            for group in stored:
                keys = () if group is None else group.keys()
                for key in keys:
                    if key not in _PROPERTIES_OF_BLENDER and not key.startswith(_OURS):
                        yield key


@lru_cache
def _acts_on(module: ModuleType, names: frozenset[str], *, always: bool) -> bool:
    """Return whether an add-on's code mentions one of the properties in the file.

    With `always`, an add-on without its own properties counts as acting on every file.
    """
    place = _package_or_file(module)
    files = place.rglob("*.py") if place.is_dir() else [place]
    code = "\n".join(file.read_text(encoding="utf-8", errors="replace") for file in files)
    mentioned = rf"\b(?:{'|'.join(map(re.escape, sorted(names)))})\b"
    if names and re.search(mentioned, code):
        return True
    return always and not _OWN_PROPERTY.search(code)


def _module_of(function: Any) -> str:
    return getattr(function, "__module__", None) or ""


def _addon_of(name: str, *, also_bundled: bool) -> ModuleType | None:
    """Return the add-on or script of a module, unless it comes with Blender or is in the file.

    `also_bundled` includes the add-ons that Blender before 4.2 brings along, but does not enable.
    """
    parts = name.split(".")
    root = ".".join(parts[:3] if parts[0] == "bl_ext" else parts[:1])
    module = sys.modules.get(root)
    file = getattr(module, "__file__", None)
    if module is None or not file or root.rpartition(".")[2].startswith((_OURS, "bpy")):
        return None
    bundled_scripts = Path(str(sys.modules["addon_utils"].__file__)).parents[1]
    if also_bundled and root != "cycles" and Path(file).is_relative_to(bundled_scripts / "addons"):
        return module
    standard = {Path(folder).resolve() for folder in (bundled_scripts, sys.prefix, sys.base_prefix)}
    return None if standard.intersection(Path(file).resolve().parents) else module


def _title(module: ModuleType) -> str:
    """Return an add-on's name and version, as people know them."""
    info = sys.modules["addon_utils"].module_bl_info(module)
    version = ".".join(map(str, info.get("version", ())))
    name = str(info.get("name", "")) or module.__name__.rpartition(".")[2]
    return f"{name} {version}".strip()


def _package_or_file(module: ModuleType) -> Path:
    file = Path(str(module.__file__)).absolute()
    return file.parent if hasattr(module, "__path__") else file


def _preferences(bpy: Any, module: str) -> dict[str, Any]:
    """Return the add-on's preferences that differ from their default, if they are no texts."""
    addon = bpy.context.preferences.addons.get(module)
    preferences = getattr(addon, "preferences", None)
    if preferences is None:
        return {}
    found = {}
    for definition in preferences.bl_rna.properties:
        is_array = getattr(definition, "is_array", False)
        is_single = not is_array and not getattr(definition, "is_enum_flag", False)
        if definition.type in _PREFERENCE_TYPES and is_single and not definition.is_readonly:
            value = getattr(preferences, definition.identifier)
            if value != definition.default:
                found[definition.identifier] = value
    return found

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
    "frame_change_pre", "frame_change_post", "render_init", "render_pre", "render_post",
    "render_write", "render_complete",
)  # fmt: skip
_HANDLERS = {
    _WHILE_RENDERING: "it changes frames while they are rendered",
    (
        "load_post", "depsgraph_update_pre", "depsgraph_update_post",
    ): "it changes the scene when the file is opened",
}  # fmt: skip
_OWN_PROPERTY = re.compile(r"\btypes\.\w+\.\w+\s*=[^=]")
_NODE_TREES = ("materials", "worlds", "lights", "linestyles", "textures", "scenes")
_WITH_PROPERTIES = ("scenes", "objects", "worlds", "materials", "collections")
_OF_BLENDER = ("_RNA_UI", "cycles", "cycles_visibility", "cycles_curves")
_PREFERENCE_TYPES = ("BOOLEAN", "INT", "FLOAT", "ENUM")


def used_addons(bpy: Any) -> list[AddonFacts]:
    """Return each used add-on once, with the first reason that was found."""
    found: dict[str, AddonFacts] = {}
    for name, reason in _uses(bpy):
        module = _addon_of(name, also_bundled=reason == _HANDLERS[_WHILE_RENDERING])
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
    names = frozenset(_custom_property_names(bpy))
    for kinds, reason in _HANDLERS.items():
        functions = (function for kind in kinds for function in getattr(bpy.app.handlers, kind, ()))
        is_in_frames = kinds is _WHILE_RENDERING
        for module in {_addon_of(_module_of(one), also_bundled=is_in_frames) for one in functions}:
            if module and _acts_on(module, names, always=is_in_frames):
                yield module.__name__, reason


def _uses_by_nodes(bpy: Any) -> Iterator[tuple[str, str]]:
    trees = [(group.name, group) for group in bpy.data.node_groups]
    for kind in _NODE_TREES:
        for block in getattr(bpy.data, kind):
            tree = getattr(block, "node_tree", None)
            if tree is not None:
                trees.append((block.name, tree))
    for name, tree in trees:
        for cls in (type(tree), *{type(node) for node in tree.nodes}):
            yield cls.__module__, f"it has nodes of “{name}”"


def _uses_by_drivers(bpy: Any) -> Iterator[tuple[str, str]]:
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
    for kind in _WITH_PROPERTIES:
        for block in getattr(bpy.data, kind):
            stored = [block]
            if hasattr(block, "bl_system_properties_get"):  # since 5.0, those of add-ons
                stored.append(block.bl_system_properties_get())
            for group in stored:
                for key in () if group is None else group.keys():
                    if key not in _OF_BLENDER and not key.startswith(_OURS):
                        yield key


@lru_cache
def _acts_on(module: Any, names: frozenset[str], *, always: bool) -> bool:
    """Return whether an add-on's code mentions one of the properties in the file.

    `always`: an add-on without own properties acts on every file.
    """
    place = _package_or_file(module)
    files = place.rglob("*.py") if place.is_dir() else [place]
    code = "\n".join(one.read_text(encoding="utf-8", errors="replace") for one in files)
    mentioned = rf"\b(?:{'|'.join(map(re.escape, sorted(names)))})\b"
    if names and re.search(mentioned, code):
        return True
    return always and not _OWN_PROPERTY.search(code)


def _module_of(function: Any) -> str:
    return getattr(function, "__module__", None) or ""


def _addon_of(name: str, *, also_bundled: bool) -> ModuleType | None:
    """Return the add-on or script of a module, unless it comes with Blender or is in the file.

    `also_bundled`: also one that Blender before 4.2 brings along, but does not enable.
    """
    parts = name.split(".")
    root = ".".join(parts[:3] if parts[0] == "bl_ext" else parts[:1])
    module = sys.modules.get(root)
    file = getattr(module, "__file__", None)
    if module is None or not file or root.rpartition(".")[2].startswith((_OURS, "bpy")):
        return None
    with_blender = Path(str(sys.modules["addon_utils"].__file__)).parents[1]
    if also_bundled and root != "cycles" and Path(file).is_relative_to(with_blender / "addons"):
        return module
    standard = {Path(one).resolve() for one in (with_blender, sys.prefix, sys.base_prefix)}
    return None if standard.intersection(Path(file).resolve().parents) else module


def _title(module: ModuleType) -> str:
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
    for one in preferences.bl_rna.properties:
        is_single = not getattr(one, "is_array", False) and not getattr(one, "is_enum_flag", False)
        if one.type in _PREFERENCE_TYPES and is_single and not one.is_readonly:
            value = getattr(preferences, one.identifier)
            if value != one.default:
                found[one.identifier] = value
    return found

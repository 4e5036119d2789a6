"""Find the add-ons, extensions and start-up scripts that the open file may need in a render.

An add-on counts if the file uses something that it has registered, and also if that is in doubt.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Iterable, Iterator
from functools import cache
from types import ModuleType
from typing import Any

import bpy

from ...common.protocol.scenes import AddonFacts
from .addon_code import SUBMITTERS, Addon
from .property_uses import data_blocks, data_kinds, properties_on_path, stored_names, used_paths
from .registrations import Registrations, registered_classes, registered_handlers

# The names of events begin like this. All other events count as part of a render, also new ones.
_EVENTS_WITHOUT_EFFECT = (
    "_extension_",
    "animation_playback_",
    "annotation_",
    "blend_import_",
    "composite_cancel",
    "exit_pre",
    "load_factory_",
    "load_post_fail",
    "load_pre",
    "object_bake_",
    "redo_",
    "render_cancel",
    "render_stats",
    "save_",
    "translation_update_",
    "undo_",
    "xr_session_",
)
_OPENING_EVENTS = ("load_post", "version_update")
_EDITING_EVENTS = ("depsgraph_update_pre", "depsgraph_update_post")
# The members of `bpy.context` that are not the file's data.
_INTERFACE_CONTEXT = frozenset(
    ("area", "mode", "preferences", "region", "screen", "window", "window_manager", "workspace")
)
_PREFERENCE_TYPES = ("BOOLEAN", "INT", "FLOAT", "ENUM")
_GLOBAL_NAME = re.compile(r"(?<![.\w])\w+")
_ATTRIBUTE_OR_STRING = re.compile(r"""[."'](\w+)""")

_Uses = Iterator[tuple[Iterable[Addon], str]]  # add-ons, and the reason why they are needed


def used_addons() -> list[AddonFacts]:
    """Return each used add-on with the first reason found, in the order that Blender loads them."""
    registered = Registrations()
    reasons = _reasons(registered)
    engines = registered_classes(bpy.types.RenderEngine)
    return [
        {
            "module": addon.name,
            "title": _title(addon.module),
            "path": str(addon.path),
            "reason": reasons[addon],
            "preferences": _preferences(addon.name),
            "engines": [one for one in engines if addon in registered.owners_of(engines[one])],
        }
        for addon in dict.fromkeys(registered.loaded.values())
        if addon in reasons
    ]


def _reasons(registered: Registrations) -> dict[Addon, str]:
    reasons: dict[Addon, str] = {}
    for addons, reason in _uses(registered):
        for addon in addons:
            if addon.is_third_party:
                reasons.setdefault(addon, reason)
    for addon in _addons_with_render_handlers(registered):
        reasons.setdefault(addon, "it may change frames while they are rendered")
    users = list(reasons)
    for user in users:  # the list grows
        for addon in _needed_by(user, registered):
            if addon.is_third_party and addon not in reasons:
                reasons[addon] = f"the add-on “{_title(user.module)}” uses it"
                users.append(addon)
    return reasons


def _uses(registered: Registrations) -> _Uses:
    engines = registered_classes(bpy.types.RenderEngine)
    for scene in (bpy.context.scene, *bpy.data.scenes):
        if engine := engines.get(scene.render.engine):
            which = "the scene" if scene == bpy.context.scene else f"the scene “{scene.name}”"
            yield registered.owners_of(engine), f"it renders {which}"
    for name, block in data_blocks():
        if isinstance(block, bpy.types.NodeTree):
            for node_type in {type(block), *map(type, block.nodes)}:
                yield registered.owners_of(node_type), f"it has nodes of “{name}”"
        if isinstance(block, bpy.types.Text) and block.use_module:
            yield _used_by_script(block.as_string(), registered), f"the script “{name}” uses it"
        yield _used_by_expressions(block, registered), f"drivers of “{name}” call it"
        if registered.third_party:  # else save the time for reading all F-curves
            yield _used_by_paths(block, registered), f"“{name}” uses its properties"
    yield _addons_that_prepare_file(registered), "it may change the scene when the file is opened"


def _used_by_paths(block: Any, registered: Registrations) -> Iterator[Addon]:
    for start, path in set(used_paths(block)):
        for name, holder in properties_on_path(start, path, registered.properties):
            yield from registered.owners_of_property(name, holder)


def _used_by_expressions(block: Any, registered: Registrations) -> Iterator[Addon]:
    animation = getattr(block, "animation_data", None)
    for curve in animation.drivers if animation else ():
        driver = curve.driver
        if driver.type == "SCRIPTED":
            for name in _GLOBAL_NAME.findall(driver.expression):
                if name not in driver.variables:
                    yield from registered.owners_of_driver_name(name)
            for name in _ATTRIBUTE_OR_STRING.findall(driver.expression):
                yield from registered.owners_of_property(name)


def _used_by_script(source: str, registered: Registrations) -> Iterator[Addon]:
    """Yield the add-ons that a script imports, or whose properties or operators it names."""
    for addon in registered.third_party:
        name = re.escape(addon.name.rpartition(".")[2])
        if re.search(rf"\b(?:import|from) .*\b{name}\b", source):
            yield addon
    for name in set(_ATTRIBUTE_OR_STRING.findall(source)):
        yield from registered.owners_of_property(name)
    operators = registered_classes(bpy.types.Operator)
    for name in operators.keys() & re.findall(r"\bops\.(\w+\.\w+)", source):
        yield from registered.owners_of(operators[name])


def _needed_by(user: Addon, registered: Registrations) -> Iterator[Addon]:
    """Yield the add-ons and script modules that an add-on imports, or whose properties it reads."""
    for addon in registered.loaded.values():
        # A worker calls `register` of each module that it gets.
        is_library = addon.path.parent.name == "modules" and "register" not in vars(addon.module)
        if (addon.is_installed or is_library) and addon.is_third_party and user.imports(addon):
            yield addon
    handlers = (handler for _, handler in registered_handlers())
    reached: set[str] = set()
    for function in (*handlers, *bpy.app.driver_namespace.values()):
        if user in registered.owners_of(function):
            reached |= user.names_reached_by(function)
    for name in registered.properties.keys() & reached:
        owners = list(registered.owners_of_property(name))
        if user not in owners:
            yield from owners


def _addons_with_render_handlers(registered: Registrations) -> Iterator[Addon]:
    """Yield them for every file: a handler can act on defaults, or on an object's name."""
    for event, handler in registered_handlers():
        if not event.startswith((*_EVENTS_WITHOUT_EFFECT, *_OPENING_EVENTS, *_EDITING_EVENTS)):
            owners = registered.owners_of(handler)
            yield from (one for one in owners if one.is_third_party or one.is_optional_part)


def _addons_that_prepare_file(registered: Registrations) -> Iterator[Addon]:
    """Yield the add-ons whose handlers for opening and editing may act on this file.

    Many tools have such handlers for their interface, and the results of edits are saved.
    """
    context = set(bpy.types.Context.bl_rna.properties.keys()) - _INTERFACE_CONTEXT
    ways_to_data = {"ops", "object", "active_object", *context, *data_kinds()}
    stored = cache(stored_names)
    for event, handler in registered_handlers():
        if event not in (*_OPENING_EVENTS, *_EDITING_EVENTS):
            continue
        for addon in registered.owners_of(handler):
            if not addon.is_third_party:
                continue
            reached = addon.names_reached_by(handler) if event in _OPENING_EVENTS else set()
            if reached & ways_to_data or any(_owns(addon, one, registered) for one in stored()):
                yield addon


def _owns(addon: Addon, name: str, registered: Registrations) -> bool:
    """Return whether a stored property is one that the add-on has added, or uses as a key."""
    if name in registered.properties:
        return addon in registered.owners_of_property(name)
    return name in addon.strings and not name.startswith((SUBMITTERS, "_RNA_UI", "cycles"))


def _title(module: ModuleType) -> str:
    """Return an add-on's name and version, as people know them."""
    info = sys.modules["addon_utils"].module_bl_info(module)
    version = ".".join(map(str, info.get("version", ())))
    name = str(info.get("name", "")) or module.__name__.rpartition(".")[2]
    return f"{name} {version}".strip()


def _preferences(module: str) -> dict[str, Any]:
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

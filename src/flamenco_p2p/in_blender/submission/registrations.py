"""Ask Blender what is registered in it, and find the add-on that has registered each thing."""

from __future__ import annotations

import math
import re
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property
from typing import Any

import bpy

from .addon_code import Addon, loaded_addons, module_of, parts_of, root_of

_DRIVER_NAMES_OF_BLENDER = frozenset(
    (*dir(math), "bpy", "noise", "clamp", "lerp", "smoothstep", "frame", "self", "depsgraph")
)


@dataclass(frozen=True, eq=False)
class AddedProperty:
    """A property that Python has added to a type. `definition`: the result of `bpy.props`."""

    holder: type
    name: str
    definition: Any


class Registrations:
    """The registrations at one moment. If the owner of one is in doubt, it has several."""

    def __init__(self) -> None:
        self.loaded = loaded_addons()
        self.installed = [one for one in self.loaded.values() if one.is_installed]
        self.third_party = [one for one in self.installed if one.is_third_party]
        self._property_owners: dict[AddedProperty, list[Addon]] = {}

    @cached_property
    def properties(self) -> dict[str, list[AddedProperty]]:
        """The properties that were added to any type, by their name."""
        definition_type = type(bpy.props.BoolProperty())
        found: dict[str, list[AddedProperty]] = {}
        for holder in _subclasses(bpy.types.bpy_struct):
            is_group = issubclass(holder, bpy.types.PropertyGroup)
            if is_group and root_of(holder.__module__) != "cycles":
                continue  # each path to its members leads through an add-on's property
            for name, value in vars(holder).items():
                if isinstance(value, definition_type):
                    found.setdefault(name, []).append(AddedProperty(holder, name, value))
        return found

    def owners_of(self, value: object) -> list[Addon]:
        """Return the add-ons with the code of a class, a callable or another object."""
        roots = dict.fromkeys(root_of(module_of(part)) for part in parts_of(value))
        owners = [self.loaded[root] for root in roots if root in self.loaded]
        installed = [one for one in owners if one.is_installed]
        return installed or [one for one in owners if one.is_third_party]

    def owners_of_driver_name(self, name: str) -> list[Addon]:
        """Return the add-ons that provide a name in drivers' expressions."""
        if name not in bpy.app.driver_namespace:
            return []
        owners = self.owners_of(bpy.app.driver_namespace[name])
        if name in _DRIVER_NAMES_OF_BLENDER or any(one.is_installed for one in owners):
            return owners
        # A number, or a library's function, does not tell who has put it there.
        possible = [one for one in self.third_party if "driver_namespace" in one.names]
        return [one for one in possible if name in one.strings] or owners or possible

    def owners_of_property(self, name: str, holder: object = None) -> Iterator[Addon]:
        """Yield the add-ons that have added a property to the type of `holder`, or to any type."""
        for added in self.properties.get(name, ()):
            if holder is None or isinstance(holder, added.holder):
                if added not in self._property_owners:
                    self._property_owners[added] = self._find_owners(added)
                yield from self._property_owners[added]

    def _find_owners(self, added: AddedProperty) -> list[Addon]:
        """Blender does not record who adds a property, so take the best evidence that there is."""
        group_and_callbacks = filter(callable, added.definition.keywords.values())
        owners = [owner for one in group_and_callbacks for owner in self.owners_of(one)]
        if any(one.is_installed for one in owners):
            return owners
        kind = added.definition.function.__name__  # such as FloatProperty
        possible = [one for one in self.installed if kind in one.names]
        assignments = {one: one.code_with("STORE_ATTR", added.name) for one in possible}
        defining = [
            one for one in possible if any(kind in code.co_names for code in assignments[one])
        ]
        if defining or _is_added_by_script(added.name):
            return defining
        indirect = [one for one in possible if assignments[one] or "setattr" in one.names]
        naming = [one for one in indirect if assignments[one] or added.name in one.strings]
        return naming or indirect


def registered_classes(base: type) -> dict[str, type]:
    """Return the render engines or node trees that Python has registered, by their identifier."""
    return {
        getattr(one, "bl_idname", one.__name__): one
        for one in _subclasses(base)
        if "bl_rna" in vars(one)
    }


def registered_handlers() -> Iterator[tuple[str, object]]:
    """Yield each handler with the name of its event."""
    for event in dir(bpy.app.handlers):
        handlers = getattr(bpy.app.handlers, event)
        if isinstance(handlers, list):
            yield from ((event, handler) for handler in handlers)


def _is_added_by_script(name: str) -> bool:
    """Return whether a text of the file adds a property, as the scripts of rigs do."""
    definition = re.compile(rf"\.{re.escape(name)}\s*=\s*[\w.]+Property\(")
    return any(text.use_module and definition.search(text.as_string()) for text in bpy.data.texts)


def _subclasses(base: type) -> Iterator[type]:
    subclass: type
    for subclass in type.__subclasses__(base):
        yield subclass
        yield from _subclasses(subclass)

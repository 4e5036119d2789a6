"""Find the properties of a type that count, and sort them by how they are read."""

from __future__ import annotations

import fnmatch
import re
from collections.abc import Iterable, Mapping
from functools import cache
from typing import Any, NamedTuple

import bpy

from .left_out import LEFT_OUT

# Nodes use these names for their look in the editor, but some types also for a setting.
_AMBIGUOUS = ("color", "width", "height", "location", "dimensions")


class Plan(NamedTuple):
    """The names of a type's properties that count."""

    lineage: list[str]  # the type's own name, and those of its bases
    plain: list[str]
    arrays: list[str]
    sets: list[str]
    files: list[str]
    pointers: list[str]
    collections: list[str]


def plan_for(owner: Any) -> Plan:
    """Return the plan for all values of the owner's type."""
    plan = Plan(_lineage(owner.bl_rna), [], [], [], [], [], [])
    left_out = set(listed_properties(owner, LEFT_OUT))
    # The order of Cycles' properties depends on when the add-on was registered.
    for name, definition in sorted(owner.bl_rna.properties.items(), key=lambda item: item[0]):
        is_left_out = name in left_out and not _is_redefined(owner, definition)
        if not (is_left_out or _is_of_addon(owner, definition)):
            _group(plan, definition).append(name)
    return plan


def listed_properties(owner: Any, tables: Iterable[Mapping[str, str]]) -> list[str]:
    """Return the owner's properties that some tables of `left_out` name."""
    kinds = ("*", *_lineage(owner.bl_rna))
    entries = [_expression(table[kind]) for table in tables for kind in kinds if kind in table]
    names = owner.bl_rna.properties.keys()
    return [name for name in names if any(entry.fullmatch(name) for entry in entries)]


@cache
def _expression(patterns: str) -> re.Pattern[str]:
    return re.compile("|".join(map(fnmatch.translate, patterns.split())))


def _lineage(struct: Any) -> list[str]:
    return [struct.identifier, *_lineage(struct.base)] if struct else []


def _is_redefined(owner: Any, definition: Any) -> bool:
    name = definition.identifier
    is_ambiguous = name in _AMBIGUOUS and isinstance(owner, bpy.types.Node)
    return is_ambiguous and definition != bpy.types.Node.bl_rna.properties[name]


def _is_of_addon(owner: Any, definition: Any) -> bool:
    """Return whether an add-on has attached a property. No engine of Blender knows of it."""
    name = definition.identifier
    return definition.is_runtime and hasattr(type(owner), name) and not name.startswith("cycles")


def _group(plan: Plan, definition: Any) -> list[str]:
    match definition.type:
        case "POINTER":
            return plan.pointers
        case "COLLECTION":
            return plan.collections
        case "ENUM" if definition.is_enum_flag:
            return plan.sets
        case "STRING" if definition.subtype in ("FILE_PATH", "FILEPATH"):
            return plan.files
        case _:
            return plan.arrays if getattr(definition, "is_array", False) else plan.plain

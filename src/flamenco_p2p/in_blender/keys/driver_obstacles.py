"""Find the drivers whose values do not follow from the scene and the frame alone."""

from __future__ import annotations

import ast
import builtins
import math
import re
from typing import Any

import bpy

from ...common.protocol.keys import NoKeys

_PURE_BUILTINS = ("abs", "all", "any", "bool", "float", "int", "len", "max", "min", "round", "sum")
_PURE_NAMES = {name: getattr(builtins, name) for name in _PURE_BUILTINS}
_PURE_NAMES |= {name: value for name, value in vars(math).items() if not name.startswith("_")}
_ARITHMETIC = (
    ast.Expression,
    ast.Name,
    ast.Load,
    ast.Constant,
    ast.Call,
    ast.IfExp,
    ast.Compare,
    ast.BinOp,
    ast.BoolOp,
    ast.UnaryOp,
    ast.List,
    ast.Tuple,
    ast.Subscript,
    ast.operator,
    ast.boolop,
    ast.unaryop,
    ast.cmpop,
)
_OF_TRANSFORMS = ("TRANSFORMS", "LOC_DIFF", "ROTATION_DIFF")
# A key pass changes the first three. Blender does not evaluate a driver again for the others.
_UNRELIABLE = ("engine", "use_freestyle", "use_grease_pencil", "frame_float", "frame_subframe")


def check_drivers(block: Any) -> None:
    """Raise `NoKeys` if a driver may remember, be random, or read from outside the scene."""
    curves = [curve for curve in block.animation_data.drivers if not curve.mute]
    driven = {curve.data_path for curve in curves}
    for curve in curves:
        is_safe = _is_pure(curve.driver) and all(
            _is_followed(variable)
            and not _feeds_back(variable, curve, driven)
            and not _reads_playhead(variable, curve)
            for variable in curve.driver.variables
        )
        if not is_safe:
            raise NoKeys(_title(curve))


def check_failures(graph: Any, blocks: list[Any]) -> None:
    """Raise `NoKeys` if a driver has failed in a graph, as by a division by zero in one frame.

    That graph never evaluates it again, but Cycles makes a new one for each frame.
    """
    for block in blocks:
        if animation := getattr(block, "animation_data", None):
            copies = getattr(block.evaluated_get(graph).animation_data, "drivers", ())
            for curve, copy in zip(animation.drivers, copies, strict=False):
                driver = curve.driver
                calculates = driver.type == "SCRIPTED" or len(driver.variables) > 1
                if calculates and driver.is_valid and not copy.driver.is_valid:
                    raise NoKeys(_title(curve))


def _title(curve: Any) -> str:
    return f"the driver of {curve.data_path} in “{curve.id_data.name}”"


def _is_pure(driver: Any) -> bool:
    """Return whether a driver only calculates with its variables and the frame."""
    if driver.type != "SCRIPTED" or driver.is_simple_expression:
        return True
    try:
        nodes = list(ast.walk(ast.parse(driver.expression.strip() or "0", mode="eval")))
    except (SyntaxError, ValueError):
        return True  # Blender cannot run it either
    names = {node.id for node in nodes if isinstance(node, ast.Name)}
    for name in names - {"frame", *driver.variables.keys()}:
        known = _PURE_NAMES.get(name)
        found = bpy.app.driver_namespace.get(name, known)  # scripts can replace any name
        is_blenders = getattr(found, "__module__", "") == "bl_math"  # such as `clamp`
        if not is_blenders and (known is None or found != known):
            return False
    return all(isinstance(node, _ARITHMETIC) for node in nodes)


def _is_followed(variable: Any) -> bool:
    """Return whether Blender evaluates a driver again whenever this variable changes."""
    if variable.type in _OF_TRANSFORMS:
        return True
    target = variable.targets[0]
    if variable.type not in ("SINGLE_PROP", "CONTEXT_PROP") or "nla_tracks" in target.data_path:
        return False
    path = _property_path(target)
    root = target.id if variable.type == "SINGLE_PROP" else bpy.context.scene
    if path.endswith('"]') or not path or root is None:
        return True
    place, _, name = path.rpartition(".")
    try:
        owner = root.path_resolve(place) if place else root
        owner.path_resolve(name)
    except ValueError:
        return bool(variable.type == "SINGLE_PROP")  # a broken path never gives a value
    found = owner.bl_rna.properties[name]
    if found.is_runtime:  # an add-on may calculate a value that is not stored
        return bool(owner.get(name) == getattr(owner, name))
    return name == "length" or not (found.is_readonly or name in _UNRELIABLE)


def _reads_playhead(variable: Any, curve: Any) -> bool:
    """Return whether a driver reads a moving value as it is in the viewport's frame.

    Blender drives the settings for colours once more, in the original scene.
    """
    if not curve.data_path.startswith("view_settings."):
        return False
    others = {target.id for target in variable.targets} - {None, curve.id_data}
    is_moving = any(getattr(block, "animation_data", None) for block in others)
    return is_moving or variable.type in _OF_TRANSFORMS


def _property_path(target: Any) -> str:
    """Return the path that a driver reads, without an item's index."""
    return re.sub(r"(\[\d+\])+$|\.[xyzwrgba]$", "", target.data_path)


def _feeds_back(variable: Any, curve: Any, driven: set[str]) -> bool:
    """Return whether a driver may read a value of the frame before, in a cycle that Blender allows.

    `driven`: the paths of all drivers of its data-block.
    """
    for target in variable.targets:
        if curve.id_data not in (target.id, getattr(target.id, "node_tree", None)):
            continue
        if variable.type == "SINGLE_PROP":
            path = _property_path(target).removeprefix("node_tree.")
            return path == curve.data_path or (path in driven and not path.endswith('"]'))
        if f'["{bpy.utils.escape_identifier(target.bone_target)}"]' in curve.data_path:
            return True
    return False

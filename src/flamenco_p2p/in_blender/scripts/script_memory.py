"""Judge whether the scripts of a file may remember earlier frames.

Only a handler that sets values from the frame number alone is known to be independent. Code that
cannot be read here is not.
"""

from __future__ import annotations

import ast
import math
import sys
import types
from collections.abc import Iterable
from functools import lru_cache
from pathlib import Path
from typing import Any

import bpy

from ..handlers import is_ours

_NO_CODE = compile("", "", "exec")  # stands for the code of a handler that is no function
_BEFORE_EACH_FRAME = ("frame_change_pre", "frame_change_post")
_OTHER_HANDLERS = (
    "depsgraph_update_pre",
    "depsgraph_update_post",
    "render_init",
    "render_pre",
    "render_post",
    "render_write",
    "render_complete",
)
# An index into these attributes looks up an item, and not a custom property.
_COLLECTIONS = {
    "cameras",
    "collections",
    "curves",
    "fonts",
    "images",
    "inputs",
    "lights",
    "materials",
    "meshes",
    "modifiers",
    "node_groups",
    "nodes",
    "objects",
    "scenes",
    "worlds",
}
# These attributes count as the same in all frames.
_NOT_ANIMATED = _COLLECTIONS | {
    "app",
    "context",
    "data",
    "node_tree",
    "render",
    "scene",
    "world",
    "name",
    "type",
    "frame_start",
    "frame_end",
    "frame_step",
    "fps",
    "fps_base",
    "filepath",
    "parent",
    "parents",
    "parts",
    "path",
    "stem",
    "suffix",
}
_OF_THE_FRAME = frozenset(("frame_current", "frame_current_final"))
_COMPONENTS = frozenset(("x", "y", "z", "w", "r", "g", "b", "a"))  # parts of a location or a colour
_KNOWN_FUNCTIONS = {
    "abs",
    "bool",
    "divmod",
    "enumerate",
    "float",
    "format",
    "int",
    "len",
    "list",
    "max",
    "min",
    "print",
    "range",
    "repr",
    "round",
    "sorted",
    "str",
    "sum",
    "tuple",
    "zip",
}
# A handler that uses one of these names may do something with a frame's file.
_FOR_FILES = {
    "open",
    "save",
    "save_render",
    "copy",
    "copy2",
    "copyfile",
    "move",
    "rename",
    "replace",
    "Popen",
    "run",
    "call",
    "check_call",
    "check_output",
    "system",
    "urlopen",
    "post",
    "write_text",
    "write_bytes",
    "send",
    "sendmail",
    "unlink",
    "remove",
    "render",
    "ops",
}
_KNOWN_METHODS = {
    "basename",
    "dirname",
    "splitext",
    "endswith",
    "format",
    "join",
    "ljust",
    "lower",
    "lstrip",
    "replace",
    "rjust",
    "rstrip",
    "split",
    "startswith",
    "strip",
    "upper",
    "zfill",
}
_MODULES_OF_BLENDER = {
    "bpy",
    "bpy_extras",
    "bmesh",
    "mathutils",
    "rna_prop_ui",
    *sys.stdlib_module_names,
}


@lru_cache(64)  # the add-on's panel asks every second
def text_remembers(text: str) -> bool:
    """Return whether the handlers and drivers in a text may remember earlier frames.

    The text is only read, as `submit` runs no scripts.
    """
    try:
        nodes = list(ast.walk(ast.parse(text)))
    except (SyntaxError, ValueError, RecursionError):
        return False  # Blender cannot run it either
    modules = [alias.name for node in nodes if isinstance(node, ast.Import) for alias in node.names]
    modules += [node.module or "" for node in nodes if isinstance(node, ast.ImportFrom)]
    words = {getattr(node, key, "") for node in nodes for key in ("attr", "id")}
    imports_unknown_code = any(
        name.partition(".")[0] not in _MODULES_OF_BLENDER for name in modules
    )
    if imports_unknown_code or words & {"as_module", "exec", *_OTHER_HANDLERS}:
        return True
    if not words & {"driver_namespace", *_BEFORE_EACH_FRAME}:
        return False  # the text adds no handler or driver; it may be the panel of a rig
    if any(isinstance(node, ast.Lambda) for node in nodes):
        return True
    reader = _Reader({**vars(math), "bpy": bpy, "math": math, "Path": Path})
    return not all(
        reader.forgets_frames(node)
        for node in nodes
        if isinstance(node, ast.FunctionDef) and node.name not in ("register", "unregister")
    )


def handlers_remember() -> bool:
    """Return whether handlers may change a frame if other ones were rendered before it."""
    for function in _handlers(_OTHER_HANDLERS):  # the next frame may show what these handlers set
        if not is_of_addon(function) and not getattr(function, "forgets_frames", False):
            return True
    return not all(map(_forgets_frames, _handlers(_BEFORE_EACH_FRAME)))


def handlers_only_read_the_frame() -> bool:
    """Return whether the code of all foreign handlers is known to read nothing but the frame."""
    handlers = _handlers((*_BEFORE_EACH_FRAME, *_OTHER_HANDLERS))
    return all(is_ours(function) or _has_known_code(function) for function in handlers)


def is_of_addon(function: Any) -> bool:
    """Return whether a function is an add-on's, and not that of a text or a project's module.

    `script_files` marks the modules of the project.
    """
    is_on_disk = Path(getattr(function, "__code__", _NO_CODE).co_filename).is_file()
    return is_on_disk and "__of_project__" not in getattr(function, "__globals__", ())


def drivers_remember(expressions: Iterable[str]) -> bool:
    """Return whether the Python functions that drivers call may depend on earlier frames."""
    namespace = bpy.app.driver_namespace
    functions = {
        name: function
        for name, function in namespace.items()
        if isinstance(function, types.FunctionType)
    }
    text = "\n".join(expressions)
    return not all(
        _forgets_frames(function) for name, function in functions.items() if name in text
    )


def handlers_after_frame() -> list[Any]:
    """Return the handlers that follow a saved frame, and may also follow one that is not saved.

    Handlers that may do something with its file, or whose code is unknown, are left out.
    """
    return [
        function
        for function in _handlers(("render_post", "render_write"))
        if hasattr(function, "__code__") and _FOR_FILES.isdisjoint(function.__code__.co_names)
    ]


def _handlers(names: Iterable[str]) -> list[Any]:
    return [function for name in names for function in getattr(bpy.app.handlers, name)]


def _forgets_frames(function: Any) -> bool:
    """Return whether a function is independent of earlier frames, by its mark or by its code."""
    return getattr(function, "forgets_frames", False) or _has_known_code(function)


def _has_known_code(function: Any) -> bool:
    """Return whether a function's code sets values from the frame number alone."""
    try:
        node = _definition(function.__code__)
        return node is not None and _Reader(function.__globals__).forgets_frames(node)
    except (AttributeError, OSError, SyntaxError, ValueError, RecursionError):
        return False


def _definition(code: types.CodeType) -> ast.FunctionDef | None:
    """Find a function's definition in its text or file."""
    path = Path(code.co_filename)
    text = bpy.data.texts.get(path.name)
    source = text.as_string() if text else path.read_text(encoding="utf-8")
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.FunctionDef) and node.name == code.co_name:
            first_line = min(
                [node.lineno, *(decorator.lineno for decorator in node.decorator_list)]
            )
            if first_line == code.co_firstlineno:
                return node
    return None


class _Reader:
    """A reader judges the code of functions that have these global variables."""

    def __init__(self, variables: dict[str, Any]) -> None:
        self._globals = variables

    def forgets_frames(self, function: ast.FunctionDef) -> bool:
        """Return whether a function sets values from the frame number alone."""
        parameters = {parameter.arg for parameter in function.args.args}
        return self._sets_the_same(function.body, parameters)

    def _sets_the_same(self, statements: Iterable[ast.stmt], fixed: set[str]) -> bool:
        """Return whether statements set the same properties in each frame, to values of the frame.

        `fixed` names the local variables that are the same in all frames.
        """
        fixed = set(fixed)
        return all(self._judge_statement(statement, fixed) for statement in statements)

    def _judge_statement(self, statement: ast.stmt, fixed: set[str]) -> bool:
        """Answer `_sets_the_same` for one statement, and update `fixed` for the next one."""
        match statement:
            case ast.Assign(targets=[ast.Name(id=name)], value=value):
                known = self._is_of_the_frame(value)
                if self._is_fixed(value, fixed):
                    fixed.add(name)
                else:
                    fixed.discard(name)
            case ast.AugAssign(target=ast.Name(id=name), value=value):
                known = self._is_of_the_frame(value)
                fixed.discard(name)
            case ast.Assign(targets=targets, value=value):
                known = self._is_of_the_frame(value)
                known = known and all(self._is_property(target, fixed) for target in targets)
            case ast.Expr(value=value) | ast.Return(value=ast.expr() as value):
                known = self._is_of_the_frame(value)
            case ast.For(target=ast.Name(id=name), iter=values, body=body, orelse=[]):
                known = self._is_fixed(values, fixed)
                known = known and self._sets_the_same(body, {*fixed, name})
                fixed.difference_update(_assigned_names(statement))
            case ast.If(test=test, body=body, orelse=others):
                known = self._is_fixed(test, fixed) or (
                    self._is_of_the_frame(test) and _have_same_targets(body, others)
                )
                known = known and self._sets_the_same([*body, *others], fixed)
                fixed.difference_update(_assigned_names(statement))
            case ast.Pass():
                known = True
            case _:
                known = False
        return known

    def _is_property(self, target: ast.expr, fixed: set[str]) -> bool:
        """Return whether a target is a property of the same thing in all frames."""
        match target:
            case ast.Subscript(value=value, slice=ast.Constant(value=int())):
                target = value
            case ast.Attribute(value=value, attr=name) if name in _COMPONENTS:
                target = value
        if not isinstance(target, ast.Attribute) or target.attr in _NOT_ANIMATED | _OF_THE_FRAME:
            return False
        return self._is_fixed(target.value, fixed)

    def _is_fixed(self, node: ast.expr, fixed: set[str]) -> bool:
        """Return whether an expression has the same value in all frames."""
        for part in ast.walk(node):
            if isinstance(part, ast.Attribute) and part.attr in _OF_THE_FRAME:
                return False
            if isinstance(part, ast.Name) and not (
                part.id in fixed or part.id in self._globals or part.id in _KNOWN_FUNCTIONS
            ):
                return False
        return self._is_of_the_frame(node)

    def _is_of_the_frame(self, node: ast.expr) -> bool:
        """Return whether the value of an expression follows from the number of the frame alone."""
        return all(map(self._is_known, ast.walk(node)))

    def _is_known(self, node: ast.AST) -> bool:
        """Return whether one part of an expression is known not to depend on earlier frames."""
        match node:
            case ast.Call(func=ast.Name(id=name)):
                return self._globals.get(name) in (Path, *vars(math).values()) or (
                    name in _KNOWN_FUNCTIONS and name not in self._globals
                )
            case ast.Call(func=ast.Attribute(value=value, attr="get")):
                return self._is_collection(value)
            case ast.Call(func=ast.Attribute(attr=name) as function):
                return name in _KNOWN_METHODS or self._is_of_math(function)
            case ast.Attribute(attr=name):
                known = _NOT_ANIMATED | _OF_THE_FRAME | _KNOWN_METHODS | {"get"}
                return name in known or self._is_of_math(node)
            case ast.Subscript(value=value):
                return self._is_collection(value)
            case ast.Call() | ast.Lambda() | ast.NamedExpr() | ast.Await() | ast.Yield():
                return False
            case _:
                return True

    def _is_of_math(self, node: ast.Attribute) -> bool:
        return isinstance(node.value, ast.Name) and self._globals.get(node.value.id) is math

    def _is_collection(self, node: ast.expr) -> bool:
        """Return whether items are looked up, and not the custom properties of something."""
        match node:
            case ast.Attribute(attr=name):
                return name in _COLLECTIONS
            case ast.Name(id=name):
                return isinstance(self._globals.get(name), (dict, list, str, tuple))
            case _:
                return isinstance(node, (ast.Constant, ast.Dict, ast.List, ast.Tuple))


def _assigned_names(statement: ast.stmt) -> set[str]:
    names = (node for node in ast.walk(statement) if isinstance(node, ast.Name))
    return {name.id for name in names if isinstance(name.ctx, ast.Store)}


def _have_same_targets(branch: list[ast.stmt], other_branch: list[ast.stmt]) -> bool:
    """Return whether two branches consist of plain assignments to the same targets."""
    targets = _targets(branch)
    return bool(targets) and targets == _targets(other_branch)


def _targets(statements: list[ast.stmt]) -> list[str]:
    """Return what plain assignments set; nothing if there is any other statement."""
    assignments = [statement for statement in statements if isinstance(statement, ast.Assign)]
    if len(assignments) < len(statements):
        return []
    return sorted({ast.dump(target) for statement in assignments for target in statement.targets})

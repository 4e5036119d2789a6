"""Find the add-ons that this Blender has loaded, and the names in their compiled code."""

from __future__ import annotations

import dis
import inspect
import sys
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property, lru_cache, partial
from pathlib import Path
from types import CodeType, FunctionType, MethodType, ModuleType
from typing import Any
from weakref import WeakKeyDictionary

SUBMITTERS = "flamenco"  # begins the names of add-ons that submit the scene

# Each module's code, with its `__spec__`, which a reload replaces.
_compiled: WeakKeyDictionary[ModuleType, tuple[object, list[CodeType]]] = WeakKeyDictionary()


@dataclass(frozen=True)
class Addon:
    """An add-on, extension, start-up script or other top-level module."""

    module: ModuleType

    @cached_property
    def name(self) -> str:
        return self.module.__name__

    @cached_property
    def path(self) -> Path:
        """The package's folder, or the only file."""
        file = Path(str(self.module.__file__)).absolute()
        return file.parent if "__path__" in vars(self.module) else file

    @cached_property
    def is_installed(self) -> bool:
        """Whether Blender has registered it, rather than other code just importing it."""
        return bool(vars(self.module).get("__addon_enabled__")) or self.path.match("startup/*")

    @cached_property
    def is_third_party(self) -> bool:
        """Whether it is not a part of Blender, of Python or of the farm."""
        if self.name.rpartition(".")[2].startswith(SUBMITTERS) or self.name == "bpy":
            return False
        standard = [_bundled_scripts()]
        if not self.is_installed:
            standard += [Path(sys.prefix), Path(sys.base_prefix)]
        return not any(self.path.resolve().is_relative_to(one.resolve()) for one in standard)

    @property
    def is_optional_part(self) -> bool:
        """Whether it is one of the add-ons that come with Blender before 4.2, disabled."""
        return self.name != "cycles" and self.path.parent == _bundled_scripts() / "addons"

    @cached_property
    def code(self) -> list[CodeType]:
        """The code of its loaded modules, and of each class and function in them."""
        modules = [one for name, one in list(sys.modules.items()) if root_of(name) == self.name]
        return [code for one in modules if isinstance(one, ModuleType) for code in _code_of(one)]

    @cached_property
    def names(self) -> set[str]:
        """The attributes, global variables and modules that its code names."""
        return {name for code in self.code for name in code.co_names}

    @cached_property
    def strings(self) -> set[str]:
        return {text for code in self.code for text in _strings_in(code.co_consts)}

    def code_with(self, operation: str, name: str) -> list[CodeType]:
        """Return the code that has an instruction, such as STORE_ATTR, for a name."""
        if name not in self.names:
            return []
        naming = (code for code in self.code if name in code.co_names)
        return [code for code in naming if name in _operands(code, operation)]

    def imports(self, other: Addon) -> bool:
        named = (name for name in self.names if name.startswith(other.name))
        modules = (name for name in named if root_of(name) == other.name)
        return any(self.code_with("IMPORT_NAME", name) for name in modules)

    def names_reached_by(self, handler: object) -> set[str]:
        """Return the names and strings in a handler, and in the functions that it names in turn."""
        pending = [one.__code__ for one in parts_of(handler) if isinstance(one, FunctionType)]
        functions = [code for code in self.code if code.co_flags & inspect.CO_NEWLOCALS]
        reached: set[str] = set()
        while pending:
            new = {name for one in pending for name in _words_in(one)} - reached
            reached |= new
            pending = [code for code in functions if code.co_name in new]
        return reached


def loaded_addons() -> dict[str, Addon]:
    """Return all top-level modules that have a file, in the order in which they were loaded."""
    return {
        name: Addon(module)
        for name, module in list(sys.modules.items())
        if name == root_of(name) and name != "__main__"
        if type(module) is ModuleType and vars(module).get("__file__")
    }


def root_of(module: str) -> str:
    """Return the name of a module's add-on. An extension is in the package of its repository."""
    parts = module.split(".")
    return ".".join(parts[:3] if parts[0] == "bl_ext" else parts[:1])


def module_of(value: object) -> str:
    """Return the name of the module that defines a function or class, or an object's class."""
    if isinstance(value, ModuleType):
        return value.__name__
    if isinstance(value, FunctionType):
        return str(value.__globals__.get("__name__"))
    return (value if isinstance(value, type) else type(value)).__module__


def parts_of(value: object) -> list[object]:
    """Return a value, and all that it wraps as a partial, a method or a decorated function."""
    parts = [value]
    for part in parts:  # the list grows
        known = set(map(id, parts))
        parts += [one for one in _wrapped_by(part) if id(one) not in known]
    return parts


def _wrapped_by(value: object) -> Iterator[object]:
    if isinstance(value, partial):
        yield from (value.func, *value.args, *value.keywords.values())
    elif isinstance(value, MethodType):
        yield from (value.__func__, value.__self__)
    elif isinstance(value, FunctionType):
        for cell in value.__closure__ or ():
            with suppress(ValueError):  # the variable has no value yet
                yield cell.cell_contents
    elif callable(value) and not isinstance(value, type):
        yield type(value).__call__
        yield getattr(value, "__dict__", {}).get("__wrapped__")


def _bundled_scripts() -> Path:
    return Path(str(sys.modules["addon_utils"].__file__)).parents[1]


def _code_of(module: ModuleType) -> list[CodeType]:
    spec: Any = module.__spec__
    if module not in _compiled or _compiled[module][0] is not spec:
        try:
            code = spec.loader.get_code(spec.name)
        except (AttributeError, ImportError, OSError, SyntaxError, ValueError):
            code = None  # it has no file, or somebody is editing it
        _compiled[module] = spec, list(_nested(code)) if code else []
    return _compiled[module][1]


@lru_cache(maxsize=1024)
def _operands(code: CodeType, operation: str) -> frozenset[str]:
    return frozenset(one.argval for one in dis.get_instructions(code) if one.opname == operation)


def _words_in(function: CodeType) -> Iterator[str]:
    for code in _nested(function):
        yield from code.co_names
        yield from _strings_in(code.co_consts)


def _nested(code: CodeType) -> Iterator[CodeType]:
    yield code
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _nested(constant)


def _strings_in(constant: object) -> Iterator[str]:
    if isinstance(constant, str):
        yield constant
    elif isinstance(constant, (tuple, frozenset)):
        for item in constant:
            yield from _strings_in(item)

"""Resolve Blender's path templates, such as `{project_root}/{camera_name}/{fps:##}/`, since 4.5.

Variables of the file and its project have other values in a copy, so they are resolved here. Those
of a render stay in the template: Blender resolves them in each frame.
"""

from __future__ import annotations

import re
from array import array
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

# A token is a doubled brace, a variable with its name and optional format, or a stray brace.
_TOKEN: Final = re.compile(r"\{\{|\}\}|\{([^{}:]*)(?::([^{}]*))?\}|[{}]")
_NUMBER_FORMAT: Final = re.compile(r"(?=.)(#*)(?:\.(#+))?")


def safe_name(name: str) -> str:
    """Return the name of a scene, camera or node as Blender puts it into a path."""
    return re.sub(r'[\x00-\x1f/\\:*?"<>|]', "_", name)


class PathTemplates:
    """This class reads the templates in an open .blend as a version of Blender does.

    Creating it blocks, as it may read the project's settings from the disk.
    """

    def __init__(self, version: tuple[int, ...], blendfile: str) -> None:
        self._version = version
        self._blendfile = blendfile
        self._project = _project_variables(Path(blendfile)) if version >= (5, 3) else {}

    def escape(self, text: str) -> str:
        """Return the template that stands for a plain text."""
        return re.sub("([{}])", r"\1\1", text) if self._version >= (4, 5) else text

    def resolve(self, template: str, library: str = "", **more: str | float) -> str:
        """Return a template without the variables of the file, of its project, and in `more`.

        `library` is the file that has the path, if that is a linked file.
        """
        values = more | self._variables(library)

        def replace(token: re.Match[str]) -> str:
            text = _text(token, values)
            return token[0] if text is None else self.escape(text)

        return _TOKEN.sub(replace, template) if self._version >= (4, 5) else template

    def split(self, template: str) -> tuple[str, str]:
        """Return the plain text before the first variable, and the template from there on."""
        if self._version < (4, 5):
            return template, ""
        variables = (
            token.start() for token in _TOKEN.finditer(template) if _text(token, {}) is None
        )
        end = next(variables, len(template))
        return re.sub(r"([{}])\1", r"\1", template[:end]), template[end:]

    def mistake(self, template: str, *, of_render: bool) -> str:
        """Return why Blender cannot use a path of a render, or else of a bake; "" if it can."""
        if self._version < (4, 5):
            return ""
        values = self._variables("")
        if of_render:
            values |= dict.fromkeys(("fps", "resolution_x", "resolution_y"), 0)
        if of_render and self._version >= (5, 0):
            values |= dict.fromkeys(("scene_name", "camera_name", "node_name"), "")
        for token in _TOKEN.finditer(template):
            if token[1] is not None and token[1] not in values:
                return f"{token[0]} is an unknown variable; there are {', '.join(sorted(values))}"
            if _text(token, values) is None:
                return f"{token[0]} has a wrong format" if token[1] else "a brace has no partner"
        return ""

    def _variables(self, library: str) -> dict[str, str | float]:
        """Return the variables of the file, of the path's library, and of the project."""
        file = Path(self._blendfile)
        owner = Path(library or self._blendfile)
        values: dict[str, str | float] = {"blend_name": file.stem or "Unsaved"}
        if self._version >= (5, 0):
            values["blend_name_lib"] = owner.stem or "Unsaved"
            for name, path in (("blend_dir", file), ("blend_dir_lib", owner)):
                values[name] = str(path.parent / "_")[:-1]  # the folder ends with one separator
        return values | self._project


def _text(token: re.Match[str], values: Mapping[str, str | float]) -> str | None:
    """Return what a token stands for; None if it has no value, or is a mistake."""
    if token[0] in ("{{", "}}"):
        return token[0][0]
    name, number_format = token.groups()
    value = values.get(name)
    if value is None:
        return None
    if number_format is None:
        return str(value)
    if isinstance(value, str) or not (digits := _NUMBER_FORMAT.fullmatch(number_format)):
        return None
    whole_digits, decimals = digits.groups()
    if decimals:
        return f"{value:0{len(number_format)}.{len(decimals)}f}"
    rounded = int(value + (0.5 if value > 0 else -0.5))
    return f"{rounded:0{len(whole_digits)}d}"


def _project_variables(blendfile: Path) -> dict[str, Any]:
    """Return the variables of the Blender project around a file, as they are saved."""
    import tomllib  # a Blender with projects has it

    # After any of these errors, the file counts as having no project.
    with suppress(OSError, ValueError, LookupError, TypeError, StopIteration):
        root = next(
            folder for folder in blendfile.parents if (folder / ".blender_project").is_dir()
        )
        project = tomllib.loads((root / ".blender_project/project.toml").read_text("utf-8-sig"))
        values = {"project_name": safe_name(project["name"]), "project_root": str(root)}
        for variable in project.get("variables", ()):
            value = variable["value"]
            if variable["type"] == "FLOAT":
                value = array("f", [value])[0]  # this rounds to single precision
            is_name = isinstance(value, str) and variable.get("subtype") != "FILEPATH"
            values.setdefault(variable["name"], safe_name(value) if is_name else value)
        return values
    return {}

"""Evaluate the settings of a job type, and define the names that their expressions can use.

A setting has the chosen value, if there is one. Otherwise it has its expression's value, if it is
hidden in Blender, linked to the scene, read-only, or without a default; and else its default.
"""

from __future__ import annotations

import math
import os
import re
from collections.abc import Mapping, Sequence
from functools import lru_cache
from pathlib import Path
from types import CodeType
from typing import Any

_MIN_INT32 = -(2**31)
_MAX_INT32 = 2**31 - 1
_UNSET: Mapping[str, Any] = {"string": "", "int32": 0, "float": 0.0, "bool": False}
_NOT_ON_WINDOWS = r'(?i)[<>:"|?*]|[. ]$|^(?=(con|prn|aux|nul|com\d|lpt\d) *(\.|$))'


class NoValue(Exception):
    """A setting cannot have this value. The text is a sentence."""


def converted(setting: Mapping[str, Any], value: Any) -> Any:
    """Return a value in the setting's type and within its limits. Raises `NoValue`."""
    kind = setting.get("type")
    if value is None:
        raise NoValue("there is no value (None).")
    if kind == "bool":
        return bool(value)
    if kind == "string":
        choices = setting.get("choices") or [str(value)]
        if str(value) not in choices:
            raise NoValue(f'"{value}" is not one of {", ".join(choices)}.')
        return str(value)
    if kind not in ("int32", "float"):
        raise NoValue(f'the job type gives it the unknown type "{kind}".')
    try:
        number = float(value)
    except (TypeError, ValueError):
        raise NoValue(f"{value!r} is not a number.") from None
    if not math.isfinite(number):
        raise NoValue(f"{value!r} is not a finite number.")
    limits = setting.get("propargs") or {}
    number = min(max(number, limits.get("min", -math.inf)), limits.get("max", math.inf))
    if kind == "float":
        return number
    if number != int(number) or not _MIN_INT32 <= number <= _MAX_INT32:
        raise NoValue(f"{value!r} is not a whole number of 32 bits.")
    return int(number)


class Settings:
    """Expressions see this object as `settings`; each setting is an attribute.

    Values are evaluated when they are first read, so an expression can use later settings, too.
    """

    def __init__(
        self,
        described: Sequence[Mapping[str, Any]],
        given: Mapping[str, Any],
        names: Mapping[str, Any],
    ) -> None:
        self._described = {setting["key"]: setting for setting in described}
        self._given = given
        self._names = {**names, "settings": self}
        self._values: dict[str, Any] = {}

    def __getattr__(self, key: str) -> Any:
        if key not in self._described:
            raise AttributeError(f'the job type has no setting "{key}"')
        if key not in self._values:
            setting = self._described[key]
            # A circular expression reads this value.
            self._values[key] = self._default(setting)
            try:
                self._values[key] = self._evaluate(setting)
            except BaseException:
                del self._values[key]
                raise
        return self._values[key]

    def _default(self, setting: Mapping[str, Any]) -> Any:
        """Return a setting's default, or else its first choice, or the empty value of its type."""
        choices = setting.get("choices") or []
        unset = choices[0] if choices else _UNSET.get(setting.get("type", ""))
        default = setting.get("default")
        return converted(setting, unset if default is None else default)

    def _evaluate(self, setting: Mapping[str, Any]) -> Any:
        """Return a setting's value, by the rule at the top of this module."""
        key = setting["key"]
        expression = setting.get("eval")
        if key in self._given:
            return converted(setting, self._given[key])
        is_computed = (
            setting.get("visible", "visible") in ("web", "hidden")
            or (setting.get("evalInfo") or {}).get("showLinkButton")
            or setting.get("editable") is False
            or not self._values[key]
        )
        if not (expression and is_computed):
            return self._values[key]
        names = dict(self._names)
        if os.name == "nt" and setting.get("subtype") in ("file_path", "dir_path", "file_name"):
            names["jobname"] = re.sub(_NOT_ON_WINDOWS, "_", names.get("jobname", ""))
        # The names are globals, so that comprehensions in the expression can use them, too.
        value = eval(_compiled(expression), names)  # noqa: S307 - the job type has this code
        if key == "frames":
            value = _with_frame_step(value, self._names["C"].scene)
        return converted(setting, value)


def _with_frame_step(frames: Any, scene: Any) -> Any:
    """Add the scene's frame step to its whole range: Flamenco's job types ignore the step."""
    is_whole_range = frames == f"{scene.frame_start}-{scene.frame_end}"
    return f"{frames}x{scene.frame_step}" if is_whole_range and scene.frame_step > 1 else frames


@lru_cache(maxsize=200)  # compiling takes longer than evaluating
def _compiled(expression: str) -> CodeType:
    return compile(expression.strip(), "<job type>", "eval")


def evaluate_all(
    described: Sequence[Mapping[str, Any]], given: Mapping[str, Any], names: Mapping[str, Any]
) -> tuple[dict[str, Any], dict[str, str]]:
    """Return the values of all settings, and an error message for each one without a value."""
    settings = Settings(described, given, names)
    values: dict[str, Any] = {}
    errors: dict[str, str] = {}
    for setting in described:
        key = setting["key"]
        try:
            values[key] = getattr(settings, key)
        except NoValue as error:
            errors[key] = str(error)
        except Exception as error:  # an expression may raise anything
            errors[key] = f"{type(error).__name__}: {error}."
    return values, errors


def names_for(bpy: Any, blendfile: str, job_name: str) -> dict[str, Any]:
    """Return the names that expressions can use, except for `settings`."""

    def abspath(path: str | Path) -> Path:
        is_of_windows = str(path).startswith("\\\\") or str(path)[1:3] in (":\\", ":/")
        if os.name != "nt" and is_of_windows:
            return Path(path)  # this system would take it for a path below the working directory
        return Path(os.path.abspath(bpy.path.abspath(str(path))))  # noqa: PTH100 - keeps symlinks

    def last_n_dir_parts(n: int, file_path: str | Path | None = None) -> Path:
        folder = Path(file_path or blendfile).parent
        below = folder.relative_to(folder.anchor).parts
        return Path(*below[-n:]) if n > 0 else Path()

    return {
        "bpy": bpy,
        "C": bpy.context,
        "jobname": job_name,
        "Path": Path,
        "abspath": abspath,
        "last_n_dir_parts": last_n_dir_parts,
    }

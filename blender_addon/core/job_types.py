"""Reads the farm's descriptions of its job types, and ignores their invalid parts.

The descriptions are cached in a file, so that the panel has them before the farm answers.
"""

from __future__ import annotations

import json
import os
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

KINDS = ("string", "int32", "float", "bool")
_SHOWN_IN_BLENDER = ("visible", "submission")

CACHE_FORMAT = 1


@dataclass(frozen=True)
class Setting:
    key: str
    kind: str
    label: str
    description: str
    subtype: str = ""
    choices: tuple[str, ...] = ()
    default: Any = None
    limits: Mapping[str, Any] = field(default_factory=dict)
    expression: str = ""
    linkable: bool = False
    link_description: str = ""  # This says which value of the scene the setting can follow.
    shown: bool = True
    editable: bool = True
    # This is the setting's JSON as the farm sent it, which is needed to evaluate expressions.
    raw: Mapping[str, Any] = field(default_factory=dict)


@dataclass(frozen=True)
class JobType:
    name: str
    label: str
    description: str
    etag: str
    settings: tuple[Setting, ...]

    def setting(self, key: str) -> Setting | None:
        return next((one for one in self.settings if one.key == key), None)


def read_job_types(answer: Mapping[str, Any]) -> tuple[JobType, ...]:
    found = [_job_type(raw) for raw in answer.get("job_types") or () if raw.get("name")]
    return tuple(sorted(found, key=lambda one: one.label.casefold()))


def _job_type(raw: Mapping[str, Any]) -> JobType:
    name = str(raw["name"])
    usable = (
        one for one in raw.get("settings") or () if one.get("key") and one.get("type") in KINDS
    )
    return JobType(
        name=name,
        label=str(raw.get("label") or name),
        description=str(raw.get("description") or ""),
        etag=str(raw.get("etag") or ""),
        settings=tuple(map(_setting, usable)),
    )


def _setting(raw: Mapping[str, Any]) -> Setting:
    key = str(raw["key"])
    info = raw.get("evalInfo") or {}
    expression = str(raw.get("eval") or "")
    return Setting(
        key=key,
        kind=str(raw["type"]),
        label=str(raw.get("label") or key.replace("_", " ").title()),
        description=str(raw.get("description") or ""),
        subtype=str(raw.get("subtype") or ""),
        choices=tuple(map(str, raw.get("choices") or ())) if raw["type"] == "string" else (),
        default=raw.get("default"),
        limits=dict(raw.get("propargs") or {}),
        expression=expression,
        linkable=bool(expression and info.get("showLinkButton")),
        link_description=str(info.get("description") or ""),
        shown=raw.get("visible", "visible") in _SHOWN_IN_BLENDER,
        editable=raw.get("editable") is not False,
        raw=raw,
    )


def load_job_types(path: Path) -> tuple[JobType, ...]:
    try:
        known = json.loads(path.read_text(encoding="utf-8"))
        return read_job_types(known["job_types"]) if known["format"] == CACHE_FORMAT else ()
    except (OSError, ValueError, KeyError, TypeError, AttributeError):
        return ()


def save_job_types(path: Path, raw: Mapping[str, Any]) -> None:
    """Cache the farm's list of job types in a file, unless the file cannot be written."""
    temporary = path.with_name(f"{path.name}.{os.getpid()}")
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        temporary.write_text(
            json.dumps({"format": CACHE_FORMAT, "job_types": raw}), encoding="utf-8"
        )
        temporary.replace(path)
    except OSError:
        temporary.unlink(missing_ok=True)

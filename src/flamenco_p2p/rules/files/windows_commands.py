"""Adapt the paths in a task's commands to Windows, and explain those that it cannot have."""

from __future__ import annotations

import ntpath
from collections.abc import Iterable

from flamenco_p2p.rules.files.transfer_mode import OUTPUTS_REFERENCE, is_windows_path
from flamenco_p2p.rules.files.windows_names import MAX_PATH, with_stand_ins


def for_windows(value: object) -> object:
    """Return a command's parameter with stand-ins in its paths below `{outputs}`."""
    if isinstance(value, list):
        return [for_windows(one) for one in value]
    if isinstance(value, str) and value.replace("\\", "/").startswith(f"{OUTPUTS_REFERENCE}/"):
        return _valid_path(value.replace("\\", "/"))
    return value


def _valid_path(path: str) -> str:
    """Return a path with stand-ins. A pattern, such as `*.png` or `f_????.png`, stays one."""
    folder, _, name = path.rpartition("/")
    is_pattern = ("*" in name or "??" in name) and "#" not in name
    return f"{with_stand_ins(folder)}/{name if is_pattern else with_stand_ins(name)}"


def path_trouble(texts: Iterable[str]) -> str:
    """Return why Windows may refuse a path among the parameters of a failed command, or ""."""
    for path in filter(is_windows_path, texts):
        below = ntpath.splitdrive(path)[1].replace("\\", "/") or "/"
        if _valid_path(below) != below:
            return f"Windows forbids a name in the path “{path}”."
        if len(path) + len(".jpeg") > MAX_PATH:
            return f"A path with {len(path)} characters may be too long for Windows."
    return ""

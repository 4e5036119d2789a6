"""Find out why an add-on cannot be enabled on a machine of the farm.

Add-ons often catch the real error and raise their own, so only Blender sees the cause.
"""

from __future__ import annotations

import errno
import re
import subprocess
import sys
import traceback
from collections.abc import Callable, Iterator

import bpy

from ...common.protocol.lines import AddonFailure

_WITHOUT_WINDOW = re.compile(
    r"GPU functions for drawing|in background mode|"
    r"\.poll\(\) .*(?:context is incorrect|\b(?:area|region|view3d|window)\b)"
)
_PARTS_OF_WINDOW = frozenset({"area", "region", "region_data", "screen", "space_data", "window"})
_OFFLINE = re.compile(r"online[ _]access|offline[ -]mode", re.IGNORECASE)
_NETWORK_PACKAGES = frozenset({"http", "httpx", "requests", "socket", "ssl", "urllib", "urllib3"})
_NO_ROUTE = (errno.ENETUNREACH, errno.EHOSTUNREACH, errno.ETIMEDOUT)
_PIP = re.compile(r"\b(?:ensure)?pip3?\b")
_MODULES_OF_BLENDER = frozenset({"bgl", "bl_ext", "bpy", "bpy_extras", "bpy_types", "gpu"})


def diagnose(error: BaseException, module: str) -> tuple[AddonFailure, BaseException]:
    """Return why the add-on `module` has raised an error, and the exception that shows it."""
    # A failed download also leaves a module missing, and the offline mode also fails a download.
    signs: dict[AddonFailure, Callable[[BaseException], bool]] = {
        AddonFailure.WINDOW: _lacks_window,
        AddonFailure.OFFLINE: _is_offline,
        AddonFailure.DOWNLOAD: _is_failed_download,
        AddonFailure.MODULE: lambda one: _lacks_package(one, module),
    }
    for failure, is_sign in signs.items():
        for one in _chain(error):
            if is_sign(one):
                return failure, one
    return AddonFailure.OTHER, error


def _chain(error: BaseException | None) -> Iterator[BaseException]:
    """Yield an exception and those that led to it, even if `from None` hides them."""
    seen = set()
    while error is not None and id(error) not in seen:
        seen.add(id(error))
        yield error
        error = error.__cause__ or error.__context__


def _lacks_window(error: BaseException) -> bool:
    if _WITHOUT_WINDOW.search(str(error)):
        return True
    if not isinstance(error, AttributeError) or "'NoneType'" not in str(error):
        return False
    # Python does not tell which value was None, so the names in the failed function must do.
    frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__)]
    names = {*frames[-1].f_code.co_names, *frames[-1].f_code.co_varnames} if frames else set()
    used = names & _PARTS_OF_WINDOW if "context" in names else set()
    return any(getattr(bpy.context, name, None) is None for name in used)


def _is_offline(error: BaseException) -> bool:
    return not getattr(bpy.app, "online_access", False) and bool(_OFFLINE.search(str(error)))


def _is_failed_download(error: BaseException) -> bool:
    if isinstance(error, (subprocess.CalledProcessError, subprocess.TimeoutExpired)):
        return bool(_PIP.search(str(error.cmd)))
    if isinstance(error, ConnectionError) or getattr(error, "errno", None) in _NO_ROUTE:
        return True
    return type(error).__module__.partition(".")[0] in _NETWORK_PACKAGES


def _lacks_package(error: BaseException, module: str) -> bool:
    """Return whether a module is missing that a wheel could supply."""
    if not isinstance(error, ModuleNotFoundError):
        return False
    package = (error.name or "").partition(".")[0]
    return package not in {module, *_MODULES_OF_BLENDER, *sys.stdlib_module_names}

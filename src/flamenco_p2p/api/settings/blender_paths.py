"""Handlers that find and check Blender on this machine, for Flamenco's setup assistant.

Everybody may see the Blenders that this node found; only this machine's user may check others.
"""

from __future__ import annotations

import asyncio
import shutil
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from aiohttp import web

from flamenco_p2p.api.local_user import is_local_user
from flamenco_p2p.api.request_context import FARM, Farm, json_response, read_record
from flamenco_p2p.wire.configuration import (
    BlenderPathCheckResult,
    BlenderPathSource,
    PathCheckInput,
)
from flamenco_p2p.worker.programs import (
    BlenderProgram,
    find_programs,
    format_version,
    probe_blender,
)

SEARCH_TIMEOUT_S: Final = 15.0
COMMAND: Final = "blender"
NOT_FOUND: Final = (
    "No Blender was found on this machine. Install one from blender.org, or add its path to "
    "`blenders` in the node's settings file."
)
NOT_ALLOWED_TO_RUN: Final = (
    "The node does not know this program, and only this machine's user may try others. Add it to "
    "`blenders` in the node's settings file, then restart the node."
)


async def find_blender_exe_path(request: web.Request) -> web.Response:
    """GET /api/v3/configuration/check/blender"""
    return json_response(await _available_blenders(request))


async def check_blender_exe_path(request: web.Request) -> BlenderPathCheckResult:
    """POST /api/v3/configuration/check/blender"""
    path_to_check = await path_in_body(request)
    known = await _available_blenders(request)
    for blender in known:
        if path_to_check in ("", blender.path) or (
            path_to_check == COMMAND and blender.source is BlenderPathSource.PATH_ENVVAR
        ):
            return _result(path_to_check, blender.path, blender.source, blender.cause)
    if not path_to_check:
        return _result(path_to_check, "", BlenderPathSource.DEFAULT, NOT_FOUND)
    is_path = "/" in path_to_check or "\\" in path_to_check
    source = BlenderPathSource.INPUT_PATH if is_path else BlenderPathSource.PATH_ENVVAR
    if not is_local_user(request):
        return _result(path_to_check, "", source, NOT_ALLOWED_TO_RUN)
    path = await asyncio.to_thread(
        lambda: _program_at(path_to_check) if is_path else shutil.which(path_to_check)
    )
    if path is None:
        return _result(path_to_check, "", source, "There is no such program.")
    result = await probe_blender("configured", path)
    if isinstance(result, str):
        return _result(path_to_check, "", source, result)
    return _result(path_to_check, path, source, _version_text(result))


async def path_in_body(request: web.Request) -> str:
    """Return the path to check; empty if there is no body. Raises `Refused`."""
    if not request.body_exists:
        return ""
    return (await read_record(request, PathCheckInput, "path to check")).path


async def _available_blenders(request: web.Request) -> list[BlenderPathCheckResult]:
    """Return the Blenders that this node found; if there are none, search for its user."""
    blenders = await _already_found(request.app[FARM])
    if not blenders and is_local_user(request):
        blenders = (await find_programs()).blenders
    on_path = await asyncio.to_thread(shutil.which, COMMAND)
    return [_render_program(blender, on_path) for blender in blenders]


async def _already_found(farm: Farm) -> Sequence[BlenderProgram]:
    if (worker := farm.worker()) is None:
        return ()
    programs = worker.programs
    # The search may still be running; this request must not cancel it.
    done, _ = await asyncio.wait([programs], timeout=SEARCH_TIMEOUT_S)
    return () if not done or programs.cancelled() else programs.result().blenders


def _render_program(program: BlenderProgram, on_path: str | None) -> BlenderPathCheckResult:
    path, version = program.path, _version_text(program)
    match program.kind:
        case "embedded":  # jobs that ask for `blender` use it
            return _result("", COMMAND, BlenderPathSource.DEFAULT, f"{version}, embedded")
        case "configured" | "copied":
            return _result(path, path, BlenderPathSource.INPUT_PATH, version)
        case "installed" if path == on_path:
            return _result(COMMAND, path, BlenderPathSource.PATH_ENVVAR, version)
        case "installed":
            return _result(path, path, BlenderPathSource.SYSTEM_LOCATION, version)


def _program_at(path: str) -> str | None:
    """Return the Blender at a path, which may also be its folder. Blocks."""
    location = Path(path)
    if location.suffix == ".app":
        location /= "Contents/MacOS"
    if location.is_dir():
        names = {"win32": "blender.exe", "darwin": "Blender"}
        location /= names.get(sys.platform, COMMAND)
    return str(location) if location.is_absolute() and location.is_file() else None


def _version_text(program: BlenderProgram) -> str:
    return f"Blender {format_version(program.version)}"


def _result(
    requested: str, path: str, source: BlenderPathSource, cause: str
) -> BlenderPathCheckResult:
    """Return what was found for a request; without a `path`, nothing can be used."""
    return BlenderPathCheckResult(
        input=requested, path=path, source=source, is_usable=bool(path), cause=cause
    )

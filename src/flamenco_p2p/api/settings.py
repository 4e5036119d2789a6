"""Handlers for the farm's settings and variables, also in Flamenco's format.

Each variable is stored as a setting with the name `variables.NAME`.
"""

import asyncio
import shutil
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

from aiohttp import web
from msgspec import UNSET

from flamenco_p2p.api.access import is_local_user
from flamenco_p2p.api.request_context import FARM, Farm, read_record, request_id
from flamenco_p2p.common.errors import Unknown
from flamenco_p2p.farm.ids import RequestId
from flamenco_p2p.farm.variables import ManagerVariable
from flamenco_p2p.rules.queue.shares import excess_note
from flamenco_p2p.rules.settings import flamenco_configuration
from flamenco_p2p.rules.settings.farm_settings import SETTINGS, FarmSettings, setting_value
from flamenco_p2p.rules.settings.validation import shared_storage_problem
from flamenco_p2p.rules.settings.variables import render_variable
from flamenco_p2p.system import drives
from flamenco_p2p.transfers.shared_storage import why_unusable
from flamenco_p2p.wire import configuration as wire
from flamenco_p2p.worker.programs import (
    BlenderProgram,
    find_programs,
    format_version,
    probe_blender,
)

NOT_ALLOWED_TO_CHECK: Final = (
    "Only this machine's user may check other folders. Set this folder if you know that all "
    "machines can read and write it."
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


async def fetch_settings(farm: Farm) -> wire.SettingsList:
    settings, defaults = farm.manager.settings, FarmSettings()
    notes = {"agreed_shares": excess_note(settings.now.agreed_shares)}
    shown = (
        wire.ShownSetting(
            key=setting.key,
            value=UNSET if setting.secret else setting_value(settings.now, setting.key),
            default=setting_value(defaults, setting.key),
            kind=setting.kind,
            words=f"{setting.description} {notes.get(setting.key, '')}".rstrip(),
            is_set=settings.is_set(setting.key),
            ours=setting.is_extension,
            secret=setting.secret,
        )
        for setting in SETTINGS.values()
    )
    return wire.SettingsList(settings=tuple(shown))


async def change_settings(farm: Farm, body: dict[str, Any], key: RequestId) -> None:
    await farm.manager.settings.change(body, key)


async def fetch_variables(farm: Farm) -> wire.VariablesList:
    settings = farm.manager.settings
    names = settings.set_variables()
    shown = [
        wire.ShownVariable(
            name=variable.name,
            is_twoway=variable.is_twoway,
            values=render_variable(variable).values,
            is_set=variable.name in names,
        )
        for variable in sorted(settings.now.variables, key=lambda variable: variable.name)
    ]
    return wire.VariablesList(variables=tuple(shown))


async def preview_path(farm: Farm, body: wire.PathPreview) -> wire.PathOnPlatforms:
    table = farm.manager.settings.variables_with_changes(body.changes)
    return wire.PathOnPlatforms(
        linux=table.translate_path("linux", body.path),
        windows=table.translate_path("windows", body.path),
        darwin=table.translate_path("darwin", body.path),
    )


async def send_test_message(request: web.Request, farm: Farm) -> wire.MessageTrial:
    if (channel := farm.channels.get(request.match_info["way"])) is None:
        raise Unknown("There is no such message channel.", remedy="Use `chat` or `mail`.")
    return wire.MessageTrial(trouble=await channel.send_test())


async def get_configuration(farm: Farm) -> wire.ManagerConfiguration:
    settings = farm.manager.settings
    return wire.ManagerConfiguration(
        storage_location=settings.jobs_folder,
        shaman_enabled=settings.now.shaman_enabled,
        is_first_run=False,  # A farm works with its defaults, so it needs no setup assistant.
    )


async def check_shared_storage_path(request: web.Request, farm: Farm) -> wire.PathCheckResult:
    path = await path_in_body(request)
    if cause := shared_storage_problem(path):
        return wire.PathCheckResult(path=path, is_usable=False, cause=cause)
    settings = farm.manager.settings
    known = path in (settings.storage, settings.now.shared_storage_path)
    if not known and not is_local_user(request):
        return wire.PathCheckResult(path=path, is_usable=False, cause=NOT_ALLOWED_TO_CHECK)
    folder = settings.storage if known else path
    try:
        cause = await drives.run(folder, why_unusable, folder)
    except drives.NotAnswering as error:
        cause = str(error)
    return wire.PathCheckResult(
        path=path, is_usable=not cause, cause=cause or "Files can be stored there."
    )


async def save_setup_assistant_config(
    request: web.Request, farm: Farm, body: wire.SetupAssistantConfig
) -> None:
    blender = body.blender_executable
    changes = flamenco_configuration.settings_from_setup_assistant(
        storage=body.storage_location, usable=blender.is_usable, source=blender.source,
        path=blender.path, input_=blender.input,
    )  # fmt: skip
    await farm.manager.settings.change(changes, request_id(request))


async def get_configuration_file(request: web.Request, farm: Farm) -> dict[str, Any]:
    address = request.transport.get_extra_info("sockname") if request.transport else None
    # Flamenco has these settings in its configuration file. Here, each node has its own values.
    own = {
        "listen": f":{address[1]}" if address else "",
        "database": "farm.db",
        "local_manager_storage_path": "job-files",
    }
    now = farm.manager.settings.now
    return flamenco_configuration.render_configuration(now, farm_name=farm.config.farm, machine=own)


async def update_configuration_file(farm: Farm, body: dict[str, Any], key: RequestId) -> None:
    settings = farm.manager.settings
    changes = flamenco_configuration.changed_settings(
        body, settings.now, farm_name=farm.config.farm, set_variables=settings.set_variables()
    )
    unchanged = flamenco_configuration.setting_keys_in(body) - {*changes}
    await settings.change(changes, key, reaffirmed=unchanged)


async def get_variables(request: web.Request, farm: Farm) -> dict[str, ManagerVariable]:
    audience, platform = request.match_info["audience"], request.match_info["platform"]
    return dict(farm.manager.settings.variables.values_for(audience, platform))


async def get_shared_storage(request: web.Request, farm: Farm) -> wire.SharedStorageLocation:
    audience, platform = request.match_info["audience"], request.match_info["platform"]
    settings = farm.manager.settings
    return wire.SharedStorageLocation(
        location=settings.variables.expand(
            settings.jobs_folder, platform=platform, audience=audience
        ),
        audience=audience,
        platform=platform,
        shaman_enabled=settings.now.shaman_enabled,
    )


async def check_blender_exe_path(request: web.Request) -> wire.BlenderPathCheckResult:
    wanted = await path_in_body(request)
    known = await find_blender_exe_path(request)
    for blender in known:
        if wanted in ("", blender.path) or (
            wanted == COMMAND and blender.source is wire.BlenderPathSource.PATH_ENVVAR
        ):
            return _result(wanted, blender.path, blender.source, blender.cause)
    if not wanted:
        return _result(wanted, "", wire.BlenderPathSource.DEFAULT, NOT_FOUND)
    is_path = "/" in wanted or "\\" in wanted
    source = wire.BlenderPathSource.INPUT_PATH if is_path else wire.BlenderPathSource.PATH_ENVVAR
    if not is_local_user(request):
        return _result(wanted, "", source, NOT_ALLOWED_TO_RUN)
    path = await asyncio.to_thread(lambda: _program_at(wanted) if is_path else shutil.which(wanted))
    if path is None:
        return _result(wanted, "", source, "There is no such program.")
    result = await probe_blender("configured", path)
    if isinstance(result, str):
        return _result(wanted, "", source, result)
    return _result(wanted, path, source, _version_text(result))


async def path_in_body(request: web.Request) -> str:
    if not request.body_exists:
        return ""
    return (await read_record(request, wire.PathCheckInput, "path to check")).path


async def find_blender_exe_path(request: web.Request) -> list[wire.BlenderPathCheckResult]:
    """List the Blenders on this machine.

    Everybody may see those that the worker has found. Only this machine's user starts a new search.
    """
    blenders: Sequence[BlenderProgram] = ()
    if (worker := request.app[FARM].worker()) is not None:
        # The worker's search for installed Blenders may still run. A time-out here must not cancel
        # it.
        search = worker.programs
        done, _ = await asyncio.wait([search], timeout=SEARCH_TIMEOUT_S)
        if done and not search.cancelled():
            blenders = search.result().blenders
    if not blenders and is_local_user(request):
        blenders = (await find_programs()).blenders
    on_path = await asyncio.to_thread(shutil.which, COMMAND)
    return [_render_program(blender, on_path) for blender in blenders]


def _render_program(program: BlenderProgram, on_path: str | None) -> wire.BlenderPathCheckResult:
    path, version = program.path, _version_text(program)
    match program.kind:
        case "embedded":  # Jobs that ask for `blender` use the embedded Blender.
            return _result("", COMMAND, wire.BlenderPathSource.DEFAULT, f"{version}, embedded")
        case "configured" | "copied":
            return _result(path, path, wire.BlenderPathSource.INPUT_PATH, version)
        case "installed" if path == on_path:
            return _result(COMMAND, path, wire.BlenderPathSource.PATH_ENVVAR, version)
        case "installed":
            return _result(path, path, wire.BlenderPathSource.SYSTEM_LOCATION, version)


def _program_at(path: str) -> str | None:
    """Return the Blender executable at a path, which may also be its folder; or None. Blocks."""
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
    requested: str, path: str, source: wire.BlenderPathSource, cause: str
) -> wire.BlenderPathCheckResult:
    """Return the result of checking a Blender. An empty `path` means that none is usable."""
    return wire.BlenderPathCheckResult(
        input=requested, path=path, source=source, is_usable=bool(path), cause=cause
    )

"""Handlers for the farm's configuration in Flamenco's format."""

from __future__ import annotations

from typing import Any, Final

from aiohttp import web

from flamenco_p2p.api.local_user import is_local_user
from flamenco_p2p.api.request_context import FARM, STORAGE_CHECKS, read_record, request_id
from flamenco_p2p.api.settings.blender_paths import path_in_body
from flamenco_p2p.rules.settings.flamenco_configuration import (
    changed_settings,
    render_configuration,
    setting_keys_in,
    settings_from_setup_assistant,
)
from flamenco_p2p.rules.settings.validation import shared_storage_problem
from flamenco_p2p.wire.configuration import (
    ManagerConfiguration,
    ManagerVariable,
    PathCheckResult,
    SetupAssistantConfig,
    SharedStorageLocation,
)

NOT_ALLOWED_TO_CHECK: Final = (
    "Only this machine's user may check other folders. Set this folder if you know that all "
    "machines can read and write it."
)


async def get_configuration(request: web.Request) -> ManagerConfiguration:
    """GET /api/v3/configuration"""
    settings = request.app[FARM].manager.settings
    return ManagerConfiguration(
        storage_location=settings.jobs_folder,
        shaman_enabled=settings.now.shaman_enabled,
        is_first_run=False,  # a farm works with its defaults
    )


async def check_shared_storage_path(request: web.Request) -> PathCheckResult:
    """POST /api/v3/configuration/check/shared-storage"""
    path = await path_in_body(request)
    farm = request.app[FARM]
    if cause := shared_storage_problem(path):
        return PathCheckResult(path=path, is_usable=False, cause=cause)
    settings = farm.manager.settings
    known = path in (settings.storage, settings.now.shared_storage_path)
    if not known and not is_local_user(request):
        return PathCheckResult(path=path, is_usable=False, cause=NOT_ALLOWED_TO_CHECK)
    cause = await request.app[STORAGE_CHECKS].why_unusable(settings.storage if known else path)
    return PathCheckResult(
        path=path, is_usable=not cause, cause=cause or "Files can be stored there."
    )


async def save_setup_assistant_config(request: web.Request) -> None:
    """POST /api/v3/configuration/setup-assistant"""
    chosen = await read_record(request, SetupAssistantConfig, "choice")
    blender = chosen.blender_executable
    changes = settings_from_setup_assistant(
        storage=chosen.storage_location, usable=blender.is_usable, source=blender.source,
        path=blender.path, input_=blender.input,
    )  # fmt: skip
    await request.app[FARM].manager.settings.change(changes, request_id(request))


async def get_configuration_file(request: web.Request) -> dict[str, Any]:
    """GET /api/v3/configuration/file"""
    farm = request.app[FARM]
    now = farm.manager.settings.now
    return render_configuration(
        now, farm_name=farm.farm_name, machine=_node_specific_settings(request)
    )


async def update_configuration_file(request: web.Request) -> None:
    """PUT /api/v3/configuration/file"""
    file = await read_record(request, dict[str, Any], "configuration")
    farm = request.app[FARM]
    settings = farm.manager.settings
    changes = changed_settings(
        file, settings.now, farm_name=farm.farm_name, set_variables=settings.set_variables()
    )
    await settings.change(
        changes, request_id(request), reaffirmed=setting_keys_in(file) - {*changes}
    )


def _node_specific_settings(request: web.Request) -> dict[str, str]:
    """Return settings that Flamenco has in its file, and each node here has for itself."""
    address = request.transport.get_extra_info("sockname") if request.transport else None
    return {
        "listen": f":{address[1]}" if address else "",
        "database": "farm.db",
        "local_manager_storage_path": "job-files",
    }


async def get_variables(request: web.Request) -> dict[str, ManagerVariable]:
    """GET /api/v3/configuration/variables/{audience}/{platform}"""
    audience, platform = request.match_info["audience"], request.match_info["platform"]
    visible = request.app[FARM].manager.settings.variables.values_for(audience, platform)
    return {
        name: ManagerVariable(value=variable.value, is_twoway=variable.is_twoway)
        for name, variable in visible.items()
    }


async def get_shared_storage(request: web.Request) -> SharedStorageLocation:
    """GET /api/v3/configuration/shared-storage/{audience}/{platform}"""
    audience, platform = request.match_info["audience"], request.match_info["platform"]
    settings = request.app[FARM].manager.settings
    return SharedStorageLocation(
        location=settings.variables.expand(
            settings.jobs_folder, platform=platform, audience=audience
        ),
        audience=audience,
        platform=platform,
        shaman_enabled=settings.now.shaman_enabled,
    )

"""Handlers for the farm's settings and variables.

A variable is the setting `variables.NAME`.
"""

from __future__ import annotations

from typing import Any

from aiohttp import web
from msgspec import UNSET, convert, to_builtins

from flamenco_p2p.api.request_context import FARM, read_record, request_id
from flamenco_p2p.farm.errors import Unknown
from flamenco_p2p.manager.settings import Settings
from flamenco_p2p.rules.settings.farm_settings import SETTINGS, FarmSettings, setting_value
from flamenco_p2p.rules.settings.validation import Setting
from flamenco_p2p.rules.settings.variable_format import render_variable
from flamenco_p2p.wire.configuration import (
    MessageTrial,
    PathOnPlatforms,
    PathPreview,
    SettingsList,
    ShownSetting,
    ShownVariable,
    VariablesList,
    VariableValue,
)

DEFAULTS = FarmSettings()


async def fetch_settings(request: web.Request) -> SettingsList:
    """GET /api/p2p/v1/settings"""
    settings = request.app[FARM].manager.settings
    return SettingsList(
        settings=tuple(_render_setting(setting, settings) for setting in SETTINGS.values())
    )


async def change_settings(request: web.Request) -> None:
    """PATCH /api/p2p/v1/settings"""
    changes = await read_record(request, dict[str, Any], "list of settings")
    await request.app[FARM].manager.settings.change(changes, request_id(request))


async def fetch_variables(request: web.Request) -> VariablesList:
    """GET /api/p2p/v1/variables"""
    settings = request.app[FARM].manager.settings
    names = settings.set_variables()
    shown = [
        ShownVariable(
            name=variable.name,
            is_twoway=variable.is_twoway,
            values=convert(
                to_builtins(render_variable(variable).values), tuple[VariableValue, ...]
            ),
            is_set=variable.name in names,
        )
        for variable in sorted(settings.now.variables, key=lambda variable: variable.name)
    ]
    return VariablesList(variables=tuple(shown))


async def preview_path(request: web.Request) -> PathOnPlatforms:
    """POST /api/p2p/v1/variables/preview"""
    preview = await read_record(request, PathPreview, "path")
    table = request.app[FARM].manager.settings.variables_with_changes(preview.changes)
    return PathOnPlatforms(
        linux=table.translate_path("linux", preview.path),
        windows=table.translate_path("windows", preview.path),
        darwin=table.translate_path("darwin", preview.path),
    )


async def send_test_message(request: web.Request) -> MessageTrial:
    """POST /api/p2p/v1/messages/{way}/try"""
    if (send_test := request.app[FARM].notification_tests.get(request.match_info["way"])) is None:
        raise Unknown("There is no such message channel.", remedy="Use `chat` or `mail`.")
    return MessageTrial(trouble=await send_test())


def _render_setting(setting: Setting, settings: Settings) -> ShownSetting:
    return ShownSetting(
        key=setting.key,
        value=UNSET if setting.secret else setting_value(settings.now, setting.key),
        default=setting_value(DEFAULTS, setting.key),
        kind=setting.kind,
        words=setting.description,
        is_set=settings.is_set(setting.key),
        ours=setting.is_extension,
        secret=setting.secret,
    )

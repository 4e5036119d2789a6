"""Convert between the farm's settings and Flamenco's configuration file.

No such file exists on disk: Flamenco's API reads and writes its content as JSON. The content
includes settings of a single machine, but these cannot be changed through it.
"""

from collections.abc import Collection, Mapping
from typing import Any, Final

import msgspec

from flamenco_p2p.rules.settings.farm_settings import (
    MQTT_PASSWORD,
    MQTT_USERNAME,
    SETTINGS,
    SHARED_STORAGE,
    VARIABLES_PREFIX,
    FarmSettings,
    encode_value,
    setting_value,
)
from flamenco_p2p.rules.settings.validation import InvalidSetting
from flamenco_p2p.rules.settings.variables import JOBS_VARIABLE, render_variable

FORMAT_VERSION: Final = 3
PLATFORMS: Final = ("linux", "windows", "darwin")

_NAME: Final = "manager_name"
_MISSING: Final = object()
_IN_FILE: Final = [setting for setting in SETTINGS.values() if not setting.is_extension]


def render_configuration(
    current: FarmSettings, *, farm_name: str, machine: Mapping[str, str]
) -> dict[str, Any]:
    """Return the content of Flamenco's configuration file for this farm, without secrets.

    `machine` has the settings of this machine alone, which the file shows beside the farm's.
    """
    file: dict[str, Any] = {"_meta": {"version": FORMAT_VERSION}, **machine}
    for setting in _IN_FILE:
        *parents, last = setting.key.split(".")
        section = file
        for parent in parents:
            section = section.setdefault(parent, {})
        section[last] = "" if setting.secret else setting_value(current, setting.key)
    file[_NAME] = current.manager_name or farm_name
    file["variables"] = {one.name: render_variable(one) for one in current.variables}
    return file


def changed_settings(
    file: Mapping[str, Any],
    current: FarmSettings,
    *,
    farm_name: str,
    set_variables: Collection[str],
) -> dict[str, object]:
    """Return the settings that a configuration file changes; None resets one to its default.

    Settings that are missing in the file do not change. If the file has variables, those in
    `set_variables` that it lacks are reset. An empty password does not change the stored password,
    as that is never shown, unless the user name becomes empty, too. Raises `InvalidSetting` and
    `InvalidVariable`.
    """
    if _value_at(file, "_meta.version") not in (_MISSING, FORMAT_VERSION):
        raise InvalidSetting(f"The configuration's `_meta.version` must be {FORMAT_VERSION}.")
    changes: dict[str, object] = {}
    for setting in _IN_FILE:
        if (value := _value_at(file, setting.key)) is _MISSING:
            continue
        new_text = encode_value(setting.key, value)
        current_text = encode_value(setting.key, setting_value(current, setting.key))
        if setting.key == _NAME and not current.manager_name:
            current_text = encode_value(_NAME, farm_name)
        if new_text != current_text:
            changes[setting.key] = value
    if changes.get(MQTT_PASSWORD) == "":
        del changes[MQTT_PASSWORD]
    if current.mqtt_password and MQTT_PASSWORD not in changes and changes.get(MQTT_USERNAME) == "":
        changes[MQTT_PASSWORD] = None
    return changes | _changed_variables(file, current, set_variables)


def setting_keys_in(file: Mapping[str, Any]) -> frozenset[str]:
    """Return the keys of all farm settings in a file, without secrets."""
    keys = [one.key for one in _IN_FILE if not one.secret]
    variables = [name for name in file.get("variables", ()) if name != JOBS_VARIABLE]
    present = frozenset(key for key in keys if _value_at(file, key) is not _MISSING)
    return present | {f"{VARIABLES_PREFIX}{name}" for name in variables}


def settings_from_setup_assistant(
    *, storage: str, usable: bool, source: str, path: str, input_: str
) -> dict[str, object]:
    """Return the settings that Flamenco's setup assistant sends. Raises `InvalidSetting`.

    The person has entered `input_`, and `source` says how the Blender at `path` was found.
    """
    if not storage.strip():
        raise InvalidSetting("No folder is given for the shared storage.")
    needed = {"default": (), "file_association": (path,)}.get(source, (path, input_))
    if not usable or not all(needed):
        raise InvalidSetting(
            "No usable Blender is chosen.",
            remedy="Choose a Blender that passed the check, or the default.",
        )
    blender = {"path_envvar": input_, "input_path": path, "system_location": path}.get(source)
    values = [{"platform": platform, "value": blender or "blender"} for platform in PLATFORMS]
    return {
        SHARED_STORAGE: storage,
        f"{VARIABLES_PREFIX}blender": {"values": values},
        f"{VARIABLES_PREFIX}blenderArgs": {"values": [{"platform": "all", "value": "-b -y"}]},
    }


def _changed_variables(
    file: Mapping[str, Any], current: FarmSettings, set_variables: Collection[str]
) -> dict[str, object]:
    new_variables = _value_at(file, "variables")
    if new_variables is _MISSING:
        return {}
    if not isinstance(new_variables, dict):
        raise InvalidSetting("The configuration's `variables` must be an object.")
    current_variables = {one.name: render_variable(one) for one in current.variables}
    changes: dict[str, object] = {
        f"{VARIABLES_PREFIX}{name}": None
        for name in sorted(set_variables)
        if name not in new_variables
    }
    for name, value in new_variables.items():
        if name == JOBS_VARIABLE:
            continue  # As in Flamenco, the farm sets this variable itself.
        text = encode_value(f"{VARIABLES_PREFIX}{name}", value)
        if text != msgspec.json.encode(current_variables.get(name)).decode():
            changes[f"{VARIABLES_PREFIX}{name}"] = value
    return changes


def _value_at(file: Mapping[str, Any], key: str) -> Any:
    """Return the value at a key whose parts are joined by dots, or `_MISSING`."""
    *parents, last = key.split(".")
    for parent in parents:
        if parent not in file:
            return _MISSING
        file = file[parent]
        if not isinstance(file, dict):
            raise InvalidSetting(f"The configuration's `{parent}` must be an object.")
    return file.get(last, _MISSING)

"""The settings of the whole farm, with their defaults and the values that they accept.

Keys are those of Flamenco's configuration file, with nested keys joined by dots; settings that
Flamenco does not have are marked. Values are stored as JSON text. Each variable is a setting of its
own, `variables.NAME`, so that two people can change two variables without overwriting each other's
change.
"""

from collections.abc import Mapping
from typing import Any, Final

import msgspec
from msgspec import Struct, structs

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.units import format_duration
from flamenco_p2p.rules.jobs.retry_policy import FailureThresholds
from flamenco_p2p.rules.settings.validation import (
    InvalidSetting,
    Setting,
    SettingKind,
    shorten,
    to_internal_value,
    validate_value,
)
from flamenco_p2p.rules.settings.variables import (
    DEFAULT_VARIABLES,
    Variable,
    parse_variable,
    render_variable,
)

VARIABLES_PREFIX: Final = "variables."
MQTT_BROKER: Final = "mqtt.client.broker"
MQTT_USERNAME: Final = "mqtt.client.username"
MQTT_PASSWORD: Final = "mqtt.client.password"  # noqa: S105 -- the name of a setting
SHARED_STORAGE: Final = "shared_storage_path"
ALLOWED_NETWORKS: Final = "callers"
FARM_PAUSED: Final = "farm_paused"
PROVIDER_HOURS: Final = "provider.hours_per_day"
UPDATE_TO: Final = "update_to"


_Kind = SettingKind
_described: list[Setting] = []  # This list has the order of the fields of `FarmSettings`.


def _flamenco[T](default: T, key: str, kind: SettingKind, description: str, **more: Any) -> T:
    """Register the next field of `FarmSettings` as a setting that Flamenco has, too.

    Return `default`, so that the call can stand as the field's default value.
    """
    _described.append(Setting(key, "", kind, description, **more))
    return default


def _extension[T](default: T, key: str, kind: SettingKind, description: str, **more: Any) -> T:
    """Like `_flamenco`, for a setting that Flamenco does not have."""
    return _flamenco(default, key, kind, description, is_extension=True, **more)


class FarmSettings(Struct, frozen=True, kw_only=True):
    # fmt: off
    manager_name: str = _flamenco("", "manager_name", _Kind.TEXT,
        "The farm's name; empty: the name it was created with.")
    is_paused: bool = _extension(False, FARM_PAUSED, _Kind.FLAG,
        "Whether the whole farm is paused: running frames or chunks finish; no new ones start.")
    short_version: str = _extension("3.8.5", "short_version", _Kind.TEXT,
        "The Flamenco version that the farm reports. If this is not set, the farm always matches "
        "the version of Flamenco's add-on.")
    shared_storage_path: str = _flamenco("", SHARED_STORAGE, _Kind.FOLDER,
        "A folder that all machines can access. Give its path on any one of them; empty: none. "
        "The farm keeps no copies of jobs there, so you cannot go back to an earlier version, "
        "save its scene, or fetch lost frames.")
    shaman_enabled: bool = _flamenco(True, "shaman.enabled", _Kind.FLAG,
        "Whether Flamenco's add-on sends files to the farm (Shaman).")
    shaman_period_ms: int = _flamenco(
        24 * 3_600_000, "shaman.garbageCollect.period", _Kind.DURATION,
        "How often unused files are deleted; 0s: never.")
    shaman_age_ms: int = _flamenco(744 * 3_600_000, "shaman.garbageCollect.maxAge", _Kind.DURATION,
        "How long to keep files that no job uses.")
    worker_timeout_ms: int = _flamenco(60_000, "worker_timeout", _Kind.DURATION,
        "Requeue a machine's frames if it does not respond for this long; 0s: never.")
    task_timeout_ms: int = _flamenco(600_000, "task_timeout", _Kind.DURATION,
        "Fail a frame that shows no activity for this long; 0s: never.")
    run_limit_ms: int = _extension(0, "task_run_limit", _Kind.DURATION,
        "Fail a frame that renders for longer than this; 0s: no limit.")
    freeze_factor: int = _extension(20, "task_freeze_factor", _Kind.COUNT,
        "Fail a frame that makes no progress for this many times the usual frame time; 0: never.")
    pause_limit_ms: int = _extension(0, "pause_limit", _Kind.DURATION,
        "Resume a job after this time if nobody approves its test frames; 0s: never.")
    max_failed_workers: int = _flamenco(3, "task_fail_after_softfail_count", _Kind.COUNT,
        "How often a frame is tried before it fails. Retries go to other machines first.",
        minimum=1)
    blocklist_threshold: int = _flamenco(3, "blocklist_threshold", _Kind.COUNT,
        "Block a machine from a job after it fails this many frames that others can render, "
        "provided that it can render other jobs.", minimum=1)
    keep_deleted_ms: int = _extension(7 * 24 * 3_600_000, "jobs.keep_deleted", _Kind.DURATION,
        "How long deleted jobs can be restored.")
    lost_after_ms: int = _extension(600_000, "files.lost_after", _Kind.DURATION,
        "Re-render a frame if all machines that have it are offline for this long; 0s: never.")
    raw_passes: bool = _extension(True, "files.raw_passes", _Kind.FLAG,
        "Whether machines keep the raw passes of frames, so that another look needs no render.")
    keep_scenes: bool = _extension(True, "keep_scenes", _Kind.FLAG,
        "Whether Cycles keeps a scene from frame to frame (Persistent Data) where that is faster "
        "and known to give the same pixels.")
    copy_programs: bool = _extension(True, "copy_programs", _Kind.FLAG,
        "Whether a machine that lacks Blender or FFmpeg copies it from another one.")
    canary_ms: int = _extension(300_000, "update_trial", _Kind.DURATION,
        "Roll back a machine's update if the new version crashes within this time.")
    update_to: str = _extension("", UPDATE_TO, _Kind.TEXT,
        "The build to which machines are updated; `flamenco-p2p update` sets it.")
    machine_watts: int = _extension(0, "machine_watts", _Kind.COUNT,
        "How much power a machine uses while it renders, in watts; 0: unknown.")
    watts_by_machine: str = _extension("", "watts_by_machine", _Kind.TEXT,
        "Machines that use a different amount of power, such as: anna 450, laptop 65.")
    energy_price: int = _extension(0, "energy_price", _Kind.COUNT,
        "The price of a kWh, in hundredths of your currency; 0: unknown.")
    fair_shares: bool = _extension(True, "fair_shares", _Kind.FLAG,
        "Whether render time is shared fairly between people. If not, jobs with the same priority "
        "render in the order of submission.")
    agreed_shares: str = _extension("", "agreed_shares", _Kind.TEXT,
        "Shares of render time for people or projects, in percent, such as: ana 60, Fern 40.")
    limits: str = _extension("", "limits", _Kind.AMOUNTS,
        "Named limits on how many machines jobs may use together, such as: denoiser 3, nas 10.")
    provider_max_machines: int = _extension(10, "provider.max_machines", _Kind.COUNT,
        "How many temporary machines the provider may run at once; 0: none.")
    provider_hours: int = _extension(0, PROVIDER_HOURS, _Kind.COUNT,
        "Daily budget for all temporary machines, in machine hours; 0: no limit. Setting up a "
        "provider changes it to 48.")
    provider_finish_ms: int = _extension(900_000, "provider.finish_within", _Kind.DURATION,
        "Request enough machines to finish the queue within this time; 0s: one per task.")
    provider_cooling_ms: int = _extension(120_000, "provider.cooling_time", _Kind.DURATION,
        "The minimum time between two requests to the provider.")
    provider_start_ms: int = _extension(600_000, "provider.start_time", _Kind.DURATION,
        "How long to wait for requested machines to join before requesting more.")
    autodiscoverable: bool = _flamenco(True, "autodiscoverable", _Kind.FLAG,
        "Whether Flamenco's own workers find the farm automatically (SSDP).")
    database_check_period_ms: int = _flamenco(600_000, "database_check_period", _Kind.DURATION,
        "How often each node checks its database for damage; 0s: only at start.")
    allowed_networks: tuple[str, ...] = _extension((), ALLOWED_NETWORKS, _Kind.NETWORKS,
        "Additional networks from which the farm may be used.")
    visitors_read_only: bool = _extension(False, "guests_only_look", _Kind.FLAG,
        "Whether computers outside the farm have read-only access.")
    chat_webhook: str = _extension("", "chat.webhook", _Kind.WEBHOOK,
        "The webhook of a chat room that is notified of finished and failed jobs.", secret=True)
    mail_server: str = _extension("", "mail.server", _Kind.MAIL_SERVER,
        "The mail server for notifications about jobs, such as smtp://mail.studio or "
        "smtps://user:password@mail.studio.", secret=True)
    mail_from: str = _extension("", "mail.from", _Kind.ADDRESS,
        "The sender of the farm's mail; empty: the user at the mail server.")
    mail_to: str = _extension("", "mail.to", _Kind.ADDRESSES,
        "Who gets mail about jobs whose owner has no known mail address.")
    quiet_hours: str = _extension("", "quiet_hours", _Kind.HOURS,
        "Hours without notifications, such as 22:00-07:00; mail and chat are sent afterwards.")
    mqtt_enabled: bool = _flamenco(False, "mqtt.client.enabled", _Kind.FLAG,
        "Whether events are sent to an MQTT broker.")
    mqtt_broker: str = _flamenco("", MQTT_BROKER, _Kind.BROKER,
        "The address of the MQTT broker, such as tcp://broker.lan:1883.")
    mqtt_client_id: str = _flamenco("flamenco", "mqtt.client.clientID", _Kind.TEXT,
        "The farm's client ID at the broker.")
    mqtt_topic_prefix: str = _flamenco("flamenco", "mqtt.client.topic_prefix", _Kind.TEXT,
        "The prefix of all topics.")
    mqtt_username: str = _flamenco("", MQTT_USERNAME, _Kind.TEXT,
        "The user name at the broker.")
    mqtt_password: str = _flamenco("", MQTT_PASSWORD, _Kind.TEXT,
        "The password at the broker.", secret=True)
    # fmt: on
    variables: tuple[Variable, ...] = DEFAULT_VARIABLES

    @property
    def thresholds(self) -> FailureThresholds:
        return FailureThresholds(
            max_tries=self.max_failed_workers, blocklist_threshold=self.blocklist_threshold
        )


SETTINGS: Final[Mapping[str, Setting]] = {
    setting.key: structs.replace(setting, field=field)
    for setting, field in zip(_described, FarmSettings.__struct_fields__[:-1], strict=True)
}


def encode_value(key: str, value: object) -> str:
    """Check a setting's value, and return it as the JSON text that is stored.

    Raises `InvalidSetting` and `InvalidVariable`.
    """
    if key.startswith(VARIABLES_PREFIX):
        name = key.removeprefix(VARIABLES_PREFIX)
        return msgspec.json.encode(render_variable(parse_variable(name, value))).decode()
    return msgspec.json.encode(validate_value(setting_of(key), value)).decode()


def setting_of(key: str) -> Setting:
    if (setting := SETTINGS.get(key)) is None:
        raise InvalidSetting(
            f"There is no setting “{shorten(key)}”.",
            remedy="`flamenco-p2p settings` lists all settings.",
        )
    return setting


def parse_settings(values: Mapping[str, str | None]) -> FarmSettings:
    """Return the farm's settings from their stored JSON texts.

    Invalid values are replaced by defaults, because an earlier version may have allowed them.
    """
    known: dict[str, Any] = {}
    variables = {variable.name: variable for variable in DEFAULT_VARIABLES}
    for key, text in values.items():
        if text is None:
            continue
        try:
            value = msgspec.json.decode(text)
            if key.startswith(VARIABLES_PREFIX):
                name = key.removeprefix(VARIABLES_PREFIX)
                variables[name] = parse_variable(name, value)
            else:
                setting = setting_of(key)
                known[setting.field] = to_internal_value(setting, validate_value(setting, value))
        except msgspec.DecodeError, UnicodeError, Refused:
            continue
    return FarmSettings(**known, variables=tuple(variables.values()))


def setting_value(settings: FarmSettings, key: str) -> object:
    """Return the value of a setting in the form that JSON uses, such as "10m0s" for a duration."""
    setting = SETTINGS[key]
    value = getattr(settings, setting.field)
    if setting.kind is SettingKind.DURATION:
        return format_duration(value)
    return list(value) if setting.kind is SettingKind.NETWORKS else value

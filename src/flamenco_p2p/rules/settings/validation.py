"""Check the values of settings, and say what is wrong with them."""

import ipaddress
import re
from collections.abc import Callable, Mapping
from enum import StrEnum
from typing import Any, Final

from msgspec import Struct

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.text import truncate
from flamenco_p2p.common.units import format_duration, parse_duration
from flamenco_p2p.rules import notifications
from flamenco_p2p.rules.queue.shares import check_amounts

MAX_TEXT_LENGTH: Final = 4096
MAX_COUNT: Final = 1_000_000
MAX_NETWORKS: Final = 100

_ABSOLUTE_PATH: Final = re.compile(r"/|[A-Za-z]:([/\\]|$)|\{[^{}]+\}")

_PARSERS: Final[Mapping[str, Callable[[str], object]]] = {
    "broker": notifications.parse_mqtt_address,
    "webhook": notifications.parse_webhook_url,
    "hours": notifications.parse_quiet_hours,
    "mail-server": notifications.parse_mail_server,
    "address": notifications.parse_mail_address,
    "addresses": notifications.parse_mail_addresses,
    "amounts": check_amounts,
}
"""Functions that raise `ValueError` for an invalid text, by kind of setting."""


class InvalidSetting(Refused):
    """The setting does not exist, or has an invalid value."""


class SettingKind(StrEnum):
    TEXT = "text"
    FOLDER = "folder"  # The value is an absolute path, or "".
    BROKER = "broker"  # The value is the URL of an MQTT broker, or "".
    WEBHOOK = "webhook"  # The value is the URL of a chat's webhook, or "".
    HOURS = "hours"  # The value is a text like 22:00-07:00, or "".
    MAIL_SERVER = "mail-server"  # The value is the URL of an SMTP server, or "".
    ADDRESS = "address"  # The value is a mail address, or "".
    ADDRESSES = "addresses"  # The value is a text with any number of mail addresses.
    AMOUNTS = "amounts"  # The value is a text like "denoiser 3, nas 10".
    FLAG = "flag"
    COUNT = "count"
    DURATION = "duration"  # The value is a text like 1h30m0s.
    NETWORKS = "networks"  # The value is a list of texts like 10.1.0.0/16.


_KIND_DESCRIPTIONS: Final = {
    SettingKind.FLAG: "true or false",
    SettingKind.COUNT: "a whole number",
    SettingKind.DURATION: "a duration like 1h30m, 90s or 0s",
    SettingKind.NETWORKS: "a list of networks like 10.1.0.0/16",
}


class Setting(Struct, frozen=True):
    key: str
    field: str
    kind: SettingKind
    description: str
    minimum: int = 0
    secret: bool = False  # The value of a secret setting is never shown.
    is_extension: bool = False  # True if Flamenco does not have this setting.


def shared_storage_problem(path: str) -> str:
    """Return why a path cannot be the shared storage, or "". The disk is not checked."""
    if not path:
        return "No folder is given."
    if path.startswith("\\\\"):
        return (
            "Network paths that begin with two backslashes do not work; assign a drive letter to "
            "the share, and use that."
        )
    if not _ABSOLUTE_PATH.match(path):
        return (
            f"“{shorten(path)}” is not an absolute path; it must begin with /, a drive letter or a "
            "{variable}."
        )
    return ""


def validate_value(setting: Setting, value: object) -> object:
    """Check a value, and return it in the form in which it is stored. Raises `InvalidSetting`."""
    subject = f"The setting “{setting.key}”"
    match setting.kind, value:
        case SettingKind.FLAG, bool():
            return value
        case SettingKind.COUNT, int(count) | float(count) if not (type(count) is bool or count % 1):
            if setting.minimum <= count <= MAX_COUNT:
                return int(count)
            raise InvalidSetting(f"{subject} must be between {setting.minimum} and {MAX_COUNT}.")
        case SettingKind.DURATION, str(text):
            try:
                return format_duration(parse_duration(shorten(text)))
            except ValueError as error:
                raise InvalidSetting(f"{subject} is invalid: {error}.") from None
        case SettingKind.NETWORKS, list(texts) if all(isinstance(one, str) for one in texts):
            return _validate_networks(texts, subject)
        case kind, str(text) if kind not in _KIND_DESCRIPTIONS:
            return _validate_text(setting, text, subject)
    raise InvalidSetting(f"{subject} must be {_KIND_DESCRIPTIONS.get(setting.kind, 'text')}.")


def _validate_text(setting: Setting, value: str, subject: str) -> str:
    # Spaces around a text are typing mistakes, except in a secret.
    text = value if setting.secret else value.strip()
    check_text(text, subject)
    if setting.kind is SettingKind.FOLDER and text and (why := shared_storage_problem(text)):
        raise InvalidSetting(f"{subject} is invalid. {why}")
    if text and (read := _PARSERS.get(setting.kind)) is not None:
        try:
            read(text)
        except ValueError as error:
            raise InvalidSetting(f"{subject} is invalid: {error}.") from None
    return text


def _validate_networks(value: list[str], subject: str) -> list[str]:
    if len(value) > MAX_NETWORKS:
        raise InvalidSetting(f"{subject} can have at most {MAX_NETWORKS} networks.")
    networks = []
    for one in value:
        try:
            networks.append(str(ipaddress.ip_network(one.strip(), strict=False)))
        except ValueError:
            raise InvalidSetting(
                f"{subject} is invalid: “{shorten(one)}” is not a network.",
                remedy="Enter networks like 10.1.0.0/16, or single addresses.",
            ) from None
    return list(dict.fromkeys(networks))


def check_text(text: str, what: str, most: int = MAX_TEXT_LENGTH) -> None:
    """Raise `InvalidSetting` if a text is too long or has invalid characters.

    `what` names the text in the error message.
    """
    if len(text) > most or re.search(r"[\x00-\x1f\ud800-\udfff]", text):
        raise InvalidSetting(f"{what} is longer than {most} characters, or contains invalid ones.")


def shorten(text: str) -> str:
    """Return a text in a form that fits into a sentence: at most 80 printable characters."""
    return truncate("".join(char if char.isprintable() else "?" for char in text))


def to_internal_value(setting: Setting, value: Any) -> Any:
    if setting.kind is SettingKind.DURATION:
        return parse_duration(value)
    return tuple(value) if setting.kind is SettingKind.NETWORKS else value

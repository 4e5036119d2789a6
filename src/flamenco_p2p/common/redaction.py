"""Takes the names of people and machines, home folders, addresses and keys out of a report.

Blender's add-on has a copy of this module.
"""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Final

_GENERIC_NAMES: Final = frozenset(
    {"admin", "administrator", "blender", "localhost", "node", "render", "root", "user"}
)
"""These names of users and machines stay in a report: they are ordinary words."""
_HOME_FOLDERS: Final = re.compile(r"(?i)(?:\b[a-z]:)?[\\/]+(?:users|home)[\\/]+[^\\/\s:\"'”]+")
_SECRET: Final = re.compile(r"(?i)(?<![0-9a-z])[0-9a-f]{32,}(?![0-9a-z])")
_IPV4: Final = re.compile(r"(?<![\w.])\d{1,3}(?:\.\d{1,3}){3}(?!\w|\.\d)")
_COLON_ADDRESSES: Final = re.compile(
    r"(?i)(?<![\w:.])[0-9a-f]{0,4}(?::[0-9a-f]{0,4}){2,7}(?![\w:])"
)
_MAC_ADDRESS: Final = re.compile(r"(?i)[0-9a-f]{2}(:[0-9a-f]{2}){5}")


@dataclass(frozen=True, slots=True)
class Redactions:
    folders: Mapping[str, str]
    names: Mapping[str, str]


def own_redactions(*, homes: Iterable[str], host: str, user: str) -> Redactions:
    """Return the names and folders that identify this machine and its user.

    `homes` has all paths of the user's home folder.
    """
    hosts = dict.fromkeys((host, host.partition(".")[0]), "(this machine)")
    return Redactions(dict.fromkeys(homes, "~"), {**hosts, user: "(user)"})


def redact(text: str, private: Redactions) -> str:
    for folder in _longest_first(private.folders):
        text = _path_pattern(folder).sub(private.folders[folder], text)
    text = _HOME_FOLDERS.sub("~", text)
    for name in _longest_first(private.names):
        if name.lower() not in _GENERIC_NAMES:
            word = rf"(?i)(?<![^\W_]){re.escape(name)}(?![^\W_])"
            text = re.sub(word, private.names[name], text)
    text = _SECRET.sub("(key)", text)
    return _COLON_ADDRESSES.sub(_redact_address, _IPV4.sub(_redact_address, text))


def _longest_first(texts: Iterable[str]) -> list[str]:
    return sorted((text for text in texts if text.strip("\\/")), key=len, reverse=True)


def _path_pattern(folder: str) -> re.Pattern[str]:
    """Return a pattern for a folder, with either slash, also doubled as in JSON."""
    slash = r"[\\/]+"
    written = slash.join(re.escape(part) for part in re.split(slash, folder.rstrip("\\/")))
    return re.compile(rf"(?i)(?<!\w){written}(?![\w-])")


def _redact_address(match: re.Match[str]) -> str:
    """Return the replacement for a network address; loopback and unspecified addresses stay."""
    if _MAC_ADDRESS.fullmatch(match[0]):
        return "(address)"
    try:
        address = ipaddress.ip_address(match[0])
    except ValueError:  # The match is no address, but a time of day, for example.
        return match[0]
    return match[0] if address.is_loopback or address.is_unspecified else "(address)"

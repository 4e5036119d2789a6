"""Checks what scripts pass, so that a mistake is named with its argument."""

from __future__ import annotations

import os
import re
from collections.abc import Iterable
from contextlib import suppress
from pathlib import PureWindowsPath
from types import UnionType
from typing import Final
from urllib.parse import urlsplit

from flamenco_p2p.client.connection import node_url
from flamenco_p2p.farm.errors import Refused

_TOPICS: Final = (
    "/jobs", "/jobs/ID", "/jobs/ID/last-rendered", "/last-rendered", "/tasklog/ID", "/workers",
    "/workertags", "/status", "/lifecycle",
)  # fmt: skip
_ID: Final = r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}"
_PAGE: Final = r"/(app|api/v3|api/p2p)(/.*)?$"

AnyPath = str | os.PathLike[str]


def require(name: str, value: object, kind: type | UnionType, wanted: str) -> None:
    """Raise `TypeError` unless an argument is of a kind, which `wanted` describes."""
    if not isinstance(value, kind):
        raise TypeError(f"{name} must be {wanted}, not {value!r:.100}.")


def path_text(name: str, path: AnyPath) -> str:
    """Return a path with `~` expanded, as a shell does for the commands. Raises `TypeError`."""
    require(name, path, str | os.PathLike, "a path")
    if name == "output" and isinstance(path, PureWindowsPath) and path.root and not path.drive:
        raise TypeError(f'output has no drive: {path}. Give "//folder" as a text, not as a Path.')
    return os.path.expanduser(path)  # noqa: PTH111 -- it keeps an unknown ~name


def node_address(text: str) -> str:
    """Return a node's address, also from that of a page or of the API. Raises `Refused`."""
    require("address", text, str, 'a text such as "anna:8080" (a folder is data_dir=…)')
    with suppress(ValueError):  # also for a port that is no number
        parts = urlsplit(node_url(text))
        if parts.scheme in ("http", "https") and parts.hostname and parts.port != 0:
            return f"{parts.scheme}://{parts.netloc}{re.sub(_PAGE, '', parts.path)}".rstrip("/")
    raise Refused(
        f"“{text}” is not the address of a node.",
        remedy='Write it as "anna:8080", or name a data folder with data_dir=….',
    )


def check_topics(topics: Iterable[str]) -> None:
    """Raise `Refused` for a topic that no event has; the stream itself would be silent."""
    for topic in topics:
        require("Each topic", topic, str, 'a text such as "/jobs"')
        if not any(re.fullmatch(known.replace("ID", _ID), topic) for known in _TOPICS):
            raise Refused(
                f"There is no topic “{topic}”.",
                remedy=f"The topics are {', '.join(_TOPICS)}; ID is the whole id of a job or task.",
            )

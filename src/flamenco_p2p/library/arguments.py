"""Checks what scripts pass, so that a mistake is named with its argument."""

import math
import os
import re
from collections.abc import Iterable, Mapping
from contextlib import suppress
from datetime import timedelta
from pathlib import PureWindowsPath
from types import UnionType
from typing import Any, Final, get_args
from urllib.parse import urlsplit

from flamenco_p2p.client.connection import node_url
from flamenco_p2p.common.errors import Refused

_TOPICS: Final = (
    "/jobs", "/jobs/ID", "/jobs/ID/last-rendered", "/last-rendered", "/tasklog/ID", "/workers",
    "/workertags", "/status", "/lifecycle",
)  # fmt: skip
_ID: Final = r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}"
_PAGE: Final = r"/(app|api/v3|api/p2p|jobs|machines|settings|start|docs|get)(/.*)?$"

AnyPath = str | os.PathLike[str]


def require(name: str, value: object, kind: type | UnionType, wanted: str) -> Any:
    """Return an argument as `plain` does. Raises `TypeError` unless it is the `wanted` kind."""
    value = plain(name, value)
    is_no_number = isinstance(value, bool) and bool not in (kind, *get_args(kind))
    if is_no_number or not isinstance(value, kind):
        raise TypeError(f"{name} must be {wanted}, not {value!r:.100}.")
    return value


def plain(name: str, value: Any) -> Any:
    """Return a value in Python's own types, also one of NumPy or an enumeration.

    Raises `Refused` for texts and numbers that cannot be sent.
    """
    if isinstance(value, str):
        if re.search(r"[\ud800-\udfff]", value):
            raise Refused(f"{name} is not valid Unicode: {value!a:.100}.", remedy="Correct it.")
        return str.__str__(value)
    if hasattr(value, "tolist"):
        value = value.tolist()
    if isinstance(value, Mapping):
        return {
            require(f"Each key of {name}", key, str, "a text"): plain(f"{name}[{key!r}]", one)
            for key, one in value.items()
        }
    if isinstance(value, list | tuple):
        return tuple(plain(name, one) for one in value)
    if hasattr(value, "__index__") and not isinstance(value, bool):
        if (number := int(value.__index__())).bit_length() > 63:
            raise Refused(f"{name} is far too large.", remedy="Check the number.")
        return number
    return value


def seconds(name: str, value: float | timedelta | None, default: float) -> float:
    """Return a duration in seconds. Raises `TypeError`, `Refused`."""
    if isinstance(value, timedelta):
        return value.total_seconds()
    number: float | None = require(name, value, int | float | None, "a number of seconds")
    if number is not None and math.isnan(number):
        raise Refused(f"{name} is not a number.", remedy="Give seconds, or None.")
    return default if number is None else number


def require_jobs[T](jobs: Iterable[T], kind: type[T]) -> list[T]:
    """Return jobs as a list. Raises `TypeError`."""
    listed = require("jobs", jobs, list if isinstance(jobs, str) else Iterable, "a list of jobs")
    return [require("Each of jobs", one, kind, "a job") for one in listed]


def path_text(name: str, path: AnyPath) -> str:
    """Return a path with `~` expanded, as a shell does. Raises `TypeError`, `Refused`."""
    text = require(name, os.fspath(path) if isinstance(path, os.PathLike) else path, str, "a path")
    if "\0" in text:
        raise Refused(f"{name} has a null character: {text!r:.100}.", remedy="Correct the path.")
    if name == "output" and isinstance(path, PureWindowsPath) and path.root and not path.drive:
        raise TypeError(f'output has no drive: {path}. Give "//folder" as a text, not as a Path.')
    return str(os.path.expanduser(text))  # noqa: PTH111 -- it keeps an unknown ~name


def node_address(text: str) -> str:
    """Return a node's address, also from that of a page or of the API. Raises `Refused`."""
    require("address", text, str, 'a text such as "anna:8080" (a folder is data_dir=…)')
    with suppress(ValueError):  # also for a port that is no number, or an impossible name
        parts = urlsplit(node_url(text))
        if parts.scheme in ("http", "https") and parts.hostname and parts.port != 0:
            parts.hostname.encode("idna")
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

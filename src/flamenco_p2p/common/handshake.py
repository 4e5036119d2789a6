"""How this program's parts tell each other their versions over HTTP, and word a difference.

A node works only with callers of exactly its version. The header, the user agents and the status
of `OtherVersion` never change, so that any two versions can tell which of them is older.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from enum import Enum, auto
from typing import Final

from .errors import OtherVersion
from .versions import version_key

VERSION_HEADER: Final = "X-Flamenco-P2P-Version"
"""A node's version, in all its answers and in its requests to other nodes."""

_VERSION: Final = r"([0-9][0-9A-Za-z.+-]{0,40})"
_USER_AGENT: Final = re.compile(rf"flamenco-p2p( add-on)?/{_VERSION}")


class CallerKind(Enum):
    PROGRAM = auto()  # a command, a script or a worker
    ADDON = auto()
    NODE = auto()


def user_agent(version: str, kind: CallerKind = CallerKind.PROGRAM) -> str:
    return f"flamenco-p2p{' add-on' if kind is CallerKind.ADDON else ''}/{version}"


def read_caller(headers: Mapping[str, str]) -> tuple[CallerKind, str] | None:
    """Return the kind and version of a request's sender; None if it is not this program.

    A node that forwards a request is its sender, although it keeps the user agent.
    """
    if node := re.match(_VERSION, headers.get(VERSION_HEADER, "")):
        return CallerKind.NODE, node[1]
    if agent := _USER_AGENT.match(headers.get("User-Agent", "")):
        return CallerKind.ADDON if agent[1] else CallerKind.PROGRAM, agent[2]
    return None


def version_in_build(build: str) -> str:
    """Return a node's version from the field `git` of `/api/v3/version`; "" for Flamenco's."""
    found = re.match(f"flamenco-p2p-{_VERSION}", build)
    return found[1] if found else ""


def other_version(kind: CallerKind, caller: str, node: str, url: str) -> OtherVersion:
    """Return the error for a caller with the version `caller`, at a node with the version `node`.

    `url` is the node's address, without a path.
    """
    is_behind = version_key(caller) < version_key(node)
    who = {
        CallerKind.PROGRAM: "this command or script",
        CallerKind.ADDON: "this add-on",
        CallerKind.NODE: "this machine",
    }[kind]
    problem = (
        f"The node at {url} has flamenco-p2p {node}, which is "
        f"{'newer' if is_behind else 'older'} than {who} ({caller})."
    )
    if kind is CallerKind.NODE:
        remedy = "Update the farm on its page, under “Machines”."
    elif not is_behind:
        remedy = (
            f"Restart that node if {caller} is installed on its machine. "
            "Otherwise, update the farm on its page, under “Machines”."
        )
    elif kind is CallerKind.ADDON:
        remedy = f"Press “Update the Add-on”, or get the new add-on at {url}/get."
    else:
        remedy = (
            f"Install the node's version: `pip install {url}/get/flamenco_p2p-{node}-py3-none-any"
            f".whl` for scripts, or as {url}/get shows. "
            "If a command ran during the update, just run it again."
        )
    return OtherVersion(problem, remedy)

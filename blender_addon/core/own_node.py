"""Starts this machine's node, from the installed program or else from the add-on's own copy."""

from __future__ import annotations

import os
import platform
import shutil
import sys
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import IO
from urllib.parse import urlsplit

from flamenco_p2p.common.machine.blender_variables import (
    as_without_blender,
    for_other_programs,
    remember_blender,
)
from flamenco_p2p.common.machine.node_search import LEFT_FARMS_FILE, NODE_FILE, user_folder

from . import own_program, processes
from .background import ProgressReporter
from .errors import FarmError, NodeOfOtherVersion, NodeUnreachable, StartFailed
from .farm_client import FarmClient
from .find_node import PROGRAM, Node, data_folders, own_node, recorded_program
from .network_obstacle import read_obstacle

START_TIMEOUT_S = 300.0  # The first start can be slow, as a virus scanner reads the whole program.
MEETING_TIMEOUT_S = 10.0
CHECK_EVERY_S = 0.2
_SYSTEMS = {"win32": "Windows", "darwin": "macOS", "linux": "Linux"}
# Without any argument, the Mac's app would open the farm's page. Its start script drops the "--".
_NO_OPTIONS = ("--",) if sys.platform == "darwin" else ()

Command = tuple[str, ...]
# The empty command stands for the program that is unpacked in the user's folder, in any version.
_UNPACKED: Command = ()


@dataclass(frozen=True)
class Obstacle:
    """Why the add-on cannot start a node on this machine, and what the artist can do instead."""

    problem: str
    remedy: str


NO_DOWNLOAD = Obstacle("This add-on has no node inside.", "Get one from the farm's page, at /get.")
INTEL_MAC = Obstacle("This node does not run on Intel Macs.", "See the farm's page, at /get.")


@dataclass(frozen=True)
class Setup:
    """Whether the add-on can start, update or remove a node on this machine."""

    obstacle: Obstacle | None = None
    # True if the node runs, or last ran, from the program that is unpacked in the user's folder.
    is_unpacked: bool = False
    is_outdated: bool = False  # True if the add-on carries a newer program than the unpacked one.


def read_setup(blender: str = "", environ: Mapping[str, str] = os.environ) -> Setup:
    """Find out whether the add-on can start or update a node on this machine. This blocks.

    `blender` is the path of the running Blender's executable.
    """
    with suppress(OSError):  # Folders may vanish while a program is being unpacked or removed.
        own_program.note_addon(environ)
        download, why_not = _download(blender, environ)
        commands = find_programs(environ)
        copy = own_program.unpacked(environ) if commands[:1] == [_UNPACKED] else None
        return Setup(
            obstacle=None if commands else why_not,
            is_unpacked=copy is not None,
            is_outdated=bool(copy and download and own_program.is_newer(download, copy, environ)),
        )
    return Setup()


def _download(blender: str, environ: Mapping[str, str]) -> tuple[Path | None, Obstacle | None]:
    """Return the node's installer that the add-on carries, or else why it cannot be used."""
    download, system = own_program.carried(), _SYSTEMS.get(sys.platform, sys.platform)
    if store := _confining_app_store(blender, environ):
        return None, Obstacle(
            f"Blender from {store} cannot start a node.", "Use Blender from blender.org."
        )
    if download is None:
        return None, NO_DOWNLOAD
    if f"-{system.lower()}-" not in download.name:
        return None, Obstacle(
            "This add-on's node is for another system.", f"Install the add-on for {system}."
        )
    if (sys.platform, platform.machine()) == ("darwin", "x86_64") and "arm64" in download.name:
        return None, INTEL_MAC
    return download, None


def _confining_app_store(blender: str, environ: Mapping[str, str]) -> str:
    """Return the name of the app store whose sandbox confines this Blender, or "".

    A node that such a Blender starts would be confined to the sandbox, too.
    """
    if "/windowsapps/" in blender.lower().replace("\\", "/"):
        return "the Microsoft Store"
    if environ.get("FLATPAK_ID"):
        return "Flatpak"
    # `SNAP` may also be inherited from a terminal that is a snap, so it must name Blender.
    return "Snap" if "blender" in environ.get("SNAP", "") else ""


def find_programs(environ: Mapping[str, str] = os.environ) -> list[Command]:
    """Return the commands that may start a node, the likeliest first.

    Some of them may fail: after a new installation in another place, parts of the old installation
    may still exist, such as its Python.
    """
    path = environ.get("PATH", os.defpath)
    search_path = os.pathsep.join((path, str(Path.home() / ".local" / "bin")))
    installed = (shutil.which(PROGRAM, path=search_path), *map(str, _install_locations(environ)))
    found = filter(None, [recorded_program(environ), *((each,) for each in installed if each)])
    commands = [_UNPACKED if own_program.is_unpacked(one, environ) else one for one in found]
    commands += [_UNPACKED] if own_program.unpacked(environ) else []
    return [*dict.fromkeys(commands)]


def installed_programs(environ: Mapping[str, str]) -> Iterator[tuple[Command, dict[str, str]]]:
    """Yield each command that may start a node, with its environment, and unpack nothing."""
    for command in find_programs(environ):
        if command != _UNPACKED:
            yield command, for_other_programs(environ)
        elif (copy := own_program.unpacked(environ)) is not None:
            yield copy.command, as_without_blender(environ)


def _install_locations(environ: Mapping[str, str]) -> Iterator[Path]:
    """Yield the executables that the Windows installer or the Mac's app has left, newest first."""
    places: list[Path] = []
    if sys.platform == "win32":
        places = [user_folder(environ).parent / "Programs" / PROGRAM / f"{PROGRAM}.exe"]
    elif sys.platform == "darwin":
        inside = f"Applications/Render Farm.app/Contents/MacOS/{PROGRAM}"
        places = [Path.home() / inside, Path("/") / inside]
    there = [(place.stat().st_mtime, place) for place in places if place.is_file()]
    return (place for _, place in sorted(there, reverse=True))


def start_node(
    reporter: ProgressReporter[str],
    environ: Mapping[str, str] = os.environ,
    *,
    blender: str = "",
    farm: str = "",
) -> Node:
    """Start a node on this machine, and return it once it answers.

    The node renders with the Blender executable `blender`, and joins the node at the address
    `farm`. If it does not start, this raises `FarmError` with the node's last message.
    """
    download, why_not = _download(blender, environ)
    commands = [*find_programs(environ), *([_UNPACKED] if download else [])]
    if blender and commands:
        with suppress(OSError):  # The node finds most installed Blenders by itself anyway.
            remember_blender(user_folder(environ), blender, environ)
    address = urlsplit(farm)
    joins = address.scheme == "http" and _may_join(download, environ)
    options = ("--join", address.netloc) if joins else ()
    failures = []
    for command in dict.fromkeys(commands):
        try:
            if command != _UNPACKED:
                node = _start((*command, *options), for_other_programs(environ), reporter)
            else:
                reporter.report("Unpacking the node")
                if (copy := own_program.prepare(download, environ)) is None:
                    continue
                words = (*copy.command, *(options or _NO_OPTIONS))
                node = _start(words, as_without_blender(environ), reporter)
        except _NoAnswer:  # The silent program is still running, so a second node could not start.
            raise
        except FarmError as error:
            reporter.check_stopped()
            failures.append(error)
            continue
        return node
    why_not = why_not or NO_DOWNLOAD
    raise failures[0] if failures else FarmError(why_not.problem, why_not.remedy)


def _may_join(download: Path | None, environ: Mapping[str, str]) -> bool:
    """Return whether to start the node with `--join`, for the farm that the add-on knows.

    A new node always gets the option. An add-on that carries the node's program passes it at each
    start, as the farm may have been off the first time. But it does not bring back a node that has
    left its farm.
    """

    def has(name: str) -> bool:
        return any((folder / name).exists() for folder in data_folders(environ))

    return not has(NODE_FILE) or (download is not None and not has(LEFT_FARMS_FILE))


def describe_start(client: FarmClient, reporter: ProgressReporter[str], farm: str) -> str:
    """Wait briefly for a new node to meet other machines, and return a sentence on the outcome.

    `farm` is the address that the node was told to join, or "".
    """
    reporter.report("Looking for other machines")
    for _ in range(int(MEETING_TIMEOUT_S / CHECK_EVERY_S)):
        try:
            cluster = client.cluster()
        except NodeUnreachable:  # The panel reports the lost connection if it lasts.
            break
        nodes = cluster.get("nodes") or ()
        if sum(bool(one.get("online")) for one in nodes) > 1:
            return "This machine renders for the farm"
        if (obstacle := read_obstacle(cluster)) is not None and obstacle.action != "trust":
            return f"This machine is alone. {obstacle.line}"
        if cluster.get("manager") and len(nodes) == 1 and not farm:
            break
        reporter.sleep(CHECK_EVERY_S)
    return "This machine renders alone until it finds another one"


class _NoAnswer(StartFailed):
    """The node's program was started and is still running, but it does not answer in time."""


def _start(command: Command, environ: Mapping[str, str], reporter: ProgressReporter[str]) -> Node:
    reporter.report("Starting the node")
    with tempfile.TemporaryFile() as output:
        process = processes.start(command, output, environ)
        for _ in range(int(START_TIMEOUT_S / CHECK_EVERY_S)):
            if (node := own_node(environ)) is not None and _answers(node):
                return node
            if process.poll() is not None:
                why = processes.last_message(output, process.returncode)
                raise StartFailed(f"The node stopped at once. {why}".strip(), read_output(output))
            reporter.sleep(CHECK_EVERY_S)
        raise _NoAnswer("The node was started, but does not answer.", read_output(output))


def read_output(output: IO[bytes]) -> str:
    output.seek(0)
    return output.read().decode("utf-8", "replace")


def _answers(node: Node) -> bool:
    try:
        with suppress(NodeOfOtherVersion):
            FarmClient(node).cluster()
    except NodeUnreachable:
        return False
    return True

"""If no node runs on this machine: start one that outlives Blender, or find farms by SSDP.

The artist has to choose among the farms, since expressions of their job types run inside Blender.
"""

from __future__ import annotations

import os
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import IO
from urllib.parse import urlsplit

from flamenco_p2p.system.blender_variables import for_other_programs

from .background import ProgressReporter
from .errors import FarmError, NodeUnreachable
from .farm_client import FarmClient
from .find_node import PROGRAM, Node, own_node, recorded_program

START_TIMEOUT_S = 60.0
CHECK_EVERY_S = 0.2
INSTALL_HINT = "Download flamenco-p2p and start it once. Blender then finds it."
TERMINAL_HINT = f"Run “{PROGRAM}” in a terminal to see more."

GROUP = ("239.255.255.250", 1900)
SEARCH_S = 1.5
_REQUEST = (
    "M-SEARCH * HTTP/1.1\r\n"
    f"HOST: {GROUP[0]}:{GROUP[1]}\r\n"
    'MAN: "ssdp:discover"\r\n'
    "MX: 1\r\n"
    "ST: urn:flamenco:manager:0\r\n\r\n"
).encode()


def find_programs(environ: Mapping[str, str] = os.environ) -> list[tuple[str, ...]]:
    """Return the commands that may start a node, the likeliest first.

    After a new installation in another place, parts of the old one may still exist, such as its
    Python.
    """
    path = environ.get("PATH", os.defpath)
    search_path = os.pathsep.join((path, str(Path.home() / ".local" / "bin")))
    installed = (shutil.which(PROGRAM, path=search_path), *map(str, _install_locations(environ)))
    commands = [recorded_program(environ), *((each,) for each in installed if each)]
    return [command for command in dict.fromkeys(commands) if command]


def _install_locations(environ: Mapping[str, str]) -> Iterator[Path]:
    """Yield the installed programs, the newest first."""
    if sys.platform == "win32":
        local = Path(environ.get("LOCALAPPDATA") or Path.home() / "AppData" / "Local")
        places = [local / "Programs" / PROGRAM / f"{PROGRAM}.exe"]
    elif sys.platform == "darwin":
        inside = f"Applications/Render Farm.app/Contents/MacOS/{PROGRAM}"
        places = [Path.home() / inside, Path("/") / inside]
    else:
        data = Path(environ.get("XDG_DATA_HOME") or Path.home() / ".local" / "share")
        places = list((data / PROGRAM / "program").glob(f"*/bin/{PROGRAM}"))
    there = [(place.stat().st_mtime, place) for place in places if place.is_file()]
    return (place for _, place in sorted(there, reverse=True))


def start_node(reporter: ProgressReporter[str], environ: Mapping[str, str] = os.environ) -> Node:
    """Start a node and return it once it answers. Raises `FarmError` with its last message."""
    problem = ""
    for command in find_programs(environ):
        with tempfile.TemporaryFile() as output:
            try:
                process = _start(command, output, environ)
            except OSError as error:
                problem = problem or f"{command[0]} cannot be started: {error.strerror}."
                continue
            for _ in range(int(START_TIMEOUT_S / CHECK_EVERY_S)):
                if (node := own_node(environ)) is not None and _answers(node):
                    return node
                if process.poll() is not None:
                    break
                reporter.sleep(CHECK_EVERY_S)
            else:
                raise FarmError("The node was started, but does not answer.", TERMINAL_HINT)
            problem = problem or f"The node stopped at once. {_last_line(output)}".strip()
    if not problem:
        raise FarmError("flamenco-p2p is not installed on this machine.", INSTALL_HINT)
    raise FarmError(problem, TERMINAL_HINT)


def _start(
    command: tuple[str, ...], output: IO[bytes], environ: Mapping[str, str]
) -> subprocess.Popen[bytes]:
    """Start the command in its own session, so that it keeps running when Blender is closed."""
    flags = 0
    if sys.platform == "win32":
        flags = subprocess.CREATE_NEW_PROCESS_GROUP | subprocess.CREATE_NO_WINDOW
    return subprocess.Popen(  # noqa: S603 -- the program that the user installed
        command,
        env=for_other_programs(environ),
        stdin=subprocess.DEVNULL,
        stdout=output,
        stderr=output,
        cwd=Path.home(),
        start_new_session=True,
        creationflags=flags,
    )


def _answers(node: Node) -> bool:
    try:
        FarmClient(node).cluster()
    except NodeUnreachable:
        return False
    return True


def _last_line(output: IO[bytes]) -> str:
    output.seek(0)
    lines = output.read().decode("utf-8", "replace").strip().splitlines()
    return lines[-1] if lines else ""


@dataclass(frozen=True)
class Farm:
    url: str
    name: str


def find_farms() -> tuple[Farm, ...]:
    """Return the farms that answer. Takes some seconds and never fails."""
    return tuple(filter(None, map(_farm_at, sorted(_search()))))


def _farm_at(url: str) -> Farm | None:
    try:
        return Farm(url, str(FarmClient(Node(url)).cluster().get("farm") or url))
    except FarmError as error:  # Flamenco's own manager answers, too
        is_locked = getattr(error, "status", None) == 401
        return Farm(url, "Locked farm") if is_locked else None


def _search() -> set[str]:
    urls: set[str] = set()
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
        sock.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_TTL, 2)
        until = time.monotonic() + SEARCH_S
        with suppress(OSError):  # a timeout, or no network
            sock.sendto(_REQUEST, GROUP)
            while (remaining := until - time.monotonic()) > 0:
                sock.settimeout(remaining)
                urls.update(filter(None, [_url_in_ssdp_answer(sock.recv(2048))]))
    return urls


def _url_in_ssdp_answer(datagram: bytes) -> str:
    for line in datagram.decode("utf-8", "replace").splitlines():
        name, _, value = line.partition(":")
        if name.strip().upper() == "LOCATION":
            url = urlsplit(value.strip())
            return f"{url.scheme}://{url.netloc}" if url.scheme and url.netloc else ""
    return ""

"""Finds farms on the network by SSDP, if no node runs on this machine.

The add-on never connects to such a farm by itself. The artist has to choose it, since the
expressions in a farm's job types run as code inside Blender.
"""

from __future__ import annotations

import socket
import time
from contextlib import suppress
from dataclasses import dataclass
from urllib.parse import urlsplit

from .errors import FarmClosed, FarmError, NodeOfOtherVersion
from .farm_client import FarmClient
from .find_node import Node

GROUP = ("239.255.255.250", 1900)
SEARCH_S = 1.5
_REQUEST = (
    "M-SEARCH * HTTP/1.1\r\n"
    f"HOST: {GROUP[0]}:{GROUP[1]}\r\n"
    'MAN: "ssdp:discover"\r\n'
    "MX: 1\r\n"
    "ST: urn:flamenco:manager:0\r\n\r\n"
).encode()


@dataclass(frozen=True)
class Farm:
    url: str
    name: str


def find_farms() -> tuple[Farm, ...]:
    """Return the farms that answer a search of the network. Takes some seconds, and never fails."""
    return tuple(filter(None, map(_farm_at, sorted(_search()))))


def _farm_at(url: str) -> Farm | None:
    try:
        return Farm(url, str(FarmClient(Node(url)).cluster().get("farm") or url))
    except FarmClosed:
        return Farm(url, "Closed farm")
    except NodeOfOtherVersion as error:
        return Farm(url, f"Farm with version {error.version}")
    # The original Flamenco manager also answers the search, but must not be listed as a farm.
    except FarmError as error:
        is_locked = getattr(error, "status", None) == 401
        return Farm(url, "Locked farm") if is_locked else None


def _search() -> set[str]:
    urls: set[str] = set()
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
        sock.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_TTL, 2)
        until = time.monotonic() + SEARCH_S
        # The search ends with a timeout, or at once if there is no network.
        with suppress(OSError):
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

"""SSDP messages, with which Flamenco's workers find their manager.

All managers have the same device id. A worker takes the manager's address from LOCATION in the
answer and asks there for its name.
"""

from datetime import datetime
from email.utils import format_datetime
from html import escape
from typing import Final
from urllib.parse import urljoin

GROUP: Final = "239.255.255.250"
PORT: Final = 1900
SERVICE: Final = "urn:flamenco:manager:0"
DEVICE: Final = "uuid:aa80bc5f-d0af-46b8-8630-23bd7e80ec4d"
DESCRIPTION_PATH: Final = "/upnp/description.xml"
MAX_AGE_S: Final = 3600
LARGEST_DATAGRAM: Final = 2048

_NAME: Final = f"{DEVICE}::{SERVICE}"
_SEARCHED: Final = frozenset({SERVICE, "ssdp:all", DEVICE, DEVICE.removeprefix("uuid:")})
_DESCRIPTION: Final = """\
<?xml version="1.0" encoding="UTF-8"?>
<root xmlns="urn:schemas-upnp-org:device-1-0">
  <specVersion><major>1</major><minor>0</minor></specVersion>
  <URLBase>/</URLBase>
  <device>
    <deviceType>{service}</deviceType>
    <friendlyName>flamenco-p2p {version}</friendlyName>
    <manufacturer>flamenco-p2p</manufacturer>
    <modelDescription>A render farm for Blender: {farm}</modelDescription>
    <modelName>flamenco-p2p</modelName>
    <UDN>{device}</UDN>
    <serviceList></serviceList>
    <presentationURL>/</presentationURL>
  </device>
</root>
"""


def is_search(datagram: bytes) -> bool:
    """Return whether a datagram searches for a Flamenco manager or for all devices."""
    if len(datagram) > LARGEST_DATAGRAM:
        return False
    start, *lines = datagram.decode("utf-8", "replace").split("\r\n")
    if start.split() != ["M-SEARCH", "*", "HTTP/1.1"]:
        return False
    fields = {}
    for line in lines:
        name, _, value = line.partition(":")
        fields[name.strip().upper()] = value.strip()
    return (
        fields.get("MAN", "").strip('"') == "ssdp:discover"
        and "MX" in fields
        and fields.get("ST") in _SEARCHED
    )


def search_response(url: str, software: str, now: datetime) -> bytes:
    """Return the answer to a search: a manager is at `url`. `now`: an aware time in UTC."""
    return _message(
        "HTTP/1.1 200 OK",
        f"ST: {SERVICE}",
        f"USN: {_NAME}",
        f"LOCATION: {urljoin(url, DESCRIPTION_PATH)}",
        f"CACHE-CONTROL: max-age={MAX_AGE_S}",
        f"DATE: {format_datetime(now, usegmt=True)}",
        f"SERVER: {software}",
        "EXT: ",
    )


def alive_notification(url: str, software: str) -> bytes:
    return _message(
        *_notice("ssdp:alive"),
        f"LOCATION: {urljoin(url, DESCRIPTION_PATH)}",
        f"CACHE-CONTROL: max-age={MAX_AGE_S}",
        f"SERVER: {software}",
    )


def byebye_notification() -> bytes:
    return _message(*_notice("ssdp:byebye"))


def device_description(farm: str, version: str) -> bytes:
    """Return the document at LOCATION."""
    text = _DESCRIPTION.format(
        service=SERVICE, device=DEVICE, farm=escape(farm, quote=False), version=escape(version)
    )
    return text.encode()


def _notice(kind: str) -> list[str]:
    host = f"HOST: {GROUP}:{PORT}"
    return ["NOTIFY * HTTP/1.1", host, f"NT: {SERVICE}", f"NTS: {kind}", f"USN: {_NAME}"]


def _message(*lines: str) -> bytes:
    return "\r\n".join((*lines, "", "")).encode()

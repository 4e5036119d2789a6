"""SSDP messages, exactly as Flamenco's workers send and read them."""

import xml.etree.ElementTree as ET
from datetime import UTC, datetime

import pytest

from flamenco_p2p.wire.cluster.ssdp import (
    alive_notification,
    byebye_notification,
    device_description,
    is_search,
    search_response,
)

SEARCH = (
    b"M-SEARCH * HTTP/1.1\r\n"
    b"HOST: 239.255.255.250:1900\r\n"
    b"ST: urn:flamenco:manager:0\r\n"
    b'MAN: "ssdp:discover"\r\n'
    b"MX: 3\r\n\r\n"
)
DEVICE = "aa80bc5f-d0af-46b8-8630-23bd7e80ec4d"


def test_a_workers_search_is_recognised() -> None:
    assert is_search(SEARCH)
    assert is_search(SEARCH.replace(b"ST: urn:flamenco:manager:0", b"st:ssdp:all"))
    assert is_search(SEARCH.replace(b"urn:flamenco:manager:0", DEVICE.encode()))


@pytest.mark.parametrize(
    ("words", "instead"),
    [
        (b"M-SEARCH", b"NOTIFY"),
        (b"urn:flamenco:manager:0", b"urn:dial-multiscreen-org:service:dial:1"),
        (b"MX: 3\r\n", b""),
        (b"MAN:", b"WOMAN:"),
        (b"ssdp:discover", b"ssdp:alive"),
        (b"HTTP/1.1", b"HTTP/1.1" + b" " * 3000),
        (b"M-SEARCH * HTTP/1.1\r\n", b"\xff\xfe"),
    ],
)
def test_other_datagrams_are_ignored(words: bytes, instead: bytes) -> None:
    assert not is_search(SEARCH.replace(words, instead))
    assert not is_search(b"")


def test_an_answer_has_the_fields_that_workers_and_upnp_require() -> None:
    at = datetime(2026, 2, 3, 14, 15, 16, tzinfo=UTC)
    assert search_response("http://10.0.0.5:8080/", "linux/0.0 UPnP/1.0 x/1", at).decode() == (
        "HTTP/1.1 200 OK\r\n"
        "ST: urn:flamenco:manager:0\r\n"
        f"USN: uuid:{DEVICE}::urn:flamenco:manager:0\r\n"
        "LOCATION: http://10.0.0.5:8080/upnp/description.xml\r\n"
        "CACHE-CONTROL: max-age=3600\r\n"
        "DATE: Tue, 03 Feb 2026 14:15:16 GMT\r\n"
        "SERVER: linux/0.0 UPnP/1.0 x/1\r\n"
        "EXT: \r\n"
        "\r\n"
    )


def test_announcements_name_the_service_and_its_state() -> None:
    coming = alive_notification("http://[2001:db8::1]:8080/", "x").decode().split("\r\n")
    assert coming[0] == "NOTIFY * HTTP/1.1"
    assert "NTS: ssdp:alive" in coming
    assert "LOCATION: http://[2001:db8::1]:8080/upnp/description.xml" in coming
    assert "NT: urn:flamenco:manager:0" in coming
    going = byebye_notification().decode().split("\r\n")
    assert "NTS: ssdp:byebye" in going
    assert going[-2:] == ["", ""]


def test_the_device_description_is_valid_xml_for_any_farm_name() -> None:
    root = ET.fromstring(device_description("Rock & <Roll>", "1.0"))  # noqa: S314 -- it is our own
    names = {"d": "urn:schemas-upnp-org:device-1-0"}
    assert root.tag == "{urn:schemas-upnp-org:device-1-0}root"
    assert root.findtext("d:specVersion/d:major", namespaces=names) == "1"
    assert root.findtext("d:URLBase", namespaces=names) == "/"
    device = root.find("d:device", names)
    assert device is not None
    assert device.findtext("d:deviceType", namespaces=names) == "urn:flamenco:manager:0"
    assert device.findtext("d:UDN", namespaces=names) == f"uuid:{DEVICE}"
    assert "Rock & <Roll>" in device.findtext("d:modelDescription", "", names)
    assert device.findtext("d:presentationURL", namespaces=names) == "/"

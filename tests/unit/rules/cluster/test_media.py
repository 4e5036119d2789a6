"""Cables, Wi-Fi and tunnels are told apart by what each system shows of an adapter."""

import struct

import pytest

from flamenco_p2p.rules.cluster.media import Medium, macos_media, medium_of, windows_media


@pytest.mark.parametrize(
    "name",
    [
        "tun0", "tailscale0", "wg0", "utun3", "zt5u4y", "ppp0", "feth2112", "ham0", "Hamachi",
        "Radmin VPN", "ZeroTier One [8056c2e21c000001]", "OpenVPN TAP-Windows6", "Uni-VPN",
    ],
)  # fmt: skip
def test_a_tunnel_that_imitates_a_card_is_known_by_its_name(name: str) -> None:
    assert medium_of(name, None, has_hardware_address=True) is Medium.TUNNEL


def test_a_tunnel_that_a_person_has_named_is_known_by_what_the_system_tells() -> None:
    assert medium_of("studio", None, has_hardware_address=False) is Medium.TUNNEL
    assert medium_of("Ethernet 3", Medium.TUNNEL, has_hardware_address=True) is Medium.TUNNEL


@pytest.mark.parametrize(
    ("name", "medium"),
    [
        ("wlp2s0", Medium.WIFI), ("Wi-Fi", Medium.WIFI), ("WLAN 2", Medium.WIFI),
        ("eth0", Medium.CABLE), ("Ethernet 2", Medium.CABLE), ("docker0", Medium.CABLE),
    ],
)  # fmt: skip
def test_a_card_is_wifi_or_a_cable(name: str, medium: Medium) -> None:
    assert medium_of(name, None, has_hardware_address=True) is medium


def windows_row(index: int, kind: int, description: bytes) -> bytes:
    """Lay out a `MIB_IFROW` as Microsoft documents it."""
    counters = struct.pack("<3I8x15I", 1500, 0, 6, *[0] * 15)
    ending = struct.pack("<I256s", len(description), description)
    return bytes(512) + struct.pack("<II", index, kind) + counters + ending


def test_windows_tells_the_type_and_the_driver() -> None:
    rows = [
        windows_row(2, 6, b"Realtek PCIe GbE Family Controller"),
        windows_row(3, 71, b"Intel(R) Wi-Fi 6 AX201 160MHz"),
        windows_row(4, 6, b"TAP-Windows Adapter V9"),
        windows_row(5, 53, b"Some Adapter"),
        windows_row(6, 6, b"Hyper-V Virtual Ethernet Adapter \xae"),
        windows_row(7, 131, b"It has no address"),
        windows_row(8, 6, b"Some Company's Secure Adapter"),
    ]
    assert {len(row) for row in rows} == {860}
    names = {2: "Ethernet", 3: "Funk", 4: "Ethernet 2", 5: "Uni", 6: "vEthernet", 8: "Work"}
    assert windows_media(struct.pack("<I", len(rows)) + b"".join(rows), names, {6, 8}) == {
        "Funk": Medium.WIFI,
        "Ethernet 2": Medium.TUNNEL,
        "Uni": Medium.TUNNEL,
        "Work": Medium.VIRTUAL,
    }


def test_macos_lists_its_real_cards() -> None:
    ports = "Hardware Port: Ethernet\nDevice: en0\n\nHardware Port: Wi-Fi\nDevice: en1\n"
    assert macos_media(ports, ["en0", "en1", "en7"]) == {"en1": Medium.WIFI, "en7": Medium.VIRTUAL}

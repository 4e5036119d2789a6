"""Passwords and names of X displays, as Linux stores them."""

import struct

import pytest

from flamenco_p2p.presence.display_servers import display_number, find_cookie


@pytest.mark.parametrize(
    ("display", "number"),
    [
        (":0", "0"),
        (":0.1", "0"),
        ("unix:12", "12"),
        ("studio:1.0", "1"),
        ("studio/unix:0", "0"),
        ("localhost:10.0", ""),  # forwarded by SSH
        ("other:0", ""),
        ("", ""),
        ("0", ""),
        (":zero", ""),
    ],
)
def test_only_displays_of_this_machine_tell_about_it(display: str, number: str) -> None:
    assert display_number(display, "studio") == number


def entry(family: int, host: bytes, number: bytes, cookie: bytes, kind: bytes = b"") -> bytes:
    fields = (host, number, kind or b"MIT-MAGIC-COOKIE-1", cookie)
    return struct.pack(">H", family) + b"".join(struct.pack(">H", len(f)) + f for f in fields)


def test_the_password_of_the_display_is_found() -> None:
    authority = (
        entry(256, b"studio", b"1", b"of 1")
        + entry(256, b"studio", b"0", b"other kind", b"XDM-AUTHORIZATION-1")
        + entry(256, b"old name", b"0", b"old")
        + entry(256, b"studio", b"0", b"of 0")
    )
    assert find_cookie(authority, "0", "studio") == b"of 0"
    assert find_cookie(authority, "1", "studio") == b"of 1"
    assert find_cookie(authority, "2", "studio") == b""
    assert find_cookie(authority, "0", "new name") == b"old"  # renamed since the login
    assert find_cookie(entry(65535, b"", b"", b"any"), "3", "studio") == b"any"


def test_a_damaged_authority_file_has_no_passwords() -> None:
    whole = entry(256, b"studio", b"0", b"of 0")
    for size in range(len(whole)):
        assert find_cookie(whole[:size], "0", "studio") in (b"", b"of 0"[: size - len(whole)])

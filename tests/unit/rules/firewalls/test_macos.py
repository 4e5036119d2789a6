"""macOS' firewall is judged by its list of apps. None of this has run on a real Mac.

`RECORDED` is the start of output that a user posted; the other texts are written after the format.
"""

import pytest

from flamenco_p2p.rules.firewalls.macos import read_macos_firewall

# https://github.com/nix-darwin/nix-darwin/issues/1705
RECORDED = """Total number of apps = 9
1 : /usr/libexec/sshd-session
             (Block incoming connections)
2 : /usr/libexec/sshd-auth
             (Block incoming connections)
3 : /usr/libexec/remoted
             (Allow incoming connections)
4 : /usr/bin/python3
             (Allow incoming connections)
"""
IN_APP = "/Library/Frameworks/Python.framework/Versions/3.13/Resources/Python.app"
APPS = (
    "ALF: total number of apps = 3 \n\n"
    "1 :  /usr/libexec/rapportd \n \t ( Allow incoming connections ) \n\n"
    f"2 :  {IN_APP} \n \t ( Allow incoming connections ) \n\n"
    "3 :  /opt/farm/bin/python3.13 \n \t ( Block incoming connections ) \n\n"
)


@pytest.mark.parametrize(
    ("apps", "program", "allows"),
    [
        (RECORDED, "/usr/bin/python3", True),
        (RECORDED, "/usr/libexec/sshd-auth", False),
        (APPS, f"{IN_APP}/Contents/MacOS/Python", True),
        (APPS, "/opt/farm/bin/python3.13", False),
        (APPS, "/opt/farm/bin/python3", None),
    ],
)
def test_only_a_listed_app_is_known_to_be_allowed_or_blocked(apps, program, allows) -> None:
    (firewall,) = read_macos_firewall("Firewall is enabled. (State = 1)", apps, program) or ()
    assert firewall.allows is allows


def test_macos_firewall_may_block_everything_or_be_off() -> None:
    shut = "Firewall is blocking all non-essential incoming connections. (State = 2)"
    (firewall,) = read_macos_firewall(shut, APPS, "/usr/libexec/rapportd") or ()
    assert firewall.cause == "all is blocked"
    assert read_macos_firewall("Firewall is disabled. (State = 0)", APPS, "/x") == ()
    assert read_macos_firewall("", "", "/x") is None

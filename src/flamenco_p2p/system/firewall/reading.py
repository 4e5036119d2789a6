"""Read this machine's firewall, for the node and the doctor.

All functions block. They change nothing, raise nothing, and never make the system ask for a
password.
"""

import errno
import os
import platform
import socket
import sys
from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

import psutil
from msgspec.structs import replace

from flamenco_p2p.rules.cluster.network_interfaces import Interface
from flamenco_p2p.rules.firewalls import linux, macos, windows
from flamenco_p2p.rules.firewalls.blame import farm_adapters
from flamenco_p2p.rules.firewalls.state import Firewall, strictest
from flamenco_p2p.system import networks
from flamenco_p2p.system.sockets import udp_socket
from flamenco_p2p.system.tools import answer_of, output_of, runs_on, text_of, user_id

LOCAL_POLICY: Final = r"SYSTEM\CurrentControlSet\Services\SharedAccess\Parameters\FirewallPolicy"
GROUP_POLICY: Final = r"SOFTWARE\Policies\Microsoft\WindowsFirewall"  # overrides the local one
_PROFILE_KEYS: Final = {"Domain": "Domain", "Private": "Standard", "Public": "Public"}
_LIST_PROFILES: Final = "Get-NetConnectionProfile | Format-List InterfaceAlias, NetworkCategory"
_LIST_PRODUCTS: Final = (
    "Get-CimInstance -Namespace root/SecurityCenter2 -ClassName FirewallProduct"
    " | Format-List displayName, productState"
)
_POWERSHELL_S: Final = 10.0  # it starts slowly just after a login
_MACOS_TOOL: Final = "/usr/libexec/ApplicationFirewall/socketfilterfw"
_READ_FIREWALLD: Final = "org.fedoraproject.FirewallD1.config.info"
_DISCARD_PORT: Final = 9


def adapters_in_use(
    nearby: networks.NearbyNetworks,
    hosts: Collection[str],
    foreign: Collection[str] = (),
    listens_on: str = "",
) -> tuple[str, ...]:
    """Return the `farm_adapters`; a node that listens on a single address uses only one."""
    found: Sequence[Interface] = ()
    with suppress(OSError):
        found = networks.interfaces()
    if only := [one.name for one in found if one.address == listens_on]:
        return tuple(only)
    tunnels = [one for one in found if one.address in nearby.tunnels]
    return farm_adapters(nearby.seen, tunnels, hosts, foreign)


def active_firewalls(adapters: Sequence[str], port: int) -> tuple[Firewall, ...] | None:
    """Return the firewalls that are active on these adapters; None if that is unknown."""
    if not adapters:
        return ()
    if runs_on("win32"):
        return _on_windows(adapters, port)
    if runs_on("darwin"):
        state = answer_of(_MACOS_TOOL, "--getglobalstate")
        apps = answer_of(_MACOS_TOOL, "--listapps")
        return macos.read_macos_firewall(state, apps, _program_path())
    return _on_linux(adapters, port) if runs_on("linux") else None


def macos_version() -> int:
    """Return the major version of macOS; 0 on other systems."""
    major = platform.mac_ver()[0].partition(".")[0]
    return int(major) if major.isdecimal() else 0


def lacks_local_network(interfaces: Iterable[Interface]) -> bool:
    """Return whether macOS denies this process the permission Local Network.

    No call tells that. But a broadcast needs no route, and then fails with "No route to host".
    """
    if macos_version() < macos.FIRST_THAT_ASKS:
        return False
    targets = [one.broadcast for one in interfaces if one.broadcast and not one.loopback]
    return bool(targets) and all(map(_is_denied, targets))


def _is_denied(broadcast: str) -> bool:
    try:
        with udp_socket(0, (socket.SOL_SOCKET, socket.SO_BROADCAST, 1)) as sender:
            sender.sendto(b"\0", (broadcast, _DISCARD_PORT))
    except OSError as error:
        return error.errno == errno.EHOSTUNREACH
    return False


def _on_linux(adapters: Sequence[str], port: int) -> tuple[Firewall, ...] | None:
    found: list[Firewall | None] = []
    if "enabled=yes" in text_of("/etc/ufw/ufw.conf").replace(" ", "").lower().splitlines():
        defaults, rules = text_of("/etc/default/ufw"), text_of("/etc/ufw/user.rules")
        found.append(strictest(linux.read_ufw(defaults, rules, one, port) for one in adapters))
    if _is_running("firewalld"):
        found.append(strictest(_firewalld(one, port) for one in adapters))
    if found:  # both consist of the rules that are read below
        return tuple(filter(None, found))
    if user_id() != 0:
        return _configured_nftables(adapters, port)
    ruleset, listing = answer_of("nft", "list", "ruleset"), answer_of("iptables", "-S", "INPUT")
    found += [linux.read_iptables(listing, one, port) for one in adapters]
    found += [linux.read_nftables(ruleset, one, port) for one in adapters]
    firewall = strictest(found)
    return () if firewall is None else (firewall,)


def _is_running(service: str) -> bool:
    has_systemd = Path("/run/systemd/system").exists()
    return has_systemd and answer_of("systemctl", "is-active", service).strip() == "active"


def _firewalld(adapter: str, port: int) -> Firewall:
    """Ask polkit first, since on some systems even a query opens a dialog for a password."""
    may_read = ("pkcheck", "--action-id", _READ_FIREWALLD, "--process", str(os.getpid()))
    if user_id() != 0 and output_of(*may_read, limit_s=5.0) is None:
        return Firewall(kind="firewalld")
    zone = answer_of("firewall-cmd", f"--get-zone-of-interface={adapter}").strip()
    options = [f"--zone={zone}"] if zone else []
    return linux.read_firewalld(answer_of("firewall-cmd", *options, "--list-all"), zone, port)


def _configured_nftables(adapters: Sequence[str], port: int) -> tuple[Firewall, ...] | None:
    """Only root can list the rules in force; the file from which they were loaded is a hint."""
    ruleset = text_of("/etc/nftables.conf") if _is_running("nftables") else ""
    firewall = strictest(linux.read_nftables(ruleset, one, port) for one in adapters)
    return None if firewall is None else (replace(firewall, allows=firewall.allows or None),)


def _on_windows(adapters: Sequence[str], port: int) -> tuple[Firewall, ...] | None:
    settings = {
        profile: _read_registry(rf"{LOCAL_POLICY}\{key}Profile")
        | _read_registry(rf"{GROUP_POLICY}\{profile}Profile")
        for profile, key in _PROFILE_KEYS.items()
    }
    if not any("EnableFirewall" in one for one in settings.values()):
        return None
    rules = [
        str(rule)
        for policy in (LOCAL_POLICY, GROUP_POLICY)
        for rule in _read_registry(rf"{policy}\FirewallRules").values()
    ]
    by_profile = {
        profile: windows.read_profile(profile, values, rules, _program_path(), port)
        for profile, values in settings.items()
    }
    listing = ""
    if len(set(by_profile.values())) > 1:  # else the slow question would change nothing
        listing = _ask_powershell(_LIST_PROFILES)
    firewall = windows.firewall_on(adapters, windows.parse_profiles(listing), by_profile)
    own = () if firewall is None else (firewall,)
    return (*own, *windows.other_firewalls(_ask_powershell(_LIST_PRODUCTS), _program_path()))


def adapters_called_private() -> frozenset[str]:
    """Return the adapters whose network a person has told Windows to be private."""
    profiles = windows.parse_profiles(_ask_powershell(_LIST_PROFILES)) if runs_on("win32") else {}
    return frozenset(name for name, profile in profiles.items() if profile == "Private")


def _ask_powershell(command: str) -> str:
    script = f"[Console]::OutputEncoding = [Text.Encoding]::UTF8; {command}"
    options = "-NoProfile", "-NonInteractive", "-Command"
    return output_of("powershell", *options, script, limit_s=_POWERSHELL_S) or ""


def _read_registry(path: str) -> dict[str, object]:
    """Return the values of a key, with %VARIABLES% replaced; empty if there is no such key."""
    values: dict[str, object] = {}
    if sys.platform == "win32":
        import winreg

        with suppress(OSError), winreg.OpenKey(winreg.HKEY_LOCAL_MACHINE, path) as key:
            for number in range(winreg.QueryInfoKey(key)[1]):
                name, value, _ = winreg.EnumValue(key, number)
                text = isinstance(value, str)
                values[name] = winreg.ExpandEnvironmentStrings(value) if text else value
    return values


def _program_path() -> str:
    """Return the program that firewalls see; a virtual environment's Python only launches it."""
    try:
        return psutil.Process().exe() or sys.executable
    except psutil.Error, OSError:
        return sys.executable

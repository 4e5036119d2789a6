"""Queries the firewalls of this machine; rules/doctor/firewalls interprets their answers.

A firewall that does not answer in time, or only to root, counts as unknown.
"""

from __future__ import annotations

import sys
from contextlib import suppress
from pathlib import Path
from typing import Final

import psutil

from flamenco_p2p.rules.doctor.facts import Firewall
from flamenco_p2p.rules.doctor.firewalls import (
    iptables_drops_input,
    nftables_drops_input,
    read_macos_firewall,
    read_windows_firewall,
)
from flamenco_p2p.system_tools import answer_of, text_of, user_id

_ACTIVE_PROFILES_COMMAND: Final = (
    "powershell", "-NoProfile", "-Command",
    "(New-Object -ComObject HNetCfg.FwPolicy2).CurrentProfileTypes",
)  # fmt: skip
_MACOS_FIREWALL_TOOL: Final = "/usr/libexec/ApplicationFirewall/socketfilterfw"


def active_firewalls(tcp_port: int) -> tuple[Firewall, ...] | None:
    """Return the active firewalls; None if unknown."""
    match sys.platform:
        case "linux":
            return _linux_firewalls(tcp_port)
        case "win32":
            return _windows_firewalls(tcp_port)
        case "darwin":
            return read_macos_firewall(
                answer_of(_MACOS_FIREWALL_TOOL, "--getglobalstate"),
                answer_of(_MACOS_FIREWALL_TOOL, "--listapps"),
                _program_path(),
            )
        case _:
            return None


def _linux_firewalls(tcp_port: int) -> tuple[Firewall, ...] | None:
    active: list[Firewall] = []
    if _ufw_is_on():
        active.append(Firewall(kind="ufw", allows=_ufw_allows(tcp_port)))
    if Path("/run/firewalld").exists() and "running" in answer_of("firewall-cmd", "--state"):
        active.append(Firewall(kind="firewalld", allows=_firewalld_allows(tcp_port)))
    if not active and user_id() != 0:
        return None  # only root can read the rules
    if not active:  # ufw and firewalld consist of such rules
        rules = answer_of("nft", "list", "ruleset")
        if nftables_drops_input(rules):
            active.append(Firewall(kind="nftables", allows=f" dport {tcp_port} accept" in rules))
        rules = answer_of("iptables", "-S", "INPUT")
        if not active and iptables_drops_input(rules):
            allows = f"--dport {tcp_port} -j ACCEPT" in rules
            active.append(Firewall(kind="iptables", allows=allows))
    return tuple(active)


def _ufw_is_on() -> bool:
    lines = text_of("/etc/ufw/ufw.conf").splitlines()
    return any(line.replace(" ", "").lower() == "enabled=yes" for line in lines)


def _ufw_allows(port: int) -> bool:
    return any(
        line.split()[:1] in ([f"{port}"], [f"{port}/tcp"]) and "ALLOW" in line
        for line in answer_of("ufw", "status").splitlines()
    )


def _firewalld_allows(port: int) -> bool:
    return answer_of("firewall-cmd", "--query-port", f"{port}/tcp").strip() == "yes"


def _windows_firewalls(tcp_port: int) -> tuple[Firewall, ...] | None:
    """Read the registry: unlike the output of commands, it is not translated."""
    own = r"SYSTEM\CurrentControlSet\Services\SharedAccess\Parameters\FirewallPolicy"
    domain = r"SOFTWARE\Policies\Microsoft\WindowsFirewall"  # overrides the other
    settings = {
        "Domain": _read_registry(rf"{own}\DomainProfile")
        | _read_registry(rf"{domain}\DomainProfile"),
        "Private": _read_registry(rf"{own}\StandardProfile")
        | _read_registry(rf"{domain}\PrivateProfile"),
        "Public": _read_registry(rf"{own}\PublicProfile")
        | _read_registry(rf"{domain}\PublicProfile"),
    }
    rules = [
        str(rule)
        for key in (own, domain)
        for rule in _read_registry(rf"{key}\FirewallRules").values()
    ]
    in_use = answer_of(*_ACTIVE_PROFILES_COMMAND).strip()
    return read_windows_firewall(
        settings, rules, int(in_use) if in_use.isdecimal() else 0, _program_path(), tcp_port
    )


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
    except (psutil.Error, OSError):
        return sys.executable

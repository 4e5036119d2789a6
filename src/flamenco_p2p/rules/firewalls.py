"""Read the firewall rules that Linux, Windows and macOS print, and say how to open the firewall."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterable, Mapping, Sequence
from typing import Final, Literal

from msgspec import Struct

_DROPS_ALL: Final = re.compile(
    r"(counter (packets \d+ bytes \d+ )?)?(drop|reject( with .*)?)( comment .*)?"
)
_NETWORKS_OF_WINDOWS: Final = {1: "Domain", 2: "Private", 4: "Public"}
_TCP: Final = "6"
_STATE_OF_MACOS: Final = re.compile(r"State = (\d)")
_APP_OF_MACOS: Final = re.compile(r"^\s*\d+\s*:\s*(/.*?)\s*\n\s*\(\s*(Allow|Block)\b", re.MULTILINE)
FirewallObstacle = Literal[
    "all is blocked", "public network", "program blocked", "program not allowed"
]

_AS_ROOT: Final = "Open the ports, as root:"
_WINDOWS_ALLOW_COMMAND: Final = (
    'netsh advfirewall firewall add rule name="flamenco-p2p" dir=in action=allow '
    'profile=private,domain program="{program}"'
)
_WINDOWS_REMEDIES: Final[dict[FirewallObstacle, str]] = {
    "all is blocked": "It blocks all incoming connections, even for allowed apps. Turn that off in "
    "Windows Security > Firewall & network protection, at the network in use.",
    "public network": "Windows treats this network as public. If it is your own, set it to "
    "private: Settings > Network & internet, in the network's properties.",
    "program blocked": "A rule blocks the program: Windows adds one after “Cancel” in its firewall "
    "prompt. Replace it, in a terminal opened as administrator:\n"
    'netsh advfirewall firewall delete rule name=all dir=in program="{program}"\n'
    + _WINDOWS_ALLOW_COMMAND,
    "program not allowed": "Allow the program, in a terminal opened as administrator:\n"
    + _WINDOWS_ALLOW_COMMAND,
}


class Firewall(Struct, frozen=True, kw_only=True):
    kind: Literal["ufw", "firewalld", "nftables", "iptables", "Windows Firewall", "macOS Firewall"]
    allows: bool = False  # its rules are known to allow the farm's port
    program: str = ""  # ours: Windows and macOS have rules for programs
    obstacles: tuple[FirewallObstacle, ...] = ()  # why the program is blocked


def nftables_drops_input(rules: str) -> bool:
    """Return whether rules, as `nft list ruleset` prints them, drop incoming traffic."""
    is_input = False
    for line in map(str.strip, rules.splitlines()):
        if line.startswith("chain "):
            is_input = False
        is_input = is_input or "hook input" in line
        if is_input and ("policy drop" in line or _DROPS_ALL.fullmatch(line)):
            return True
    return False


def iptables_drops_input(rules: str) -> bool:
    """Return whether rules, as `iptables -S INPUT` prints them, drop incoming traffic."""
    return bool(re.search(r"(?m)^(-P INPUT|-A INPUT -j) (DROP|REJECT)", rules))


def read_windows_firewall(
    settings: Mapping[str, Mapping[str, object]],
    rules: Iterable[str],
    active_networks: int,
    program: str,
    port: int,
) -> tuple[Firewall, ...] | None:
    """Return Windows' firewall if it is active; None if its state is unknown.

    `settings`: of Domain, Private and Public networks. `rules`: as in the registry, with variables
    replaced. `active_networks`: the kinds of network this machine is on, as bits; 0: unknown.
    """
    if not any("EnableFirewall" in each for each in settings.values()):
        return None
    in_use = [name for bit, name in _NETWORKS_OF_WINDOWS.items() if active_networks & bit]
    networks = in_use or ["Private"]
    if not any(settings[name].get("EnableFirewall") for name in networks):
        return ()
    concerning = [rule for rule in map(_WindowsRule, rules) if rule.allows_or_blocks(program, port)]

    def obstacle(network: str) -> FirewallObstacle | None:
        if not settings[network].get("EnableFirewall"):
            return None
        if settings[network].get("DoNotAllowExceptions"):
            return "all is blocked"
        actions = {rule.action for rule in concerning if rule.applies_to_network(network)}
        if "Block" in actions:  # has priority over "Allow"
            return "program blocked"
        return None if "Allow" in actions else "program not allowed"

    if None in map(obstacle, networks):
        return (Firewall(kind="Windows Firewall", allows=True, program=program),)
    obstacles_found = [obstacle(networks[0])]
    if networks == ["Public"]:  # do not open ports there: it has to become a private network first
        obstacles_found = ["public network", obstacle("Private")]
    obstacles = tuple(each for each in obstacles_found if each is not None)
    return (Firewall(kind="Windows Firewall", program=program, obstacles=obstacles),)


class _WindowsRule:
    """A rule of Windows: `v2.31|Action=Allow|Dir=In|…`. A missing field matches anything."""

    def __init__(self, text: str) -> None:
        self._fields: dict[str, list[str]] = {}
        for word in text.split("|"):
            name, _, value = word.partition("=")
            self._fields.setdefault("LPort" if name.startswith("LPort") else name, []).append(value)
        self.action = self._fields.get("Action", [""])[0]

    def applies_to_network(self, network: str) -> bool:
        return network in self._fields.get("Profile", [network])

    def allows_or_blocks(self, program: str, port: int) -> bool:
        """Return whether the rule is active and applies to incoming TCP for the program or port."""
        fields = self._fields
        apps, ports = fields.get("App", []), fields.get("LPort", [])
        return (
            fields.get("Active") == ["TRUE"]
            and fields.get("Dir") == ["In"]
            and fields.get("Protocol", [_TCP]) == [_TCP]
            and bool(apps or ports)
            and all(app.casefold() == program.casefold() for app in apps)
            and (not ports or any(_port_in_range(each, port) for each in ports))
        )


def _port_in_range(ports: str, port: int) -> bool:
    """Return whether `8080` or `8000-8100` includes a port; names of ports never do."""
    first, _, last = ports.partition("-")
    ends = (first, last or first)
    return all(end.isdecimal() for end in ends) and int(ends[0]) <= port <= int(ends[1])


def read_macos_firewall(state: str, apps: str, program: str) -> tuple[Firewall, ...] | None:
    """Return macOS' firewall if it is active; None if its state is unknown.

    `state`, `apps`: what `socketfilterfw` prints for --getglobalstate and --listapps.
    """
    states = _STATE_OF_MACOS.findall(state)
    if not states:
        return None
    if states == ["0"]:
        return ()
    allows = states == ["1"] and any(
        action == "Allow" and (program == path or program.startswith(f"{path}/"))  # in an .app
        for path, action in _APP_OF_MACOS.findall(apps)
    )
    obstacles: tuple[FirewallObstacle, ...] = ()
    if not allows:
        obstacles = ("all is blocked" if states == ["2"] else "program not allowed",)
    return (Firewall(kind="macOS Firewall", allows=allows, program=program, obstacles=obstacles),)


def firewall_remedy(firewall: Firewall, tcp: int, udp: Sequence[int]) -> str:
    ports = (f"{tcp}/tcp", *(f"{port}/udp" for port in udp))
    match firewall.kind:
        case "ufw":
            return "\n".join((_AS_ROOT, *(f"ufw allow {port}" for port in ports)))
        case "firewalld":
            added = " ".join(f"--add-port={port}" for port in ports)
            return f"{_AS_ROOT}\nfirewall-cmd --permanent {added} && firewall-cmd --reload"
        case "iptables":
            udp_ports = ",".join(map(str, udp))
            return (
                f"{_AS_ROOT}\niptables -I INPUT -p tcp --dport {tcp} -j ACCEPT\n"
                f"iptables -I INPUT -p udp -m multiport --dports {udp_ports} -j ACCEPT"
            )
        case "nftables":
            udp_ports = ", ".join(map(str, udp))
            return (
                f"As root, add `tcp dport {tcp} accept` and `udp dport {{ {udp_ports} }} accept` "
                "to the input chain in /etc/nftables.conf, then reload it."
            )
        case "Windows Firewall":
            advice = " ".join(_WINDOWS_REMEDIES[obstacle] for obstacle in firewall.obstacles)
            return advice.format(program=firewall.program)
        case "macOS Firewall":
            where = "System Settings > Network > Firewall > Options"
            if "all is blocked" in firewall.obstacles:
                return f"Turn off “Block all incoming connections” in {where}."
            program = shlex.quote(firewall.program)
            return (
                f"Allow incoming connections for the program in {where}, or in a terminal:\n"
                "sudo /usr/libexec/ApplicationFirewall/socketfilterfw "
                f"--add {program} --unblockapp {program}"
            )

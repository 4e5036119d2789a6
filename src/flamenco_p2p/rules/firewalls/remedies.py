"""The commands that open a firewall for the farm, and the advice that goes with them."""

import shlex
from collections.abc import Sequence
from typing import Final

from flamenco_p2p.rules.firewalls.state import Firewall

MDNS_PORT: Final = 5353


def opening_commands(firewall: Firewall, tcp: int, udp: Sequence[int]) -> tuple[str, ...]:
    """Return the commands with which an administrator opens these ports in a firewall.

    The result is empty if no command can do that.
    """
    if firewall.cause == "all is blocked":
        return ()
    ports = (f"{tcp}/tcp", *(f"{port}/udp" for port in udp))
    match firewall.kind:
        case "ufw":
            return tuple(f"ufw allow {port}" for port in ports)
        case "firewalld":
            options = [f"--zone={firewall.zone}"] if firewall.zone else []
            options += [f"--add-port={port}" for port in ports]
            return (f"firewall-cmd --permanent {shlex.join(options)} && firewall-cmd --reload",)
        case "iptables":
            return (
                f"iptables -I INPUT -p tcp --dport {tcp} -j ACCEPT",
                f"iptables -I INPUT -p udp -m multiport --dports {_listed(udp)} -j ACCEPT",
            )
        case "nftables" | "other":
            return ()
        case "Windows Firewall":
            # The rule holds for all profiles, as Windows calls most home networks public. The node
            # itself closes on foreign networks.
            netsh, program = "netsh advfirewall firewall", f'program="{firewall.program}"'
            return (
                f"{netsh} delete rule name=all dir=in {program}",
                f'{netsh} add rule name="flamenco-p2p" dir=in action=allow profile=any {program}',
            )
        case "macOS Firewall":
            program = shlex.quote(firewall.program)
            tool = "/usr/libexec/ApplicationFirewall/socketfilterfw"
            return (f"sudo {tool} --add {program} --unblockapp {program}",)


def firewall_remedy(firewall: Firewall, tcp: int, udp: Sequence[int]) -> str:
    """Return how to open a firewall: a line of advice, and then a line for each command."""
    return "\n".join((_advice(firewall, tcp, udp), *opening_commands(firewall, tcp, udp)))


def _advice(firewall: Firewall, tcp: int, udp: Sequence[int]) -> str:
    options = "System Settings > Network > Firewall > Options"
    match firewall.kind, firewall.cause:
        case "nftables", _:
            return (
                f"As root, add `tcp dport {tcp} accept` and `udp dport {{ {_listed(udp)} }} "
                "accept` to the input chain in /etc/nftables.conf, then reload it."
            )
        case "Windows Firewall", "all is blocked":
            return (
                "It blocks all incoming connections, even for allowed apps. Turn that off in "
                "Windows Security > Firewall & network protection, at the network in use."
            )
        case "Windows Firewall", "program blocked":
            return (
                "A rule blocks the program: Windows adds one after “Cancel” in its question about "
                "“Python”. Replace it, in a terminal opened as administrator:"
            )
        case "Windows Firewall", _:
            return "Allow the program, in a terminal opened as administrator:"
        case "other", _:
            return (
                f"Open “{firewall.name}”. In its firewall, mark this network as private, "
                f"or allow incoming connections for {firewall.program}."
            )
        case "macOS Firewall", "all is blocked":
            return f"Turn off “Block all incoming connections” in {options}."
        case "macOS Firewall", _:
            return f"Allow incoming connections for “Python” in {options}, or in a terminal:"
        case _:
            return "Open the ports, as root:"


def _listed(ports: Sequence[int]) -> str:
    return ",".join(map(str, ports))

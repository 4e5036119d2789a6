"""Gathers the doctor's facts about this machine: its interfaces, firewalls and disk.

These functions block and raise nothing; what cannot be read counts as unknown. They change nothing
and need no root.
"""

from __future__ import annotations

import os
import platform
import shutil
from collections.abc import Sequence
from pathlib import Path

from flamenco_p2p import networks
from flamenco_p2p.cli.doctor.broadcast_probe import probe_broadcast, probe_multicast
from flamenco_p2p.cli.doctor.firewalls import active_firewalls
from flamenco_p2p.cluster.discovery.discovery import UDP_PORT
from flamenco_p2p.config import load_config
from flamenco_p2p.data_folder import read_start_options
from flamenco_p2p.disk import mounts, real_path
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.rules.cluster.network_interfaces import select_interfaces
from flamenco_p2p.rules.doctor.facts import DataDisk, DoctorFacts
from flamenco_p2p.rules.files.network_filesystems import network_filesystem
from flamenco_p2p.system_errors import forbids_programs
from flamenco_p2p.system_tools import output_of, text_of


def inspect_machine(
    data_dir: Path, tcp_port: int, *, asks_network: bool = True
) -> tuple[DoctorFacts, dict[NodeId, str]]:
    """Return the facts, and the addresses of nodes that answer by mDNS; takes a few seconds.

    `asks_network`: contact machines outside the farm, unless the node is set not to.
    """
    try:
        interfaces = networks.interfaces()
    except OSError:
        interfaces = ()
    farm_interfaces = select_interfaces(interfaces, "")
    routes = networks.parse_default_routes(text_of("/proc/net/route").splitlines())  # only Linux
    searches = _searches(data_dir)
    asks_network &= searches
    asked = farm_interfaces if asks_network else ()
    multicast, responders = probe_multicast(asked) if asked else ((), {})
    return DoctorFacts(
        all_interfaces=interfaces,
        farm_interfaces=farm_interfaces,
        searches=searches,
        default_interface=routes[0].interface if routes else "",
        gateway_answers=_gateway_answers(routes) if asks_network else None,
        multicast=multicast,
        broadcast=probe_broadcast(asked) if asked else (),
        firewalls=active_firewalls(tcp_port),
        disk=_disk(data_dir),
        tcp_port=tcp_port,
        udp_port=UDP_PORT,
    ), responders


def _searches(data_dir: Path) -> bool:
    """Return whether settings and options let the node look for others on the network."""
    config = load_config(data_dir, os.environ, {}).config
    options = dict(one.partition("=")[::2] for one in read_start_options(data_dir))
    host = options.get("--host", config.host)
    is_local = host in ("localhost", "::1") or host.startswith("127.")
    return config.discovery and "--no-discovery" not in options and not is_local


def may_stay_awake() -> bool | None:
    """Return whether logind lets this user prevent sleep; None where there is no logind."""
    if output_of("systemd-inhibit", "--list", "--no-pager") is None:
        return None
    return output_of("systemd-inhibit", "--what=sleep", "--mode=block", "true") is not None


def macos_version() -> int:
    """Return the major version of macOS; 0 on other systems."""
    major = platform.mac_ver()[0].partition(".")[0]
    return int(major) if major.isdecimal() else 0


def _gateway_answers(routes: Sequence[networks.Route]) -> bool | None:
    if not routes:
        return None
    nearby = networks.find_nearby_networks()  # contacts the gateways
    known = networks.parse_arp_table(text_of("/proc/net/arp").splitlines())
    return bool(nearby.seen) and any((route.interface, route.gateway) in known for route in routes)


def _disk(data_dir: Path) -> DataDisk | None:
    try:
        existing = next(path for path in (data_dir, *data_dir.parents) if path.exists())
        free = shutil.disk_usage(existing).free
    except OSError:
        return None
    network = network_filesystem(str(real_path(data_dir)), mounts())
    return DataDisk(
        path=str(data_dir), free=free, network=network, noexec=forbids_programs(existing)
    )

"""Facts about a machine and its network, from which the doctor derives its findings."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final, Literal

from flamenco_p2p.farm.devices import RenderDevices
from flamenco_p2p.rules.cluster.network_interfaces import Interface
from flamenco_p2p.rules.workers.machine_use import Presence

MDNS_PORT: Final = 5353


@dataclass(frozen=True, slots=True, kw_only=True)
class BroadcastEcho:
    """Whether a message to all machines on one network came back; `error`: why it was not sent."""

    interface: Interface
    heard: bool
    error: str = ""


FirewallObstacle = Literal[
    "all is blocked", "public network", "program blocked", "program not allowed"
]


@dataclass(frozen=True, slots=True, kw_only=True)
class Firewall:
    """An active firewall. `allows`: its rules are known to allow the farm's port.

    The firewalls of Windows and macOS have rules for programs: `program` is ours, `obstacles` are
    the reasons why it is blocked.
    """

    kind: Literal["ufw", "firewalld", "nftables", "iptables", "Windows Firewall", "macOS Firewall"]
    allows: bool = False
    program: str = ""
    obstacles: tuple[FirewallObstacle, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class DataDisk:
    """The disk of the data folder. `network`: its file system's name if it is a network drive."""

    path: str
    free: int
    network: str | None = None
    noexec: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class BlenderDevices:
    """A Blender of this machine, and what it can render with."""

    version: str
    devices: RenderDevices


@dataclass(frozen=True, slots=True, kw_only=True)
class OwnNode:
    """This machine's node. `notes`: its warnings about the farm.

    `connects_to_all`: false for most nodes of a large farm. `foreign_nodes`: names of nodes of
    other farms.
    """

    name: str
    port: int
    version: str
    manager_known: bool
    unreachable_addresses: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()
    connects_to_all: bool = True
    foreign_nodes: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class OtherNode:
    """Another node of the farm, as seen from this machine.

    `online`: our own node is connected to it. `seen_s`: how long ago it was last seen. `reached`:
    it answers here. `can_call_back`: it can connect to our node; None: not tested. `clock_skew_s`:
    its clock minus ours. `multicast`: its mDNS answers arrive here. `has_moved`: something else
    answers at its address.
    """

    name: str
    host: str
    port: int
    online: bool
    seen_s: float | None
    version: str = ""
    reached: bool = False
    unreachable_reason: str = ""
    can_call_back: bool | None = None
    call_back_error: str = ""
    clock_skew_s: float | None = None
    multicast: bool = False
    has_moved: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class FailingWorker:
    """A worker that fails what others complete. `wake_command`: lets it get tasks again."""

    name: str
    trouble: str
    wake_command: str


@dataclass(frozen=True, slots=True, kw_only=True)
class DoctorFacts:
    """All facts about a machine. `farm_interfaces`: those of `all_interfaces` that the farm uses.

    `default_interface`: the interface to the internet, or "". `gateway_answers`, `firewalls`: None:
    unknown. `other_local_nodes`: names of further nodes on this machine. `may_stay_awake`: whether
    logind lets the node prevent sleep; None: there is no logind. `macos`: its version, else 0.
    `searches`: whether the node is set to look for others on the network.
    """

    all_interfaces: tuple[Interface, ...]
    farm_interfaces: tuple[Interface, ...]
    searches: bool = True
    default_interface: str = ""
    gateway_answers: bool | None = None
    multicast: tuple[BroadcastEcho, ...] = ()
    broadcast: tuple[BroadcastEcho, ...] = ()
    firewalls: tuple[Firewall, ...] | None = ()
    disk: DataDisk | None = None
    blenders: tuple[BlenderDevices, ...] = ()
    unusable_blenders: tuple[str, ...] = ()  # why, in sentences
    presence: Presence | None = None
    may_stay_awake: bool | None = None
    macos: int = 0
    failing_workers: tuple[FailingWorker, ...] = ()
    own_node: OwnNode | None = None
    other_nodes: tuple[OtherNode, ...] = ()
    other_local_nodes: tuple[str, ...] = ()
    tcp_port: int = 8080
    udp_port: int = 8079

"""Find problems in a machine's connection to the farm, and say how to fix them.

`cli/doctor` collects the facts. A fact that could not be determined is None or missing, and its
checks report nothing.
"""

import ipaddress
import math
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from typing import Final

from msgspec import Struct

from flamenco_p2p.common.notices import network
from flamenco_p2p.common.units import size_text
from flamenco_p2p.farm.cluster import Finding, Verdict
from flamenco_p2p.farm.devices import (
    CYCLES,
    DENOISER,
    Drawing,
    RenderDevices,
    describe_cycles,
    describe_eevee,
    feature_names,
)
from flamenco_p2p.farm.network_obstacle import NetworkObstacle, TrustQuestion
from flamenco_p2p.farm.software import NOEXEC_REMEDY
from flamenco_p2p.rules.cluster.network_interfaces import Interface
from flamenco_p2p.rules.firewalls.macos import FIRST_THAT_ASKS
from flamenco_p2p.rules.firewalls.remedies import MDNS_PORT, firewall_remedy
from flamenco_p2p.rules.firewalls.state import Firewall
from flamenco_p2p.rules.network_obstacles import for_local_network
from flamenco_p2p.rules.root_service import GIVE_OWN_USER, RUNS_AS_ROOT
from flamenco_p2p.rules.workers.machine_use import REMEDIES, Presence
from flamenco_p2p.rules.workers.sleep import ALLOW_AWAKE, MAY_FALL_ASLEEP

LOW_DISK_BYTES: Final = 1 << 30
FULL_DISK_BYTES: Final = 100 << 20
CLOCK_WARNING_S: Final = 2.0
CLOCK_PROBLEM_S: Final = 300.0
_DRIVER_REMEDY: Final = (
    "Update or install the graphics driver, then restart the machine: Blender is then asked again."
)
_CARD_REMEDY: Final = (
    "To render EEVEE here, tick “Render with” for that card on this machine's page."
)
RECENTLY_SEEN_S: Final = 60.0  # A machine that was seen within this time is probably still on.


class BroadcastEcho(Struct, frozen=True, kw_only=True):
    interface: Interface
    heard: bool  # True if our message to all machines on this network came back.
    error: str = ""  # Why the message could not be sent.


class DataDisk(Struct, frozen=True, kw_only=True):
    path: str  # The path of the data folder.
    free: int  # The free space in bytes.
    network: str | None = None  # The type of the file system, if it is a network drive.
    noexec: bool = False


class BlenderDevices(Struct, frozen=True, kw_only=True):
    version: str
    devices: RenderDevices
    is_kept_from_drawing: bool = False  # Its card is among the machine's `unused_cards`.


class OwnNode(Struct, frozen=True, kw_only=True):
    name: str
    port: int
    version: str
    manager_known: bool
    is_manager: bool = False
    unreachable_addresses: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()  # The node's warnings about the farm.
    hanging_drives: tuple[str, ...] = ()  # Those of `notes` that are about a drive that hangs.
    connects_to_all: bool = True  # This is false for most nodes of a large farm.
    foreign_nodes: tuple[str, ...] = ()  # The names of nearby nodes of other farms.
    obstacle: NetworkObstacle | None = None
    trust_question: TrustQuestion | None = None


class OtherNode(Struct, frozen=True, kw_only=True):
    """Another node of the farm, as seen from this machine."""

    name: str
    host: str
    port: int
    online: bool  # True if our own node is connected with this node.
    seen_s: float | None  # How many seconds ago our node has last seen it.
    version: str = ""
    reached: bool = False  # True if the node has answered the doctor's own request.
    unreachable_reason: str = ""
    # Whether the node can connect to our node; None if that was not tested.
    can_call_back: bool | None = None
    call_back_error: str = ""
    clock_skew_s: float | None = None  # The node's clock minus our clock.
    multicast: bool = False  # True if the node's mDNS answers arrive here.
    has_moved: bool = False  # True if another node or program answers at this node's address.
    refuses: bool = False  # True if the machine answers, but no program listens at the port.
    # True if our node cannot dial this node, so this node calls back or a third machine relays.
    relayed: bool = False
    loses_large_packets: bool = False  # True if only short messages get there and back.
    refusal: str = ""  # The node's error message, if it refuses strangers on this network.

    @property
    def was_seen_recently(self) -> bool:
        return self.seen_s is not None and self.seen_s < RECENTLY_SEEN_S

    @property
    def is_silent(self) -> bool:
        return not (self.reached or self.multicast or self.online or self.has_moved or self.refuses)


class FailingWorker(Struct, frozen=True, kw_only=True):
    name: str
    trouble: str
    wake_command: str  # The command that lets the worker get tasks again.


class DoctorFacts(Struct, frozen=True, kw_only=True):
    all_interfaces: tuple[Interface, ...]
    farm_interfaces: tuple[Interface, ...]  # The interfaces that the farm uses.
    searches: bool = True  # True if the node is set to look for other nodes.
    default_interface: str = ""  # The name of the interface that leads to the internet.
    gateway_answers: bool | None = None
    multicast: tuple[BroadcastEcho, ...] = ()
    broadcast: tuple[BroadcastEcho, ...] = ()
    firewalls: tuple[Firewall, ...] | None = ()
    disk: DataDisk | None = None
    blenders: tuple[BlenderDevices, ...] = ()
    unusable_blenders: tuple[str, ...] = ()  # Each sentence says why a Blender cannot be used.
    blender_to_fetch: str = ""  # Its name and size, if this machine has no Blender.
    presence: Presence | None = None
    # Whether logind lets the node prevent sleep; None on systems without logind.
    may_stay_awake: bool | None = None
    has_service_of_root: bool = False
    macos: int = 0  # The major version of macOS, or 0 on other systems.
    failing_workers: tuple[FailingWorker, ...] = ()
    # The adapter names of the VPNs in which the farm is open; empty in a locked farm.
    open_subnets: tuple[str, ...] = ()  # The trusted networks that have public addresses.
    open_vpns: tuple[str, ...] = ()
    closed_vpns: tuple[str, ...] = ()
    own_node: OwnNode | None = None
    # The error message of the node that the doctor has asked, if that node has refused to answer
    # because its farm is locked, or closed on this network, or because it has another version.
    refusal: str = ""
    other_nodes: tuple[OtherNode, ...] = ()
    other_local_nodes: tuple[str, ...] = ()  # The names of further nodes on this machine.
    tcp_port: int = 8080
    udp_port: int = 8079


def run_checks(facts: DoctorFacts) -> tuple[Finding, ...]:
    checks = (
        _check_node, _check_trust, _check_disk, _check_rendering, _check_failing_workers,
        _check_presence, _check_sleep, _check_local_network, _check_single_node, _check_interfaces,
        _check_ignored_interfaces, _check_multicast, _check_broadcast, _check_firewall,
        _check_own_port, _check_client_isolation, _check_outgoing_connections,
        _check_incoming_connections, _check_clocks, _check_versions, _check_service,
    )  # fmt: skip
    return tuple(finding for check in checks for finding in check(facts))


def _check_node(facts: DoctorFacts) -> Iterator[Finding]:
    if facts.refusal:
        yield Finding("node", "problem", "The node refuses this machine.", facts.refusal)
        return
    if (own := facts.own_node) is None:
        yield Finding(
            "node", "warning",
            "flamenco-p2p is not running here, so only the machine itself was checked.",
            "Press “Add This Machine to the Farm” in Blender, or run `flamenco-p2p`. Then check "
            "again.",
        )  # fmt: skip
        return
    if own.manager_known:
        verb = "is" if own.is_manager else "reaches"
        yield Finding("node", "ok", f"“{own.name}” is running and {verb} the farm's manager.")
    else:
        yield Finding(
            "node", "problem", f"“{own.name}” is running, but cannot reach the farm's manager.",
            "If this lasts longer than half a minute, check the findings about the network below.",
        )  # fmt: skip
    if own.obstacle is not None and own.obstacle.code == network.FOREIGN_NETWORK:
        yield Finding("trust", "ok", own.obstacle.details, own.obstacle.remedy)
    if (question := own.trust_question) is not None:
        yield Finding("trust", "ok", question.details, question.remedy)
    for note in own.notes:
        hangs = note in own.hanging_drives
        yield Finding("drive", "problem", note) if hangs else Finding("farm", "warning", note)
    if own.foreign_nodes and not facts.other_nodes:
        yield Finding(
            "farm", "warning",
            f"This machine is alone, and another farm is nearby: {', '.join(own.foreign_nodes)}.",
            "If that farm has moved or has a new router, press “Trust This Network” in the "
            "Settings of one of its machines, or run `flamenco-p2p home` there. To merge two farms "
            "that have jobs, press “Accept” there; `flamenco-p2p status` shows the command.",
            is_for_other_machine=True,
        )  # fmt: skip


def _check_trust(facts: DoctorFacts) -> Iterator[Finding]:
    for subnet in facts.open_subnets:
        yield Finding(
            "trust", "warning",
            f"Everybody in the public subnet {subnet} can see the jobs, and run programs on your "
            "machines.",
            "Press “Stop trusting” under Settings or run `flamenco-p2p home --undo`, or lock the "
            "farm.",
        )  # fmt: skip
    for vpn in facts.open_vpns:
        yield Finding(
            "trust", "warning",
            f"Everybody in the VPN {vpn} can see the jobs, and run programs on your machines.",
            "If strangers are in it, press “Stop trusting” under Settings, or lock the farm.",
        )  # fmt: skip
    for vpn in facts.closed_vpns:
        yield Finding("trust", "ok", f"In the VPN {vpn}, only the farm's own machines get in.")


def _check_disk(facts: DoctorFacts) -> Iterator[Finding]:
    if (disk := facts.disk) is None:
        return
    where = f"The data folder {disk.path}"
    if disk.network is not None:
        yield Finding(
            "data folder", "problem", f"{where} is on a network drive ({disk.network}).",
            "Databases get damaged there: choose a folder on a local disk with --data-dir.",
        )  # fmt: skip
    elif disk.free < LOW_DISK_BYTES:
        verdict: Verdict = "problem" if disk.free < FULL_DISK_BYTES else "warning"
        yield Finding(
            "data folder", verdict, f"{where} has only {size_text(disk.free)} of free space.",
            "Free some space: with a full disk this machine saves no changes and does not vote.",
        )  # fmt: skip
    else:
        yield Finding(
            "data folder", "ok", f"{where} is on a local disk with {size_text(disk.free)} free."
        )


def _check_rendering(facts: DoctorFacts) -> Iterator[Finding]:
    if facts.disk is not None and facts.disk.noexec:
        yield Finding(
            "rendering", "warning",
            f"The data folder {facts.disk.path} is on a disk that is mounted with noexec, so a "
            "Blender that is copied from another machine cannot run.",
            NOEXEC_REMEDY,
        )  # fmt: skip
    if facts.blender_to_fetch:
        yield Finding(
            "blender", "warning",
            f"This machine has no Blender. It can fetch {facts.blender_to_fetch}.",
            "Press “Fetch Blender” on the farm's page, or run `flamenco-p2p fetch-blender`.",
        )  # fmt: skip
    for why in facts.unusable_blenders:
        yield Finding("rendering", "warning", why)
    for blender in facts.blenders:
        name, devices = f"Blender {blender.version}", blender.devices
        if devices.problem:
            yield Finding("rendering", "warning", f"{name}: {devices.problem}", _DRIVER_REMEDY)
        elif devices.eevee is Drawing.IMPOSSIBLE:
            remedy = _CARD_REMEDY if blender.is_kept_from_drawing else _DRIVER_REMEDY
            yield Finding("rendering", "warning", f"{name}: {describe_eevee(devices)}", remedy)
        text = f"{name} renders with: {describe_cycles(devices)}. {describe_eevee(devices)}"
        if missing := [one for one in (CYCLES, DENOISER) if one in devices.missing_features]:
            text += f" It lacks {feature_names(missing)}; Blender from blender.org has it."
        yield Finding("rendering", "ok", text.rstrip())


def _check_failing_workers(facts: DoctorFacts) -> Iterator[Finding]:
    for worker in facts.failing_workers:
        yield Finding(
            "failures", "warning", f"{worker.name}: {worker.trouble}",
            f"Once that is repaired, end its probation:\n{worker.wake_command}",
        )  # fmt: skip


def _check_presence(facts: DoctorFacts) -> Iterator[Finding]:
    if (presence := facts.presence) is None:
        return
    if presence.idle_s is None:
        yield Finding(
            "use", "warning",
            f"It is unknown when somebody uses this machine: {presence.unknown}. So it always "
            "renders gently.",
            REMEDIES.get(presence.unknown, ""),
        )  # fmt: skip
    elif presence.idle_s == math.inf:
        yield Finding("use", "ok", "No login was found at a screen of this machine.")
    else:
        now = f" At present: {presence.occupied_by}." if presence.occupied_by else ""
        yield Finding("use", "ok", f"It is known when somebody uses this machine.{now}")


def _check_sleep(facts: DoctorFacts) -> Iterator[Finding]:
    if facts.may_stay_awake:
        yield Finding("sleep", "ok", "The node may keep this machine awake while it renders.")
    elif facts.may_stay_awake is not None:
        yield Finding("sleep", "warning", MAY_FALL_ASLEEP, ALLOW_AWAKE)


def _check_service(facts: DoctorFacts) -> Iterator[Finding]:
    if facts.has_service_of_root:
        yield Finding("service", "warning", RUNS_AS_ROOT, GIVE_OWN_USER)


def _check_local_network(facts: DoctorFacts) -> Iterator[Finding]:
    """Point out macOS' permission “Local Network”, unless the node has a peer.

    Programs in a terminal need no permission, so the doctor's own network tests say nothing about
    it.
    """
    obstacle = None if facts.own_node is None else facts.own_node.obstacle
    if obstacle is not None and obstacle.code == network.NO_LOCAL_NETWORK:
        yield Finding("local network", "problem", obstacle.details, obstacle.remedy)
    elif facts.macos >= FIRST_THAT_ASKS and not any(one.online for one in facts.other_nodes):
        yield Finding(
            "local network", "warning",
            "macOS lets the node find other machines only if it may use the local network.",
            for_local_network().remedy,
        )  # fmt: skip


def _check_single_node(facts: DoctorFacts) -> Iterator[Finding]:
    if facts.other_local_nodes:
        yield Finding(
            "one node", "warning",
            f"More than one node runs on this machine, also {', '.join(facts.other_local_nodes)}.",
            "Stop the others, unless you are testing: copies of the farm's data on one machine are "
            "lost together.",
        )  # fmt: skip


def _check_interfaces(facts: DoctorFacts) -> Iterator[Finding]:
    outside = [each for each in facts.farm_interfaces if not each.loopback]
    if outside and not facts.searches:
        yield Finding(
            "network", "warning", "This machine is set not to search for others.",
            "Unless that is wanted, remove --host and --no-discovery, or these settings.",
        )  # fmt: skip
    elif outside:
        yield Finding(
            "network", "ok", f"Other machines are searched for on {_list_interfaces(outside)}."
        )
    else:
        yield Finding(
            "network", "problem", "This machine is not connected to a network.",
            "Plug in a cable or join a Wi-Fi network, and check that the router gives it an "
            "address. Until then it is a farm of its own.",
        )  # fmt: skip


def _check_ignored_interfaces(facts: DoctorFacts) -> Iterator[Finding]:
    ignored = [
        each
        for each in facts.all_interfaces
        if each.up and not each.loopback and each not in facts.farm_interfaces
    ]
    if not ignored:
        return
    if any(each.name == facts.default_interface for each in ignored):
        yield Finding(
            "VPN", "warning",
            f"All network traffic goes through {facts.default_interface}, probably a VPN.",
            "Many VPNs block the local network. If other machines are not found, allow “local "
            "network access” in the VPN, or turn it off to test.",
        )  # fmt: skip
    yield Finding(
        "left out", "ok",
        f"Other machines are not searched for on {_list_interfaces(ignored)}, which seem to "
        "belong to VPNs, containers or virtual machines. To find one there, use “Join by "
        "address” or --join HOST.",
    )  # fmt: skip


def _check_multicast(facts: DoctorFacts) -> Iterator[Finding]:
    for echo in facts.multicast:
        if not echo.interface.loopback:
            yield _echo_finding(
                echo, "multicast", f"{MDNS_PORT}/udp",
                "Open {port} in the firewall, in and out. On Wi-Fi, try changing “multicast” or "
                "“IGMP snooping” of the access point. Broadcasts and “Join by address” (--join "
                "HOST) work without it.",
            )  # fmt: skip
    if not facts.multicast:
        return  # Without a multicast test, no node was asked by mDNS.
    silent = [one for one in _on_local_network(facts) if one.reached]
    if answering := [one for one in facts.other_nodes if one.multicast]:
        yield Finding("mDNS", "ok", f"Other nodes answer by mDNS: {_list_nodes(answering)}.")
    elif silent:
        yield Finding(
            "mDNS", "warning",
            f"No mDNS answer from {_list_nodes(silent)}; only direct connections work.",
            f"The network or a firewall blocks {MDNS_PORT}/udp. Machines that know each other "
            "stay connected; new ones may need “Join by address” (--join HOST).",
        )  # fmt: skip


def _check_broadcast(facts: DoctorFacts) -> Iterator[Finding]:
    for echo in facts.broadcast:
        yield _echo_finding(
            echo, "broadcast", f"{facts.udp_port}/udp",
            "Open {port} in the firewall, in and out. mDNS and “Join by address” (--join HOST) "
            "work without it.",
        )  # fmt: skip


def _echo_finding(echo: BroadcastEcho, name: str, port: str, remedy: str) -> Finding:
    where = f"{echo.interface.name} ({echo.interface.address})"
    if echo.heard:
        return Finding(name, "ok", f"This machine hears its own discovery messages on {where}.")
    why = f": {echo.error}" if echo.error else ""
    return Finding(
        name, "warning", f"Discovery messages on {where} do not arrive{why}.",
        remedy.format(port=port),
    )  # fmt: skip


def _check_firewall(facts: DoctorFacts) -> Iterator[Finding]:
    if facts.firewalls is None:
        yield Finding(
            "firewall", "ok",
            "This user cannot see whether a firewall is active; run the doctor as administrator to "
            "find out.",
        )  # fmt: skip
        return
    can_connect = any(other.can_call_back for other in facts.other_nodes)
    is_blocked = any(other.can_call_back is False for other in facts.other_nodes)
    is_harmful = any(
        other.can_call_back is False and not _needs_no_dialling(other, facts)
        for other in facts.other_nodes
    )
    for firewall in facts.firewalls:
        if can_connect and not is_blocked:
            yield Finding(
                "firewall", "ok", f"{firewall.name} is active and lets other machines connect."
            )
        elif firewall.allows and is_blocked and not can_connect:
            yield Finding(
                "firewall", "warning",
                f"{firewall.name} allows flamenco-p2p, but no other machine can connect.",
                "Look for another firewall, such as that of a virus scanner or a VPN program.",
            )  # fmt: skip
        elif firewall.allows:
            yield Finding("firewall", "ok", f"{firewall.name} is active and allows flamenco-p2p.")
        else:
            verdict: Verdict = "problem" if is_harmful else "warning"
            blocks = "blocks" if is_blocked or firewall.allows is False else "may block"
            yield Finding(
                "firewall", verdict, f"{firewall.name} is active and {blocks} other machines.",
                firewall_remedy(firewall, facts.tcp_port, (MDNS_PORT, facts.udp_port)),
            )  # fmt: skip
    if not facts.firewalls:
        yield Finding("firewall", "ok", "No active firewall was found on this machine.")


def _needs_no_dialling(other: OtherNode, facts: DoctorFacts) -> bool:
    """Return whether `other` need not be able to dial our node, as our node dials it on request.

    The versions must be equal, because an older node may not send such a request.
    """
    return other.online and facts.own_node is not None and other.version == facts.own_node.version


def _check_own_port(facts: DoctorFacts) -> Iterator[Finding]:
    if (own := facts.own_node) is None:
        return
    if not own.unreachable_addresses:
        yield Finding(
            "own port", "ok", f"The node answers on port {own.port} at all its addresses."
        )
    for address in own.unreachable_addresses:
        yield Finding(
            "own port", "warning", f"The node does not answer at {address}:{own.port}.",
            "Other machines cannot reach it there. Start it without --host (setting `host`): then "
            "it serves on all networks.",
        )  # fmt: skip


def _check_client_isolation(facts: DoctorFacts) -> Iterator[Finding]:
    nearby = list(_on_local_network(facts))
    silent = [other for other in nearby if other.is_silent and other.was_seen_recently]
    if silent and len(silent) == len(nearby) and facts.gateway_answers:
        yield Finding(
            "client isolation", "problem",
            f"The router answers, but {_list_nodes(silent)} on the same network cannot be reached, "
            "not even by mDNS.",
            "Unless they were just turned off or unplugged, the access point probably isolates its "
            "clients. Turn off “client isolation” (“AP isolation”, “guest network”), or use a "
            "cable.",
        )  # fmt: skip


def _check_outgoing_connections(facts: DoctorFacts) -> Iterator[Finding]:
    heard = Counter((one.host, one.port) for one in facts.other_nodes if one.multicast)
    connects_to_all = facts.own_node is not None and facts.own_node.connects_to_all
    for other in facts.other_nodes:
        address = f"{other.host}:{other.port}" if other.host else "an unknown address"
        if other.relayed:
            yield Finding(
                "reaching", "ok",
                f"{other.name} is connected: it calls back, or another machine passes its data on.",
            )  # fmt: skip
        elif other.loses_large_packets:
            yield Finding(
                "reaching", "problem",
                f"{other.name} answers short messages at {address}, but long ones get lost.",
                "A switch or a VPN on the way drops large packets. On both machines, turn off "
                "“Jumbo Frames” of the network card, or set its MTU to 1500; in a VPN, try 1280.",
            )  # fmt: skip
        elif other.refusal and not other.online:
            yield Finding(
                "reaching", "warning", f"{other.name} refuses strangers at {address}.",
                other.refusal,
            )  # fmt: skip
        elif other.multicast and (other.has_moved or heard[other.host, other.port] > 1):
            yield Finding(
                "reaching", "problem",
                f"{other.name} and another machine have the same address, {other.host}.",
                "Let both get their addresses automatically (DHCP), or give one another address.",
            )  # fmt: skip
        elif other.multicast and not (other.reached or other in _on_local_network(facts)):
            yield Finding(
                "reaching", "problem",
                f"{other.name} is running, but its address, {other.host}, is in another subnet.",
                "After a change of the router, unplug and reconnect both machines, so that they "
                "get new addresses. Check fixed addresses, too.",
            )  # fmt: skip
        elif other.reached and not other.online and connects_to_all:
            yield Finding(
                "reaching", "problem",
                f"{other.name} answers at {address}, but is not connected with this machine.",
                f"If this lasts longer than half a minute, run the doctor on {other.name}.",
            )  # fmt: skip
        elif other.reached:
            yield Finding("reaching", "ok", f"{other.name} answers at {address}.")
        elif other.has_moved:
            yield Finding(
                "reaching", "warning",
                f"{other.name} is not found; another machine now has its address, {address}.",
                "It is probably off or asleep. If not, name its new address in “Join by "
                "address”, or with --join HOST.",
            )  # fmt: skip
        else:
            yield _without_answer(other, address, facts)


def _without_answer(other: OtherNode, address: str, facts: DoctorFacts) -> Finding:
    no_answer = f"does not answer at {address} ({other.unreachable_reason})."
    if not other.host:
        no_answer = "cannot be reached: its address is not known."
    if facts.searches and all(one.loopback for one in facts.farm_interfaces):
        return Finding("reaching", "warning", f"Without a network, {other.name} is not reached.")
    if other.online or other.multicast:
        return Finding(
            "reaching", "problem", f"{other.name} is running, but {no_answer}",
            f"Open {other.port}/tcp in the firewall of {other.name}, and run the doctor there.",
        )  # fmt: skip
    if other.refuses:
        return Finding(
            "reaching", "warning", f"The connection to {other.name}, at {address}, is refused.",
            "Start flamenco-p2p there. If it runs, run the doctor there.",
        )  # fmt: skip
    if other.was_seen_recently:
        return Finding(
            "reaching", "problem",
            f"{other.name} was connected within the last minute, but {no_answer}",
            f"Check its power and network, and that its firewall allows {other.port}/tcp.",
        )  # fmt: skip
    return Finding(
        "reaching", "warning", f"{other.name} {no_answer}",
        "It is probably off or asleep. If not, run the doctor there: a Wi-Fi network may isolate "
        "its clients (“client isolation”).",
    )  # fmt: skip


def _check_incoming_connections(facts: DoctorFacts) -> Iterator[Finding]:
    for other in facts.other_nodes:
        if other.can_call_back:
            yield Finding("called back", "ok", f"{other.name} can connect to this machine.")
        elif other.can_call_back is False and _needs_no_dialling(other, facts):
            yield Finding(
                "called back", "ok",
                f"{other.name} cannot connect to this machine, so this machine connects to it.",
            )  # fmt: skip
        elif other.can_call_back is False:
            yield Finding(
                "called back", "problem",
                f"{other.name} cannot connect to this machine ({other.call_back_error}).",
                f"Open {facts.tcp_port}/tcp in this machine's firewall.",
            )  # fmt: skip


def _check_clocks(facts: DoctorFacts) -> Iterator[Finding]:
    known = [
        (other, other.clock_skew_s) for other in facts.other_nodes if other.clock_skew_s is not None
    ]
    for other, skew_s in known:
        if abs(skew_s) > CLOCK_WARNING_S:
            verdict: Verdict = "problem" if abs(skew_s) > CLOCK_PROBLEM_S else "warning"
            direction = "ahead of" if skew_s > 0 else "behind"
            yield Finding(
                "clock", verdict,
                f"The clock of {other.name} is {abs(skew_s):.0f} s {direction} this machine's.",
                "Set the time automatically on both (NTP). Until then some times are wrong, and "
                "when two people change the same thing, the older change may win.",
            )  # fmt: skip
    if known and all(abs(skew_s) <= CLOCK_WARNING_S for _, skew_s in known):
        yield Finding("clock", "ok", "The clocks of all machines that answer agree.")


def _check_versions(facts: DoctorFacts) -> Iterator[Finding]:
    if (own := facts.own_node) is None:
        return
    others = [other for other in facts.other_nodes if other.version]
    different = [other for other in others if other.version != own.version]
    for other in different:
        yield Finding(
            "version", "warning", f"{other.name} has version {other.version}, this machine "
            f"{own.version}.",
            "They work together. New features wait until all machines are updated.",
        )  # fmt: skip
    if others and not different:
        yield Finding("version", "ok", f"All machines have version {own.version}.")


def _on_local_network(facts: DoctorFacts) -> Iterator[OtherNode]:
    for other in facts.other_nodes:
        with suppress(ValueError):  # Nodes with a host name instead of an IP address are skipped.
            ip = ipaddress.ip_address(other.host)
            if any(ip in each.network for each in facts.farm_interfaces if not each.loopback):
                yield other


def _list_interfaces(interfaces: Sequence[Interface]) -> str:
    return ", ".join(f"{each.name} ({each.address})" for each in interfaces)


def _list_nodes(nodes: Iterable[OtherNode]) -> str:
    return ", ".join(node.name for node in nodes)

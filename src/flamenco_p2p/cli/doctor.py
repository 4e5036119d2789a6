"""`doctor`: gathers facts about this machine, its firewalls and the farm's nodes.

`rules/doctor` judges them. The probes change nothing, need no root and raise nothing: what cannot
be read in time counts as unknown, and a node that does not answer is a fact. Most of them block.
"""

import asyncio
import os
import re
import secrets
import select
import shutil
import socket
import sys
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, suppress
from datetime import datetime
from pathlib import Path
from typing import Final, NamedTuple
from urllib.parse import urlsplit

import click
from msgspec.structs import replace

from flamenco_p2p import __version__, clock, routes
from flamenco_p2p.autostart.linux import has_unit_of_root
from flamenco_p2p.cli.hints import with_command
from flamenco_p2p.cli.output import print_json, print_line, print_note, wants_json
from flamenco_p2p.cli.summary import wake_command
from flamenco_p2p.cli.tables import coloured, console
from flamenco_p2p.cli.target import TargetNode, data_dir_option, json_option, target_node
from flamenco_p2p.client.connection import Connection
from flamenco_p2p.client.errors import FarmSaid, FarmUnreachable
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.cluster.network.discovery import SERVICE, UDP_PORT
from flamenco_p2p.cluster.upkeep import FULL_MESH_BELOW_NODES
from flamenco_p2p.common.errors import FarmError, Locked, OtherVersion, Unknown, WrongNode
from flamenco_p2p.common.text import count_noun
from flamenco_p2p.config import DEFAULT_PORT, load_config
from flamenco_p2p.data_folder import read_start_options
from flamenco_p2p.farm.cluster import Finding
from flamenco_p2p.farm.ids import NodeId, format_id
from flamenco_p2p.files.copy_folder import CopyFolder
from flamenco_p2p.presence.sensor import PresenceSensor
from flamenco_p2p.rules.cluster.network_interfaces import Interface, select_interfaces
from flamenco_p2p.rules.cluster.routers import Router, linux_routers
from flamenco_p2p.rules.doctor import (
    BlenderDevices,
    BroadcastEcho,
    DataDisk,
    DoctorFacts,
    FailingWorker,
    OtherNode,
    OwnNode,
    run_checks,
)
from flamenco_p2p.rules.files.network_filesystems import network_filesystem
from flamenco_p2p.rules.firewalls.remedies import MDNS_PORT
from flamenco_p2p.rules.firewalls.state import Firewall
from flamenco_p2p.system import networks
from flamenco_p2p.system.disk import mounts, real_path
from flamenco_p2p.system.errors import connection_error_text, forbids_programs
from flamenco_p2p.system.firewall.reading import active_firewalls, adapters_in_use, macos_version
from flamenco_p2p.system.sockets import udp_socket
from flamenco_p2p.system.tools import output_of, text_of
from flamenco_p2p.wire.farm_info import Cluster, ClusterNode
from flamenco_p2p.worker.blender.card_use import is_kept_from_drawing, with_usable_cards
from flamenco_p2p.worker.blender.devices import with_known_devices, with_known_drawing_setups
from flamenco_p2p.worker.programs import find_programs, format_version

ANSWER_TIMEOUT_S: Final = 5.0
MAX_PEERS: Final = 50  # enough to show a problem of the network
MAX_CONCURRENT: Final = 10
_LONG_PAGE: Final = "/web/app.js"  # every node serves it, also to strangers
_LONG_REQUEST_BYTES: Final = 7000  # a node accepts headers of up to 8 kB

LISTEN_S: Final = 2.0
_MDNS_GROUP: Final = "224.0.0.251"
_AS_RESPONDERS: Final[list[tuple[int, int, int]]] = []
if sys.platform == "linux":
    _AS_RESPONDERS.append((socket.SOL_SOCKET, socket.SO_REUSEPORT, 1))
_MAX_DATAGRAM_BYTES: Final = 9000
_ID_LABEL: Final = rb"\x20([0-9a-f]{32})"  # a label begins with its length
_RESPONSE_FLAG: Final = 0x80  # in the third byte of an mDNS message


@click.command()
@json_option
@data_dir_option()
@click.option(
    "--farm-only", is_flag=True, help="Contact only the farm's own machines, not the network."
)
def doctor(*, farm_only: bool) -> None:
    """Diagnose problems with this machine and its network.

    The doctor checks this machine, its networks and its firewall, and asks the other nodes to
    connect back. The exit status is 1 if there is a problem.
    """
    if not wants_json():
        print_note("Checking this machine and its networks; this takes a few seconds.")
    findings = run_checks(asyncio.run(collect_facts(target_node(), farm_only=farm_only)))
    if wants_json():
        print_json({"version": __version__, "findings": findings})
    else:
        _print_findings(findings)
    if any(finding.verdict == "problem" for finding in findings):
        click.get_current_context().exit(1)


async def collect_facts(target: TargetNode, *, farm_only: bool) -> DoctorFacts:
    url = await asyncio.to_thread(target.url)
    cluster = await query_own_node(url)
    port = DEFAULT_PORT if cluster is None else port_of(url)
    facts, responders = await asyncio.to_thread(
        inspect_machine, target.data_dir, port, asks_network=not farm_only
    )
    if cluster is not None:
        facts = await probe_peers(cluster, facts, responders)
        if any(one.online and not one.reached for one in facts.other_nodes):
            # A machine that has only just gone counts as online for some seconds.
            facts = await probe_peers(await query_own_node(url) or cluster, facts, responders)
        facts = replace(facts, failing_workers=await _failing_workers(url))
        if not cluster.locked:
            facts = await _with_networks(facts, url)
    sensor = PresenceSensor()
    try:
        facts = replace(facts, presence=await sensor.look(()))
    finally:
        await sensor.close()
    return replace(
        await _with_blenders(facts, target),
        may_stay_awake=await asyncio.to_thread(may_stay_awake),
        has_service_of_root=await asyncio.to_thread(has_unit_of_root),
        macos=await asyncio.to_thread(macos_version),
        firewalls=await asyncio.to_thread(_firewalls, facts),
        refusal="" if cluster is not None else await _refusal_at(url),
    )


async def _with_networks(facts: DoctorFacts, url: str) -> DoctorFacts:
    async with FarmClient(url) as farm:
        answer = await _answer_or_error(farm.call(routes.FETCH_NETWORKS))
    if isinstance(answer, _NoAnswer):
        return facts
    public = (one for one in answer.networks if one.is_public)
    return replace(
        facts,
        open_vpns=tuple(one.interface for one in answer.vpns if one.is_trusted),
        closed_vpns=tuple(one.interface for one in answer.vpns if not one.is_trusted),
        open_subnets=tuple(one.network for one in public if one.is_trusted),
    )


def _firewalls(facts: DoctorFacts) -> tuple[Firewall, ...] | None:
    hosts = [one.host for one in facts.other_nodes]
    adapters = adapters_in_use(networks.find_nearby_networks(), hosts)
    return active_firewalls(adapters, facts.tcp_port)


async def _refusal_at(url: str) -> str:
    """Return the words with which a node is locked, closed or of another version; else ""."""
    async with FarmClient(url) as farm:
        answer = await _answer_or_error(farm.call(routes.GET_CLUSTER))
    refusals = (Locked.status, OtherVersion.status)
    return answer.why if isinstance(answer, _NoAnswer) and answer.status in refusals else ""


async def _failing_workers(url: str) -> tuple[FailingWorker, ...]:
    try:
        async with asyncio.timeout(ANSWER_TIMEOUT_S), FarmClient(url) as farm:
            workers = (await farm.call(routes.FETCH_WORKERS, query={"search": ""})).workers
    except FarmError, TimeoutError:  # other checks report it
        return ()
    return tuple(
        FailingWorker(name=one.name, trouble=one.trouble, wake_command=wake_command(one))
        for one in workers
        if one.trouble
    )


async def _with_blenders(facts: DoctorFacts, target: TargetNode) -> DoctorFacts:
    """Add the Blenders that do not start, and those whose devices are known without asking."""
    settings = await asyncio.to_thread(load_config, target.data_dir, {}, {})
    copies = await asyncio.to_thread(CopyFolder(target.data_dir).blenders)
    programs = await with_known_devices(await find_programs((*settings.config.blenders, *copies)))
    programs = await asyncio.to_thread(with_known_drawing_setups, programs)
    programs = with_usable_cards(programs, settings.config.unused_cards)
    blenders = tuple(
        BlenderDevices(
            version=format_version(one.version),
            devices=one.devices,
            is_kept_from_drawing=is_kept_from_drawing(one),
        )
        for one in programs.blenders
        if one.devices is not None
    )
    offer = programs.fetchable.offer if programs.fetchable and not programs.blenders else ""
    return replace(
        facts, blenders=blenders, unusable_blenders=programs.missing, blender_to_fetch=offer
    )


def _print_findings(findings: tuple[Finding, ...]) -> None:
    target = console()
    for finding in findings:
        target.print(coloured(f"{finding.verdict:8}"), f"{finding.name}: {finding.finding}")
        if finding.remedy:
            remedy = with_command(finding.remedy, is_for_other_machine=finding.is_for_other_machine)
            advice, *commands = remedy.splitlines()
            target.print(f"         → {advice}")
            for command in commands:  # on one line, so that it can be copied
                target.print(command, soft_wrap=True)
    problems = sum(finding.verdict == "problem" for finding in findings)
    warnings = sum(finding.verdict == "warning" for finding in findings)
    print_line(f"{_counted(problems, 'problem').capitalize()}, {_counted(warnings, 'warning')}.")


def _counted(number: int, noun: str) -> str:
    return count_noun(number, noun) if number else f"no {noun}s"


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
    gateways = linux_routers(text_of("/proc/net/route"))  # only Linux
    searches = _discovery_is_on(data_dir)
    asks_network &= searches
    asked = farm_interfaces if asks_network else ()
    multicast, responders = probe_multicast(asked) if asked else ((), {})
    return DoctorFacts(
        all_interfaces=interfaces,
        farm_interfaces=farm_interfaces,
        searches=searches,
        default_interface=gateways[0].interface if gateways else "",
        gateway_answers=_gateway_answers(gateways) if asks_network else None,
        multicast=multicast,
        broadcast=probe_broadcast(asked) if asked else (),
        disk=_disk(data_dir),
        tcp_port=tcp_port,
        udp_port=UDP_PORT,
    ), responders


def _discovery_is_on(data_dir: Path) -> bool:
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


def _gateway_answers(gateways: Sequence[Router]) -> bool | None:
    if not gateways:
        return None
    return any(link.is_identified for link in networks.find_nearby_networks().links())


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


class _NoAnswer(NamedTuple):
    why: str
    status: int = 0
    is_refused: bool = False


def port_of(url: str) -> int:
    return urlsplit(url).port or 80


async def query_own_node(url: str) -> Cluster | None:
    async with FarmClient(url) as farm:
        answer = await _answer_or_error(farm.call(routes.GET_CLUSTER))
    return None if isinstance(answer, _NoAnswer) else answer


async def probe_peers(
    cluster: Cluster, facts: DoctorFacts, responders: Mapping[NodeId, str]
) -> DoctorFacts:
    """Add the farm's other nodes to the facts. `responders`: from where they answered by mDNS."""
    port, addresses = facts.tcp_port, {each.address for each in facts.all_interfaces if each.up}
    own_hosts = addresses | {"localhost"}
    heard_at = {format_id(node): host for node, host in responders.items()}
    online = (node for node in cluster.nodes if node.online)  # another may have had this address
    own = next((n for n in online if port_of(n.url) == port and _host(n.url) in own_hosts), None)
    others = [node for node in cluster.nodes if node is not own and not node.power.is_down]
    local = [node.name for node in others if _host(node.url) in own_hosts and node.online]
    limit = asyncio.Semaphore(MAX_CONCURRENT)

    async def probe(node: ClusterNode) -> OtherNode:
        async with limit:
            other, loses = await asyncio.gather(
                _probe_peer(node, port, heard_at.get(node.id, "")), _loses_large_packets(node)
            )
        if loses:
            other = replace(other, reached=True, loses_large_packets=True)
        if cluster.locked:  # its nodes refuse every doctor but their own
            other = replace(other, refusal="")
        return replace(other, relayed=node.relayed and node.online)

    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(probe(node)) for node in others[:MAX_PEERS]]
        unreachable = group.create_task(_unreachable_addresses(facts.farm_interfaces, port))
    strangers = [each.node_name for each in cluster.strangers if _host(each.url) in addresses]
    return replace(
        facts,
        own_node=OwnNode(
            name="this node" if own is None else own.name,
            port=port,
            version="" if own is None else own.version,
            manager_known=cluster.manager is not None,
            is_manager=own is not None and own.role == "leader",
            unreachable_addresses=unreachable.result(),
            notes=cluster.notes,
            obstacle=cluster.obstacle,
            trust_question=cluster.trust_question,
            hanging_drives=cluster.hanging_drives,
            foreign_nodes=tuple(each.node_name for each in cluster.strangers),
            connects_to_all=len(cluster.nodes) < FULL_MESH_BELOW_NODES
            or (own is not None and own.role == "leader"),
        ),
        other_nodes=tuple(task.result() for task in tasks),
        other_local_nodes=tuple(dict.fromkeys([*local, *strangers])),
    )


async def _probe_peer(node: ClusterNode, port: int, heard_at: str) -> OtherNode:
    """Call one node, compare the clocks, and ask it to connect back."""
    if heard_at and not node.online:  # the known address may be outdated
        its_port = port_of(node.url) if node.url else port
        node = replace(node, url=f"http://{heard_at}:{its_port}")
    host = _host(node.url)
    known = OtherNode(
        name=node.name, host=host, port=port_of(node.url), online=node.online, seen_s=node.seen_s,
        version=node.version, multicast=bool(heard_at),
        unreachable_reason="" if node.url else "its address is not known",
    )  # fmt: skip
    if not node.url:
        return known
    async with FarmClient(node.url, addressee=node.id) as farm:
        started_s = clock.steady_s()
        answer = await _answer_or_error(farm.call(routes.GET_CLUSTER))
        took_s = clock.steady_s() - started_s
        if isinstance(answer, _NoAnswer):
            if answer.status == Locked.status:  # it tells only other nodes more
                return replace(known, reached=True, refusal=answer.why)
            if answer.status == OtherVersion.status:  # the check of versions reports it
                return replace(known, reached=True)
            has_moved = answer.status in (WrongNode.status, Unknown.status)  # or a web server
            known = replace(known, unreachable_reason=answer.why, has_moved=has_moved)
            return replace(known, refuses=answer.is_refused)
        known = replace(known, reached=True, clock_skew_s=_clock_skew_s(answer, took_s))
        reach = await _answer_or_error(farm.call(routes.CHECK_REACHABILITY, query={"port": port}))
    if isinstance(reach, _NoAnswer):
        return known
    return replace(known, can_call_back=reach.reached, call_back_error=reach.why)


async def _loses_large_packets(node: ClusterNode) -> bool:
    """Return whether a node answers short requests before and after a long one, but not that."""
    if not node.url:
        return False

    async def is_answered(path: str, padding: str = "") -> bool:
        async with Connection(node.url) as line:
            asking = line.call("GET", path, headers={"X-Padding": padding})
            return not isinstance(await _answer_or_error(asking), _NoAnswer)

    short = routes.GET_VERSION.path
    return (
        await is_answered(short)
        and not await is_answered(_LONG_PAGE, "x" * _LONG_REQUEST_BYTES)
        and await is_answered(short)
    )


def _clock_skew_s(cluster: Cluster, took_s: float) -> float | None:
    """Return how far a node's clock is ahead, assuming that it was read midway through the call."""
    try:
        theirs = datetime.fromisoformat(cluster.now)
    except ValueError:
        return None
    return (theirs - clock.local_now()).total_seconds() + took_s / 2


async def _unreachable_addresses(interfaces: Sequence[Interface], port: int) -> tuple[str, ...]:
    unreachable = []
    for address in sorted(each.address for each in interfaces if not each.loopback):
        host = f"[{address}]" if ":" in address else address
        async with FarmClient(f"http://{host}:{port}") as farm:
            if isinstance(await _answer_or_error(farm.call(routes.GET_VERSION)), _NoAnswer):
                unreachable.append(address)
    return tuple(unreachable)


async def _answer_or_error[T](request: Awaitable[T]) -> T | _NoAnswer:
    try:
        async with asyncio.timeout(ANSWER_TIMEOUT_S):
            return await request
    except TimeoutError:
        return _NoAnswer("no answer")
    except FarmUnreachable as error:
        return _NoAnswer(error.why, is_refused=error.is_due_to(ConnectionRefusedError))
    except OtherVersion as error:
        return _NoAnswer(str(error), error.status)
    except FarmError as error:
        return _NoAnswer(str(error), error.answered if isinstance(error, FarmSaid) else 0)


def _host(url: str) -> str:
    return urlsplit(url).hostname or ""


def probe_multicast(
    interfaces: Sequence[Interface],
) -> tuple[tuple[BroadcastEcho, ...], dict[NodeId, str]]:
    """Query all networks for nodes by mDNS; return what came back, and where nodes answered."""
    tokens = {secrets.token_bytes(2): each for each in interfaces if not each.is_ipv6}
    received: set[bytes] = set()
    responders: dict[NodeId, str] = {}
    errors: dict[Interface, str] = {}
    with ExitStack() as stack:
        sockets = []
        for token, interface in tokens.items():
            try:
                listener = stack.enter_context(udp_socket(MDNS_PORT, *_AS_RESPONDERS))
                own = socket.inet_aton(interface.address)
                group = socket.inet_aton(_MDNS_GROUP)
                listener.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, group + own)
                listener.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, own)
                listener.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_TTL, 255)
                listener.sendto(_mdns_query(token), (_MDNS_GROUP, MDNS_PORT))
                sockets.append(listener)
            except OSError as error:
                errors[interface] = connection_error_text(error)
        for data, host in _listen(sockets, lambda: False):
            received.add(data[:2])
            if SERVICE.split(".")[0].encode() in data and data[2] & _RESPONSE_FLAG:
                for label in re.findall(_ID_LABEL, data):
                    responders[NodeId(bytes.fromhex(label.decode()))] = host
    echoes = tuple(
        BroadcastEcho(interface=interface, heard=token in received, error=errors.get(interface, ""))
        for token, interface in tokens.items()
    )
    return echoes, responders


def probe_broadcast(interfaces: Sequence[Interface]) -> tuple[BroadcastEcho, ...]:
    tokens = {secrets.token_bytes(16): n for n in interfaces if n.broadcast and not n.loopback}
    received: set[bytes] = set()
    errors: dict[Interface, str] = {}
    try:
        with udp_socket(UDP_PORT, (socket.SOL_SOCKET, socket.SO_BROADCAST, 1)) as listener:
            for token, interface in tokens.items():
                try:
                    listener.sendto(token, (interface.broadcast or "", UDP_PORT))
                except OSError as error:
                    errors[interface] = connection_error_text(error)
            for data, _ in _listen([listener], lambda: received.issuperset(tokens)):
                received.add(data)
    except OSError as error:
        errors = dict.fromkeys(tokens.values(), connection_error_text(error))
    return tuple(
        BroadcastEcho(interface=interface, heard=token in received, error=errors.get(interface, ""))
        for token, interface in tokens.items()
    )


def _mdns_query(token: bytes) -> bytes:
    """Return the mDNS query for all nodes, with `token` as its id, which responders ignore."""
    labels = b"".join(bytes([len(part)]) + part.encode() for part in SERVICE.split("."))
    return token + bytes.fromhex("0000 0001 0000 0000 0000") + labels + bytes.fromhex("000c 0001")


def _listen(
    sockets: Sequence[socket.socket], enough: Callable[[], bool]
) -> Iterator[tuple[bytes, str]]:
    """Yield datagrams and their senders, for two seconds or until `enough` returns True."""
    until_s = clock.steady_s() + LISTEN_S
    while sockets and not enough() and (left_s := until_s - clock.steady_s()) > 0:
        for listener in select.select(sockets, (), (), left_s)[0]:
            with suppress(OSError):
                data, (host, _) = listener.recvfrom(_MAX_DATAGRAM_BYTES)
                yield data, host

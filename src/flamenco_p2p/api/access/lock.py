"""Handlers that lock and unlock the farm, show who is let in, remove machines and manage links."""

from __future__ import annotations

from contextlib import suppress
from typing import Final

from aiohttp import web

from flamenco_p2p.api.middleware.read_only_visitors import READ_ONLY_VISITORS
from flamenco_p2p.api.request_context import (
    FARM,
    Farm,
    caller_of,
    context_of,
    entry_node_of,
    read_record,
)
from flamenco_p2p.farm.access import LINK_PREFIX, AdmittedMachine, LinkRole, Role
from flamenco_p2p.farm.decisions import is_removed
from flamenco_p2p.farm.errors import Conflict, NotManager, Unknown
from flamenco_p2p.farm.ids import NodeId, format_id, parse_id
from flamenco_p2p.farm.statuses import WorkerStatus
from flamenco_p2p.farm.text import list_some
from flamenco_p2p.networks import url_for_others
from flamenco_p2p.rules.access.codes import fingerprint
from flamenco_p2p.store.database import LOCKING
from flamenco_p2p.wire import access as wire
from flamenco_p2p.wire.json import rfc3339

_EFFECTS: Final = (
    "On the machines in the list nothing changes. Their lines are encrypted.",
    "Other browsers, scripts and Blenders need a link. New machines have to be admitted.",
    "Whoever may submit jobs can still run programs on every machine.",
)


async def fetch_access(request: web.Request) -> wire.FarmAccess:
    """GET /api/p2p/v1/access"""
    farm, role = request.app[FARM], _role_in_words(request)
    if role != "everything":
        return wire.FarmAccess(locked=farm.lock.lines.locked, role=role)
    access, room = farm.lock.access, farm.manager.waiting_room
    links = (
        wire.ShownLink(
            id=name, name=link.name, role=link.role, created=rfc3339(link.created_ms),
            used=rfc3339(access.used_ms[name]) if name in access.used_ms else None,
        )
        for name, link in sorted(access.links.items(), key=lambda item: item[1].created_ms)
    )  # fmt: skip
    requests = (
        wire.JoinRequest(
            id=name, kind="machine" if one.machine else "worker", name=one.name,
            address=one.address,
            fingerprint=fingerprint(bytes.fromhex(name)) if one.machine else "",
        )
        for name, one in room.waiting().items()
    )  # fmt: skip
    names = {node.name for node in farm.cluster.view().nodes}  # their workers name them at sign-on
    workers = (
        wire.ShownWorker(id=format_id(worker.id), name=worker.name, address=worker.address)
        for worker in farm.manager.live_state.workers.values()
        if worker.node is None and not (worker.status is WorkerStatus.NEW and worker.name in names)
    )
    return wire.FarmAccess(
        locked=farm.lock.lines.locked, role=role, machines=await _machines(farm),
        workers=tuple(workers), links=tuple(links), requests=tuple(requests),
        effects=_effects(farm), more_requests=not room.is_complete,
    )  # fmt: skip


def _role_in_words(request: web.Request) -> LinkRole:
    caller = caller_of(request)
    if request.app[READ_ONLY_VISITORS].is_read_only(request):
        return "look"
    return "submit" if caller.checked and caller.role is Role.SUBMIT else "everything"


async def _machines(farm: Farm) -> tuple[wire.ShownMachine, ...]:
    nodes = {format_id(node.id): node for node in farm.cluster.view().nodes}
    machines = [*(farm.lock.access.machines or await farm.manager.access.members()).items()]
    listed = {machine.node for _, machine in machines}
    outdated = {format_id(node) for node in _outdated(farm)}
    too_old = sorted(outdated - listed)  # to be members at all
    machines += [(b"", AdmittedMachine(node=node, name=nodes[node].name)) for node in too_old]
    _, known, _ = await farm.reads.identity()
    forgotten = {format_id(node) for node, _, key in known if is_removed(key)} - nodes.keys()
    shown = (
        wire.ShownMachine(
            id=key.hex(), node=one.node, fingerprint=fingerprint(key) if key else "",
            name=nodes[one.node].name if one.node in nodes else one.name,
            online=one.node in nodes and nodes[one.node].online, outdated=one.node in outdated,
            outside=one.outside, replaced=one.node in forgotten, temporary=one.temporary,
        )
        for key, one in machines
    )  # fmt: skip
    return tuple(sorted(shown, key=lambda one: one.name.casefold()))


def _outdated(farm: Farm) -> dict[NodeId, str]:
    """Return the names of the connected nodes that cannot encrypt."""
    peers = map(farm.transport.peer, farm.transport.connected())
    return {peer.node: peer.name for peer in peers if peer is not None and peer.feature < LOCKING}


def _effects(farm: Farm) -> tuple[str, ...]:
    settings, effects = farm.manager.settings, [*_EFFECTS]
    if settings.shared_folders:
        effects.append("The lock does not protect the shared folders.")
    if any(map(settings.is_set, ("mqtt.client.broker", "chat.webhook", "mail.server"))):
        effects.append("Messages by mail, chat and MQTT still go to their readers.")
    if farm.manager.provider.provider is not None:
        effects.append(
            "Machines that the provider starts from now on need a link with the role “everything” "
            "in FLAMENCO_P2P_CODE."
        )
    if not is_found_nearby(farm):
        effects.append(
            "New machines do not find this node (--solo, --no-discovery): "
            "they need its address, with --join or with a code."
        )
    return tuple(effects)


def is_found_nearby(farm: Farm) -> bool:
    """Return False if it is certain that new machines do not find the farm by themselves."""
    view = farm.cluster.view()
    return view.announced or len(view.nodes) > 1


async def lock_farm(request: web.Request) -> wire.LockedFarm:
    """POST /api/p2p/v1/access/lock"""
    farm, context = request.app[FARM], context_of(request)
    locking = await read_record(request, wire.Locking, "request")
    if outdated := _outdated(farm):
        raise Conflict(
            f"The farm cannot be locked while {list_some(sorted(outdated.values()))} "
            f"{'runs' if len(outdated) == 1 else 'run'} an older flamenco-p2p.",
            remedy="Update it there first.",
        )
    address, caller = context.client_address, caller_of(request)
    if context.forwarded and not caller.checked:
        caller = wire.parse_caller(request.headers.get(wire.CALLER_HEADER, ""), via=b"")
    stays_in = caller.role >= Role.EVERYTHING
    await farm.manager.access.lock(
        farm.lock.lines.own.public, locking.machines, farm.cluster.view().farm
    )
    link = None if stays_in else await _new_link(request, f"Locked from {address}", "everything")
    return wire.LockedFarm(link=link)


async def unlock_farm(request: web.Request) -> None:
    """POST /api/p2p/v1/access/unlock"""
    farm = request.app[FARM]
    await farm.manager.machines.forget_unadmitted()
    await farm.manager.access.unlock(
        farm.lock.locks, caller_of(request).via or farm.lock.lines.own.public
    )
    farm.lock.withdraw()
    farm.manager.waiting_room.clear()


async def remove_machine(request: web.Request) -> None:
    """DELETE /api/p2p/v1/access/machines/{key}"""
    farm = request.app[FARM]
    access = await farm.manager.access.locked_access()
    keys = {key.hex(): key for key in (*access.machines, *access.removed)}
    if (key := keys.get(request.match_info["key"])) is None:
        raise Unknown("No such machine is admitted.", remedy="See `flamenco-p2p access`.")
    if (machine := access.machines.get(key)) is None:
        return
    node = NodeId(parse_id(machine.node) or b"")
    if node == entry_node_of(request):
        raise Conflict(
            f"“{machine.name}” cannot remove itself.",
            remedy="Do it on another machine, or run `flamenco-p2p leave` on this one.",
        )
    if node == farm.node_id:  # nobody would hear the answer of a manager that is removed
        await farm.hand_over()
        if (manager := farm.cluster.manager()) is None or not manager.here:
            raise NotManager
        raise Conflict(
            f"“{machine.name}” manages the farm, and no other machine can take over now.",
            remedy="Switch it off, then remove it.",
        )
    await farm.manager.access.remove(key)
    with suppress(Unknown):
        await farm.manager.machines.let_go(node)


async def add_link(request: web.Request) -> wire.NewLink:
    """POST /api/p2p/v1/access/links"""
    wanted = await read_record(request, wire.LinkWanted, "link")
    return await _new_link(request, wanted.name, wanted.role)


async def _new_link(request: web.Request, name: str, role: LinkRole) -> wire.NewLink:
    link, key = await request.app[FARM].manager.access.add_link(name, role)
    return wire.NewLink(id=link, key=key, url=f"{entry_url(request)}{LINK_PREFIX}{key}")


def entry_url(request: web.Request) -> str:
    """Return the address for other machines of the node that first got a request."""
    farm, entry = request.app[FARM], entry_node_of(request)
    others = (node for node in farm.cluster.view().nodes if node.id != farm.node_id and node.url)
    url = next((node.url for node in others if node.id == entry and not node.relayed), "")
    return (url or url_for_others(farm.host, farm.url())).rstrip("/")


async def revoke_link(request: web.Request) -> None:
    """DELETE /api/p2p/v1/access/links/{link}"""
    await request.app[FARM].manager.access.revoke_link(request.match_info["link"])


async def record_link_use(request: web.Request) -> None:
    """POST /api/p2p/v1/access/links/{link}/used"""
    await request.app[FARM].manager.access.record_use(request.match_info["link"])

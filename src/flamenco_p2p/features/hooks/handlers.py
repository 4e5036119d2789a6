"""Handlers that store hooks and their progress. `service` runs them."""

import sqlite3
from functools import partial
from typing import Final
from urllib.parse import urlsplit

import msgspec
from aiohttp import web

from flamenco_p2p import clock
from flamenco_p2p.api.access import failure_for
from flamenco_p2p.api.request_context import Farm
from flamenco_p2p.common.errors import Conflict, Refused, Unknown
from flamenco_p2p.farm.decisions import ChangeSettings, SaveHookProgress
from flamenco_p2p.farm.hooks import HOOK_PREFIX, Hook, HookProgress
from flamenco_p2p.farm.ids import RequestId, format_id, parse_id
from flamenco_p2p.rules import hooks as rules
from flamenco_p2p.store.reads.hooks import log_state, next_events, stored_progress
from flamenco_p2p.wire.hooks import HookList, HookReport, ShownHook

MAX_HOOKS: Final = 50
_MAX_COUNTED: Final = 1000
_MAX_CLOCK_ERROR_MS: Final = 24 * 3_600_000


def _all(farm: Farm) -> dict[str, Hook]:
    return rules.parse_hooks(farm.manager.settings.stored_below(HOOK_PREFIX))


async def save_hook(farm: Farm, name: str, body: Hook, key: RequestId) -> None:
    """Add a hook for the events from now on, or replace one, which keeps its waiting events."""
    name, hook, known = rules.check_name(name), rules.check_hook(body), _all(farm)
    if hook.node and hook.node not in {format_id(node.id) for node in farm.cluster.nodes()}:
        raise Refused("The farm has no such machine.", remedy="See `flamenco-p2p nodes`.")
    if name not in known and len(known) >= MAX_HOOKS:
        raise Refused(f"A farm can have {MAX_HOOKS} hooks.", remedy="Delete one first.")
    stored = await farm.reads.ask(partial(stored_progress, hook=name))
    if name not in known or stored is None:
        log = await farm.reads.ask(log_state)
        progress = HookProgress(
            serial=0 if stored is None else stored[1].serial + 1, scanned=log.applied,
            lineage=log.lineage, since_ms=clock.now_ms() - _MAX_CLOCK_ERROR_MS,
        )  # fmt: skip
        await farm.cluster.replica.propose(SaveHookProgress(hook=name, progress=_text(progress)))
    change = ChangeSettings(values={HOOK_PREFIX + name: _text(hook)})
    await farm.cluster.replica.propose(change, request=key)


async def delete_hook(farm: Farm, name: str, key: RequestId) -> None:
    """Delete a hook; its waiting events are not delivered."""
    if not await farm.reads.knows_request(key):
        _require(farm, name)
    change = ChangeSettings(values={HOOK_PREFIX + name: None})
    await farm.cluster.replica.propose(change, request=key)


async def skip_hook_events(farm: Farm, name: str, key: RequestId) -> None:
    """Skip the events that a hook fails to deliver."""
    _require(farm, name)
    if await farm.reads.knows_request(key):
        return
    stored = await farm.reads.ask(partial(stored_progress, hook=name))
    if stored is None or not stored[1].trouble:
        raise Conflict(f"The hook “{name}” does not fail at any event.")
    change = SaveHookProgress(hook=name, progress=_text(rules.with_skipped(stored[1])))
    await farm.cluster.replica.propose(change, request=key)


async def report_hook_progress(farm: Farm, name: str, body: HookReport) -> None:
    """Store a hook's progress. Raises `Conflict` if another node has advanced it."""
    _require(farm, name)
    try:
        msgspec.json.decode(body.progress, type=HookProgress)
        previous = bytes.fromhex(body.previous)
    except (msgspec.DecodeError, ValueError) as error:
        raise Refused(f"The hook's progress is invalid: {error}.") from None
    await farm.cluster.replica.propose(
        SaveHookProgress(
            hook=name, progress=body.progress, previous=previous,
            job=parse_id(body.job) or b"", note=body.note,
        )
    )  # fmt: skip


async def fetch_hooks(request: web.Request, farm: Farm) -> HookList:
    nodes, shown = {format_id(node.id): node for node in farm.cluster.nodes()}, []
    for name, hook in _all(farm).items():
        waiting, trouble = await farm.reads.ask(partial(_state, name, hook, clock.now_ms()))
        node = nodes.get(hook.node)
        if hook.node and node is None:
            trouble = "Its machine has left the farm. Add it again, on another one."
        elif node is not None and not node.online:
            trouble = f"{node.name} cannot be reached."
        shown.append(
            ShownHook(
                name=name, events=hook.events, host=urlsplit(hook.address).hostname or "",
                machine=hook.node if node is None else node.name, waiting=waiting,
                trouble=failure_for(request, trouble),
            )
        )  # fmt: skip
    return HookList(hooks=shown)


def _require(farm: Farm, name: str) -> None:
    if farm.manager.settings.stored(HOOK_PREFIX + name) is None:
        raise Unknown(
            f"There is no hook “{name[:50]}”.", remedy="List them with `flamenco-p2p hooks`."
        )


def _state(name: str, hook: Hook, now_ms: int, db: sqlite3.Connection) -> tuple[int, str]:
    """Return the number of waiting events, and the trouble."""
    if (stored := stored_progress(db, name)) is None:
        return 0, "Its progress is lost. Add it again."
    progress = rules.in_lineage(stored[1], log_state(db).lineage, now_ms)
    found = next_events(db, progress, hook.events, _MAX_COUNTED)
    return sum(map(len, found.values())), progress.trouble


def _text(record: Hook | HookProgress) -> str:
    return msgspec.json.encode(record).decode()

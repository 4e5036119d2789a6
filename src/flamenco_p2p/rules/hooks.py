"""Validate hooks, and track which events each has been sent, and which may be repeats."""

import hashlib
import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Final
from urllib.parse import unquote, urlsplit

import msgspec
from msgspec import structs

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.farm.hooks import (
    Hook,
    HookProgress,
    JobProgress,
    Position,
    StoredEvent,
)
from flamenco_p2p.farm.ids import format_id, parse_id
from flamenco_p2p.rules.notifications import parse_webhook_url

MAX_OPEN_JOBS: Final = 50
"""A hook follows only this many jobs at once, as its progress is saved with each event."""

MAX_TIMEOUT_S: Final = 7 * 24 * 3600
MAX_REQUESTED_PAUSE_S: Final = 3600
_KEPT_GENERATIONS: Final = 8
_FIRST_PAUSE_S: Final = 0.05
MAX_PAUSE_S: Final = 15.0
_NAME: Final = re.compile(r"[a-z0-9][a-z0-9_-]{0,39}")
_HEADER: Final = re.compile(r"[A-Za-z0-9_-]+:[ -~]*")
_SECRET: Final = re.compile(r"[^\s/&=;,]{6,}")

Lineage = tuple[tuple[str, int], ...]


def check_name(name: str) -> str:
    """Check and return a hook's name, which must also suit as a file name. Raises `Refused`."""
    if not _NAME.fullmatch(name):
        raise Refused(
            f"“{name[:50]}” cannot be the name of a hook.",
            remedy="Use up to 40 small letters, digits, - and _.",
        )
    return name


def check_hook(hook: Hook) -> Hook:
    """Check a hook, and return it in the form in which it is stored. Raises `Refused`."""
    if bool(hook.address) == bool(hook.command_id):
        raise Refused("A hook needs either an address or a command.")
    if not hook.events:
        raise Refused("A hook needs at least one event.")
    if not 0 <= hook.timeout_s <= MAX_TIMEOUT_S:
        raise Refused("The timeout of a hook can be a week at most.")
    if (hook.node or hook.command_id) and parse_id(hook.node) is None:
        raise Refused("The hook's `node` must be the id of a node.")
    if not all(_HEADER.fullmatch(f"{name}:{value}") for name, value in hook.headers.items()):
        raise Refused("A header is invalid.", remedy="Write “Name: value”, in plain letters.")
    try:
        address = hook.address and parse_webhook_url(hook.address)
    except ValueError:
        raise Refused(
            "The address is invalid.", remedy="Write it as https://HOST/PATH, in plain letters."
        ) from None
    if "@" in urlsplit(address).netloc and "authorization" in map(str.lower, hook.headers):
        raise Refused(
            "The hook has both a user in its address and an Authorization header.",
            remedy="Leave out one of them.",
        )
    events = tuple(dict.fromkeys(hook.events))
    return structs.replace(hook, address=address, events=events, node=hook.node.lower())


def without_secrets(text: str, hook: Hook) -> str:
    """Return a receiver's answer with any secrets from the hook's address and headers masked."""
    parts = urlsplit(hook.address)
    words = _SECRET.findall(" ".join((parts.path, parts.query, *hook.headers.values())))
    secrets = {*words, parts.path.strip("/") and parts.path, parts.query, parts.password or ""}
    for secret in sorted({*secrets, *map(unquote, secrets)} - {""}, key=len, reverse=True):
        text = text.replace(secret, "/…" if secret.startswith("/") else "…")
    return text


def parse_hooks(texts: Mapping[str, str]) -> dict[str, Hook]:
    """Return the stored hooks by name; hooks that this version cannot read are left out."""
    hooks = {}
    for name, text in sorted(texts.items()):
        with suppress(msgspec.DecodeError, Refused):
            hooks[check_name(name)] = msgspec.json.decode(text, type=Hook)
    return hooks


def event_id(event: StoredEvent) -> str:
    """Return the UUID of an event, which is the same in each delivery and on any node."""
    return format_id(hashlib.sha256(f"{event.job}{event.position.id}".encode()).digest()[:16])


def after_index(index: int) -> Position:
    """Return the position in a hook's sequence of events that follows the log entry `index`."""
    return Position(index, 2, 0, "")


def in_lineage(progress: HookProgress, lineage: Lineage, now_ms: int) -> HookProgress:
    """Adapt a hook's progress to the farm's present log, whose history is `lineage`.

    After a farm has split or merged, the log indexes of another part of it mean nothing here. So
    the progress goes back to the last log entry that both parts share.
    """
    kept = lineage[-_KEPT_GENERATIONS:]
    if progress.lineage == kept:
        return progress
    shared = _shared_index(progress.lineage, lineage)
    progress = structs.replace(progress, lineage=kept)
    if shared is not None and progress.scanned <= shared:
        return progress
    since_ms = progress.since_ms
    # If the logs share no entry, two different farms have merged. Events that are older than the
    # newest one that the hook has seen are then left out, unless it still follows a job.
    if shared is None and not progress.jobs:
        since_ms = max(since_ms, progress.newest_ms)
    limit = after_index(shared or 0)
    return structs.replace(
        progress, scanned=limit.log_index, since_ms=since_ms, doubt_ms=now_ms,
        jobs={
            job: JobProgress(one.delivered)
            for job, one in progress.jobs.items()
            if one.delivered < limit
        },
    )  # fmt: skip


def _shared_index(one: Lineage, other: Lineage) -> int | None:
    """Return the last log index that two histories of a farm share; None if there is none."""
    places = {generation: at for at, (generation, _) in enumerate(other)}
    for at in reversed(range(len(one))):
        if (place := places.get(one[at][0])) is not None:
            children = (*one[at + 1 : at + 2], *other[place + 1 : place + 2])
            return min((began for _, began in children), default=1 << 62)
    return None


def with_found(
    progress: HookProgress, found: Mapping[str, Sequence[StoredEvent]], applied: int
) -> HookProgress:
    """Return a hook's progress after the log was scanned for events up to the index `applied`.

    `found` has the undelivered events of each job, also of jobs that the progress does not follow
    yet.
    """
    jobs = {job: one for job, one in progress.jobs.items() if job in found}
    new = sorted((found[job][0].position.log_index, job) for job in found.keys() - jobs.keys())
    room = max(0, MAX_OPEN_JOBS - len(jobs))
    last_taken = new[:room][-1][0] if new and room else progress.scanned
    scanned = next((first - 1 for first, _ in new if first > last_taken), applied)
    jobs |= {
        job: JobProgress(after_index(progress.scanned)) for first, job in new if first <= scanned
    }
    times = (events[-1].position.at_ms for job, events in found.items() if job in jobs)
    return structs.replace(
        progress, scanned=scanned, jobs=jobs, newest_ms=max([progress.newest_ms, *times])
    )


def after_merge(progress: HookProgress, index: int, at_ms: int) -> HookProgress:
    """Return a hook's progress after the log entry `index` has merged two parts of a split farm.

    The other part may have delivered the events up to `at_ms`, so they count as possible repeats.
    """
    if index <= progress.scanned:
        return progress
    return structs.replace(progress, doubt_ms=max(progress.doubt_ms, at_ms))


def is_repetition(progress: HookProgress, event: StoredEvent) -> bool:
    """Return whether the receiver may have got an event before."""
    tried = progress.jobs[event.job].tried
    was_tried = tried is not None and event.position <= tried
    return was_tried or event.position.at_ms <= progress.doubt_ms


def with_tried(progress: HookProgress, event: StoredEvent) -> HookProgress:
    """Return the progress with an event marked as tried; it must be saved before the sending."""
    job = JobProgress(progress.jobs[event.job].delivered, event.position)
    return structs.replace(progress, jobs=progress.jobs | {event.job: job})


def with_delivered(progress: HookProgress, event: StoredEvent) -> HookProgress:
    jobs = progress.jobs | {event.job: JobProgress(event.position)}
    has_trouble = any(one.tried for one in jobs.values())
    return structs.replace(progress, jobs=jobs, trouble=progress.trouble if has_trouble else "")


def with_skipped(progress: HookProgress) -> HookProgress:
    """Return a hook's progress, moved past all events that its receiver has failed to accept."""
    jobs = {job: JobProgress(one.tried or one.delivered) for job, one in progress.jobs.items()}
    return structs.replace(progress, jobs=jobs, trouble="", serial=progress.serial + 1)


def pause_s(failures: int) -> float:
    """Return the pause before a hook is tried again; short at first, as later events wait."""
    return min(MAX_PAUSE_S, _FIRST_PAUSE_S * 1.5 ** min(failures - 1, 100))

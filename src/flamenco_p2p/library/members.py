"""Reach a farm, listen to its events and follow its jobs, through restarts of its nodes."""

import asyncio
import math
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Iterator, Sequence
from contextlib import aclosing, asynccontextmanager, suppress
from functools import partial
from http import HTTPStatus
from typing import Any, Final, NamedTuple

from flamenco_p2p import clock, routes
from flamenco_p2p.client.base_client import as_record
from flamenco_p2p.client.errors import TOO_SLOW, FarmSaid, FarmUnreachable
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.errors import (
    FarmError,
    OtherVersion,
    Refused,
    TemporarilyUnavailable,
    Unknown,
    WrongNode,
)
from flamenco_p2p.common.jobs.following import RETRY_S, Retry
from flamenco_p2p.farm.lock import link_in
from flamenco_p2p.library.lookup import connected_node
from flamenco_p2p.library.target import Connectable, NodeNotResponding, NodeNotRunning, TargetNode
from flamenco_p2p.wire.events import EventJobUpdate

_LIST_AGE_S: Final = 10.0
_PROBE_LIMIT_S: Final = 5.0
_POLL_INTERVAL_S: Final = 2.0
_TICK_S: Final = 0.25
_MIN_PAUSE_S: Final = 0.1


NO_NODE_NOTICE: Final = "No connection; waiting for the farm to come back. The job will continue."

_MAX_POLLING_SHARE: Final = 0.05  # of the time, so that large answers are requested less often
_MAX_PAUSE_S: Final = 10.0  # a request also takes long if its node or this process was frozen


class Members:
    """The nodes that a script has named, and the other members that these have listed.

    `patience_s`: for how long a request is repeated while no node answers. `is_lost`: none did
    at the last try. `current`: the one that answered last.
    """

    def __init__(self, named: Sequence[TargetNode], patience_s: float) -> None:
        self.named = tuple(named)
        self.is_lost = False
        self._patience_s = patience_s
        self.current = named[0]
        self._others: tuple[TargetNode, ...] = ()
        self._listed_s = -math.inf

    async def answering(self, *, named_first: bool = False) -> TargetNode:
        """Return a node that answers: the last one, if it still does. Raises `FarmError`."""
        first = self.named if named_first else (self.current, *self.named)
        errors: dict[TargetNode, FarmError] = {}
        for target in dict.fromkeys((*first, self.current, *self._others)):
            try:
                await self.probe(target)
            except FarmError as error:
                errors[target] = error
            else:
                self.current, self.is_lost = target, False
                return target
        self.is_lost = True
        if self._listed_s == -math.inf:  # the address may be wrong, so waiting would not help
            raise errors[self.named[0]]
        for failure in errors.values():
            if isinstance(failure, OtherVersion):  # the farm was updated meanwhile
                raise failure
        raise TemporarilyUnavailable(
            "No node of the farm answers.", remedy="Start one with `flamenco-p2p`."
        ) from errors[self.named[0]]

    async def probe(self, target: TargetNode) -> None:
        """Raise `FarmError` unless a node answers. One that was not named must also let us in."""
        is_new = target not in (self.current, *self.named)
        try:
            async with asyncio.timeout(_PROBE_LIMIT_S), connected_node(target) as farm:
                if is_new or clock.steady_s() - self._listed_s > _LIST_AGE_S:
                    try:
                        self._others = tuple(await self._listed(farm))
                    except FarmSaid as error:  # Flamenco's own manager has no such list
                        if error.answered == HTTPStatus.UNAUTHORIZED and target not in self.named:
                            raise
                    self._listed_s = clock.steady_s()
        except TimeoutError:
            if target.manager is None:
                raise NodeNotResponding from None
            raise FarmUnreachable(target.manager, TOO_SLOW) from None
        except FarmSaid as error:
            if error.answered != Unknown.status or target.manager is None:
                raise
            raise Refused(
                f"{target.manager} is not the address of a node.",
                remedy="Give only its host and port, as `flamenco-p2p status` shows them.",
            ) from None

    async def _listed(self, farm: FarmClient) -> Iterator[TargetNode]:
        nodes = (await farm.call(routes.GET_CLUSTER)).nodes
        folder = self.named[0].data_dir
        link = link_in(self.named[0].manager or "")  # valid on all nodes
        # With its id: a node of another farm may get the address later.
        return (
            TargetNode(folder, node.url.rstrip("/") + link if link else node.url, node=node.id)
            for node in sorted(nodes, key=lambda node: not node.online)
            if node.url
        )

    @asynccontextmanager
    async def connect(self) -> AsyncIterator[FarmClient]:
        """Yield a client of a node that has just answered. Raises `FarmError`."""
        async with (await self.answering()).connect() as farm:
            yield farm

    async def call[T](
        self, request: Callable[[FarmClient], Awaitable[T]], *, patience_s: float | None = None
    ) -> T:
        """Send a request that may be repeated, to whichever node answers. Raises `FarmError`."""

        async def send() -> T:
            async with self.connect() as farm:
                return await request(farm)

        return await self.repeat(send, patience_s=patience_s)

    async def repeat[T](
        self, step: Callable[[], Awaitable[T]], *, patience_s: float | None = None
    ) -> T:
        """Repeat a step while it fails for want of a node or a manager. Raises `FarmError`."""
        pauses = partial(pauses_for, patience_s or self._patience_s)
        return await Retry(self._is_temporary, pauses, asyncio.sleep)(step)

    def _is_temporary(self, error: Exception) -> bool:
        if self._listed_s == -math.inf:  # no node has ever answered
            return False
        if isinstance(error, FarmSaid):
            return error.answered in (TemporarilyUnavailable.status, WrongNode.status)
        return isinstance(error, TemporarilyUnavailable | NodeNotRunning | NodeNotResponding)


def outage_notice(error: FarmError) -> str:
    """Return what a waiting person is told after a failed request.

    Raises `OtherVersion`, as waiting would not help then.
    """
    if isinstance(error, OtherVersion):
        raise error
    return NO_NODE_NOTICE


def pauses_for(seconds: float) -> Iterator[float]:
    """Yield pauses between tries for this long, counted from the first failure."""
    until_s = clock.steady_s() + seconds
    while clock.steady_s() < until_s:
        yield RETRY_S


def polling_pause_s(usual_s: float, took_s: float) -> float:
    return max(usual_s, min(took_s / _MAX_POLLING_SHARE, _MAX_PAUSE_S))


class Event(NamedTuple):
    """An event of the farm. After the one named "connected", earlier ones may be missing."""

    name: str
    data: dict[str, Any]


async def all_events(target: Connectable, topics: Sequence[str]) -> AsyncGenerator[Event]:
    """Yield events without an end. Raises `OtherVersion`, as waiting would not help then."""
    while True:
        try:
            async with (
                target.connect() as farm,
                aclosing(farm.events(topics, first="connected")) as events,
            ):
                async for event in events:
                    yield Event(*event)
        except OtherVersion:
            raise
        except FarmError:
            pass  # requests for the present state report it
        await asyncio.sleep(RETRY_S)


async def follow_job(
    target: Connectable,
    job: str,
    poll: Callable[[], Awaitable[bool]],
    on_events: Callable[[list[Event]], bool] | None = None,
) -> AsyncGenerator[None]:
    """Call `poll` every few seconds until it says that a job has ended; yield after each call.

    Events only make this faster, so a broken stream loses nothing. `on_events` gets the new ones of
    the job and its tasks, at least four times a second, and returns whether to poll at once.
    """
    events: list[Event] = []
    arrived = asyncio.Event()

    async def listen() -> None:
        topics = ["/jobs", f"/jobs/{job}"] if on_events else ["/jobs"]
        with suppress(OtherVersion):  # `poll` reports it
            async with aclosing(all_events(target, topics)) as stream:
                async for event in stream:
                    if event.name != "jobs" or as_record(event.data, EventJobUpdate).id == job:
                        events.append(event)
                        arrived.set()

    # A task group would cancel the caller's code between two items.
    listener = asyncio.get_running_loop().create_task(listen())
    try:
        while True:
            began_s = clock.steady_s()
            has_ended = await poll()
            due_s = clock.steady_s() + polling_pause_s(_POLL_INTERVAL_S, clock.steady_s() - began_s)
            yield
            if has_ended:
                return
            if on_events is None:  # any event leads to a poll, and there may be many
                await asyncio.sleep(_MIN_PAUSE_S)
            while clock.steady_s() < due_s:
                await clock.wait_for(arrived, _TICK_S)
                arrived.clear()
                new, events = events, []
                if on_events(new) if on_events else new:
                    break
    finally:
        listener.cancel()
        await asyncio.wait([listener])

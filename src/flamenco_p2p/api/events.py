"""Stream the farm's events and state to pages, add-ons and scripts.

Both streams consist of server-sent events. `stream_events` has Flamenco's topics and payloads, and
no history: after a lost connection, a client reads the present state and then follows the events
again. `stream_state` sends the whole state and then its changes, and can be resumed.
"""

import asyncio
from collections.abc import AsyncIterator, Set
from dataclasses import dataclass, field
from typing import Final

from aiohttp import hdrs, web
from msgspec import UNSET, UnsetType, structs

from flamenco_p2p import clock
from flamenco_p2p.api.access import only_looks
from flamenco_p2p.api.forwarding import format_log_position, parse_log_position
from flamenco_p2p.api.membership import render_cluster
from flamenco_p2p.api.pages.farm_page import read_page
from flamenco_p2p.api.request_context import Farm, context_of, read_job_id
from flamenco_p2p.api.streaming import EVENT_STREAM_TYPE, send_chunks
from flamenco_p2p.event_bus import EventStream
from flamenco_p2p.farm.ids import JobId, format_id
from flamenco_p2p.manager.state_sync import ChangeSet, event_payloads
from flamenco_p2p.wire.events import News
from flamenco_p2p.wire.farm_info import Cluster
from flamenco_p2p.wire.json import encode

ALWAYS_SENT_TOPICS = frozenset({"/lifecycle", "/status"})
KEEP_ALIVE_S = 15.0  # Proxies close a silent connection, most of them after a minute.
_KEEP_ALIVE: Final = b": still here\n\n"
WRITE_TIMEOUT_S = 20.0  # A slower client is disconnected, or its events would fill the memory.
GATHER_S = 0.05
"""Events are gathered for this long and then sent together, as one frame causes several."""

MIN_INTERVAL_S: Final = 0.1
"""The shortest time between two events; changes in between are sent together."""

# After an event, the stream pauses this many times as long as making the event took. That spares
# the node if events are costly, as for a large set of jobs.
SLOWNESS_FACTOR: Final = 10
MAX_INTERVAL_S: Final = 1.0
MANAGER_POLL_S: Final = 0.2  # The stream notices a new manager within this time.
CLUSTER_POLL_S: Final = 1.0  # Other changes of the cluster cause no event, and are polled for.
CLUSTER_REFRESH_S: Final = 5.0
PULSE_S: Final = 1.0
# A pulse tells a page that its quiet stream is alive. It is a real event, because browsers do not
# pass a stream's comments on to the page.
_PULSE: Final = b"event: pulse\ndata: {}\n\n"
NO_POSITION: Final = "none"  # A client that resumes from this position gets the full state.


async def stream_events(request: web.Request, farm: Farm) -> web.StreamResponse:
    """Stream the farm's events in Flamenco's format.

    The query's `topics` selects some of them, such as /jobs, /jobs/ID, /tasklog/ID and /workers.
    Without it, all events are sent.
    """
    requested = {topic for topic in request.query.get("topics", "").split(",") if topic}
    topics = ALWAYS_SENT_TOPICS | requested if requested else None
    response = web.StreamResponse(headers={hdrs.CONTENT_TYPE: EVENT_STREAM_TYPE})
    with farm.bus.stream() as stream:
        await send_chunks(request, response, _lines(farm, stream, topics), WRITE_TIMEOUT_S)
    return response


async def _lines(farm: Farm, stream: EventStream, topics: Set[str] | None) -> AsyncIterator[bytes]:
    yield b"retry: 1000\n: hello\n\n"
    while True:
        try:
            async with asyncio.timeout(KEEP_ALIVE_S):
                if (first := await stream.next()) is None:
                    return
        except TimeoutError:
            yield _KEEP_ALIVE
            continue
        await asyncio.sleep(GATHER_S)
        lines = b"".join(
            b"event: %s\ndata: %s\n\n" % (message.name.encode(), message.payload)
            for event in (first, *stream.drain())
            for message in event_payloads(event, farm.manager.live_state)
            if topics is None or message.topic in topics
        )
        yield lines or _KEEP_ALIVE


async def stream_state(request: web.Request, farm: Farm) -> web.StreamResponse:
    """Stream the farm's state, and then each change of it.

    A client resumes after the event whose id it gives as `since`, or in the header `Last-Event-ID`.
    """
    job = read_job_id(text) if (text := request.query.get("job", "")) else None
    since = request.query.get("since") or request.headers.get("Last-Event-ID") or ""
    response = web.StreamResponse(headers={hdrs.CONTENT_TYPE: EVENT_STREAM_TYPE})
    # If another node has forwarded this request, the client has that node's page, which may be of
    # another version than this node's.
    page = "" if context_of(request).forwarded else (await asyncio.to_thread(read_page)).version
    with farm.bus.stream() as stream:
        state_stream = _StateStream(farm, request, stream, job, page)
        events = state_stream.events(await state_stream.initial_event(since))
        await send_chunks(request, response, events, WRITE_TIMEOUT_S)
    return response


@dataclass(eq=False)
class _StateStream:
    """Makes the state events for one client.

    The id of an event is a position in the farm's log. So a page can resume the stream after a lost
    connection, on any node.
    """

    _farm: Farm
    _request: web.Request
    _stream: EventStream
    _job: JobId | None
    _page: str  # This is the version of the page that the client should have; "" if unknown.
    _position: str = NO_POSITION
    _last_sent: object = None  # This is the cluster's state as the client last got it.
    _checked_s: float = 0.0
    _sent_s: float = 0.0
    _took_s: float = 0.0
    # Some changes cause no event, as when a worker leaves a job. The stream has looked for such
    # changes up to this time.
    _looked_ms: int = field(default_factory=lambda: clock.now_ms())

    @property
    def _has_pulse(self) -> bool:
        return self._request.query.get("pulse") == "true"

    async def initial_event(self, since: str) -> bytes:
        """Return the first event, which has the changes after `since`, or else the full state.

        `since` is the id of the last event that the client has received.
        """
        farm = self._farm
        index = farm.cluster.replica.applied_index
        known = parse_log_position(farm.cluster, since)
        self._advance_position()
        if self._position != NO_POSITION and known is not None and known <= index:
            news = await farm.manager.state_sync.changes_since(known, self._job)
        else:
            news = await farm.manager.state_sync.full_state()
        news = structs.replace(news, node=format_id(farm.node_id), page=self._page)
        return self._format_event(news, self._changed_cluster())

    async def events(self, first: bytes) -> AsyncIterator[bytes]:
        # The first pulse comes at once, as a busy farm may never be quiet long enough for one.
        yield first + _PULSE * self._has_pulse
        while (event := await self._next_event()) is not None:
            yield event

    async def _next_event(self) -> bytes | None:
        """Return the next event; None when the stream ends because the node stops or restarts."""
        await asyncio.sleep(
            min(MAX_INTERVAL_S, max(MIN_INTERVAL_S, SLOWNESS_FACTOR * self._took_s))
        )
        changes = ChangeSet(self._job)
        live_state = self._farm.manager.live_state
        began_s = clock.steady_s()
        while True:
            before_ms, self._looked_ms = self._looked_ms, clock.now_ms()
            changes.worked_on |= live_state.left_by_workers(before_ms, self._looked_ms)
            changes.renumbered |= live_state.versions.renumbered(before_ms, self._looked_ms)
            for event in self._stream.drain():
                changes.add(event)
            cluster = self._changed_cluster()
            if changes.has_changes or cluster is not UNSET:
                self._advance_position()
                began_s = clock.steady_s()
                news = await self._farm.manager.state_sync.render_changes(changes)
                self._took_s = clock.steady_s() - began_s
                return self._format_event(news, cluster)
            if self._has_pulse and clock.steady_s() - began_s >= PULSE_S:
                return _PULSE
            try:
                async with asyncio.timeout(MANAGER_POLL_S):
                    first = await self._stream.next()
            except TimeoutError:
                continue
            if first is None:
                return None
            changes.add(first)

    def _advance_position(self) -> None:
        """Move the stream's position to the end of the applied log, if it has missed no event.

        When two parts of a split farm merge, the node first changes to the new generation's log,
        and then changes its tables without events. A client that resumed from a position of that
        time would never get the other part's changes.
        """
        cluster = self._farm.cluster
        if cluster.replica.has_own_generation and not self._stream.is_ending:
            self._position = format_log_position(cluster, cluster.replica.applied_index)

    def _changed_cluster(self) -> Cluster | UnsetType:
        """Return the state of the cluster if it has changed, or was last sent a while ago."""
        manager, now_s = self._farm.manager, clock.steady_s()
        summary = self._farm.cluster.manager(), manager.housekeeping.status, manager.settings.now
        is_same_summary = isinstance(self._last_sent, tuple) and self._last_sent[0] == summary
        if is_same_summary and now_s - self._checked_s < CLUSTER_POLL_S:
            return UNSET
        self._checked_s = now_s
        cluster = render_cluster(self._request)
        nodes = [structs.replace(node, applied=0, lag=0, seen_s=None) for node in cluster.nodes]
        strangers = [stranger.farm for stranger in cluster.strangers]
        notices = cluster.notes, cluster.disconnected, cluster.unplugging
        trust = cluster.obstacle, cluster.trust_question
        modes = cluster.has_provider, cluster.locked, cluster.addon_is_gone
        state = summary, nodes, cluster.voters, strangers, notices, trust, modes
        if state == self._last_sent and now_s - self._sent_s < CLUSTER_REFRESH_S:
            return UNSET
        self._last_sent, self._sent_s = state, now_s
        return cluster

    def _format_event(self, news: News, cluster: Cluster | UnsetType) -> bytes:
        if cluster is not UNSET:
            name, guest = self._farm.name, only_looks(self._request)
            status = self._farm.manager.housekeeping.status
            news = structs.replace(news, cluster=cluster, status=status, name=name, guest=guest)
        return b"id: %s\ndata: %s\n" % (self._position.encode(), encode(news))

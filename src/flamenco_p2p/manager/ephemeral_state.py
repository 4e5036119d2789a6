"""Sends members what changes too often to be replicated, such as progress and new log lines.

The manager sends its changes to all members in one bounded message, twice a second while tasks run
and otherwise once a second. No decision depends on them. In case a message was lost, everything
except log lines is sent again within ten seconds. So a reader who follows a log on a member may
miss some lines, but the log itself is complete.
"""

from collections.abc import Callable
from dataclasses import dataclass, field

from flamenco_p2p import clock
from flamenco_p2p.farm import events
from flamenco_p2p.farm.cluster import NetworkCard
from flamenco_p2p.farm.ids import AttemptId, NodeId, WorkerId
from flamenco_p2p.farm.statuses import FarmStatus
from flamenco_p2p.farm.workers import Absence, Availability
from flamenco_p2p.manager.context import ManagerPart
from flamenco_p2p.manager.housekeeping import Housekeeping
from flamenco_p2p.manager.workers.presence import PresenceWatch
from flamenco_p2p.wire.cluster.peer_protocol import (
    EphemeralBatch,
    LeaseProgress,
    decode_ephemeral_state,
    encode_ephemeral_state,
)

BUSY_INTERVAL_S = 0.5
IDLE_INTERVAL_S = 1.0
FULL_MESSAGE_EVERY = 10
JOINS_IN_ROUNDS = 3
SEEN_RESOLUTION_MS = 2000  # Smaller changes of when a worker was last seen are not sent.
MAX_ACTIVITY_LENGTH = 500

# These values limit the size of one message. What does not fit is sent with the next message,
# except log lines.
MAX_MESSAGE_BYTES = 192 * 1024
MAX_LOG_BYTES = 48 * 1024
SEEN_BYTES = 30
AVAILABILITY_BYTES = 200
LEASE_BYTES = 70
START_RESOLUTION_MS = 2000
LINE_BYTES = 60
MAX_THUMBNAILS = 500
STALL_BYTES = 220


@dataclass
class _Sent:
    """What the manager has already sent to the members, so that it can send only changes."""

    status: FarmStatus | None = None
    seen: dict[WorkerId, int] = field(default_factory=dict)
    leases: dict[AttemptId, LeaseProgress] = field(default_factory=dict)
    availability: dict[WorkerId, Availability] = field(default_factory=dict)
    thumbnails: tuple[events.ThumbnailStored, ...] = ()


@dataclass(eq=False)
class EphemeralState(ManagerPart):
    """Collects and sends the changes on the manager, and applies its messages on a member."""

    _housekeeping: Housekeeping
    _presence: PresenceWatch
    _publish: Callable[[bytes], None]
    _wake_machines: Callable[[tuple[NetworkCard, ...]], None]
    _round = _log_bytes = 0
    _online: set[NodeId] = field(default_factory=set)
    _sent: _Sent = field(default_factory=_Sent)
    _sent_absent: dict[WorkerId, Absence] = field(default_factory=dict)
    _logged: list[events.TaskLogged] = field(default_factory=list)
    _rendered: dict[events.LastRendered, None] = field(default_factory=dict)
    _thumbnails: list[events.ThumbnailStored] = field(default_factory=list)
    _stalls: dict[NodeId, events.StallsReported] = field(default_factory=dict)
    _thumbnails_to_resend: tuple[events.ThumbnailStored, ...] = ()

    async def run(self) -> None:
        while True:
            await clock.aligned_sleep(BUSY_INTERVAL_S if self._claims.leases else IDLE_INTERVAL_S)
            if (message := self.next_message()) is not None:
                self._publish(message)

    # --- on the manager

    def on_event(
        self,
        event: events.TaskLogged
        | events.LastRendered
        | events.ThumbnailStored
        | events.StallsReported,
    ) -> None:
        """Collect log lines and other unreplicated events for the next message to the members."""
        match event:
            case events.TaskLogged(text=text):
                size = LINE_BYTES + 4 * len(text)
                if self._log_bytes + size <= MAX_LOG_BYTES:
                    self._logged.append(event)
                    self._log_bytes += size
            case events.LastRendered():
                self._rendered[event] = None
            case events.ThumbnailStored() if len(self._thumbnails) < MAX_THUMBNAILS:
                self._thumbnails.append(event)
            case events.StallsReported(node=node):
                self._stalls[node] = event
            case _:
                pass

    def next_message(self) -> bytes | None:
        before, self._online = self._online, {one.id for one in self._nodes() if one.online}
        # A node that has come online needs a moment to join. So the next message with the full
        # state is brought forward, to follow within a few messages.
        if self._online - before:
            self._round = max(
                self._round % FULL_MESSAGE_EVERY, FULL_MESSAGE_EVERY - JOINS_IN_ROUNDS
            )
        # Everything is sent again from time to time, as a member may have missed a message.
        if self._round % FULL_MESSAGE_EVERY == 0:
            self._thumbnails_to_resend, self._sent = self._sent.thumbnails, _Sent()
        self._round += 1
        room = MAX_MESSAGE_BYTES
        leases: list[LeaseProgress] = []
        seen: list[tuple[WorkerId, int]] = []
        for lease in self._claims.leases.values():
            now = LeaseProgress(
                lease.worker, lease.attempt, lease.last_report_ms, lease.steps_done,
                lease.activity[:MAX_ACTIVITY_LENGTH], lease.frame,
                clock.now_ms() - lease.started_ms, lease.steps_ms,
            )  # fmt: skip
            if room > 0 and _has_changed(now, self._sent.leases.get(lease.attempt)):
                leases.append(now)
                self._sent.leases[lease.attempt] = now
                room -= LEASE_BYTES + 4 * len(now.activity)
        for worker, seen_ms in self._live_state.seen_ms.items():
            if room > 0 and abs(seen_ms - self._sent.seen.get(worker, 0)) >= SEEN_RESOLUTION_MS:
                seen.append((worker, seen_ms))
                self._sent.seen[worker] = seen_ms
                room -= SEEN_BYTES
        availability = []
        for worker, present in self._live_state.availability.items():
            if room > 0 and present != self._sent.availability.get(worker):
                availability.append((worker, present))
                self._sent.availability[worker] = present
                room -= AVAILABILITY_BYTES
        stalls = self._take_stalls(room)
        logged, self._logged, self._log_bytes = tuple(self._logged), [], 0
        rendered, self._rendered = tuple(self._rendered), {}
        thumbnails = (*self._thumbnails_to_resend, *self._thumbnails)
        self._sent.thumbnails = (*self._sent.thumbnails, *self._thumbnails)[-MAX_THUMBNAILS:]
        self._thumbnails_to_resend, self._thumbnails = (), []
        status, absent = self._housekeeping.status, dict(self._live_state.absent)
        if (
            not (leases or seen or logged or rendered or thumbnails or availability)
            and not stalls
            and status is self._sent.status
            and absent == self._sent_absent
        ):
            return None
        self._sent.status, self._sent_absent = status, absent
        return encode_ephemeral_state(
            EphemeralBatch(
                status,
                tuple(seen),
                tuple(leases),
                logged,
                rendered,
                thumbnails,
                tuple(availability),
                absent=absent,
                stalls=stalls,
            )
        )

    def _take_stalls(self, room: int) -> tuple[events.StallsReported, ...]:
        """Remove and return the oldest reports of stalled transfers that fit into `room` bytes."""
        taken = []
        for node, report in list(self._stalls.items()):
            room -= STALL_BYTES * (1 + len(report.stalls))
            if room > 0:
                taken.append(self._stalls.pop(node))
        return tuple(taken)

    def wake(self, cards: tuple[NetworkCard, ...]) -> None:
        """Let all members send wake-up calls to the machines with these network cards."""
        self._wake_machines(cards)
        message = EphemeralBatch(self._housekeeping.status, wake=cards, absent=self._sent_absent)
        self._publish(encode_ephemeral_state(message))

    # --- on a member

    def receive(self, data: bytes) -> None:
        """Apply a message of the manager, or ignore it if it cannot be decoded."""
        message = decode_ephemeral_state(data)
        if message is None or self.is_managing:
            return
        self._live_state.seen_ms.update(message.seen)
        self._presence.receive(message.absent)
        for progress in message.leases:
            self._bus.publish(self._apply_lease(progress))
        for worker, present in message.availability:
            if self._live_state.update_availability(worker, present, clock.now_ms()):
                self._bus.publish([events.AvailabilityChanged(worker=worker)])
        self._bus.publish(
            (*message.logged, *message.rendered, *message.thumbnails, *message.stalls)
        )
        self._housekeeping.publish_status(message.status)
        if message.wake:
            self._wake_machines(message.wake)

    def _apply_lease(self, progress: LeaseProgress) -> list[events.Event]:
        leases = self._claims.leases_of(progress.worker)
        lease = next((one for one in leases if one.attempt == progress.attempt), None)
        if lease is None:
            return []  # On this node, the reported attempt has already ended or has not begun yet.
        lease.last_report_ms, lease.activity = progress.touched_ms, progress.activity
        steps = min(max(0, progress.steps_done), lease.steps_total)
        # The task's start is derived from the run time that the manager reports, as this node may
        # have learned of the task long after it began.
        is_timed = progress.ran_ms is not None and lease.suspended_ms is None
        started_ms = clock.now_ms() - (progress.ran_ms or 0) if is_timed else lease.started_ms
        if is_older := started_ms < lease.started_ms - START_RESOLUTION_MS:
            lease.unseen_ms += lease.started_ms - started_ms
            lease.started_ms = started_ms
        if steps == lease.steps_done and progress.frame == lease.frame and not is_older:
            return []
        self._live_state.update_steps(lease, steps)
        lease.steps_ms = progress.steps_ms or lease.steps_ms
        if progress.frame != lease.frame:
            lease.frame, lease.frame_ms = progress.frame, clock.now_ms()
        return self._live_state.progress_events(lease, progress.touched_ms)


def _has_changed(now: LeaseProgress, sent: LeaseProgress | None) -> bool:
    return (
        sent is None
        or now.steps_done != sent.steps_done
        or now.activity != sent.activity
        or now.frame != sent.frame
        or abs(now.touched_ms - sent.touched_ms) >= SEEN_RESOLUTION_MS
    )

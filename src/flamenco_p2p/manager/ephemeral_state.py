"""Progress, last sightings and log lines, which change too often to be replicated.

Twice a second while tasks run, else once a second, the manager sends its changes to all members in
one bounded batch, so that every node answers with data half a second old. No decision depends on
them. In case a batch was lost, all is sent again within ten seconds, except log lines: a reader who
follows a log on a member may miss some, but the log itself is complete.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable

from flamenco_p2p import clock
from flamenco_p2p.farm.cluster import NetworkCard
from flamenco_p2p.farm.events import (
    AvailabilityChanged,
    Event,
    LastRendered,
    TaskLogged,
    ThumbnailStored,
)
from flamenco_p2p.farm.ids import AttemptId, WorkerId
from flamenco_p2p.farm.statuses import FarmStatus
from flamenco_p2p.farm.workers import Absence, Availability
from flamenco_p2p.manager.context import ManagerContext, ManagerPart
from flamenco_p2p.manager.housekeeping import Housekeeping
from flamenco_p2p.manager.workers.presence import PresenceWatch
from flamenco_p2p.wire.cluster.peer_protocol import (
    EphemeralBatch,
    LeaseProgress,
    decode_ephemeral_state,
    encode_ephemeral_state,
)

BATCH_INTERVAL_S = 0.5
IDLE_INTERVAL_S = 1.0
FULL_BATCH_EVERY = 10
SEEN_RESOLUTION_MS = 2000  # smaller changes are not sent
MAX_ACTIVITY_LENGTH = 500

# Limits of one batch. What does not fit is sent with the next one, except log lines.
MAX_BATCH_BYTES = 192 * 1024
MAX_LOG_BYTES = 48 * 1024
SEEN_BYTES = 30
AVAILABILITY_BYTES = 200
LEASE_BYTES = 60
LINE_BYTES = 60
MAX_THUMBNAILS = 500


class EphemeralState(ManagerPart):
    """Collects changes while `is_managing`, and applies the batches of another manager."""

    def __init__(
        self,
        context: ManagerContext,
        housekeeping: Housekeeping,
        presence: PresenceWatch,
        publish: Callable[[bytes], None],
        wake_machines: Callable[[tuple[NetworkCard, ...]], None],
    ) -> None:
        super().__init__(context)
        self._housekeeping = housekeeping
        self._presence = presence
        self._publish = publish
        self._wake_machines = wake_machines
        self._round = 0
        self._sent_status: FarmStatus | None = None
        self._sent_seen: dict[WorkerId, int] = {}
        self._sent_leases: dict[AttemptId, LeaseProgress] = {}
        self._sent_availability: dict[WorkerId, Availability] = {}
        self._sent_gains: dict[str, float] = {}
        self._sent_absent: dict[WorkerId, Absence] = {}
        self._logged: list[TaskLogged] = []
        self._log_bytes = 0
        self._rendered: dict[LastRendered, None] = {}
        self._thumbnails: list[ThumbnailStored] = []
        self._sent_thumbnails: deque[ThumbnailStored] = deque(maxlen=MAX_THUMBNAILS)
        self._thumbnails_to_resend: tuple[ThumbnailStored, ...] = ()

    async def run(self) -> None:
        """Send batches to the members until cancelled: twice a second while tasks run."""
        while True:
            is_busy = self.is_managing and self._holds.leases
            await clock.aligned_sleep(BATCH_INTERVAL_S if is_busy else IDLE_INTERVAL_S)
            if self.is_managing and (batch := self.next_batch()) is not None:
                self._publish(batch)

    # --- on the manager

    def on_event(self, event: TaskLogged | LastRendered | ThumbnailStored) -> None:
        """Collect events that are not replicated."""
        if not self.is_managing:
            return
        match event:
            case TaskLogged(text=text):
                size = LINE_BYTES + 4 * len(text)
                if self._log_bytes + size <= MAX_LOG_BYTES:
                    self._logged.append(event)
                    self._log_bytes += size
            case LastRendered():
                self._rendered[event] = None
            case ThumbnailStored() if len(self._thumbnails) < MAX_THUMBNAILS:
                self._thumbnails.append(event)
            case _:
                pass

    def next_batch(self) -> bytes | None:
        """Return what changed since the last batch; None if nothing did."""
        if self._round % FULL_BATCH_EVERY == 0:
            self.resend_all()
        self._round += 1
        room = MAX_BATCH_BYTES
        leases: list[LeaseProgress] = []
        seen: list[tuple[WorkerId, int]] = []
        for lease in self._holds.leases.values():
            now = LeaseProgress(
                lease.worker, lease.attempt, lease.last_report_ms, lease.steps_done,
                lease.activity[:MAX_ACTIVITY_LENGTH], lease.frame,
            )  # fmt: skip
            if room > 0 and _has_changed(now, self._sent_leases.get(lease.attempt)):
                leases.append(now)
                self._sent_leases[lease.attempt] = now
                room -= LEASE_BYTES + 4 * len(now.activity)
        for worker, seen_ms in self._live_state.seen_ms.items():
            if room > 0 and abs(seen_ms - self._sent_seen.get(worker, 0)) >= SEEN_RESOLUTION_MS:
                seen.append((worker, seen_ms))
                self._sent_seen[worker] = seen_ms
                room -= SEEN_BYTES
        availability = []
        for worker, present in self._live_state.availability.items():
            if room > 0 and present != self._sent_availability.get(worker, Availability()):
                availability.append((worker, present))
                self._sent_availability[worker] = present
                room -= AVAILABILITY_BYTES
        logged, self._logged, self._log_bytes = tuple(self._logged), [], 0
        rendered, self._rendered = tuple(self._rendered), {}
        thumbnails = (*self._thumbnails_to_resend, *self._thumbnails)
        self._sent_thumbnails.extend(self._thumbnails)
        self._thumbnails_to_resend, self._thumbnails = (), []
        gains = {} if self._live_state.gains == self._sent_gains else self._live_state.gains
        self._sent_gains = self._live_state.gains
        status, absent = self._housekeeping.status, dict(self._live_state.absent)
        if (
            not (leases or seen or logged or rendered or thumbnails or availability or gains)
            and status is self._sent_status
            and absent == self._sent_absent
        ):
            return None
        self._sent_status, self._sent_absent = status, absent
        return encode_ephemeral_state(
            EphemeralBatch(
                status,
                tuple(seen),
                tuple(leases),
                logged,
                rendered,
                thumbnails,
                tuple(availability),
                gains=gains,
                absent=absent,
            )
        )

    def wake(self, cards: tuple[NetworkCard, ...]) -> None:
        """Let all members wake the machines with these cards."""
        self._wake_machines(cards)
        batch = EphemeralBatch(self._housekeeping.status, wake=cards, absent=self._sent_absent)
        self._publish(encode_ephemeral_state(batch))

    def resend_all(self) -> None:
        """Send everything again with the next batches: a member may have missed some."""
        self._sent_status = None
        self._sent_seen.clear()
        self._sent_leases.clear()
        self._sent_availability.clear()
        self._sent_gains = {}
        self._thumbnails_to_resend = tuple(self._sent_thumbnails)
        self._sent_thumbnails.clear()

    # --- on a member

    def receive(self, data: bytes) -> None:
        """Apply a batch of the manager; ignore one that cannot be decoded."""
        batch = decode_ephemeral_state(data)
        if batch is None or self.is_managing:
            return
        self._live_state.seen_ms.update(batch.seen)
        self._presence.receive(batch.absent)
        for progress in batch.leases:
            self._bus.publish(self._apply_lease(progress))
        for worker, present in batch.availability:
            if self._live_state.update_availability(worker, present, clock.now_ms()):
                self._bus.publish([AvailabilityChanged(worker=worker)])
        self._bus.publish(self._live_state.add_gains(batch.gains))
        self._bus.publish(batch.logged)
        self._bus.publish(batch.rendered)
        self._bus.publish(batch.thumbnails)
        self._housekeeping.publish_status(batch.status)
        if batch.wake:
            self._wake_machines(batch.wake)

    def _apply_lease(self, progress: LeaseProgress) -> list[Event]:
        leases = self._holds.leases_of(progress.worker)
        lease = next((one for one in leases if one.attempt == progress.attempt), None)
        if lease is None:
            return []  # the lease ended here already, or is about to begin
        lease.last_report_ms, lease.activity = progress.touched_ms, progress.activity
        steps = min(max(0, progress.steps_done), lease.steps_total)
        if steps == lease.steps_done and progress.frame == lease.frame:
            return []
        self._live_state.update_steps(lease, steps)
        lease.frame = progress.frame
        return self._live_state.progress_events(lease, progress.touched_ms)


def _has_changed(now: LeaseProgress, sent: LeaseProgress | None) -> bool:
    return (
        sent is None
        or now.steps_done != sent.steps_done
        or now.activity != sent.activity
        or now.frame != sent.frame
        or abs(now.touched_ms - sent.touched_ms) >= SEEN_RESOLUTION_MS
    )

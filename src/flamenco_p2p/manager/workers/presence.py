"""Notice which machines have gone, and remember when workers slept or were away.

The manager decides who is absent and tells the members, so that all nodes say the same. A member
decides for itself while the manager is gone.
"""

from collections import deque
from collections.abc import Mapping, Set
from typing import Final, NamedTuple

from flamenco_p2p import clock
from flamenco_p2p.farm import events
from flamenco_p2p.farm.cluster import Contact
from flamenco_p2p.farm.ids import NodeId, TaskKey, WorkerId
from flamenco_p2p.farm.job_reports import InactivePeriod
from flamenco_p2p.farm.power import WhenDone
from flamenco_p2p.farm.statuses import WorkerStatus
from flamenco_p2p.farm.workers import Absence
from flamenco_p2p.manager.context import ManagerPart
from flamenco_p2p.manager.live_state import WORK_AVAILABLE, LiveState
from flamenco_p2p.rules.workers.presence import AWAY_STATUSES, absence_of
from flamenco_p2p.system.background import FailureLog

LOOK_INTERVAL_S: Final = 1.0
# A worker that has not reported since this node started counts as absent since this instant. It
# precedes every attempt's start, so none of the attempt's time counts as work.
_LONG_AGO_MS: Final = 1

MAX_ENTRIES: Final = 400  # The history of each worker keeps this many changes of status.
# The history shows these statuses as absences. A worker that is only NEW is not absent.
AWAY: Final = frozenset({WorkerStatus.OFFLINE, WorkerStatus.ERROR})


class PresenceWatch(ManagerPart):
    """Notices which workers are absent.

    It runs on every node, and alone sets `LiveState.absent`.
    """

    _is_told = False

    async def run(self) -> None:
        failures = FailureLog("checking which machines respond")
        while True:
            began_s = clock.steady_s()
            await clock.aligned_sleep(LOOK_INTERVAL_S)
            if clock.steady_s() - began_s > 2 * LOOK_INTERVAL_S:
                # This process was stalled, and has not read the other nodes' messages yet. They
                # would wrongly seem silent.
                continue
            with failures:
                self.look(clock.now_ms())

    def look(self, now_ms: int) -> None:
        state, nodes = self._live_state, self._nodes()
        self._show_turned_off({one.id: one.power.action for one in nodes if one.power.is_down})
        present = {one.id for one in nodes if one.responds}
        self._show_responding(present)
        state.unheard -= {id_ for id_, one in state.workers.items() if one.node in present}
        has_manager = any(one.role == "leader" and one.responds for one in nodes)
        if self._is_told and has_manager and not self.is_managing:
            return
        contacts: dict[NodeId | None, Contact] = {one.id: one.contact for one in nodes}
        # A machine that is turning itself off counts as silent, so that it gets no task in its last
        # seconds.
        contacts |= dict.fromkeys(state.turned_off, Contact.SILENT)
        unlisted = None if self.is_managing else Contact.UNKNOWN
        found = {
            id_: absence_of(
                worker, contacts.get(worker.node, unlisted), state.absent.get(id_),
                silent_ms=now_ms - state.seen_ms.get(id_, now_ms),
                timeout_ms=self._settings.now.worker_timeout_ms,
                has_tasks=bool(state.claims.leases_of(id_)),
            )
            for id_, worker in state.workers.items()
        }  # fmt: skip
        self._show({id_: absence for id_, absence in found.items() if absence is not None})

    def receive(self, absent: Mapping[WorkerId, Absence]) -> None:
        """Adopt the manager's list of absent workers."""
        self._is_told = True
        self._show(absent)

    def on_event(self, event: events.WorkerChanged) -> None:
        """Count a worker as present as soon as it signs on."""
        state, worker = self._live_state, event.worker
        if worker.status is WorkerStatus.STARTING:
            state.absent = {id_: one for id_, one in state.absent.items() if id_ != worker.id}

    def _show_turned_off(self, nodes: Mapping[NodeId | None, WhenDone]) -> None:
        state = self._live_state
        changed, state.turned_off = state.turned_off.keys() ^ nodes.keys(), nodes
        if workers := [one.id for one in state.workers.values() if one.node in changed]:
            self._bus.publish([events.AvailabilityChanged(worker=id_) for id_ in workers])

    def _show_responding(self, nodes: Set[NodeId | None]) -> None:
        state = self._live_state
        changed, state.responding = state.responding ^ nodes, nodes
        stopped = (one for one in state.workers.values() if one.status in AWAY_STATUSES)
        if workers := [one.id for one in stopped if one.node in changed]:
            self._bus.publish([events.AvailabilityChanged(worker=id_) for id_ in workers])

    def _show(self, absent: Mapping[WorkerId, Absence]) -> None:
        state, now_ms = self._live_state, clock.now_ms()
        before, state.absent = state.absent, absent
        known = dict.fromkeys(state.unheard, _LONG_AGO_MS) | dict(state.absent_since_ms)
        state.absent_since_ms = {id_: known.get(id_, now_ms) for id_ in absent}
        if changed := [id_ for id_ in {*before, *absent} if before.get(id_) != absent.get(id_)]:
            self._bus.publish([events.AvailabilityChanged(worker=id_) for id_ in changed])
        if before.keys() != absent.keys():
            self._wake_ups.wake(WORK_AVAILABLE)


class StatusEntry(NamedTuple):
    since_ms: int
    status: WorkerStatus


class WorkerHistory:
    """Remembers each worker's newest picture and its statuses since this node started."""

    def __init__(self, live_state: LiveState) -> None:
        self._live_state = live_state
        self._entries: dict[WorkerId, deque[StatusEntry]] = {}
        self._last_tasks: dict[WorkerId, TaskKey] = {}
        self.pictures: dict[WorkerId, events.ThumbnailStored] = {}

    def load(self) -> None:
        for worker in self._live_state.workers.values():
            self._add_entry(worker.id, worker.status)
        for lease in self._live_state.claims.leases.values():
            self._last_tasks[lease.worker] = lease.task

    def on_event(
        self,
        event: events.WorkerChanged
        | events.AvailabilityChanged
        | events.TaskLeaseChanged
        | events.ThumbnailStored
        | events.JobRemoved,
    ) -> None:
        match event:
            case events.WorkerChanged(worker=worker) if worker.deleted_ms is not None:
                for records in (self._entries, self._last_tasks, self.pictures):
                    records.pop(worker.id, None)
            case events.WorkerChanged(worker=worker):
                self._add_entry(worker.id, worker.status)
            case events.AvailabilityChanged(worker=id_) if id_ in self._live_state.workers:
                self._add_entry(id_, self._live_state.workers[id_].status)
            case events.TaskLeaseChanged():
                self._note_lease(event)
            case events.ThumbnailStored():
                self._note_picture(event)
            case events.JobRemoved(job=job):
                self.pictures = {
                    id_: picture for id_, picture in self.pictures.items() if picture.key.job != job
                }
            case _:
                pass

    def _note_picture(self, event: events.ThumbnailStored) -> None:
        by_task = (id_ for id_, last in self._last_tasks.items() if last == event.key)
        worker = event.worker or next(by_task, None)
        # An older picture, copied late from another part of the farm, does not replace a newer one.
        # But a picture dated in the future is replaced, as its clock was ahead.
        if worker and not event.at_ms < self.pictures.get(worker, event).at_ms <= clock.now_ms():
            self.pictures[worker] = event

    def _note_lease(self, event: events.TaskLeaseChanged) -> None:
        """Remember a worker's last task even after its end, as its pictures may arrive late."""
        if event.attempt:
            others = (id_ for id_, last in self._last_tasks.items() if last == event.task)
            for id_ in list(others):
                del self._last_tasks[id_]
            self._last_tasks[event.worker] = event.task
        # The worker is absent, so late pictures of this task come from a second attempt.
        elif event.worker in self._live_state.absent:
            self._last_tasks.pop(event.worker, None)

    def _add_entry(self, worker: WorkerId, status: WorkerStatus) -> None:
        if worker in self._live_state.absent and status not in AWAY:
            # An absent worker is recorded as such at once. Its stored status will follow when its
            # timeout has passed.
            status = WorkerStatus.ERROR
        entries = self._entries.setdefault(worker, deque(maxlen=MAX_ENTRIES))
        if not entries or entries[-1].status is not status:
            entries.append(StatusEntry(clock.now_ms(), status))

    def absences(self, since_ms: int, now_ms: int) -> list[InactivePeriod]:
        """Return the periods between the two instants in which workers slept or were away."""
        periods = []
        for worker, entries in self._entries.items():
            ends = [*[entry.since_ms for entry in entries][1:], now_ms]
            for entry, end_ms in zip(entries, ends, strict=True):
                asleep = entry.status is WorkerStatus.ASLEEP
                if end_ms > since_ms and (asleep or entry.status in AWAY):
                    start_ms = max(since_ms, entry.since_ms)
                    periods.append(InactivePeriod(worker, start_ms, end_ms, asleep))
        return periods

"""Notify people about jobs while this node is the manager.

Notifications are read from the journal and sent through a channel (chat, mail). The time of the
last one is stored with the farm's settings, so that the next manager continues from there. If a
manager fails right after a notification, the next one may send it again. Recipients who have missed
something keep a position of their own, so that they hold up nobody.
"""

import hashlib
import logging
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from typing import Final, Protocol

import msgspec
from msgspec.structs import replace

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.event_bus import EventBus
from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.decisions import ChangeSettings, Proposer
from flamenco_p2p.farm.events import JobChanged
from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.farm.job_views import Topic
from flamenco_p2p.farm.journal import JournalEntry
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.integrations.delivery import DeliveryFailed, Runner
from flamenco_p2p.manager.settings import Settings
from flamenco_p2p.rules.jobs import job_sets
from flamenco_p2p.rules.jobs.job_summary import job_summary
from flamenco_p2p.rules.jobs.job_views import JobFacts, job_view
from flamenco_p2p.rules.journal import JOB_END_ACTIONS, NOTIFIED_ACTIONS
from flamenco_p2p.rules.notifications import JobNews, is_quiet_time
from flamenco_p2p.store.reads.farm import FarmReads
from flamenco_p2p.store.reads.hooks import completions_by_merge
from flamenco_p2p.store.reads.journal import Journal, JournalQuery
from flamenco_p2p.store.reads.lists import Lists

log = logging.getLogger(__name__)

MAX_DECISION_MS: Final = 60_000
"""The longest time that a decision takes, and so the longest delay of a journal entry."""

MAX_NEWS_AGE_MS: Final = 7 * 24 * 3_600_000  # older notifications are not sent
MAX_PICTURES: Final = 3  # in a message
GATHER_S: Final = 2.0  # jobs that end together share a message
CHECK_INTERVAL_S: Final = 60.0
MAX_PAUSE_S: Final = 3600.0  # also if a service wants a longer one


class MessageRefused(DeliveryFailed):
    """The service may accept other messages."""


class PartlyDelivered(DeliveryFailed):
    """All recipients have their message, except the `missed` ones."""

    def __init__(self, why: str, missed: frozenset[str]) -> None:
        super().__init__(why)
        self.missed = missed


Audience = Callable[[str], bool]
"""Returns whether a recipient is meant."""


class Channel(Protocol):
    name: str  # the setting `NAME.told` stores the delivery state
    problem: str  # begins the sentence about a failed delivery

    def destination(self) -> str:
        """Return the address from the settings; "" if there is none."""

    async def send(self, news: Sequence[JobNews], url: str, *, is_new: bool, to: Audience) -> None:
        """Send notifications; welcome a new destination first.

        Raises `DeliveryFailed`: `MessageRefused` if the message may be the cause, `PartlyDelivered`
        if some recipients have it.
        """


class Position(msgspec.Struct, frozen=True, array_like=True):
    """What was delivered: a hash of the destination, the time, and the latest journal entries."""

    destination: str = ""
    until_ms: int = 0
    lines: frozenset[str] = frozenset()


class Backlog(Position, frozen=True):
    """The position of recipients who have missed messages."""

    recipients: frozenset[str] = frozenset()


class DeliveryState(Position, frozen=True):
    """The position of all other recipients. `problem` is stored so that each node can show it."""

    backlogs: tuple[Backlog, ...] = ()
    problem: str = ""


@dataclass(eq=False)
class Notifier(Runner):
    _channel: Channel
    _bus: EventBus
    _settings: Settings
    _reads: FarmReads
    _proposer: Proposer
    _url: Callable[[], str]  # of the farm's page
    _find_picture: Callable[[JobId], Awaitable[bytes]]  # a job's newest frame as JPEG, or b""

    def __post_init__(self) -> None:
        super().__init__(self._channel.name)
        self._journal = Journal(self._reads)
        self._state = DeliveryState()
        self._silent_until_s = 0.0
        self._key = f"{self.name}.told"
        self._known_settings = self._settings.now
        self._bus.subscribe(self._on_event)
        self._settings.listen(self._on_settings_changed)

    @property
    def problem(self) -> str:
        return self._last_state().problem

    async def has_unsent(self) -> bool:
        if not (self._is_managing and self._channel.destination()):
            return False
        state = self._last_state()
        return bool(state.backlogs or (state.until_ms and await self._unsent(state)))

    def _on_settings_changed(self) -> None:
        """Wake up, but not for a delivery state: a stored problem would cause the next attempt."""
        if self._settings.now != self._known_settings:
            self._known_settings = self._settings.now
            self.wake()

    def stop_managing(self) -> None:
        super().stop_managing()
        self._state = DeliveryState()

    def _on_event(self, event: JobChanged) -> None:
        if (outlook := event.job.outlook) and clock.now_ms() - outlook.told_ms < GATHER_S * 1000:
            self.wake()
        if not event.previous:
            return
        if event.job.status in JOB_END_ACTIONS or event.job.cause is Cause.TEST_FRAMES:
            self.wake()

    async def send_test(self) -> str:
        """Send a welcome message; return why it failed, or "". Raises `Refused`."""
        if not self._channel.destination():
            raise Refused("No address is set.", remedy="Save the address first.")
        try:
            await self._channel.send([], self._url(), is_new=True, to=_everybody)
        except DeliveryFailed as error:
            return str(error)
        self.wake()  # pending notifications may succeed now, too
        return ""

    async def _step(self) -> None:
        await self._wait(CHECK_INTERVAL_S, GATHER_S)
        self._wake.clear()
        if self._is_managing:
            await self._check()

    async def _check(self) -> None:
        destination, now = self._channel.destination(), clock.local_now()
        is_quiet = is_quiet_time(self._settings.now.quiet_hours, now.hour * 60 + now.minute)
        if not destination:  # forget the position, so that a new destination gets no old news
            self._state = DeliveryState()
            if self._settings.stored(self._key) is not None:
                await self._store_state(None)
        elif clock.steady_s() >= self._silent_until_s and not is_quiet:
            await self._deliver(hashlib.sha256(destination.encode()).hexdigest()[:16])

    async def _deliver(self, destination: str) -> None:
        """Send all pending notifications, and store the first failure as the problem."""
        failures: list[DeliveryFailed] = []
        for backlog in (None, *self._last_state().backlogs):
            try:
                if backlog is None:
                    await self._send_new(destination)
                else:
                    await self._send_backlog(backlog, destination)
            except DeliveryFailed as error:
                failures.append(error)
                self._silent_until_s = clock.steady_s() + min(error.pause_s, MAX_PAUSE_S)
        problem = f"{self._channel.problem}: {failures[0]}" if failures else ""
        if problem and problem != self.problem:
            log.warning("%s", problem)
        await self._remember(replace(self._last_state(), problem=problem))

    async def _send_new(self, destination: str) -> None:
        """Send notifications for all new journal entries. Raises `DeliveryFailed` and others."""
        now_ms, state = clock.now_ms(), self._last_state()
        notable = await self._entries_near(state.until_ms or now_ms)
        recent = frozenset(one.id.hex() for one in notable if one.at_ms >= now_ms - MAX_DECISION_MS)
        if not state.until_ms:  # news begin now, even if the welcome has to wait
            state = DeliveryState("", now_ms, frozenset(one.id.hex() for one in notable))
            self._state = state
        new = [entry for entry in notable if job_sets.is_unsent(entry, state.lines)]
        is_new = state.destination != destination
        if not new and not is_new:
            return
        news = await self._describe_all(new)
        behind = {address for backlog in state.backlogs for address in backlog.recipients}
        done = replace(state, destination=destination, until_ms=now_ms, lines=recent)
        try:
            await self._channel.send(
                news, self._url(), is_new=is_new, to=lambda address: address not in behind
            )
        except PartlyDelivered as error:
            backlog = Backlog(state.destination, state.until_ms, state.lines, error.missed)
            await self._remember(replace(done, backlogs=(*state.backlogs, backlog)))
            raise
        except MessageRefused:
            if len(news) < 2:
                raise
            await self._send_one_by_one(news, destination, is_new=is_new)
        await self._remember(done)

    async def _send_backlog(self, backlog: Backlog, destination: str) -> None:
        """Bring recipients to the position of all others. Raises `DeliveryFailed` and others."""
        state, unsent = self._last_state(), await self._unsent(backlog)
        for_all = {entry.id for entry in await self._unsent(state)}
        news = await self._describe_all([entry for entry in unsent if entry.id not in for_all])
        is_new = backlog.destination != destination and state.destination == destination
        others = tuple(one for one in state.backlogs if one != backlog)
        try:
            await self._channel.send(
                news, self._url(), is_new=is_new, to=backlog.recipients.__contains__
            )
        except PartlyDelivered as error:
            rest = replace(backlog, recipients=error.missed)
            await self._remember(replace(state, backlogs=(*others, rest)))
            raise
        await self._remember(replace(state, backlogs=others))

    async def _unsent(self, position: Position) -> list[JournalEntry]:
        entries = await self._entries_near(position.until_ms)
        return [entry for entry in entries if job_sets.is_unsent(entry, position.lines)]

    async def _entries_near(self, at_ms: int) -> list[JournalEntry]:
        """Return the entries to notify of that may have been written since a time, oldest first."""
        since_ms = max(at_ms, clock.now_ms() - MAX_NEWS_AGE_MS) - MAX_DECISION_MS
        entries = await self._journal.lines(JournalQuery(since_ms=since_ms))
        notable = [one for one in entries[::-1] if one.deed in NOTIFIED_ACTIONS]
        notable += await self._reads.ask(lambda db: completions_by_merge(db, since_ms))
        sets = await Lists(self._reads).sets_changed_since(since_ms - job_sets.ARRIVAL_MS)
        return job_sets.with_set_entries(notable, sets, since_ms, clock.now_ms())

    async def _send_one_by_one(
        self, news: Sequence[JobNews], destination: str, *, is_new: bool
    ) -> None:
        """Send each notification in a message, and leave out those that the service refuses.

        One that it never accepts would hold up all others. Raises `DeliveryFailed` if it refuses
        all: then the reason is another one.
        """
        refusals: list[MessageRefused] = []
        for one in news:
            try:
                await self._channel.send([one], self._url(), is_new=is_new, to=_everybody)
            except MessageRefused as error:
                refusals.append(error)
            else:
                # If a later one has to wait, this one is not sent again.
                is_new, state = False, self._last_state()
                sent = state.lines | {one.entry.id.hex()}
                await self._remember(DeliveryState(destination, state.until_ms + 1, sent))
        if len(refusals) == len(news):
            raise refusals[0]
        for refusal in refusals:
            log.warning("%s: %s This notification is left out.", self._channel.problem, refusal)

    async def _describe_all(self, entries: Sequence[JournalEntry]) -> list[JobNews]:
        return [
            await self._describe(entry, with_picture=at < MAX_PICTURES)
            for at, entry in enumerate(entries)
        ]

    async def _describe(self, entry: JournalEntry, *, with_picture: bool) -> JobNews:
        job = await self._reads.job(JobId(entry.about))
        if job is None:
            return JobNews(entry=entry)
        view = job_view(JobFacts(job=job, summary=job_summary(job, machines=0)))
        failures = (f"{n.details} {n.remedy}" for n in view.notices if n.topic is Topic.FAILURE)
        reason = " ".join((f"{view.progress}.", *failures)).rstrip()
        news = JobNews(
            entry=entry,
            submitter=job.spec.submitter.partition("@")[0],
            took_ms=entry.at_ms - job.created_ms,
            reason=reason if job.status is JobStatus.FAILED else "",
            picture=await self._find_picture(job.id) if with_picture else b"",
        )
        if entry.topic != job_sets.OF_SET or not job.spec.in_set:
            return news
        return replace(
            news,
            set_id=job.spec.in_set.id,
            took_ms=news.took_ms if entry.deed == "completed" else 0,
            reason=news.reason and f"“{job.spec.name}”: {news.reason}",
        )

    async def _remember(self, state: DeliveryState) -> None:
        self._state = state
        if state != self._stored_state():
            await self._store_state(msgspec.json.encode(state).decode())

    async def _store_state(self, text: str | None) -> None:
        await self._proposer.propose(ChangeSettings(values={self._key: text}))

    def _last_state(self) -> DeliveryState:
        """Return the latest delivery state: the stored one, or an own one that was not stored."""
        stored = self._stored_state()
        if not self._is_managing:
            return stored
        return max(self._state, stored, key=lambda state: state.until_ms)

    def _stored_state(self) -> DeliveryState:
        text = self._settings.stored(self._key)
        return DeliveryState() if text is None else msgspec.json.decode(text, type=DeliveryState)


def _everybody(_: str) -> bool:
    return True

"""Polls the farm in a thread of its own, and keeps its state for the panel.

The thread replaces an immutable `View`, which Blender's main thread reads. It polls more often
while the panel is visible. It stops polling while the panel is hidden and no job is running or
shown in the status bar.
"""

from __future__ import annotations

import threading
import time
from collections import deque
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from flamenco_p2p.common.notices.jobs import HOLDS_UP

from .addon_update import VersionMismatch
from .answers import (
    NO_CONNECTION,
    Action,
    Deadline,
    Job,
    Notice,
    Picture,
    Tag,
    Worker,
    read_picture,
    read_unplugging,
)
from .background import start_thread
from .connecting import Farm, find_farms
from .errors import (
    FarmError,
    NodeNotResponding,
    NodeOfOtherVersion,
    NodeUnreachable,
    NotFound,
    RequestRefused,
    unexpected,
)
from .farm_client import FarmClient
from .find_node import Node, origin, own_node
from .formatting import current_job
from .job_types import JobType, load_job_types, read_job_types, save_job_types
from .network_obstacle import NetworkObstacle, read_obstacle, read_trust_question
from .open_folder import frames_folder
from .own_node import Setup, read_setup
from .remedies import main_job
from .remote_node import RESULTS_FOLDER, Results
from .set_rows import grouped, pictured, set_row, with_expected_jobs
from .when_done import Plan, read_plans

VIEWED_FOR_S = 3.0  # The panel counts as visible for this long after it was drawn.
VIEWED_PAUSE_S, HIDDEN_PAUSE_S = 1.0, 2.0
SLOW_REFRESH_EVERY_S = 15.0  # Job types, tags and graphics cards are requested only this often.
RESULTS_EVERY_S = 4.0  # The main job's source files and output folder are checked this often.
SEARCH_EVERY_S = 60.0
PICTURE_DELAY_S = 6.0  # A frame's picture may arrive this much later than the frame is reported.
LOOKS_AT_OFFER_S = 600.0

MAX_JOBS = 5
# Unfinished jobs are sought only among this many newest jobs, since the job list is requested every
# second.
MAX_UNFINISHED_JOBS = 20
MAX_RESULTS = 5000  # An ended job with more frames than this is not checked for changed files.


@dataclass(frozen=True)
class View:
    """The farm as shown in the panel."""

    node: Node | None = None  # None while no node answers.
    looking: bool = True  # True while the node's first answers are awaited.
    problem: str = ""  # This sentence says why no node answers.
    remedy: str = ""
    own_name: str = ""
    workers: tuple[Worker, ...] = ()
    job_types: tuple[JobType, ...] = ()
    tags: tuple[Tag, ...] = ()
    jobs: tuple[Job, ...] = ()
    cards: Mapping[str, str] = field(default_factory=dict)
    setup: Setup = field(default_factory=Setup)
    # The artist can choose among these farms while no node answers.
    nearby_farms: tuple[Farm, ...] = ()
    is_frozen: bool = False  # True if this machine's node is running, but does not respond.
    disconnected: str = ""  # This sentence is set if the node's machine has no network.
    # This notice says whether this machine can be disconnected without holding up its jobs.
    unplugging: Notice = field(default_factory=Notice)
    obstacle: NetworkObstacle | None = None
    trust_question: NetworkObstacle | None = None
    is_paused: bool = False
    plans: tuple[Plan, ...] = ()  # Each plan says what one machine does when the queue is done.
    mismatch: VersionMismatch | None = None  # If this is set, `node` is None.
    # This is the id of the job that the panel shows in full. None selects the newest job.
    main_id: str | None = None

    @property
    def main(self) -> Job | None:
        """The job that the panel shows in full, if there is one."""
        return next((one for one in self.jobs if self.main_id in (None, one.id)), None)

    @property
    def earlier_jobs(self) -> list[Job]:
        return [one for one in self.jobs if one is not self.main]

    def job_type(self, name: str) -> JobType | None:
        return next((one for one in self.job_types if one.name == name), None)

    def job(self, job_id: str) -> Job | None:
        return next((one for one in self.jobs if one.id == job_id), None)


@dataclass(eq=False, kw_only=True)
class Watch:
    """Keeps `view`, the farm's state, up to date in a thread while the user interface needs it.

    `version` increases with each new `view`. No method blocks, except for `refresh` and
    `wait_closed`.
    """

    submitter: str
    cache_file: Path  # The farm's job types are cached in this file.
    blender: str = ""  # This is the path of the running Blender's executable.
    find: Callable[[], Node | None] = own_node
    search: Callable[[], tuple[Farm, ...]] = find_farms
    is_submitting: Callable[[], bool] = lambda: False

    def __post_init__(self) -> None:
        self.view = View()
        self.version = 0
        # Jobs that have ended or got stuck wait here until the timer announces them.
        self.ended_jobs: deque[Job] = deque(maxlen=20)
        # This address from the preferences is used if no node runs here.
        self.fallback_address = ""
        # This is when the node was last asked whether the jobs' source files have changed.
        self.compared_s = float("-inf")
        self._submitted: set[str] = set()
        self._to_announce: set[str] = set()
        # These are the ids of the ended jobs that were put into `ended_jobs`, so that no end is
        # announced twice.
        self._announced: set[str] = set()
        self._results = Results()
        self._viewed_s = self._refreshed_s = float("-inf")
        self._slow_refreshed_s = self._searched_s = float("-inf")
        self.comparison_due_s = self._offer_seen_s = float("-inf")
        self._versions_asked: set[str] = set()
        # These jobs had ended when the node last checked for changed files. None forces a new
        # check.
        self._compared_ends: set[str] | None = None
        self._lock = threading.Lock()
        self._wake = threading.Event()
        self._closed = threading.Event()
        self._ended = threading.Event()
        self._started = False
        self._is_away = False  # True if no node answered the last request.
        self._last_submitted = ""
        # These are the last arguments of `show_scene`.
        self._open_scene: tuple[str, str, str] | None = None
        self._folder_due_s = float("-inf")

    def show_scene(self, blendfile: str, scene: str, submitted: str) -> None:
        """Tell the watch which scene is open, so that the view's main job is one of that shot.

        `submitted` is the id of the last job that was submitted from the open file.
        """
        if self._open_scene != (blendfile, scene, submitted):
            self._open_scene = blendfile, scene, submitted
            self.compare_soon()

    def keep_fresh(self) -> None:
        """Note that the view is being shown, so that it is polled often for the next seconds.

        The first call starts the thread.
        """
        now_s = time.monotonic()
        if now_s - self._viewed_s > VIEWED_FOR_S:
            self._wake.set()
        self._viewed_s = now_s
        if not self._started and not self._closed.is_set():
            self._started = True
            start_thread(self._run, "watches the farm")

    def refresh_soon(self) -> None:
        """Request everything again soon, because something has changed."""
        self._slow_refreshed_s = self._searched_s = float("-inf")
        self._wake.set()

    def compare_soon(self) -> None:
        """Check the jobs' source files and output folder again soon, as they may have changed."""
        self._compared_ends, self._folder_due_s = None, float("-inf")
        self._wake.set()

    def expect_end_of(self, job_id: str) -> None:
        """Make sure that the end of a newly submitted job is announced, however soon it comes."""
        self._submitted.add(job_id)
        self._last_submitted = job_id
        self._wake.set()

    def hold_offers(self) -> None:
        """Stop updating the farm's offers of fewer samples, while the artist studies one."""
        self._offer_seen_s = time.monotonic()

    def close(self) -> None:
        self._closed.set()
        self._wake.set()

    def wait_closed(self, seconds: float) -> None:
        if self._started:
            self._ended.wait(seconds)

    def refresh(self, *, everything: bool = False) -> View:
        """Request the farm's state, and return the new view. This blocks.

        With `everything`, data that rarely changes is requested too, such as the tags.
        """
        with self._lock:
            if everything:
                self._slow_refreshed_s = float("-inf")
            began_s = time.monotonic()
            if not self.view.job_types:
                self._show(replace(self.view, job_types=load_job_types(self.cache_file)))
            try:
                before = self.view
                self._show(self._load_view())
                self._note_stopped_jobs(before if before.node == self.view.node else View())
            except FarmError as error:
                self._show(self._offline_view(error))
            except (LookupError, TypeError, ValueError, AttributeError) as error:
                self._show(self._offline_view(unexpected(error)))
            self._refreshed_s = began_s
            return self.view

    @property
    def age_s(self) -> float:
        """The time since the requests for the present view began."""
        return time.monotonic() - self._refreshed_s

    def _run(self) -> None:
        while not self._closed.is_set():
            self._wake.clear()
            self.refresh()
            self._wake.wait(self._pause_s())
        self._ended.set()

    def _pause_s(self) -> float | None:
        """Return the pause until the next poll; None to wait until the thread is woken."""
        if time.monotonic() - self._viewed_s <= VIEWED_FOR_S:
            return VIEWED_PAUSE_S
        jobs = self.view.jobs
        is_in_status_bar = current_job(jobs, self._last_submitted) is not None
        busy = self._results.is_behind or is_in_status_bar or any(not job.has_ended for job in jobs)
        return HIDDEN_PAUSE_S if busy or any(one.text for one in self.view.plans) else None

    def _show(self, view: View) -> None:
        if view != self.view:
            self.view = view
            self.version += 1

    def _load_view(self) -> View:
        """Return the farm's present state. Raises `FarmError` if no node answers."""
        was_away, self._is_away = self._is_away, True
        client, cluster = self._connect()
        self._is_away = False
        # Show "Connecting" at once: the next requests wait until a node that has just started finds
        # its manager.
        if was_away:
            self._show(replace(self.view, looking=True, problem="", remedy=""))
        known = self.view if client.node == self.view.node else View(job_types=self.view.job_types)
        own_name = _own_name(client.node, cluster)
        job_types, tags, cards = known.job_types, known.tags, known.cards
        is_due = time.monotonic() - self._slow_refreshed_s > SLOW_REFRESH_EVERY_S
        if is_due or known is not self.view or not job_types:
            job_types = read_job_types(raw := client.job_types())
            if job_types != known.job_types:
                save_job_types(self.cache_file, raw)
            tags, cards = client.tags(), client.cards(cluster)
            self._slow_refreshed_s = time.monotonic()
        jobs, main_id = self._load_jobs(client, known)
        jobs = self._results.update(client, jobs)
        if client.node.is_here:
            jobs = self._with_folder_contents(client, jobs, main_id)
            jobs = self._with_changes(client, jobs, main_id)
        return View(
            node=client.node,
            looking=False,
            own_name=own_name,
            workers=client.workers(own_name, cards, self.submitter),
            job_types=job_types,
            tags=tags,
            jobs=jobs,
            main_id=main_id,
            cards=cards,
            setup=read_setup(self.blender),
            disconnected=str(cluster.get("disconnected") or ""),
            unplugging=read_unplugging(cluster.get("unplugging") or {}),
            obstacle=read_obstacle(cluster),
            trust_question=read_trust_question(cluster),
            is_paused=bool(cluster.get("paused")),
            plans=read_plans(cluster),
        )

    def _load_jobs(self, client: FarmClient, before: View) -> tuple[tuple[Job, ...], str]:
        """Return the artist's newest and unfinished jobs, and the id of the panel's main job."""
        rows = grouped(client.newest_jobs(self.submitter, MAX_UNFINISHED_JOBS), MAX_UNFINISHED_JOBS)
        main_id = self._main_among([set_row(row) if row[0].set_id else row[0] for row in rows])
        # A job beyond `MAX_JOBS` that ends stays listed until the next submission. Otherwise it
        # would vanish at once, and nobody would see that it has ended.
        is_same = bool(rows and before.jobs) and rows[0][0].id == before.jobs[0].id
        rows[MAX_JOBS:] = [
            row
            for row in rows[MAX_JOBS:]
            if any(map(_is_unfinished_or_holds_up_others, row))
            or row[0].id == main_id
            or (is_same and before.job(row[0].id))
        ]
        jobs = [
            _row(client, row, before.job(row[0].id), is_main=row[0].id == main_id) for row in rows
        ]
        if time.monotonic() - self._offer_seen_s < LOOKS_AT_OFFER_S:
            jobs = [_with_same_offer(job, before.job(job.id)) for job in jobs]
        known = before.job(jobs[0].id) if jobs else None
        # If the newest row had ended before, it is an older set, and not the one being submitted.
        if jobs and self.is_submitting() and not (known and known.has_ended):
            jobs[0] = with_expected_jobs(jobs[0])
        return tuple(jobs), main_id

    def _main_among(self, jobs: list[Job]) -> str:
        if self._open_scene is None:
            return jobs[0].id if jobs else ""
        main = main_job(jobs, *self._open_scene)
        return main.id if main else ""

    def _with_folder_contents(
        self, client: FarmClient, jobs: tuple[Job, ...], main_id: str
    ) -> tuple[Job, ...]:
        """Add the contents of its output folder to the main job, if the panel is visible."""
        main, now_s = next((one for one in jobs if one.id == main_id), None), time.monotonic()
        if main is None or main.members or not main.has_ended or main.undelivered:
            self._folder_due_s = float("-inf")
            return jobs
        is_new = main.id != self.view.main_id
        if now_s - self._viewed_s > VIEWED_FOR_S or not (is_new or now_s >= self._folder_due_s):
            return jobs
        before = main.in_folder.job_id
        with suppress(FarmError):  # The job may have just been deleted.
            main = replace(main, in_folder=client.folder_contents(main.id))
        # The folder now has the frames of another version, as after a revert on the farm's page. So
        # the jobs' versions are requested again.
        if before not in ("", main.in_folder.job_id):
            self._compared_ends = None
        self._folder_due_s = now_s + (0 if main.in_folder.is_being_read else RESULTS_EVERY_S)
        return tuple(main if one.id == main_id else one for one in jobs)

    def _with_changes(
        self, client: FarmClient, jobs: tuple[Job, ...], main_id: str
    ) -> tuple[Job, ...]:
        """Note on the jobs whether their files have changed, and how their versions differ.

        The node looks at each file for this. So it is asked only while the panel is visible, and
        less often if it answers slowly.
        """
        began_s, found = time.monotonic(), [*jobs]
        ends = {one.id for one in jobs if one.has_ended and not one.undelivered}
        is_due = began_s >= self.comparison_due_s or ends != self._compared_ends
        if not is_due or began_s - self._viewed_s > VIEWED_FOR_S:
            return jobs
        self._compared_ends = ends
        for at, job in enumerate(jobs):
            if (job.id == main_id or job.awaits_approval) and _can_check_changes(job):
                found[at] = _with_checked_files(client, job)
        done = {one.id for one in jobs if one.status == "completed" and _can_check_changes(one)}
        known, self._versions_asked = done & self._versions_asked, done
        found = [_with_version(client, one) if one.id in known else one for one in found]
        self.compared_s, took_s = began_s, time.monotonic() - began_s
        self.comparison_due_s = began_s + max(RESULTS_EVERY_S, 50 * took_s)
        # The first request for a job's version is slow, as it compares two .blend files. So it is
        # not counted in `took_s`, where it would delay the next check.
        return tuple(_with_version(client, one) if one.id in done - known else one for one in found)

    def _note_stopped_jobs(self, before: View) -> None:
        """Queue the jobs that have ended or got stuck for their announcement.

        Call this after `view` is updated, since the announcement's popup draws from `view`.
        """
        for job in self.view.jobs:
            # A job of this Blender may end before it was ever listed as running.
            is_news = job.has_ended and job.id in self._submitted and job.id not in self._announced
            if is_news or has_stopped(job, before.job(job.id)):
                self._to_announce.add(job.id)
            # Drop the announcement if the job was restarted while its files were still arriving.
            elif not job.has_ended:
                self._to_announce.discard(job.id)
            if job.id in self._to_announce and not _is_arriving(job):
                self._to_announce.remove(job.id)
                self.ended_jobs.append(job)
                if job.has_ended:
                    self._announced.add(job.id)

    def _connect(self) -> tuple[FarmClient, Mapping[str, Any]]:
        """Return a client for the first node that answers, and that node's state of the farm.

        This machine's node is tried before the address from the preferences. Raises `FarmError`.
        """
        failure: NodeUnreachable | None = None
        elsewhere = self.fallback_address or origin().get("url")
        for node in (self.find(), Node(elsewhere) if elsewhere else None):
            if node is None:
                continue
            client = FarmClient(node)
            try:
                return client, client.cluster()
            except NodeUnreachable as error:
                if not node.is_here:
                    failure = failure or error
                # A timeout means that this machine's node hangs. Any other error means that it was
                # killed, and has left its address file behind.
                elif isinstance(error.__cause__, TimeoutError):
                    failure = NodeNotResponding()
        raise failure or NodeUnreachable("No node is running on this machine.")

    def _offline_view(self, error: FarmError) -> View:
        nearby_farms, mismatch = self.view.nearby_farms, None
        if isinstance(error, NodeOfOtherVersion):
            mismatch = VersionMismatch(error.node, error.version)
        elif time.monotonic() - self._searched_s > SEARCH_EVERY_S:
            self._searched_s = time.monotonic()
            nearby_farms = self.search()
        return View(
            looking=False,
            problem=error.problem,
            remedy=error.remedy,
            job_types=self.view.job_types,
            tags=self.view.tags,
            jobs=tuple(map(_as_last_seen, self.view.jobs)),
            main_id=self.view.main_id,
            is_frozen=isinstance(error, NodeNotResponding),
            setup=read_setup(self.blender),
            nearby_farms=nearby_farms,
            mismatch=mismatch,
        )


def _own_name(node: Node, cluster: Mapping[str, Any]) -> str:
    here = node.url.partition("://")[2]
    nodes = cluster.get("nodes") or () if node.is_here else ()
    return next((str(one.get("name")) for one in nodes if here in str(one.get("url"))), "")


def _as_last_seen(job: Job) -> Job:
    if not job.has_ended:
        return replace(job, state=NO_CONNECTION, notices=(), action=Action(), deadline=Deadline())
    unknown = Notice(topic="delivery", details="When last seen, not all its files had arrived.")
    return replace(job, undelivered=0, notices=(unknown,)) if job.undelivered else job


def _is_arriving(job: Job) -> bool:
    """Return whether the last files of a job are on their way, as is usual for a moment."""
    return job.status == "completed" and job.undelivered > 0 and not job.about("delivery")


def _is_unfinished_or_holds_up_others(job: Job) -> bool:
    return not job.has_ended or any(one.code == HOLDS_UP for one in job.notices)


def _with_same_offer(job: Job, known: Job | None) -> Job:
    new, old = job.deadline, known.deadline if known else Deadline()
    is_open = old.compared and new.samples == old.samples and new.state not in ("", "on-time")
    return replace(job, deadline=old) if is_open else job


def has_stopped(job: Job, known_job: Job | None) -> bool:
    """Return whether a job has ended, got stuck or become late since it was last seen."""
    if known_job is None:
        return job.is_stuck
    if job.deadline.is_in_danger and job.deadline.warned_ms != known_job.deadline.warned_ms:
        return True
    if job.has_ended and known_job.awaits_delivery:
        return not job.awaits_delivery
    return (job.has_ended and not known_job.has_ended) or (job.is_stuck and not known_job.is_stuck)


def _row(client: FarmClient, jobs: list[Job], known: Job | None, *, is_main: bool) -> Job:
    """Return the panel's row for a job or a set, with the details that the job list lacks.

    Once the job has ended and its files are delivered, the details are not requested again.
    """
    row = set_row(jobs) if jobs[0].set_id else jobs[0]
    same = known if known and known.listed == row.listed else None
    with suppress(RequestRefused):  # The job may have just been deleted.
        if same and same.has_ended and not (same.undelivered or same.about("delivery")):
            row = same
        else:
            whole = client.whole_set(row) if row.members else client.job(row.id)
            unchecked = same.unchecked if same else ""
            whole = replace(whole, is_outdated=known is not None and known.is_outdated)
            if known and whole.status == "completed":
                whole = replace(whole, as_version=known.as_version, in_folder=known.in_folder)
            row = with_folder(client, replace(whole, listed=row.listed, unchecked=unchecked))
    shown = replace(row, id=pictured(jobs).id)
    return replace(row, picture=_picture(client, shown, known)) if is_main else row


def _can_check_changes(job: Job) -> bool:
    return not (job.members or (job.has_ended and job.total > MAX_RESULTS))


def _with_checked_files(client: FarmClient, job: Job) -> Job:
    """Note on a job whether its files have changed, or else why that cannot be checked."""
    try:
        return client.with_changes(job)
    except NotFound:  # The job has just been deleted.
        return job
    except FarmError as error:
        # The artist relies on this check only for a finished job or test, so only those get a
        # warning.
        if job.has_ended or job.awaits_approval:
            return replace(job, unchecked=f"Its files were not checked. {error}")
        return job


def _with_version(client: FarmClient, job: Job) -> Job:
    with suppress(FarmError):  # The node may still be busy comparing the two .blend files.
        return replace(job, as_version=client.job_version(job.id))
    return job


def _picture(client: FarmClient, job: Job, known_job: Job | None) -> Picture | None:
    """Return a job's newest picture, from the node or from the previous view.

    The picture is requested only for some seconds after each completed step of the job.
    """
    known, now_s = None if known_job is None else known_job.picture, time.monotonic()
    final_s = now_s + PICTURE_DELAY_S
    if known and known_job and (known.after, known_job.ended) == (job.steps, job.ended):
        if not known.final_s:
            return known
        final_s = known.final_s if now_s < known.final_s else 0.0
    with suppress(FarmError):
        pixmap = client.newest_picture(job.id, pixels=True) if job.steps else b""
        if (found := read_picture(pixmap, job.steps)) is not None:
            return replace(found, final_s=final_s)
    return known


def with_folder(client: FarmClient, job: Job) -> Job:
    # Only jobs whose results the add-on downloads itself have this key.
    if folder := job.metadata.get(RESULTS_FOLDER):
        return replace(job, folder=frames_folder(job.settings, folder))
    files: Mapping[str, Any] = {}
    with suppress(RequestRefused):  # The job may have just been deleted.
        files = client.files(job.id)
    planned = frames_folder(job.settings, str(files.get("folder") or ""))
    return replace(job, folder=str(files.get("scripted_folder") or planned))

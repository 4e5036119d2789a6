"""Watches the farm in a thread of its own.

It replaces the immutable `View`, which Blender's main thread reads. It sends requests more often
while the panel is visible, and none if the panel is hidden and no job is running.
"""

from __future__ import annotations

import threading
import time
from collections import deque
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from .answers import NO_CONNECTION, Job, Tag, Worker
from .background import start_thread
from .errors import FarmError, NodeNotResponding, NodeUnreachable
from .farm_client import FarmClient
from .find_node import Node, origin, own_node
from .job_type_cache import load_job_types, save_job_types
from .job_types import JobType
from .job_watch import JobWatch
from .network_search import Farm, find_farms
from .results import Results
from .start_node import find_programs

VIEWED_FOR_S = 3.0  # the panel counts as visible for this long after it was drawn
BUSY_PAUSE_S, QUIET_PAUSE_S, HIDDEN_PAUSE_S = 1.0, 3.0, 5.0
SLOW_REFRESH_EVERY_S = 15.0  # for job types, tags and graphics cards
SEARCH_EVERY_S = 60.0
MAX_DETAILED_WORKERS = 12
INCOMPATIBLE = FarmError(
    "The add-on does not match the farm's version.",
    "Run “flamenco-p2p addon install” and restart Blender.",
)


@dataclass(frozen=True)
class View:
    """The farm as shown in the panel.

    `node`: the node that answers, or None. `looking`: no request was sent yet. `problem`,
    `remedy`: why there is no answer. `can_start`: the program is installed here.
    `nearby_farms`: farms that people can choose if there is no node here. `is_frozen`: the node
    here does not respond, and no other can start. `disconnected`: says that there is no network.
    """

    node: Node | None = None
    looking: bool = True
    problem: str = ""
    remedy: str = ""
    farm: str = ""
    own_name: str = ""
    workers: tuple[Worker, ...] = ()
    job_types: tuple[JobType, ...] = ()
    tags: tuple[Tag, ...] = ()
    jobs: tuple[Job, ...] = ()
    cards: Mapping[str, str] = field(default_factory=dict)
    can_start: bool = False
    nearby_farms: tuple[Farm, ...] = ()
    is_frozen: bool = False
    disconnected: str = ""

    def job_type(self, name: str) -> JobType | None:
        """Return a job type by its name."""
        return next((one for one in self.job_types if one.name == name), None)


class Watch:
    """Keeps `view` up to date while the panel is visible or a job is running.

    `version` changes with `view`. No method blocks, except for `refresh`.
    """

    def __init__(
        self,
        *,
        submitter: str,
        cache_file: Path,
        software: str,
        find: Callable[[], Node | None] = own_node,
        search: Callable[[], tuple[Farm, ...]] = find_farms,
    ) -> None:
        """`cache_file`: the file for job types."""
        self.view = View()
        self.version = 0
        self.ended_jobs: deque[Job] = deque(maxlen=20)  # jobs that have ended since the start
        self.fallback_address = ""  # the address from the preferences, used if no node runs here
        self._cache_file = cache_file
        self._software = software
        self._find = find
        self._search = search
        self._submitter = submitter
        self._jobs = JobWatch(submitter)
        self._results = Results()
        self._viewed_s = float("-inf")
        self._slow_refreshed_s = self._searched_s = float("-inf")
        self._lock = threading.Lock()
        self._wake = threading.Event()
        self._closed = threading.Event()
        self._ended = threading.Event()
        self._started = False

    # --- for Blender's main thread

    def keep_fresh(self) -> None:
        """Keep the view up to date for now. The first call starts the thread."""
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

    def expect_end_of(self, job_id: str) -> None:
        """Add a job that was just submitted to `ended_jobs` when it ends, however soon that is."""
        self._jobs.submitted.add(job_id)
        self._wake.set()

    def close(self) -> None:
        """End the thread soon."""
        self._closed.set()
        self._wake.set()

    def wait_closed(self, seconds: float) -> None:
        """Wait until the thread has ended, but not for longer than this."""
        if self._started:
            self._ended.wait(seconds)

    # --- for threads that may block

    def refresh(self) -> View:
        """Request the farm's state now and return it."""
        with self._lock:
            if not self.view.job_types:
                self._show(replace(self.view, job_types=load_job_types(self._cache_file)))
            try:
                self._show(self._load_view())
            except FarmError as error:
                self._show(self._offline_view(error))
            except (LookupError, TypeError, ValueError, AttributeError):
                self._show(self._offline_view(INCOMPATIBLE))
            return self.view

    def _run(self) -> None:
        while not self._closed.is_set():
            self._wake.clear()
            self.refresh()
            self._wake.wait(self._pause_s())
        self._ended.set()

    def _pause_s(self) -> float | None:
        """Return the pause until the next request; None: until the panel is visible."""
        is_viewed = time.monotonic() - self._viewed_s <= VIEWED_FOR_S
        busy = any(not job.has_ended for job in self.view.jobs)
        if is_viewed:
            return BUSY_PAUSE_S if busy else QUIET_PAUSE_S
        return HIDDEN_PAUSE_S if busy else None

    def _show(self, view: View) -> None:
        if view != self.view:
            self.view = view
            self.version += 1

    def _load_view(self) -> View:
        """Return the farm's present state. Raises `FarmError` if no node answers."""
        client, cluster = self._connect()
        known = self.view if client.node == self.view.node else View(job_types=self.view.job_types)
        own_name = _own_name(client.node, cluster)
        job_types, tags, cards = known.job_types, known.tags, known.cards
        if time.monotonic() - self._slow_refreshed_s > SLOW_REFRESH_EVERY_S or not job_types:
            raw, job_types = client.job_types()
            if job_types != known.job_types:
                save_job_types(self._cache_file, raw)
            tags, cards = client.tags(), client.cards(cluster)
            self._slow_refreshed_s = time.monotonic()
        jobs, ended = self._jobs.refresh(client, known.jobs)
        self.ended_jobs.extend(ended)
        self._results.update(client, jobs)
        return View(
            node=client.node,
            looking=False,
            farm=str(cluster.get("farm") or ""),
            own_name=own_name,
            workers=client.workers(own_name, MAX_DETAILED_WORKERS, cards, self._submitter),
            job_types=job_types,
            tags=tags,
            jobs=jobs,
            cards=cards,
            can_start=known.can_start,
            disconnected=str(cluster.get("disconnected") or ""),
        )

    def _connect(self) -> tuple[FarmClient, Mapping[str, Any]]:
        """Return a client for the node here, or else for the address from the preferences.

        Raises `FarmError`.
        """
        failure: NodeUnreachable | None = None
        elsewhere = self.fallback_address or origin().get("url")
        for node in (self._find(), Node(elsewhere) if elsewhere else None):
            if node is None:
                continue
            client = FarmClient(node, self._software)
            try:
                return client, client.cluster()
            except NodeUnreachable as error:
                if not node.is_here:
                    failure = failure or error
                elif isinstance(error.__cause__, TimeoutError):  # else it was killed
                    failure = NodeNotResponding()
        raise failure or NodeUnreachable("No node is running on this machine.")

    def _offline_view(self, error: FarmError) -> View:
        """Return the view for when no node answers."""
        nearby_farms = self.view.nearby_farms
        if time.monotonic() - self._searched_s > SEARCH_EVERY_S:
            self._searched_s = time.monotonic()
            nearby_farms = self._search()
        return View(
            looking=False,
            problem=error.problem,
            remedy=error.remedy,
            job_types=self.view.job_types,
            tags=self.view.tags,
            jobs=tuple(
                job if job.has_ended else replace(job, state=NO_CONNECTION, why="", repair=None)
                for job in self.view.jobs
            ),
            is_frozen=isinstance(error, NodeNotResponding),
            can_start=bool(find_programs()),
            nearby_farms=nearby_farms,
        )


def _own_name(node: Node, cluster: Mapping[str, Any]) -> str:
    """Return the name of this machine's node, or ""."""
    here = node.url.partition("://")[2]
    nodes = cluster.get("nodes") or () if node.is_here else ()
    return next((str(one.get("name")) for one in nodes if here in str(one.get("url"))), "")

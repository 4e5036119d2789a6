"""Records for the node's answers. Missing fields are allowed: the node may be older or newer."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from typing import Any

from .picture import Picture

ENDED = frozenset({"completed", "failed", "canceled"})
TEST_TASK_PREFIX = "test-"  # tasks with such names render test frames
PAUSE_TASK_TYPE = "pause"  # the task that waits for approval
NO_CONNECTION = "no connection"  # the state of unfinished jobs while no node answers
_TO_APPROVE = "to approve"  # the state of a job whose test frames are there
_TO_APPROVE_IN_0_1_0 = "Its test frames are there"  # how the activity of such a job begins
_STATES = {"active": "rendering", "queued": "waiting", "completed": "done"}
Json = Mapping[str, Any]


@dataclass(frozen=True)
class Worker:
    """A worker. `here`: on this machine. `busy`: has a task. `card`: its graphics card.

    `state`, `text`: its presence in the farm's words; older nodes tell none. `takes_own`: it is
    in use, but renders the artist's jobs.
    """

    name: str
    status: str
    here: bool = False
    busy: bool = False
    software: str = ""
    card: str = ""
    state: str = ""
    text: str = ""
    takes_own: bool = False

    @property
    def is_ready(self) -> bool:
        """Whether it would render a job that is submitted here."""
        if not self.state:
            return self.status == "awake"
        if self.state == "in use":
            return self.here or self.takes_own
        return self.state in ("ready", "rendering")


@dataclass(frozen=True)
class Tag:
    """A tag that workers can have and jobs can require."""

    id: str
    name: str
    description: str = ""


@dataclass(frozen=True)
class Task:
    """A task of a job. If it renders, its steps are frames."""

    name: str
    kind: str
    status: str
    done: int = 0
    total: int = 1


@dataclass(frozen=True)
class Repair:
    """What removes the cause of a failure without another file. `label`: for its button."""

    kind: str
    label: str


@dataclass(frozen=True)
class Job:
    """A job as shown in the panel.

    `state`: its status for people. `done`, `total`: how many of its frames are done, or of what
    `noun` says. `failures`: how many failed, in words. `reason`: why it was stopped. `can_retry`:
    what failed may be tried again. `steps`: what its tasks have done, test frames included.
    `folder`: where its frames arrive on this machine; "" if unknown or elsewhere. `missing`: how
    many files have not arrived yet. `left_s`: the estimated time left. `why`: why it waits or what
    went wrong. `picture`: the newest one. `needs_card`: only machines with a suitable graphics card
    may render it. `repair`: what the farm can do about `why`. `dismissed`: its failure needs no
    attention any more. `speed_up`: about how many times as fast it is with Persistent Data; 0:
    unknown. `is_failing`: its last attempts have failed. `warnings`: how its frames may be wrong.
    """

    id: str
    name: str
    type: str
    status: str
    state: str
    activity: str
    done: int
    total: int
    noun: str
    steps: int
    failed: int
    settings: Mapping[str, Any] = field(default_factory=dict)
    metadata: Mapping[str, str] = field(default_factory=dict)
    at_work: tuple[str, ...] = ()
    left_s: int | None = None
    tasks: tuple[Task, ...] = ()
    folder: str = ""
    missing: int = 0
    why: str = ""
    picture: Picture | None = None
    needs_card: bool = False
    failures: str = ""
    reason: str = ""
    can_retry: bool = False
    repair: Repair | None = None
    dismissed: bool = False
    speed_up: float = 0.0
    waits_for: str = ""  # other jobs or a time, in a sentence
    is_held_up: bool = False  # by a job that it waits for
    holds_up: str = ""  # other jobs, in a sentence
    is_failing: bool = False
    warnings: tuple[str, ...] = ()
    version: int = 0  # among the jobs of its name; 0: it is the only one
    is_test: bool = False  # its test frames are being rendered

    @property
    def title(self) -> str:
        """The name with the version: "shot010 v2"."""
        return f"{self.name} v{self.version}" if self.version else self.name

    @property
    def awaits_approval(self) -> bool:
        """Whether the job has paused for the approval of its test frames."""
        return self.state == _TO_APPROVE

    @property
    def is_stuck(self) -> bool:
        """Whether no machine can render the job until it is repaired."""
        return self.state == "waiting" and (self.repair is not None or self.is_held_up)

    @property
    def has_ended(self) -> bool:
        """Whether the job is completed, failed or canceled."""
        return self.status in ENDED


@dataclass(frozen=True)
class Problem:
    """A problem with a scene's files. `blocks`: people must agree to continue without the file.

    `found_at`: where a missing file seems to be now.
    """

    kind: str
    sentence: str
    remedy: str = ""
    path: str = ""
    used_by: str = ""
    blocks: bool = False
    found_at: str = ""

    @property
    def folder_now(self) -> str:
        """The folder in which a missing file seems to be now."""
        return self.found_at.rpartition("/")[0]

    @property
    def short_sentence(self) -> str:
        """The sentence with only the name of its file, and where that is now."""
        name = self.path.replace("\\", "/").rpartition("/")[2]
        sentence = self.sentence.replace(self.path, name) if name else self.sentence
        return f"{sentence} It is in {self.folder_now} now." if self.found_at else sentence


@dataclass(frozen=True)
class Preflight:
    """The node's report about a saved scene. `way`: "shared" or "peer"."""

    way: str = ""
    why: str = ""
    files: int = 0
    size_bytes: int = 0
    problems: tuple[Problem, ...] = ()


@dataclass(frozen=True)
class Submission:
    """The progress of a submission in the node."""

    id: str = ""
    state: str = "looking"
    way: str = ""
    files_done: int = 0
    files_total: int = 0
    bytes_done: int = 0
    bytes_total: int = 0
    bytes_per_s: float = 0.0
    left_s: float | None = None
    problems: tuple[Problem, ...] = ()
    notice: str = ""
    job_id: str = ""
    error: str = ""
    remedy: str = ""

    @property
    def share(self) -> float:
        """Return the progress from 0 to 1."""
        if self.bytes_total:
            return min(1.0, self.bytes_done / self.bytes_total)
        return min(1.0, self.files_done / self.files_total) if self.files_total else 0.0


def read_worker(raw: Json, own_name: str, cards: Mapping[str, str], own: Collection[str]) -> Worker:
    """Return a worker. `own_name`: this machine's node, or ""; `cards`: by node name.

    `own`: ids of the workers that take the artist's jobs for their own person's.
    """
    task, presence = raw.get("task") or {}, raw.get("presence") or {}
    return Worker(
        name=str(raw.get("name") or ""),
        status=str(raw.get("status") or "offline"),
        here=bool(own_name) and raw.get("name") == own_name,
        busy=presence["state"] == "rendering" if presence else task.get("status") == "active",
        state=str(presence.get("state") or ""),
        text=str(presence.get("text") or ""),
        takes_own=presence.get("state") == "in use" and raw.get("id") in own,
        software=str(raw.get("version") or ""),
        card=cards.get(str(raw.get("name")), ""),
    )


def read_cards(machines: Json, cluster: Json) -> dict[str, str]:
    """Return the largest graphics card of each node, by node name."""
    names = {node.get("id"): str(node.get("name")) for node in cluster.get("nodes") or ()}
    cards = {}
    for machine in machines.get("machines") or ():
        graphics = (machine.get("hardware") or {}).get("graphics") or ()
        sizes = {str(card.get("name")): card.get("memory_bytes") or 0 for card in graphics}
        largest = max(sizes, key=sizes.__getitem__, default="")
        if largest and sizes[largest] and machine.get("node") in names:
            short = largest.removeprefix("NVIDIA ").removeprefix("GeForce ")
            cards[names[machine["node"]]] = short
    return cards


def read_tags(raw: Json) -> tuple[Tag, ...]:
    """Return the tags, sorted by name."""
    tags = [
        Tag(str(row["id"]), str(row.get("name") or ""), str(row.get("description") or ""))
        for row in raw.get("tags") or ()
        if row.get("id")
    ]
    return tuple(sorted(tags, key=lambda tag: tag.name.casefold()))


def read_tasks(raw: Json) -> tuple[Task, ...]:
    """Return a job's tasks without those that only render test frames."""
    return tuple(
        Task(
            name=str(row.get("name")),
            kind=str(row.get("task_type")),
            status=str(row.get("status")),
            done=int(row.get("steps_completed") or 0),
            total=int(row.get("steps_total") or 0),
        )
        for row in raw.get("tasks") or ()
        if row.get("task_type") != PAUSE_TASK_TYPE
        and not str(row.get("name")).startswith(TEST_TASK_PREFIX)
    )


def read_job(raw: Json) -> Job:
    """Return a job; some fields are only in its details, not in lists."""
    tally = raw.get("tally") or {}
    eta = raw.get("eta") or {}
    device = raw.get("device") or {}
    steps, status = int(raw.get("steps_completed") or 0), str(raw.get("status") or "")
    summary = raw.get("summary") or {}  # nodes of version 0.1.0 have none
    dismissed = status == "failed" and "failure" in summary and not summary.get("needs_attention")
    return Job(
        id=str(raw["id"]),
        name=str(raw.get("name") or ""),
        type=str(raw.get("type") or ""),
        status=status,
        state=str(summary.get("state") or _state_in_0_1_0(raw)),
        activity=str(raw.get("activity") or ""),
        done=int(summary.get("done", steps)),
        total=int(summary.get("total") or raw.get("steps_total") or 0),
        noun=str(summary.get("noun") or "frame"),
        steps=steps,
        failed=int(tally.get("failed") or 0),
        settings=raw.get("settings") or {},
        metadata=raw.get("metadata") or {},
        at_work=tuple(str(row.get("name")) for row in raw.get("at_work") or ()),
        left_s=eta.get("likely_s"),
        needs_card=bool(device.get("gpu")) and not device.get("cpu_allowed"),
        failures=str(summary.get("failures") or ""),
        reason=str(summary.get("reason") or ""),
        can_retry=bool(summary.get("can_retry")),
        why="" if dismissed else str(summary.get("failure") or summary.get("waits_for") or ""),
        repair=None if dismissed else read_repair(summary),
        dismissed=dismissed,
        waits_for=str(summary.get("waits_for") or ""),
        is_held_up=bool(summary.get("is_held_up")),
        holds_up=str(summary.get("holds_up") or ""),
        speed_up=float((summary.get("speed_up") or {}).get("factor") or 0),
        version=int(summary.get("version") or 0),
        is_test=bool(summary.get("is_test")),
        is_failing=bool(eta.get("is_failing")),
        warnings=tuple(map(str, raw.get("remarks") or ())),
    )


def _state_in_0_1_0(raw: Json) -> str:
    status = str(raw.get("status") or "")
    if status == "paused" and str(raw.get("activity")).startswith(_TO_APPROVE_IN_0_1_0):
        return _TO_APPROVE
    return _STATES.get(status, status)


def read_repair(raw: Json) -> Repair | None:
    """Return the repair of a job or of an error, if there is one."""
    repair = raw.get("repair") or {}
    return Repair(str(repair["kind"]), str(repair.get("label"))) if repair.get("kind") else None


def read_problems(raw: Json) -> tuple[Problem, ...]:
    """Return the problems of a preflight or a submission."""
    return tuple(
        Problem(
            kind=str(row.get("kind") or ""),
            sentence=str(row.get("sentence") or ""),
            remedy=str(row.get("remedy") or ""),
            path=str(row.get("path") or ""),
            used_by=str(row.get("used_by") or ""),
            blocks=bool(row.get("blocks")),
            found_at=str(row.get("found_at") or ""),
        )
        for row in raw.get("problems") or ()
    )


def read_preflight(raw: Json) -> Preflight:
    """Return the node's report about a scene."""
    return Preflight(
        way=str(raw.get("way") or ""),
        why=str(raw.get("why") or ""),
        files=int(raw.get("files") or 0),
        size_bytes=int(raw.get("size_bytes") or 0),
        problems=read_problems(raw),
    )


def read_submission(raw: Json) -> Submission:
    """Return the progress of a submission."""
    error = raw.get("error") or {}
    return Submission(
        id=str(raw.get("id") or ""),
        state=str(raw.get("state") or ""),
        way=str(raw.get("way") or ""),
        files_done=int(raw.get("files_done") or 0),
        files_total=int(raw.get("files_total") or 0),
        bytes_done=int(raw.get("bytes_done") or 0),
        bytes_total=int(raw.get("bytes_total") or 0),
        bytes_per_s=float(raw.get("bytes_per_s") or 0),
        left_s=raw.get("eta_s"),
        problems=read_problems(raw),
        notice=str(raw.get("notice") or ""),
        job_id=str(raw.get("job_id") or ""),
        error=str(error.get("message") or ""),
        remedy=str(error.get("remedy") or ""),
    )

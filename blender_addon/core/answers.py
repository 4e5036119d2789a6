"""Records for the node's answers. Missing fields are allowed: the node may be older or newer."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import takewhile
from typing import Any, NamedTuple, TypeVar

from flamenco_p2p.farm.notices import jobs as codes
from flamenco_p2p.farm.text import job_title
from flamenco_p2p.rules.jobs.plain_views import ALMOST_FULL, view_of
from flamenco_p2p.submit.following import FINAL_STATUSES

PAUSE_TASK_TYPE = "pause"  # the task that waits for approval
NO_CONNECTION = "disconnected"  # the state of unfinished jobs while no node answers
_TO_APPROVE = "to approve"  # the state of a job whose test frames are there
_STUCK = (codes.UNRENDERABLE, codes.WAITING["held-up"])
_PLAIN_IN_VIEW = (
    "status",
    "state",
    "progress",
    "done",
    "total",
    "machines",
    "failures",
    "undelivered",
)
Json = Mapping[str, Any]
T = TypeVar("T")

SPEED_UPS = {  # settings of a scene: their field in a job's summary, and their name
    "render.use_persistent_data": ("speed_up", "Persistent Data"),
    "cycles.denoising_use_gpu": ("gpu_denoising", "Denoise on GPU"),
}


@dataclass(frozen=True)
class Worker:
    name: str = ""
    status: str = "offline"
    here: bool = False  # on this machine
    card: str = ""  # its graphics card
    state: str = ""  # its presence; older nodes send none
    text: str = ""  # its presence in the farm's words
    takes_own: bool = False  # it is in use, but renders the artist's jobs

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
    id: str = ""
    name: str = ""
    description: str = ""


@dataclass(frozen=True)
class Action:
    """What helps a job. `jobs`: in a set, those that it takes."""

    kind: str = ""
    label: str = ""
    value: str = ""
    jobs: tuple[str, ...] = ()


@dataclass(frozen=True)
class Notice:
    code: str = ""
    topic: str = ""
    severity: str = ""
    line: str = ""
    details: str = ""
    remedy: str = ""
    actions: tuple[Action, ...] = ()

    @property
    def is_problem(self) -> bool:
        return self.severity in ("error", "warning")

    @property
    def text(self) -> str:
        return f"{self.details} {self.remedy}".rstrip()


@dataclass(frozen=True)
class Picture:
    """A job's newest picture: RGBA, bottom row first. `after`: the number of done steps.

    It is converted in a thread. Loading a JPEG would block Blender for too long, and leave a
    thumbnail of each frame in the user's home folder.
    """

    width: int
    height: int
    pixels: bytes
    after: int = 0
    final_s: float = 0.0  # until then, a newer one may arrive without another step; 0: that is over


@dataclass(frozen=True)
class ComparedFrame:
    samples: int = 0
    frame: int = 0
    task_id: str = ""


@dataclass(frozen=True)
class Deadline:
    state: str = ""  # "": the job has none
    sentence: str = ""
    samples: int = 0
    warned_ms: int = 0  # stays the same while an offer is only renewed
    compared: tuple[ComparedFrame, ...] = ()  # with its own samples, and with the offered ones

    @property
    def is_in_danger(self) -> bool:
        return self.state in ("offer", "late")


@dataclass(frozen=True)
class JobVersion:
    """A job among the versions of its shot. `obstacle`: why there is no way back to it."""

    changes: str = ""  # since the version before it
    is_replaced: bool = False  # its folder has another version
    is_reverted_to: bool = False  # the artist has gone back to it, and it is still there
    can_revert: bool = False
    obstacle: str = ""
    has_scene: bool = False  # the farm can save a copy of its .blend


@dataclass(frozen=True)
class FolderContents:
    """What a job's folder has, as the node has read it. `job_id`: the version that is in it.

    `action`: what the folder needs first. `offers`: what the artist can do besides.
    """

    job_id: str = ""
    notices: tuple[Notice, ...] = ()
    action: Action = Action()
    offers: tuple[Action, ...] = ()
    missing_files: int = 0
    set_aside: Sequence[Json] = ()  # retouches
    is_being_read: bool = False


@dataclass(frozen=True)
class Job:
    id: str
    name: str
    type: str
    steps: int  # completed ones, test frames included
    failed: int
    status: str = ""  # from here to `notices`: its view
    state: str = ""  # the status for people
    progress: str = ""
    done: int = 0  # frames, or whatever `progress` counts
    total: int = 0
    machines: int = 0  # that render it
    failures: str = ""  # how many frames failed, in words
    undelivered: int = 0  # files
    dismissed: bool = False  # its failure
    action: Action = Action()
    notices: tuple[Notice, ...] = ()
    offers: tuple[Action, ...] = ()  # what people can do besides
    settings: Mapping[str, Any] = field(default_factory=dict)
    metadata: Mapping[str, str] = field(default_factory=dict)
    at_work: tuple[str, ...] = ()
    left_s: int | None = None  # estimated
    frame_done: float = 0.0  # of 1, if only one frame is being rendered
    folder: str = ""  # where its frames arrive; "" if unknown or on another machine
    picture: Picture | None = None
    speed_ups: Mapping[str, float] = field(default_factory=dict)  # factors, by `SPEED_UPS`
    in_folder: FolderContents = FolderContents()
    unchecked: str = ""  # says why its files could not be compared
    has_copies: bool = True  # of its files; in a shared folder, machines open the present ones
    is_outdated: bool = False  # its files have changed since it was submitted
    as_version: JobVersion = JobVersion()
    done_by: str = ""
    version: int = 0  # among the jobs of its shot; 0: it is the only one
    scene: str = ""  # if those jobs render several
    origin: str = ""  # if a split farm has given its number twice
    shot: str = ""  # the shot that it continues under another name
    is_test: bool = False  # its test frames are being rendered
    deadline: Deadline = Deadline()
    ended: str = ""  # when; it changes if frames are rendered again
    set_id: str = ""
    set_name: str = ""
    set_size: int = 0
    members: tuple[Job, ...] = ()  # if this stands for a whole set; newest first
    listed: tuple[Json, ...] = ()  # the node's answer about it, or about each of its members

    @property
    def title(self) -> str:
        return job_title(self.name, self.version, self.scene, self.origin)

    @property
    def share(self) -> float:
        share = (self.done + self.frame_done) / max(1, self.total)
        return min(share, ALMOST_FULL) if self.undelivered and share >= 1 else share

    @property
    def awaits_delivery(self) -> bool:
        """Whether the job is rendered, but its results are late."""
        return self.status == "completed" and self.state == "waiting"

    @property
    def awaits_approval(self) -> bool:
        return self.state == _TO_APPROVE

    @property
    def is_stuck(self) -> bool:
        """Whether no machine can render the job until it is repaired."""
        return self.state == "waiting" and any(one.code in _STUCK for one in self.notices)

    @property
    def needs_answer(self) -> bool:
        has_failed = self.status == "failed" and not self.dismissed
        return has_failed or self.is_stuck or self.deadline.is_in_danger

    @property
    def cause(self) -> Notice:
        """Why it waits, or what went wrong; empty if there is nothing to say."""
        return next(iter(self.about("failure", "waiting")), Notice())

    def about(self, *topics: str) -> list[Notice]:
        return [one for one in self.notices if one.topic in topics]

    @property
    def has_ended(self) -> bool:
        return self.status in FINAL_STATUSES


@dataclass(frozen=True)
class Problem:
    kind: str = ""
    sentence: str = ""
    remedy: str = ""
    path: str = ""
    blocks: bool = False  # people must agree to continue without the file
    found_at: str = ""  # where a missing file seems to be now
    library: str = ""  # the linked file that has its path

    @property
    def short_sentence(self) -> str:
        """The sentence with only the name of its file, and where that is now."""
        name = self.path.replace("\\", "/").rpartition("/")[2]
        if self.found_at:
            return f"“{name}” has moved to {self.found_at.rpartition('/')[0]}."
        return self.sentence.replace(self.path, name) if name else self.sentence


@dataclass(frozen=True)
class ChangedFrames:
    """What a new version has to render, and how many frames it keeps from the job `job_id`."""

    job_id: str = ""
    count: int = 0
    kept: int = 0
    causes: tuple[str, ...] = ()
    is_current: bool = False
    is_estimate: bool = False  # the submission may keep more frames
    sentence: str = ""


class ExistingOutput(NamedTuple):
    existing: list[str]  # the names of files in an output folder
    others: list[str]  # those of them that the farm has not made
    keeps_others: bool = True  # when results replace them; older nodes drop them
    retouched: Sequence[str] = ()  # those of the others that stay unless their pictures change


@dataclass(frozen=True)
class Preflight:
    """The node's report about a saved scene. `way`: "shared" or "peer"."""

    way: str = ""
    files: int = 0
    size_bytes: int = 0
    problems: tuple[Problem, ...] = ()


@dataclass(frozen=True)
class Submission:
    """The progress of a submission in the node."""

    id: str = ""
    state: str = "looking"
    files_done: int = 0
    files_total: int = 0
    bytes_done: int = 0
    bytes_total: int = 0
    left_s: float | None = None
    problems: tuple[Problem, ...] = ()
    notice: str = ""
    job_id: str = ""
    error: str = ""
    remedy: str = ""
    changes: str = ""  # which frames are kept, or why none is

    @property
    def share(self) -> float:
        """From 0 to 1."""
        if self.bytes_total:
            return min(1.0, self.bytes_done / self.bytes_total)
        return min(1.0, self.files_done / self.files_total) if self.files_total else 0.0


def _read(kind: type[T], raw: Json, **given: Any) -> T:
    """Return a record with the `given` fields, and the texts and numbers that `raw` has for it."""
    plain = {
        name: type(default)(raw[name])
        for name, default in vars(kind).items()
        if isinstance(default, str | int | float) and name not in given and raw.get(name)
    }
    return kind(**plain, **given)


def read_worker(raw: Json, own_name: str, cards: Mapping[str, str], own: Collection[str]) -> Worker:
    """`own_name`: this machine's node, or "". `cards`: by node. `own`: the artist's workers."""
    presence = raw.get("presence") or {}
    return _read(
        Worker,
        raw,
        here=bool(own_name) and raw.get("name") == own_name,
        state=str(presence.get("state") or ""),
        text=str(presence.get("text") or ""),
        takes_own=presence.get("state") == "in use" and raw.get("id") in own,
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


def read_unplugging(raw: Json) -> Notice:
    severity = "warning" if raw.get("is_warning") else "info"
    return _read(Notice, raw, severity=severity, details=str(raw.get("text") or ""))


def read_tags(raw: Json) -> tuple[Tag, ...]:
    tags = [_read(Tag, row) for row in raw.get("tags") or () if row.get("id")]
    return tuple(sorted(tags, key=lambda tag: tag.name.casefold()))


def read_test_frames(job_id: str, raw: Json) -> list[ComparedFrame]:
    """Return the frames before a job's pause. A task's id is its job's, with its number."""
    rows = takewhile(lambda row: row[2] != PAUSE_TASK_TYPE, raw.get("cells") or ())
    return [
        ComparedFrame(frame=int(row[8]), task_id=f"{job_id[:-6]}{row[0]:06x}")
        for row in rows
        if row[8].isdecimal()
    ]


def read_job(raw: Json) -> Job:
    """Return a job; some fields are only in its details, not in lists."""
    tally = raw.get("tally") or {}
    eta = raw.get("eta") or {}
    whole = raw.get("set") or {}
    whole = {} if whole.get("size") == 1 else whole  # its job is shown by itself, as on the page
    summary = raw.get("summary") or {}  # nodes of version 0.1.0 have none
    job = _read(
        Job,
        summary,
        id=str(raw["id"]),
        name=str(raw.get("name") or ""),
        type=str(raw.get("type") or ""),
        steps=int(raw.get("steps_completed") or 0),
        ended=str(raw.get("ended") or ""),
        done_by=str((raw.get("conditions") or {}).get("done_by") or ""),
        set_id=str(whole.get("id") or ""),
        set_name=str(whole.get("name") or ""),
        set_size=int(whole.get("size") or 0),
        failed=int(tally.get("failed") or 0),
        settings=raw.get("settings") or {},
        metadata=raw.get("metadata") or {},
        at_work=tuple(str(row.get("name")) for row in raw.get("at_work") or ()),
        left_s=eta.get("likely_s"),
        frame_done=float((raw.get("frame") or {}).get("done") or 0),
        deadline=_read_deadline(summary.get("deadline") or {}),
        speed_ups={
            setting: float(factor)
            for setting, (key, _) in SPEED_UPS.items()
            if (factor := (summary.get(key) or {}).get("factor"))
        },
        has_copies=bool(raw.get("storage")),
        listed=(raw,),
    )
    return with_view(job, view_of(raw))


def with_view(job: Job, view: Json) -> Job:
    """The panel leaves out a dismissed failure, and what is normal while a job renders."""
    dismissed = view["status"] == "failed" and not view.get("needs_attention")
    action = {} if dismissed else view.get("action") or {}
    notices = tuple(
        one
        for one in map(_read_notice, view.get("notices") or ())
        if not (dismissed and one.topic == "failure")
        and (one.severity != "detail" or view["state"] == "waiting")
    )
    return replace(
        job,
        **{name: view.get(name) or getattr(Job, name) for name in _PLAIN_IN_VIEW},
        dismissed=dismissed,
        action=_read(Action, action, jobs=tuple(action.get("jobs") or ())),
        notices=notices,
        offers=tuple(_read(Action, one) for one in view.get("offers") or ()),
    )


def _read_notice(raw: Json) -> Notice:
    return _read(Notice, raw, actions=tuple(_read(Action, one) for one in raw.get("actions") or ()))


def _read_deadline(raw: Json) -> Deadline:
    compared = tuple(_read(ComparedFrame, one) for one in raw.get("compared") or ())
    return _read(Deadline, raw, compared=compared)


def read_preflight(raw: Json) -> Preflight:
    return _read(Preflight, raw, problems=_read_problems(raw))


def read_submission(raw: Json) -> Submission:
    error = raw.get("error") or {}
    return _read(
        Submission,
        raw,
        left_s=raw.get("eta_s"),
        problems=_read_problems(raw),
        error=str(error.get("message") or ""),
        remedy=str(error.get("remedy") or ""),
        changes=read_changed_frames(raw.get("changes") or {}).sentence,
    )


def read_changed_frames(raw: Json) -> ChangedFrames:
    return _read(ChangedFrames, raw, causes=tuple(raw.get("causes") or ()))


def read_job_version(raw: Json) -> JobVersion:
    return _read(JobVersion, raw)


def read_folder_contents(raw: Json) -> FolderContents:
    return _read(
        FolderContents,
        raw,
        notices=tuple(map(_read_notice, raw.get("notices") or ())),
        action=_read(Action, raw.get("action") or {}),
        offers=tuple(_read(Action, one) for one in raw.get("offers") or ()),
    )


def _read_problems(raw: Json) -> tuple[Problem, ...]:
    return tuple(_read(Problem, row) for row in raw.get("problems") or ())


def read_picture(pixmap: bytes, after: int) -> Picture | None:
    """Return a picture from PPM data; None if it is invalid."""
    try:
        kind, size, _, pixels = pixmap.split(b"\n", 3)
        width, height = map(int, size.split())
    except ValueError:
        return None
    if kind != b"P6" or len(pixels) != 3 * width * height:
        return None
    rows = [pixels[at : at + 3 * width] for at in range(0, len(pixels), 3 * width)]
    colours, opaque = b"".join(reversed(rows)), b"\xff" * (width * height)
    found = bytearray(4 * width * height)
    for channel in range(3):
        found[channel::4] = colours[channel::3]
    found[3::4] = opaque
    return Picture(width, height, bytes(found), after)

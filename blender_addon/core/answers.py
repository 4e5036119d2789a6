"""Records for the node's answers, and the functions that read them from JSON."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import takewhile
from typing import Any, NamedTuple, TypeVar

from flamenco_p2p.common.jobs.following import FINAL_STATUSES
from flamenco_p2p.common.jobs.progress import ALMOST_FULL
from flamenco_p2p.common.notices import jobs as codes
from flamenco_p2p.common.text import job_title

PAUSE_TASK_TYPE = "pause"  # A task of this type holds a job until its test frames are approved.
NO_CONNECTION = "disconnected"  # Unfinished jobs get this state while no node answers.
_TO_APPROVE = "to approve"  # A job has this state once its test frames are rendered.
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


@dataclass(frozen=True)
class Worker:
    name: str = ""
    status: str = "offline"
    here: bool = False
    card: str = ""  # This is the name of the worker's largest graphics card.
    # This says whether the worker is available, such as "in use".
    state: str = ""
    text: str = ""  # This describes `state` for people, and completes the sentence "NAME is ...".
    # True if somebody uses the machine, but it still renders this artist's jobs.
    takes_own: bool = False

    @property
    def is_ready(self) -> bool:
        """Whether the worker would render a job that is submitted from this machine."""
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
    """An action that the farm suggests for a job, which the panel shows as a button.

    For a set of jobs, `jobs` has the ids of the jobs to which the action applies.
    """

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
    """A job's newest picture, as RGBA pixels with the bottom row first.

    `after` is the number of steps that the job had completed when the picture was fetched.

    The pixels are converted in a thread. Loading a JPEG would block Blender for too long, and leave
    a thumbnail of each frame in the user's home folder.
    """

    width: int
    height: int
    pixels: bytes
    after: int = 0
    # A picture arrives later than its frame, so it is requested again until this monotonic time.
    # The value is 0 once that time has passed.
    final_s: float = 0.0


@dataclass(frozen=True)
class ComparedFrame:
    samples: int = 0
    frame: int = 0
    task_id: str = ""


@dataclass(frozen=True)
class Deadline:
    state: str = ""  # Empty if the job has no deadline.
    sentence: str = ""
    samples: int = 0
    # This is when the farm last warned that the job may miss its deadline. It stays the same while
    # the farm only renews its offer to render with fewer samples.
    warned_ms: int = 0
    # These are two renders of one frame: with the job's own samples, and with the fewer samples
    # that the farm offers in order to meet the deadline.
    compared: tuple[ComparedFrame, ...] = ()

    @property
    def is_in_danger(self) -> bool:
        return self.state in ("offer", "late")


@dataclass(frozen=True)
class JobVersion:
    """How a job stands among the other versions of its shot."""

    changes: str = ""  # This line says how the job differs from the version before it.
    is_replaced: bool = False  # True if the output folder now has another version's frames.
    # True if the artist has gone back to this version, and the folder still has its frames.
    is_reverted_to: bool = False
    can_revert: bool = False
    # This sentence says why the artist cannot go back to this version.
    obstacle: str = ""
    has_scene: bool = False  # True if the farm can save a copy of the job's .blend.


@dataclass(frozen=True)
class FolderContents:
    """The contents of a job's output folder, as the node has read them.

    `job_id` names the version whose frames are in the folder. `action` is the most urgent action
    for the folder, and `offers` are further actions that the artist can take.
    """

    job_id: str = ""
    notices: tuple[Notice, ...] = ()
    action: Action = Action()
    offers: tuple[Action, ...] = ()
    missing_files: int = 0
    # These are files that the artist has retouched, and that were renamed for new frames.
    set_aside: Sequence[Json] = ()
    is_being_read: bool = False


@dataclass(frozen=True)
class Job:
    id: str
    name: str
    type: str
    steps: int  # This counts the completed steps, including test frames.
    failed: int
    status: str = ""  # The fields from here to `offers` come from the job's view; see `with_view`.
    state: str = ""  # This is the status in words for people, such as "rendering".
    progress: str = ""
    done: int = 0  # This counts finished frames, or whatever else `progress` counts.
    total: int = 0
    machines: int = 0  # This many machines are rendering the job.
    failures: str = ""  # This says in words how many frames have failed.
    undelivered: int = 0  # This many result files have not reached the output folder yet.
    dismissed: bool = False  # True if the job has failed, and somebody has dismissed the failure.
    action: Action = Action()
    notices: tuple[Notice, ...] = ()
    offers: tuple[Action, ...] = ()  # These are optional actions, besides the suggested `action`.
    settings: Mapping[str, Any] = field(default_factory=dict)
    metadata: Mapping[str, str] = field(default_factory=dict)
    at_work: tuple[str, ...] = ()
    # This is the estimated time until the job is done; None if it is unknown.
    left_s: int | None = None
    # If only one frame is being rendered, this is its progress from 0 to 1.
    frame_done: float = 0.0
    # The frames arrive in this folder. Empty if it is unknown or on another machine.
    folder: str = ""
    picture: Picture | None = None
    in_folder: FolderContents = FolderContents()
    unchecked: str = ""  # This sentence says why the job's files could not be checked for changes.
    # True if the farm has copied the job's files. False if they are in a shared folder, where
    # machines open them as they are now.
    has_copies: bool = True
    is_outdated: bool = False  # True if the job's files have changed since it was submitted.
    as_version: JobVersion = JobVersion()
    done_by: str = ""
    # This is the job's number among the jobs of its shot; 0 if the shot has no other job.
    version: int = 0
    scene: str = ""  # The scene is named only if the jobs of the shot render several scenes.
    # While a farm is split, each part may give the same version number to a job. This text tells
    # such jobs apart in their titles.
    origin: str = ""
    shot: str = ""  # If the job continues a shot under another name, this is the shot's name.
    is_test: bool = False  # True while the job's test frames are being rendered.
    deadline: Deadline = Deadline()
    # This is the time at which the job ended. It changes if frames are rendered again.
    ended: str = ""
    set_id: str = ""
    set_name: str = ""
    set_size: int = 0
    # If this record stands for a whole set, these are the set's jobs, newest first.
    members: tuple[Job, ...] = ()
    # These are the node's raw answers about the job, or about each job of the set.
    listed: tuple[Json, ...] = ()

    @property
    def title(self) -> str:
        return job_title(self.name, self.version, self.scene, self.origin)

    @property
    def share(self) -> float:
        share = (self.done + self.frame_done) / max(1, self.total)
        return min(share, ALMOST_FULL) if self.undelivered and share >= 1 else share

    @property
    def awaits_delivery(self) -> bool:
        """Whether the job is rendered, but still waits for its results to reach the folder."""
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
        """The notice that says why the job waits or has failed; an empty one if there is none."""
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
    # True if the artist must agree before the job is submitted without the file.
    blocks: bool = False
    found_at: str = ""  # If the file is missing, the node has found it at this path.
    library: str = ""  # If a linked .blend refers to the file, this names that .blend.

    @property
    def short_sentence(self) -> str:
        """The problem's sentence with only the file's name, or with where the file has moved."""
        name = self.path.replace("\\", "/").rpartition("/")[2]
        if self.found_at:
            return f"“{name}” has moved to {self.found_at.rpartition('/')[0]}."
        return self.sentence.replace(self.path, name) if name else self.sentence


@dataclass(frozen=True)
class ChangedFrames:
    """The node's answer on which frames of a new version have changed.

    `count` frames have to be rendered, and `kept` frames can be taken from the job `job_id`.
    """

    job_id: str = ""
    count: int = 0
    kept: int = 0
    causes: tuple[str, ...] = ()
    is_current: bool = False
    # True if the node has only compared the scene's files. The submission may then find more frames
    # to keep.
    is_estimate: bool = False
    sentence: str = ""


class ExistingOutput(NamedTuple):
    # These are the names of the job's files that are in the output folder already.
    existing: list[str]
    others: list[str]  # These are the existing files that the farm has not made.
    # These files among `others` are frames that the artist has retouched. They stay unless the farm
    # renders a different picture for them.
    retouched: Sequence[str] = ()


@dataclass(frozen=True)
class Preflight:
    """The node's report on the files that a saved scene uses.

    `way` is "shared" if all machines can open the files, and "peer" if the farm copies them.
    """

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
    # This sentence says which frames are kept from the last version, or why none is.
    changes: str = ""

    @property
    def share(self) -> float:
        """The share of the job's files that the node has stored so far, from 0 to 1."""
        if self.bytes_total:
            return min(1.0, self.bytes_done / self.bytes_total)
        return min(1.0, self.files_done / self.files_total) if self.files_total else 0.0


def _read(kind: type[T], raw: Json, **given: Any) -> T:
    """Build a record from a JSON object.

    Fields with a text or a number as their default are read from `raw`. Fields in `given` are taken
    as they are.
    """
    plain = {
        name: type(default)(raw[name])
        for name, default in vars(kind).items()
        if isinstance(default, str | int | float) and name not in given and raw.get(name)
    }
    return kind(**plain, **given)


def read_worker(raw: Json, own_name: str, cards: Mapping[str, str], own: Collection[str]) -> Worker:
    """Build a `Worker` from its entry in the node's list.

    `own_name` is the name of this machine's node, or "". `cards` maps node names to graphics cards.
    `own` has the ids of the workers that render the artist's jobs even while they are in use.
    """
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
    """Return a job's test frames, which are the tasks before the pause for approval.

    A task's id is its job's id, with the task's number in the last six hexadecimal digits.
    """
    rows = takewhile(lambda row: row[2] != PAUSE_TASK_TYPE, raw.get("cells") or ())
    return [
        ComparedFrame(frame=int(row[8]), task_id=f"{job_id[:-6]}{row[0]:06x}")
        for row in rows
        if row[8].isdecimal()
    ]


def read_job(raw: Json) -> Job:
    """Build a `Job` from the node's answer. Entries of job lists lack some of the fields."""
    tally = raw.get("tally") or {}
    eta = raw.get("eta") or {}
    whole = raw.get("set") or {}
    # A set with only one job is shown as a plain job, as on the farm's page.
    whole = {} if whole.get("size") == 1 else whole
    summary = raw.get("summary") or {}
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
        has_copies=bool(raw.get("storage")),
        listed=(raw,),
    )
    return with_view(job, raw["view"])


def with_view(job: Job, view: Json) -> Job:
    """Return a job with the state, notices and actions from the farm's view of it.

    The panel needs no notices about a dismissed failure, and shows minor details only while the job
    waits.
    """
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

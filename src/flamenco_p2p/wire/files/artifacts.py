"""Logs, previews and thumbnails: addresses, lists, and the chunks in which nodes copy them.

A part is written by one node only and only grows: the longer of two copies is the newer one, and
both begin with the same bytes. A task's log has one part for each manager period, the time in which
one node is the manager without a break; the parts are in the order of these periods. A preview
picture is a part of its own, complete once it has the size in its name. The thumbnails of a manager
period are in one part, one behind the other.
"""

import re
from typing import Annotated, Final, NamedTuple

from msgspec import UNSET, Meta, Struct, UnsetType

from flamenco_p2p.farm.ids import UUID, JobId, NodeId, TaskKey, format_id, format_task_id, parse_id

URL_PREFIX: Final = "/job-files"

PREVIEWS: Final = ("last-rendered.jpg", "last-rendered-small.jpg", "last-rendered-tiny.jpg")
"""Largest first. Clients choose by name, so names and order stay."""

LOGS: Final = "logs"
PICTURES: Final = "previews"
THUMBNAILS: Final = "stills"

MAX_PIECES_BYTES: Final = 192 * 1024
"""The most bytes in one request; with the names it stays below 256 KiB."""

MAX_PIECES: Final = 500

CANNOT_STORE: Final = -1
"""A node that cannot store a part answers this instead of the part's size."""

_PART = re.compile(
    rf"(?P<job>{UUID})/(?P<name>(?:{LOGS}/[0-9a-f]{{16}}-[0-9a-f]{{8}}/)?task-{UUID}\.txt"
    rf"|{PICTURES}/last-rendered(?:-small|-tiny)?\.[0-9]{{14}}\.[0-9]{{1,9}}\.jpg"
    rf"|{THUMBNAILS}/[0-9a-f]{{16}}-[0-9a-f]{{8}}\.pack)"
)


class TaskLogInfo(Struct, frozen=True, kw_only=True):
    """The address of a task's log. `size`: in bytes."""

    task_id: str
    job_id: str
    url: str
    size: int


class TaskSaid(Struct, frozen=True, kw_only=True):
    """A task whose log contains the searched text.

    `no`: the task's number in its job. `count`: how many lines contain the text. `line`: the first
    of them; `at`: the byte at which it begins.
    """

    task_id: str
    no: int
    count: int
    at: int
    line: str


class SaidInLogs(Struct, kw_only=True):
    """A page of the tasks whose logs contain a searched text.

    `logs`: how many logs were searched. `next`: the `after` of the next page; left out on the last
    one.
    """

    job_id: str
    tasks: list[TaskSaid]
    logs: int
    size_bytes: int
    next: str | UnsetType = UNSET


class JobLastRenderedImageInfo(Struct, frozen=True, kw_only=True):
    """The address of a job's newest preview picture: `base`, a slash, and one of `suffixes`."""

    base: str
    suffixes: tuple[str, ...]


def job_folder(job: JobId) -> str:
    """Return the path below which a job's files are served, without a slash at its end."""
    job_id = format_id(job)
    return f"{URL_PREFIX}/job-{job_id[:4]}/{job_id}"


def task_log_name(task: TaskKey) -> str:
    return f"task-{format_task_id(task)}.txt"


def render_task_log_info(task: TaskKey, size: int) -> TaskLogInfo:
    return TaskLogInfo(
        task_id=format_task_id(task),
        job_id=format_id(task.job),
        url=f"{job_folder(task.job)}/{task_log_name(task)}",
        size=size,
    )


def render_last_rendered(job: JobId) -> JobLastRenderedImageInfo:
    return JobLastRenderedImageInfo(base=job_folder(job), suffixes=PREVIEWS)


class ArtifactPart(NamedTuple):
    """A file of a job; `name`: its path in the job's folder, with slashes."""

    job: JobId
    name: str


class StoredPart(NamedTuple):
    """A part, and how many bytes of it a node has."""

    part: ArtifactPart
    size: int


class PreviewName(NamedTuple):
    """`preview`: one of `PREVIEWS`. `stamp`: larger for newer pictures."""

    preview: str
    stamp: int
    size: int


class PartChunk(Struct, frozen=True, array_like=True):
    """Bytes of a part, beginning at `at`. Without bytes: the question how much the node has."""

    path: Annotated[str, Meta(max_length=200)]
    at: Annotated[int, Meta(ge=0)]
    data: bytes


def manager_period_name(stamp: int, node: NodeId) -> str:
    """Return the name of a manager period; `stamp`: the hybrid clock at its beginning."""
    return f"{stamp:016x}-{node.hex()[-8:]}"


def log_part(task: TaskKey, period: str) -> ArtifactPart:
    """Return the part of a task's log for a manager period; "": before all others."""
    name = task_log_name(task)
    return ArtifactPart(task.job, f"{LOGS}/{period}/{name}" if period else name)


def preview_part(job: JobId, picture: PreviewName) -> ArtifactPart:
    stem = picture.preview.removesuffix(".jpg")
    return ArtifactPart(job, f"{PICTURES}/{stem}.{picture.stamp:014d}.{picture.size}.jpg")


def parse_preview_name(part: ArtifactPart) -> PreviewName | None:
    folder, _, name = part.name.partition("/")
    if folder != PICTURES:
        return None
    stem, stamp, size, _ = name.split(".")
    return PreviewName(f"{stem}.jpg", int(stamp), int(size))


def thumbnails_part(job: JobId, period: str) -> ArtifactPart:
    return ArtifactPart(job, f"{THUMBNAILS}/{period}.pack")


def is_thumbnails_part(part: ArtifactPart) -> bool:
    return part.name.startswith(f"{THUMBNAILS}/")


def format_part_path(part: ArtifactPart) -> str:
    return f"{format_id(part.job)}/{part.name}"


def parse_part_path(path: str) -> ArtifactPart | None:
    if (match := _PART.fullmatch(path)) is None or (job := parse_id(match["job"])) is None:
        return None
    return ArtifactPart(JobId(job), match["name"])


def format_part_line(stored: StoredPart) -> str:
    return f"{format_part_path(stored.part)} {stored.size}\n"


def parse_part_line(line: str) -> StoredPart | None:
    path, _, size = line.strip().partition(" ")
    part = parse_part_path(path)
    return None if part is None or not size.isdecimal() else StoredPart(part, int(size))


class Still(Struct, frozen=True, array_like=True):
    """A thumbnail, as a list: the frame, the number of the task that rendered it, and when it was
    made.

    The time is in milliseconds since 1970: a frame that is rendered again gets a new thumbnail.
    """

    frame: int
    task: int
    at: int


class JobStills(Struct, frozen=True, kw_only=True):
    """The thumbnails of a job, sorted by frame."""

    stills: list[Still]


class DoubtfulFrame(Struct, frozen=True, kw_only=True):
    """A frame that looks wrong. `fault`: such as "black" or "unlike its neighbours"."""

    frame: int
    fault: str


class DoubtfulFrames(Struct, frozen=True, kw_only=True):
    """The doubtful frames of a job, sorted by frame."""

    frames: list[DoubtfulFrame]


class NewestStill(Struct, frozen=True, kw_only=True):
    """The newest thumbnail of a job."""

    job_id: str
    frame: int
    task: int
    at: int


class NewestStills(Struct, frozen=True, kw_only=True):
    """The newest thumbnail of each job that has any, newest first."""

    stills: list[NewestStill]


class NewThumbnail(Struct, frozen=True, kw_only=True):
    """A thumbnail from a worker. `task`: its id. `digits`: those at the end of the frame's name."""

    task: str
    digits: str
    picture: bytes


class NewThumbnails(Struct, frozen=True, kw_only=True):
    """Thumbnails that a worker uploads together."""

    thumbnails: list[NewThumbnail]


class Picture(Struct, frozen=True, kw_only=True):
    """An image in full size, or a video. `version` changes with its content.

    `converted`: `url` has a PNG that Blender makes of it. `changed`: it lies in a shared folder,
    and was written after its task.
    """

    name: str
    url: str
    version: str
    converted: bool
    changed: bool


class Pictures(Struct, frozen=True, kw_only=True):
    """The images of one frame, the main one first; or the videos of a task."""

    pictures: list[Picture]

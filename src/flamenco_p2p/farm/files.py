"""Records of a job's files: what it needs, what it produced, and which nodes have it.

A node that *holds* files has all blobs of a job's inputs or of a task's results. Results are
delivered to the output folder on the artist's machine. Only that node knows the folder's
path; the farm knows a random id for it.
"""

import re
from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping
from enum import IntEnum, StrEnum
from typing import ClassVar, Final, NamedTuple, Protocol

from msgspec import UNSET, Struct, UnsetType, field

from flamenco_p2p.common.errors import TemporarilyUnavailable
from flamenco_p2p.farm.completion import Completion
from flamenco_p2p.farm.ids import AttemptId, JobId, NodeId, TaskKey

MAX_BLOB_BYTES: Final = 2**42  # bounds everything that grows with a file's size

_SHA: Final = re.compile("[0-9a-f]{64}")
JOB_INPUTS: Final = 0
"""The task number that stands for the job's own input files."""

RANGES_FOLDER: Final = ".ranges"
"""Results below it are parts of an image: the artist's node keeps them, but not in the folder."""

BATCH_SUFFIX: Final = "-batch"
"""Follows the attempt in the name of a batch's files, which no later run continues."""

ReportProgress = Callable[[str], Awaitable[None]]

FETCH_REMEDY: Final = (
    "They arrive when it is back. To get them here, press “Fetch results” or run `flamenco-p2p "
    "fetch {job}`."
)


class Blob(NamedTuple):
    """The content of a file. `sha`: its SHA-256 in lower-case hexadecimal; `size` in bytes."""

    sha: str
    size: int


def parse_blob(sha: str, size: int | str) -> Blob | None:
    if isinstance(size, str):
        if not (size.isascii() and size.isdecimal() and len(size) < 20):
            return None
        size = int(size)
    sha = sha.lower()
    if not 0 <= size <= MAX_BLOB_BYTES or _SHA.fullmatch(sha) is None:
        return None
    return Blob(sha, size)


class Checkout(Struct, frozen=True, kw_only=True):
    """A job's input files. `manifest`: the blob that lists them.

    `submitting_node` has the output folder; None: results stay in the farm until they are
    downloaded. `folder_id`: the output folder's id, which only that node can resolve.
    """

    manifest: Blob
    files: int = 0
    size_bytes: int = 0
    submitting_node: NodeId | None = field(default=None, name="home")
    folder_id: str = field(default="", name="home_id")


class Retouches(NamedTuple):
    """People's changes to the results of an earlier job.

    `in_place`: those that have the name of a new job's result, by their paths below its folder.
    """

    found_at: Mapping[Blob, str]
    in_place: Mapping[str, Blob]


class OutputFile(Struct, frozen=True):
    """A file that a task produced. `path`: below `{outputs}`, with slashes."""

    path: str
    sha: str
    size: int

    @property
    def blob(self) -> Blob:
        return Blob(self.sha, self.size)


class ReplicaState(IntEnum):
    """Whether a node has files: no more, all of their blobs, or delivered to the output folder."""

    GONE = 0
    HELD = 1
    DELIVERED = 2


class FileLocation(Struct, frozen=True):
    """Whether a node has a task's results in an epoch. `task` 0 (`JOB_INPUTS`): the inputs."""

    job: JobId
    task: int
    epoch: int
    how: ReplicaState


class FolderView(Struct, frozen=True):
    """What a machine sees in a shared folder.

    `marks`: those of the machines that have used it, by node. `is_empty`: there is nothing else,
    nor in other shared folders on the same disk.
    """

    marks: Mapping[NodeId, str]
    is_empty: bool = False


class TaskResult(Struct, frozen=True, kw_only=True):
    """What a worker has made of a task in a batch. `task`: its number in the job."""

    task: int
    attempt: AttemptId
    epoch: int
    activity: str
    files: tuple[OutputFile, ...]
    completion: Completion | UnsetType = UNSET


class ReturnCause(StrEnum):
    """Why a worker returns a task, where the manager acts on the reason."""

    NO_FILES = "no-files"  # for any other reason than the following
    NO_DISK_SPACE = "no-disk-space"
    NOT_SHARED = "not-shared"  # a shared folder is not the one that other machines see


class StorageUnfit(TemporarilyUnavailable):
    """This machine's storage cannot serve a task now."""

    cause: ClassVar[ReturnCause]


class TaskFilesRequest(Struct, frozen=True, kw_only=True):
    """An attempt at a task whose job's files are copied. `attempt`: its id as text."""

    task: TaskKey
    attempt: str
    manifest: Blob
    chunk: str = ""  # the same for attempts that can continue with each other's frames
    own_checkout: bool = False  # it may change the job's files, so no other attempt shares them


class TaskFolders(Struct, frozen=True, kw_only=True):
    """The absolute paths of `{checkout}` and `{outputs}` on this machine.

    `programs_begin`: how the command lines of programs begin that work in these folders.
    `results`: the results of earlier tasks in `outputs`, by their paths there.
    For a final video, `lost`: the paths of results that no connected machine has;
    `may_lack_retouches`: the results could not be compared with the output folder.
    """

    checkout: str
    outputs: str
    programs_begin: tuple[str, ...] = ()
    lost: tuple[str, ...] = ()
    may_lack_retouches: bool = False
    results: dict[str, Blob] = field(default_factory=dict)


class TaskFileProvider(Protocol):
    """Gives a worker the copied files of a job, and saves its results; see `transfers`."""

    async def open(self, request: TaskFilesRequest, report_progress: ReportProgress) -> TaskFolders:
        """Copy the job's files, and the results of the task's dependencies, to this machine.

        `report_progress` is called now and then. If a task is opened again after a crash, the files
        that the same attempt had finished still exist. Raises `FarmError`: `Refused` if no machine
        can use the job's files, others if they are unavailable on this machine at present.
        """

    async def programs_begin(self) -> tuple[str, ...]:
        """Return how command lines begin; see `TaskFolders`. Raises `OSError`."""

    async def require_free_disk(self) -> None:
        """Raise `FarmError` if the disk is full, so that a failure may not be the task's fault."""

    async def room_for_raw_passes(self) -> tuple[str, int]:
        """Return their folder, and how many more bytes fit into it."""

    async def require_shared(self, paths: Iterable[str]) -> None:
        """Raise `FarmError` if other machines see other folders at these paths of a shared job."""

    async def save_outputs(
        self, request: TaskFilesRequest, only: Collection[str] | None = None
    ) -> tuple[OutputFile, ...]:
        """Store the task's results durably; `only`: those with these paths. Raises `FarmError`."""

    async def close(self, request: TaskFilesRequest, *, is_interrupted: bool = False) -> None:
        """Release the folders. The frames of an interrupted chunk stay for its next attempt."""

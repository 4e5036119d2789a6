"""Messages between a node and the child process that runs scripts.

A message is a frame: a 4-byte length, a kind byte, a payload. `job_compiler` is the node's side,
`script_runner` the child's.
"""

import struct
from datetime import datetime
from typing import Final

import msgspec
from msgspec import Struct

MESSAGE: Final = b"M"  # msgpack of one of the structs below
PAGE: Final = b"S"  # see `CompiledJob`
MAX_FRAME_BYTES: Final = 64 << 20
FRAME_HEADER: Final = struct.Struct(">Ic")


class Limits(Struct, frozen=True, kw_only=True):
    """What one script may use. Beyond these limits, it fails with an error that says so."""

    time_s: float = 20.0  # CPU time of a compilation
    describe_time_s: float = 2.0  # CPU time until JOB_TYPE is known
    grace_s: float = 5.0  # on top of these, before the node checks the child
    memory_mib: int = 512
    stack_mib: int = 32
    frames: int = 1_000_000  # of one frameChunker call
    tasks: int = 200_000
    task_bytes: int = 200 * 1024
    page_tasks: int = 500
    page_bytes: int = 256 * 1024


class CompileRequest(Struct, frozen=True, kw_only=True):
    job_id: str  # ends in six zeros: its last 24 bits number the tasks
    name: str
    type: str
    priority: int
    type_etag: str  # "" is not checked
    settings: bytes  # the JSON text of an object
    metadata: dict[str, str]
    created: datetime  # with a time zone
    time_zone: str  # an IANA name; "": that of this machine
    shaman_checkout_id: str
    worker_tag: str


class StartUp(Struct, frozen=True):
    """The child's only argument, as JSON."""

    folders: list[str]
    limits: Limits


class ListNames(Struct, tag=True, frozen=True):
    """List the job types, without running scripts."""


class Describe(Struct, tag=True, frozen=True):
    """Return the contents of a job type's JOB_TYPE."""

    name: str


class Compile(Struct, tag=True, frozen=True):
    """Compile a job. Its pages can be requested afterwards."""

    request: CompileRequest


class NextPage(Struct, tag=True, frozen=True):
    """Return the next tasks of the compiled job: a PAGE frame, or NoMorePages."""


class DropJob(Struct, tag=True, frozen=True):
    """Drop the compiled job. Has no answer."""


class JobTypeNames(Struct, tag=True, frozen=True):
    digests: dict[str, str]  # of the scripts, by job type


class JobType(Struct, tag="Described", frozen=True):
    name: str
    label: str
    description: str
    etag: str
    raw: bytes  # the JSON text of Flamenco's AvailableJobType, with the etag
    digest: str  # of the script and the modules that it has loaded; the etag covers only `raw`
    warnings: tuple[str, ...] = ()  # for the script's author


class Compiled(Struct, tag=True, frozen=True):
    """A compiled job without its tasks. `settings` and `conditions` are JSON text."""

    name: str
    priority: int
    settings: bytes
    metadata: dict[str, str]
    task_count: int
    steps_total: int
    warnings: tuple[str, ...]
    printed: list[tuple[str, str]] = []  # the script's output: (level, text)
    conditions: bytes = b"{}"


class NoMorePages(Struct, tag=True, frozen=True):
    """All tasks have been sent."""


class NoSuchType(Struct, tag=True, frozen=True):
    """No script has this name."""


class EtagDiffers(Struct, tag=True, frozen=True):
    """The submission was made for another version of this job type."""


class Failed(Struct, tag=True, frozen=True):
    problem: str  # begins with the script's own message, if it has one
    remedy: str = ""
    exceeded_limit: bool = False  # so another try is expensive
    printed: list[tuple[str, str]] = []


Question = ListNames | Describe | Compile | NextPage | DropJob
Answer = JobTypeNames | JobType | Compiled | NoMorePages | NoSuchType | EtagDiffers | Failed


def frame(message: Question | Answer | bytes) -> bytes:
    """Return a message, or a page of tasks, as a frame."""
    if isinstance(message, bytes):
        return FRAME_HEADER.pack(len(message), PAGE) + message
    payload = msgspec.msgpack.encode(message)
    return FRAME_HEADER.pack(len(payload), MESSAGE) + payload

"""Hooks: commands and addresses that get the farm's events, and their progress."""

from enum import StrEnum
from typing import Final, NamedTuple

from msgspec import Struct

HOOK_PREFIX: Final = "hook."
PROGRESS_PREFIX: Final = "hook-progress."
"""Keys among the farm's settings; the hook's name follows."""

PROVIDER: Final = "_provider"
"""The provider of machines is stored as the hook with this name, which no other one can have."""


class HookEvent(StrEnum):
    """What a hook can be told about."""

    JOB_SUBMITTED = "job-submitted"
    TEST_FRAMES_READY = "test-frames-ready"
    FRAME_READY = "frame-ready"
    TASK_COMPLETED = "task-completed"
    TASK_FAILED = "task-failed"
    JOB_COMPLETED = "job-completed"
    JOB_FAILED = "job-failed"
    JOB_CANCELED = "job-canceled"


DEFAULT_EVENTS: Final = (HookEvent.FRAME_READY, HookEvent.JOB_COMPLETED, HookEvent.JOB_FAILED)


class Hook(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A hook: an `address` that gets a POST with these `headers`, or a command.

    `node`: the id of the node that runs it; "": the manager. `command_id`: a random text that the
    file with the command on that machine has, too; the farm never knows the command. `timeout_s`:
    when a try has failed; 0: the default.
    """

    events: tuple[HookEvent, ...] = DEFAULT_EVENTS
    address: str = ""
    headers: dict[str, str] = {}
    command_id: str = ""
    node: str = ""
    timeout_s: int = 0


class Position(NamedTuple):
    """The place of an event among those of its job. `log_index`: of the entry that caused it."""

    log_index: int
    rank: int
    at_ms: int
    id: str


class StoredEvent(NamedTuple):
    """An event, as the farm's tables have it. `task`: its number; 0 for an event of the job."""

    position: Position
    event: HookEvent
    job: str
    task: int


class JobProgress(Struct, frozen=True, array_like=True):
    """The last event of a job that was `delivered`, and the last one that was `tried`."""

    delivered: Position
    tried: Position | None = None


class HookProgress(Struct, frozen=True, kw_only=True):
    """All events up to the log index `scanned` are delivered, except the later ones of `jobs`."""

    serial: int = 0  # grows with each change
    scanned: int
    lineage: tuple[tuple[str, int], ...]  # that log's generations, and the index where each began
    since_ms: int  # earlier events are left out
    doubt_ms: int = 0  # another part of the farm may have delivered the events until then
    newest_ms: int = 0  # the time of the newest event that was found
    jobs: dict[str, JobProgress] = {}
    trouble: str = ""  # why the last try has failed

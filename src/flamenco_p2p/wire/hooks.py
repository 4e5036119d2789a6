"""Hooks in the API, and what they are sent."""

from typing import Annotated, Any

from msgspec import Meta, Struct

from flamenco_p2p.farm.hooks import HookEvent
from flamenco_p2p.wire.json import Timestamp


class ShownHook(Struct, frozen=True, kw_only=True):
    """A hook, without secrets.

    `host`: of its address; "" for a command. `machine`: where it runs; "": on the manager.
    `waiting`: events that are not delivered yet; of a job, 1,000 are counted at most. `trouble`:
    why, in a sentence.
    """

    name: str
    events: tuple[HookEvent, ...]
    host: str
    machine: str
    waiting: int
    trouble: str


class HookList(Struct, frozen=True, kw_only=True):
    """All hooks, by name."""

    hooks: list[ShownHook]


class HookReport(Struct, frozen=True, kw_only=True):
    """How far a hook has come, from the node that runs it, and a `note` for the journal on `job`.

    `progress` is stored if it follows the text whose SHA-256 is `previous`.
    """

    progress: Annotated[str, Meta(max_length=200_000)]
    previous: Annotated[str, Meta(min_length=64, max_length=64)]
    job: str = ""
    note: Annotated[str, Meta(max_length=1000)] = ""


class EventJob(Struct, frozen=True, kw_only=True):
    """A job as it is when its event is sent. `folder`: that of its frames, if known here."""

    id: str
    name: str
    type: str = ""
    status: str = "deleted"
    submitter: str = ""
    metadata: dict[str, str] = {}
    settings: dict[str, Any] = {}
    failure: str = ""
    folder: str | None = None


class EventTask(Struct, frozen=True, kw_only=True):
    """The task that an event is about. `message`: the last one of its worker."""

    id: str
    name: str
    worker: str
    message: str


class EventFile(Struct, frozen=True, kw_only=True):
    """A file of a task: its `path` on this machine, and a `url` if the farm has a copy."""

    name: str
    path: str | None
    url: str | None


class HookMessage(Struct, frozen=True, kw_only=True):
    """What a hook is sent. `repeated`: the event with this `id` may have arrived before."""

    id: str
    event: HookEvent
    time: Timestamp
    repeated: bool
    hook: str
    farm: str
    job: EventJob
    task: EventTask | None = None
    frames: list[int] = []
    files: list[EventFile] = []

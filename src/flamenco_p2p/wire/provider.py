"""Machines on demand in the API, and what the provider is sent."""

from typing import Annotated

from msgspec import Meta, Struct

from flamenco_p2p.wire.json import Timestamp


class WaitingJob(Struct, frozen=True, kw_only=True):
    """A job for which machines are requested, with the number of its waiting `tasks`."""

    id: str
    name: str
    tasks: int


class MachineRequest(Struct, frozen=True, kw_only=True):
    """Asks for `machines` more, which would be busy for about `duration_s`.

    `running`: the temporary machines that the farm has. `join`: for `--join` of the new ones.
    """

    id: str
    machines: int
    reason: str
    duration_s: int
    running: int
    jobs: list[WaitingJob]
    join: list[str] = []


class RequestClaim(Struct, frozen=True, kw_only=True):
    """The `node` that offers to send the next request."""

    node: str


class FailedCall(Struct, frozen=True, kw_only=True):
    """Why a request has failed. `started_none`: it is certain that no machine was started."""

    trouble: Annotated[str, Meta(min_length=1, max_length=1000)]
    started_none: bool = False


class ShownRequest(Struct, frozen=True, kw_only=True):
    """A request for `machines`, of which some have `joined`. `outcome`: in sentences."""

    id: str
    time: Timestamp
    machines: int
    reason: str
    duration_s: int
    joined: int
    is_open: bool
    outcome: str


class ProviderStatus(Struct, frozen=True, kw_only=True):
    """The provider, without secrets, and what the farm asks of it.

    `host`: of its address; "" for a command. `machine` and `node`: the name and id of the one that
    calls it. `running`: temporary machines, also those that are not connected; `silent`: the ids of
    their workers. `wanted`: how many more the queue could use. `summary`: what happens next, and
    why. `trouble`: what a person should know, in lines. `requests`: the last ones, newest first.
    `hours_today`: of all temporary machines; `hours_per_day`: their limit, or 0. `can_resume`:
    whether resuming ends some of the trouble.
    """

    is_set: bool
    host: str
    machine: str
    node: str
    running: int
    silent: list[str]
    max_machines: int
    wanted: int
    summary: str
    trouble: str
    requests: list[ShownRequest]
    hours_today: float = 0.0
    hours_per_day: int = 0
    can_resume: bool = False

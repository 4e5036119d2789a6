"""Records of the transfers that jobs wait for. They are observed, and never replicated."""

from enum import StrEnum

from msgspec import Struct

from flamenco_p2p.farm.ids import JobId, NodeId


class Purpose(StrEnum):
    """Why a node downloads files of a job."""

    TASK = "task"  # its worker needs them
    DELIVERY = "delivery"  # they belong in its output folder


class Stall(Struct, frozen=True):
    """A download that gets no bytes. `holders`: the other nodes that should have its files."""

    job: JobId
    purpose: Purpose
    holders: tuple[NodeId, ...]


class StalledMachine(Struct, frozen=True):
    """A machine that cannot get the files for its task. `holders`: names of other machines."""

    node: NodeId
    name: str
    holders: tuple[str, ...]


class LateResults(Struct, frozen=True, kw_only=True):
    """The undelivered results of a job, once one of them takes longer than usual.

    `files`, `frames`, `tasks`: three ways to count them. `receiver`: the node with the output
    folder. `holders`: names of the machines from which it gets nothing, as far as that is known.
    """

    job_name: str
    is_job_completed: bool
    files: int
    frames: int
    tasks: int
    receiver: NodeId
    receiver_name: str
    is_receiver_away: bool = False
    holders: tuple[str, ...] = ()


class AwaitedTransfers(Struct, frozen=True):
    """The transfers that a job waits for, in both directions."""

    machines: tuple[StalledMachine, ...] = ()
    results: LateResults | None = None

"""Records of whether a job is done by its deadline, and of the fewer samples that are offered."""

from enum import StrEnum
from typing import Final

from msgspec import Struct

from flamenco_p2p.farm.ids import FIRST_ADDED_TASK

PROBE_TASKS: Final = range(FIRST_ADDED_TASK - 1000, FIRST_ADDED_TASK)
"""The numbers of probes: tasks that render a test frame with fewer samples, and have no steps."""


class DeadlineState(StrEnum):
    """Whether a job will meet its deadline."""

    MEASURING = "measuring"
    ON_TIME = "on-time"
    OFFER = "offer"  # only with fewer samples
    LATE = "late"

    @property
    def needs_attention(self) -> bool:
        return self in (DeadlineState.OFFER, DeadlineState.LATE)


class ComparedFrame(Struct, frozen=True, kw_only=True):
    """A frame that a task has rendered with so many samples. `path`: without its extension."""

    samples: int
    frame: int
    task_id: str
    path: str


class DeadlineOutlook(Struct, frozen=True, kw_only=True):
    """What the manager has last found out about the deadline `done_by_ms`. 0 means unknown.

    `samples`, `end_ms`: as the job is. `told`: the states of which people were notified, last at
    `told_ms`.
    """

    done_by_ms: int
    state: DeadlineState = DeadlineState.MEASURING
    samples: int = 0
    end_ms: int = 0
    why: str = ""  # the end or a fitting value is unknown
    offered: int = 0
    offered_end_ms: int = 0
    compared: tuple[ComparedFrame, ...] = ()
    told: tuple[DeadlineState, ...] = ()
    told_ms: int = 0
    utc_offset_s: int = 0  # where the job was submitted, at its deadline


class Deadline(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Whether a job will be done in time with its `samples`, or else with those `offered`.

    `compared`: the same frame with each of the two. `warned_ms`: when people were last notified.
    """

    state: DeadlineState
    sentence: str
    samples: int = 0
    offered: int = 0
    compared: tuple[ComparedFrame, ...] = ()
    warned_ms: int = 0

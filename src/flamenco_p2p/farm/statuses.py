"""Statuses as the API has them, and the few stored states from which they are derived."""

from enum import IntEnum, StrEnum


class JobStatus(StrEnum):
    """The status of a job, always derived from its tasks and from what people requested."""

    UNDER_CONSTRUCTION = "under-construction"
    QUEUED = "queued"
    ACTIVE = "active"
    PAUSE_REQUESTED = "pause-requested"
    PAUSED = "paused"
    CANCEL_REQUESTED = "cancel-requested"
    CANCELED = "canceled"
    FAILED = "failed"
    COMPLETED = "completed"
    REQUEUEING = "requeueing"


class TaskStatus(StrEnum):
    """The status of a task, derived from its state, its lease and its job."""

    QUEUED = "queued"
    ACTIVE = "active"
    SOFT_FAILED = "soft-failed"
    PAUSED = "paused"
    CANCELED = "canceled"
    FAILED = "failed"
    COMPLETED = "completed"


class WorkerStatus(StrEnum):
    """The status of a worker, or the one that is requested. NEW: registered, never signed on."""

    NEW = ""
    STARTING = "starting"
    AWAKE = "awake"
    ASLEEP = "asleep"
    OFFLINE = "offline"
    ERROR = "error"
    RESTART = "restart"
    TESTING = "testing"


class FarmStatus(StrEnum):
    """The status of the whole farm."""

    STARTING = "starting"
    INOPERATIVE = "inoperative"
    ACTIVE = "active"
    WAITING = "waiting"
    ASLEEP = "asleep"
    IDLE = "idle"
    UNKNOWN = "unknown"


class DesiredState(StrEnum):
    """What people want a job to do; the last change is kept."""

    ACTIVE = "active"
    PAUSED = "paused"
    CANCELED = "canceled"


class TaskState(IntEnum):
    """How far a task has come in its epoch. When rows are merged, the greater one is kept."""

    WAITING = 0
    CANCELED = 1
    FAILED = 2
    DONE = 3


class AttemptOutcome(StrEnum):
    """How an attempt at a task ended."""

    COMPLETED = "completed"
    FAILED = "failed"
    HANDED_BACK = "handed-back"  # its worker left, went to sleep or fell silent; not a failure
    CANCELED = "canceled"
    TIMED_OUT = "timed-out"

"""What people see of a job or a set. The node makes it; page, panel and terminal lay it out."""

from enum import StrEnum

from msgspec import Struct

from flamenco_p2p.farm.job_reports import JobState
from flamenco_p2p.farm.statuses import JobStatus


class Severity(StrEnum):
    """How much a notice matters, most first. `detail`: it is normal, and passes by itself."""

    ERROR = "error"
    WARNING = "warning"
    INFO = "info"
    DETAIL = "detail"


PROBLEMS = (Severity.ERROR, Severity.WARNING)


class Topic(StrEnum):
    """What a notice is about. A client may give a topic a place of its own."""

    FAILURE = "failure"
    WAITING = "waiting"
    DELIVERY = "delivery"
    DEADLINE = "deadline"
    REMARK = "remark"  # noticed while rendering
    SUBMISSION = "submission"  # known when it was submitted
    SPEED_UP = "speed-up"
    OTHER = "other"


class ActionKind(StrEnum):
    """What people can do about a job, the most urgent first."""

    APPROVE = "approve"
    REPAIR = "repair"  # value: its kind
    CONTINUE = "continue"
    ALLOW_CPU = "allow-cpu"
    RETRY = "retry"
    REQUEUE = "requeue"  # also resumes it
    ACCEPT_SAMPLES = "accept-samples"  # value: how many
    RESUME = "resume"
    RESUME_FARM = "resume-farm"
    WAKE = "wake"
    TAG_MACHINE = "tag-machine"
    REMOVE_TAG = "remove-tag"
    REMOVE_DEADLINE = "remove-deadline"
    RENDER_FRAMES = "render-frames"  # value: which
    SWITCH_ON = "switch-on"  # value: an override
    SET_PRIORITY = "set-priority"  # value: the new one
    START_NOW = "start-now"
    PAUSE = "pause"
    RENDER_AGAIN = "render-again"  # on the artist's machine, from the files as they are now
    OPEN_FOLDER = "open-folder"  # elsewhere: download
    MAKE_FINAL_VIDEO = "make-final-video"
    FETCH_MISSING = "fetch-missing"  # into their own folder, as going back to the job does


class Action(Struct, frozen=True, omit_defaults=True):
    """A button or command. `jobs`: in a set, those that it takes; none: the set itself."""

    kind: ActionKind
    label: str
    value: str = ""
    jobs: tuple[str, ...] = ()
    workers: tuple[str, ...] = ()


class NamedJob(Struct, frozen=True):
    """A job that a notice names."""

    id: str
    name: str


class KeptMachine(Struct, frozen=True):
    """A machine, and what keeps it from a job."""

    id: str
    name: str
    sentence: str


class JobNotice(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Something to know about a job. Show it also if its code or topic is unknown.

    `line`: a few words. `details`: whole sentences. `section`: of the manual. `jobs`: those that
    the details name. `machines`: those that the details do not explain.
    """

    code: str
    topic: Topic
    severity: Severity
    line: str
    details: str
    remedy: str = ""
    section: str = ""
    actions: tuple[Action, ...] = ()
    jobs: tuple[NamedJob, ...] = ()
    machines: tuple[KeptMachine, ...] = ()


class JobView(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """What to show of a job or a set. In lists and events, it has only notices that need no reads.

    `kind`: works, waits, paused, fails, done or over. `share`: from 0 to 1. `action`: the next one.
    `main`: that, or else the usual one in its state. While results of a completed job are late, its
    `state` is waiting, and `done` counts what has arrived.
    `offers`: what people can do besides, without any need; only a job's whole view has them.
    `undelivered`: how many results are not in their folder yet. Of a set: `states`, such as
    "9 done, 2 failed"; `expected_until_ms`: until then, its missing jobs may still arrive.
    """

    status: JobStatus
    state: JobState
    kind: str
    progress: str
    short_progress: str
    share: float
    done: int
    total: int
    noun: str
    machines: int = 0
    failures: str = ""
    needs_attention: bool = False
    action: Action | None = None
    main: Action | None = None
    notices: tuple[JobNotice, ...] = ()
    offers: tuple[Action, ...] = ()
    undelivered: int = 0
    states: str = ""
    expected_until_ms: int = 0

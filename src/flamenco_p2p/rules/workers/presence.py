"""Decide whether a machine is there, and say so in the words that page, panel and commands show.

A stored status is only what a worker said last. An observed `Absence` overrides that status, and
both override what people do at the machine.
"""

import math
from collections.abc import Sequence
from enum import Enum
from typing import Final, NamedTuple

from flamenco_p2p.farm.cluster import Contact
from flamenco_p2p.farm.statuses import WorkerStatus
from flamenco_p2p.farm.tasks import TaskRole
from flamenco_p2p.farm.workers import (
    Absence,
    Availability,
    MachinePresence,
    MachineState,
    Takes,
    Worker,
)
from flamenco_p2p.rules.jobs.scheduling import BLENDER_TASK_TYPE

MIN_WORKER_SILENCE_MS: Final = 25_000  # Flamenco's worker reports every ten seconds during a task.
_MAX_NAMED: Final = 3
_SIGNED_OFF: Final = (WorkerStatus.OFFLINE, WorkerStatus.NEW)
AWAY_STATUSES: Final = (*_SIGNED_OFF, WorkerStatus.ERROR)


class Others(Enum):
    """Whether other machines can take the tasks of an absent machine.

    Each value is the text that tells people where the tasks move after the timeout. A free machine
    may start a second attempt at them sooner.
    """

    NONE = "back to the queue in {}"
    BUSY = "to another machine in {} at the latest, if one is free by then"
    FREE = "to another machine in {} at the latest"


def absence_of(
    worker: Worker,
    contact: Contact | None,
    before: Absence | None,
    *,
    silent_ms: int,
    timeout_ms: int,
    has_tasks: bool,
) -> Absence | None:
    """Return how a worker has gone without signing off; None if it is there or has signed off.

    `contact` is the state of the connection with its node, or None if the farm lists no such node.
    `silent_ms` is the time since the worker's last request.
    """
    if contact is None:
        limit_ms = max(MIN_WORKER_SILENCE_MS, timeout_ms / 2)
        is_late = has_tasks and timeout_ms and silent_ms > limit_ms
        # Temporary nodes are only listed while they are connected.
        contact = Contact.SILENT if is_late or worker.is_temporary else Contact.RESPONDS
    if contact is Contact.RESPONDS or worker.status in _SIGNED_OFF:
        return None
    if contact is Contact.UNKNOWN:
        return before
    if contact is Contact.SILENT and before is not None and before.contact is Contact.ENDED:
        # A node counts as ended only just after it has refused a connection. Between two tries to
        # connect it merely seems silent, so the earlier finding stays.
        contact = before.contact
    left_s = max(1, math.ceil((timeout_ms - silent_ms) / 1000))
    return Absence(contact, left_s if has_tasks and timeout_ms else None)


class TaskLabel(NamedTuple):
    name: str
    role: TaskRole
    frames: str


def presence_of(
    worker: Worker,
    absence: Absence | None = None,
    availability: Availability | None = None,
    *,
    running: Sequence[TaskLabel] = (),
    held: Sequence[TaskLabel] = (),
    others: Others = Others.NONE,
    repeated: Sequence[TaskLabel] = (),
    is_on: bool = False,
    is_firewalled: bool = False,
    job: str = "",
) -> MachinePresence:
    """Return the state of a worker's machine, with a text for people.

    `running` and `held` are the worker's running and suspended tasks, and `repeated` those at which
    another machine makes a second attempt. `others` says whether other machines could take them.
    `job` is the title of their job, given only if people could think of another job. `is_on` says
    that the worker's node responds. `is_firewalled` says that a firewall would keep this machine
    from noticing when the worker's machine is back.
    """
    use = availability or Availability()
    if is_on and absence is None and worker.status in AWAY_STATUSES:
        return MachinePresence(MachineState.NOT_RENDERING, "on, but not rendering")
    if worker.status in _SIGNED_OFF:
        return MachinePresence(MachineState.OFF, "off or out of reach" if is_firewalled else "off")
    if absence is not None or worker.status is WorkerStatus.ERROR:
        absence = absence or Absence(Contact.SILENT)
        return _absent(absence, use, [*running, *held], repeated, others, job)
    if worker.status is WorkerStatus.ASLEEP:
        return MachinePresence(MachineState.ASLEEP, "asleep")
    if worker.status is not WorkerStatus.AWAKE:
        return MachinePresence(MachineState.STARTING, "starting")
    if running or use.second_attempt is not None:
        return MachinePresence(MachineState.RENDERING, "rendering")
    if use.takes is Takes.EVERYTHING:
        # Flamenco's own workers list no Blenders, but offer the task type.
        if worker.node and not worker.blenders and BLENDER_TASK_TYPE not in worker.task_types:
            return MachinePresence(MachineState.UNAVAILABLE, "without a working Blender")
        state = MachineState.FAILING if use.trouble else MachineState.READY
        return MachinePresence(state, state.value)
    text = use_text(use) + (f"; {_tasks_do(held, 'wait')} there" if held else "")
    state = MachineState.IN_USE if use.takes is Takes.OWN else MachineState.UNAVAILABLE
    return MachinePresence(state, text)


def use_text(use: Availability) -> str:
    """Return why a connected machine does not render everybody's jobs."""
    # If the last report of a connected machine says "asleep", it has just woken, and that report's
    # reason is outdated.
    return "in use" if use.is_asleep or not use.reason else use.reason


def _absent(
    absence: Absence, use: Availability, tasks: Sequence[TaskLabel], repeated: Sequence[TaskLabel],
    others: Others, job: str,
) -> MachinePresence:  # fmt: skip
    state, text = MachineState.NOT_RESPONDING, "not responding"
    if absence.contact is Contact.ENDED:
        state, text = MachineState.OFF, "off: flamenco-p2p has ended there"
    if absence.contact is Contact.OTHER_VERSION:
        state, text = MachineState.NOT_RENDERING, "on, but with another version"
    if absence.contact is Contact.LOCKED_OUT:
        text = "not connected: its locked farm does not admit this machine"
    if repeated:
        text += f"; {_tasks_do(repeated, 'run', job)} on another machine now"
        tasks = [one for one in tasks if one not in repeated]
    if tasks and (left_s := absence.requeue_in_s) is not None:
        when = f"{left_s} s" if left_s < 120 else f"{round(left_s / 60)} min"
        where = others.value.format(when)
        if state is MachineState.OFF and others is Others.BUSY:
            where = f"to another machine as soon as one is idle, or back to the queue in {when}"
        text += f"; {_tasks_do(tasks, 'move', job)} {where}"
    elif tasks:
        text += f"; {_tasks_do(tasks, 'wait', job)} for it"
    elif use.is_asleep and absence.contact is Contact.SILENT and not repeated:
        text += ": asleep, or behind a firewall; the farm tries to wake it when needed"
    return MachinePresence(state, text)


def _tasks_do(tasks: Sequence[TaskLabel], verb: str, job: str = "") -> str:
    """Return tasks with a verb in the right number: "frame 3 moves" or "frames 3, 5-8 move"."""
    frames = [one.frames for one in tasks if one.role.is_picture and one.frames]
    if len(frames) == len(tasks) <= _MAX_NAMED:
        text = ",".join(frames).replace(",", ", ")
        of = job and f" of “{job}”"
        return f"frame {text}{of} {verb}s" if text.isdigit() else f"frames {text}{of} {verb}"
    is_named = len(tasks) == 1 and tasks[0].role not in (TaskRole.SLICE, TaskRole.PROBE)
    return f"“{tasks[0].name}” {verb}s" if is_named else f"its work {verb}s"

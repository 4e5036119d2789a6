"""Create, read and write ids: 16 bytes in the program, UUID text outside.

Time and random bytes are arguments, so that an id is created once, where a request arrives.

A job's id ends in 24 zero bits, and a task's id is its job's id with the task's number in those
bits. So tasks need no id column and no index, and any node can tell a task's job from its id. Tasks
of a submission are numbered from 1. Tasks that are added later have random numbers from
`FIRST_ADDED_TASK` on, so that two parts of a farm do not use the same ones.
"""

import re
from typing import Final, NamedTuple, NewType

JobId = NewType("JobId", bytes)
WorkerId = NewType("WorkerId", bytes)
AttemptId = NewType("AttemptId", bytes)
NodeId = NewType("NodeId", bytes)
FarmId = NewType("FarmId", bytes)
RequestId = NewType("RequestId", bytes)
TagId = NewType("TagId", bytes)

TASK_BITS = 24
MAX_TASK_NUMBER = (1 << TASK_BITS) - 1
FIRST_ADDED_TASK = 1 << (TASK_BITS - 1)
FINAL_VIDEO_TASK = MAX_TASK_NUMBER  # added frames never get the last number
UUID: Final = r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}"
"""Matches the text of an id."""

_UUID: Final = re.compile(UUID, re.IGNORECASE)


class TaskKey(NamedTuple):
    """A task: its job, and its number in the job, from 1."""

    job: JobId
    no: int


def uuid7(milliseconds: int, random_bytes: bytes) -> bytes:
    """Return a version 7 UUID: later ids sort later. `random_bytes`: at least 10 bytes."""
    stamp = (milliseconds & 0xFFFF_FFFF_FFFF).to_bytes(6, "big")
    tail = bytearray(random_bytes[:10])
    tail[0] = 0x70 | (tail[0] & 0x0F)
    tail[2] = 0x80 | (tail[2] & 0x3F)
    return stamp + bytes(tail)


def id_time_ms(some_id: bytes) -> int:
    return int.from_bytes(some_id[:6], "big")


def new_job_id(milliseconds: int, random_bytes: bytes) -> JobId:
    return JobId(uuid7(milliseconds, random_bytes)[:13] + b"\0\0\0")


def job_id_for(request: bytes) -> JobId:
    """Return the id of the job that a request submits; a retried request gets the same id."""
    return JobId(request[:13] + b"\0\0\0")


def format_id(some_id: bytes) -> str:
    h = some_id.hex()
    return f"{h[:8]}-{h[8:12]}-{h[12:16]}-{h[16:20]}-{h[20:]}"


def short_id(some_id: str) -> str:
    """Return the beginning of an id: the millisecond of its creation, unique in practice."""
    return some_id[:13]


def parse_id(text: str) -> bytes | None:
    return bytes.fromhex(text.replace("-", "")) if _UUID.fullmatch(text) else None


def format_task_id(task: TaskKey) -> str:
    return format_id(task.job[:13] + task.no.to_bytes(3, "big"))


def parse_task_id(text: str) -> TaskKey | None:
    """Return the task with this id, whether or not it exists; None if the text is no UUID."""
    raw = parse_id(text)
    if raw is None:
        return None
    return TaskKey(JobId(raw[:13] + b"\0\0\0"), int.from_bytes(raw[13:], "big"))

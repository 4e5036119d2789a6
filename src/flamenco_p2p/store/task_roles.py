"""Gives tasks their `role` and `frames` where these are not stored, declared or sent.

Below the level `ROLES`, neither the tables nor the tasks in the log have these fields. A merge
leaves the values out if they can be derived, so that the receiving part of the farm need not raise
its level.
"""

import sqlite3
from typing import Final

from msgspec import msgpack, structs

from flamenco_p2p.farm.levels import ROLES
from flamenco_p2p.farm.tasks import PackedTask
from flamenco_p2p.rules.jobs.task_roles import derive_role

_ARGUMENTS: Final = """
    (SELECT own.type FROM jobs AS own WHERE own.job_id = tasks.job_id), tasks.name,
    coalesce((SELECT own.commands FROM task_commands AS own
               WHERE own.job_id = tasks.job_id AND own.task_no = tasks.task_no), x'')"""
ROLE, FRAMES = f"derived_role({_ARGUMENTS})", f"derived_frames({_ARGUMENTS})"
FILL: Final = f"UPDATE tasks SET role = {ROLE}, frames = {FRAMES}"  # noqa: S608 -- constants
_IS_DERIVED: Final = f"role = {ROLE} AND frames = {FRAMES}"
SENT: Final = f"iif({_IS_DERIVED}, '', role), iif({_IS_DERIVED}, '', frames)"

unpack_tasks: Final = msgpack.Decoder(
    tuple[list[PackedTask], list[tuple[int, list[tuple[int, int]]]]]
).decode
"""Decodes a page of tasks into the tasks, and the ranges of task numbers on which each depends."""


def add_functions(db: sqlite3.Connection) -> None:
    db.create_function("derived_role", 3, lambda *task: derive_role(*task)[0].value)
    db.create_function("derived_frames", 3, lambda *task: derive_role(*task)[1])


def page_at(level: int, payload: bytes) -> bytes:
    """Return a packed page of tasks without roles and frames if this level does not know them."""
    if level >= ROLES:
        return payload
    tasks, dependencies = unpack_tasks(payload)
    return msgpack.encode(([structs.astuple(task)[:-2] for task in tasks], dependencies))

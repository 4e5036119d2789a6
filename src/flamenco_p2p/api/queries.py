"""Read and check the query parameters of lists: filters, search, order and pages.

Unknown parameters are ignored, as Flamenco ignores all of them. Without any known parameter, the
whole list is returned, and the query is None. Invalid values raise `Refused`.
"""

from collections.abc import Mapping
from datetime import datetime
from enum import StrEnum
from typing import Final, NamedTuple

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.farm.ids import JobId, TagId, WorkerId, format_id, parse_id, parse_task_id
from flamenco_p2p.farm.statuses import JobStatus, TaskStatus, WorkerStatus
from flamenco_p2p.routes import JOB_PARAMETERS, TASK_PARAMETERS, WORKER_PARAMETERS
from flamenco_p2p.rules.journal import Topic
from flamenco_p2p.store.reads.journal import JournalQuery
from flamenco_p2p.store.reads.lists import JobOrder, JobQuery, TaskQuery
from flamenco_p2p.wire.route import MAX_LIMIT

_MAX_DIGITS: Final = 18  # Numbers of this length fit into SQLite's integers.


class WorkerQuery(NamedTuple):
    """A filter for the list of workers.

    Unlike the other queries, it is not defined in the store, because all workers are in memory.
    """

    statuses: tuple[WorkerStatus, ...]
    tag: TagId | None
    search: str
    after: WorkerId
    limit: int | None


def read_job_query(parameters: Mapping[str, str]) -> JobQuery | None:
    if not parameters.keys() & JOB_PARAMETERS.keys():
        return None
    tag, after = _uuid(parameters, "tag"), _uuid(parameters, "after")
    set_id = _uuid(parameters, "set")
    return JobQuery(
        set_id="" if set_id is None else format_id(set_id),
        statuses=_enum_values(parameters, "status", JobStatus),
        type=parameters.get("type") or None,
        tag=None if tag is None else TagId(tag),
        search=parameters.get("search", "").strip(),
        deleted=parameters.get("bin", "") == "true",
        order=(_enum_values(parameters, "order", JobOrder) or (JobOrder.OLDEST,))[0],
        after=None if after is None else JobId(after),
        limit=read_limit(parameters),
    )


def read_task_query(parameters: Mapping[str, str]) -> TaskQuery | None:
    if not parameters.keys() & TASK_PARAMETERS.keys():
        return None
    worker = _uuid(parameters, "worker")
    _uuid(parameters, "after")
    after = parse_task_id(parameters.get("after", ""))
    return TaskQuery(
        statuses=_enum_values(parameters, "status", TaskStatus),
        type=parameters.get("type") or None,
        worker=None if worker is None else WorkerId(worker),
        search=parameters.get("search", "").strip(),
        after=0 if after is None else after.no,
        limit=read_limit(parameters),
        newest=read_limit(parameters, "newest"),
    )


def read_worker_query(parameters: Mapping[str, str]) -> WorkerQuery | None:
    if not parameters.keys() & WORKER_PARAMETERS.keys():
        return None
    tag, after = _uuid(parameters, "tag"), _uuid(parameters, "after")
    return WorkerQuery(
        statuses=_enum_values(parameters, "status", WorkerStatus),
        tag=None if tag is None else TagId(tag),
        search=parameters.get("search", "").strip(),
        after=WorkerId(after or b""),
        limit=read_limit(parameters),
    )


def read_journal_query(parameters: Mapping[str, str], default_limit: int) -> JournalQuery:
    try:
        after = bytes.fromhex(parameters.get("after", ""))
    except ValueError:
        raise Refused(
            "`after` is not the id of a journal entry.", remedy="Copy it from the journal."
        ) from None
    return JournalQuery(
        topics=_enum_values(parameters, "topic", Topic),
        who=parameters.get("who", "").strip(),
        search=parameters.get("search", "").strip(),
        about=_uuid(parameters, "about"),
        since_ms=_timestamp_ms(parameters, "since") or 0,
        until_ms=_timestamp_ms(parameters, "until"),
        after=after or None,
        limit=read_limit(parameters) or default_limit,
    )


def _enum_values[EnumT: StrEnum](
    parameters: Mapping[str, str], name: str, kind: type[EnumT]
) -> tuple[EnumT, ...]:
    texts = [text.strip() for text in parameters.get(name, "").split(",") if text.strip()]
    for text in texts:
        if text not in list(kind):
            remedy = f"Use one of {', '.join(kind)}."
            raise Refused(f"“{text[:40]}” is not a valid `{name}`.", remedy=remedy)
    return tuple(map(kind, texts))


def _uuid(parameters: Mapping[str, str], name: str) -> bytes | None:
    if not (text := parameters.get(name, "")):
        return None
    if (raw := parse_id(text)) is None:
        raise Refused(f"The parameter `{name}` is not a UUID.", remedy="Copy it from a list.")
    return raw


def read_limit(parameters: Mapping[str, str], name: str = "limit") -> int | None:
    if not (text := parameters.get(name, "")):
        return None
    limit = parse_number(text)
    if not limit or limit > MAX_LIMIT:
        raise Refused(f"The `{name}` must be a number from 1 to {MAX_LIMIT}.")
    return limit


def parse_number(text: str) -> int | None:
    return int(text) if text.isascii() and text.isdecimal() and len(text) <= _MAX_DIGITS else None


def _timestamp_ms(parameters: Mapping[str, str], name: str) -> int | None:
    if not (text := parameters.get(name, "")):
        return None
    try:
        instant = datetime.fromisoformat(text)
        return int((instant if instant.tzinfo else instant.astimezone()).timestamp() * 1000)
    except ValueError, OverflowError:
        raise Refused(
            f"`{name}` must be a time such as {clock.local_now():%Y-%m-%dT%H:%M}."
        ) from None

"""Submit a job exactly once, even if nodes fail meanwhile.

Requests are repeated with the same idempotency key.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping
from typing import Any, Final, TypeVar

from flamenco_p2p import clock, routes
from flamenco_p2p.client.base_client import Reply
from flamenco_p2p.client.errors import FarmSaid, FarmUnreachable
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.farm.errors import FarmError
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.wire.jobs import Job

T = TypeVar("T")

PAUSES_S: Final = (0.5, 1.0, 2.0, 4.0, 8.0)


async def submit_job(
    farm: FarmClient,
    job: Mapping[str, Any],
    on_retry: Callable[[str], None],
    *,
    key: str = "",
    pauses_s: Iterable[float] = PAUSES_S,
) -> Reply[Job]:
    """Submit a job. If the answer is lost, the request is repeated, and makes no second job.

    `key`: a UUID that no other job has; by default a new one.
    """
    key = key or format_id(clock.fresh_job_id())
    return await retry_while_unavailable(
        lambda: farm.send(routes.SUBMIT_JOB, body=job, key=key), on_retry, pauses_s=pauses_s
    )


async def retry_while_unavailable(
    request: Callable[[], Awaitable[T]],
    on_retry: Callable[[str], None],
    *,
    pauses_s: Iterable[float],
) -> T:
    """Repeat a request while the node is busy or cannot be reached.

    `on_retry` gets the reason, as a sentence; `pauses_s`: the pauses between the tries.
    """
    last_problem = ""
    for pause_s in pauses_s:
        try:
            return await request()
        except FarmError as error:
            is_temporary = isinstance(error, FarmUnreachable) or (
                isinstance(error, FarmSaid) and error.answered == 503
            )
            if not is_temporary:
                raise
            if error.problem != last_problem:
                on_retry(f"{error.problem} Trying again.")
            last_problem = error.problem
            await asyncio.sleep(pause_s)
    return await request()

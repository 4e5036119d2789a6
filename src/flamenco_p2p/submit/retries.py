"""Repeat the requests of a submission while the farm cannot answer them."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable

from flamenco_p2p.client.errors import FarmSaid, FarmUnreachable
from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.common.jobs.following import Retry


async def retry_while_unavailable[T](
    request: Callable[[], Awaitable[T]],
    on_retry: Callable[[str], None],
    pauses_s: Iterable[float] = (0.5, 1.0, 2.0, 4.0, 8.0),
) -> T:
    """Repeat a request while the node is busy or unreachable. `on_retry` gets each new reason."""
    last_problem = ""

    def report(error: Exception) -> None:
        nonlocal last_problem
        if isinstance(error, FarmError) and error.problem != last_problem:
            last_problem = error.problem
            on_retry(f"{error.problem} Trying again.")

    return await Retry(_is_unavailable, lambda: pauses_s, asyncio.sleep, report)(request)


def _is_unavailable(error: Exception) -> bool:
    is_busy = isinstance(error, FarmSaid) and error.answered == 503
    return is_busy or isinstance(error, FarmUnreachable)

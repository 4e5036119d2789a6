"""Turns the errors of a task group into one."""

from collections.abc import Iterator
from contextlib import contextmanager

from flamenco_p2p.common.errors import FarmError


@contextmanager
def single_error() -> Iterator[None]:
    """Raise the first `FarmError` of a task group in its place, as people need a single message."""
    try:
        yield
    except BaseExceptionGroup as group:
        errors, others = group.split(FarmError)
        if errors is None or others is not None:
            raise
        first: BaseException = errors
        while isinstance(first, BaseExceptionGroup):
            first = first.exceptions[0]
        raise first from None

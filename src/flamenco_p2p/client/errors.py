"""The ways in which a call to the farm can fail."""

from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from typing import Final

from flamenco_p2p.common.errors import FarmError, InternalError, TemporarilyUnavailable

TOO_SLOW: Final = "it takes too long"


class FarmUnreachable(TemporarilyUnavailable):
    """There was no answer: refused, cut off or too slow. The request may have had an effect."""

    def __init__(
        self, url: str, why: str, *, remedy: str = "Start the node with `flamenco-p2p`."
    ) -> None:
        super().__init__(f"No node answers at {url} ({why}).", remedy=remedy)
        self.why = why

    def is_due_to(self, error: type[OSError]) -> bool:
        return isinstance(getattr(self.__cause__, "os_error", self.__cause__), error)


class FarmSaid(FarmError):
    """The node answered with an error.

    `answered`: the HTTP status. `message`: the node's own sentence for people.
    """

    def __init__(self, answered: int, message: str, *, is_for_other_machine: bool = False) -> None:
        super().__init__(message, is_for_other_machine=is_for_other_machine)
        self.answered = answered
        self.message = message


class StrangeAnswer(InternalError):
    """The answer does not follow the API: another program has sent it."""

    def __init__(self, url: str, why: str) -> None:
        super().__init__(
            f"{url} sent an invalid answer ({why}).",
            remedy="Check the address.",
        )


class suppress_status(AbstractContextManager[None, bool]):  # noqa: N801 -- as `contextlib.suppress`
    """Ignore a `FarmSaid` with one of these statuses."""

    def __init__(self, *statuses: int) -> None:
        self._statuses = statuses

    def __exit__(self, _type: object, error: object, _traceback: object) -> bool:
        return isinstance(error, FarmSaid) and error.answered in self._statuses


@contextmanager
def optional_request(consequence: str, say: Callable[[str], None]) -> Iterator[None]:
    """Report the failure of a request that the caller can do without, and continue.

    `consequence`: a sentence for people.
    """
    try:
        yield
    except FarmError as error:
        say(f"{consequence} {error}")


@contextmanager
def as_unreachable(url: str, library_error: type[Exception]) -> Iterator[None]:
    """Turn errors of the network and of an HTTP library into `FarmUnreachable`."""
    try:
        yield
    except TimeoutError as error:
        raise FarmUnreachable(url, TOO_SLOW) from error
    except (library_error, OSError) as error:
        raise FarmUnreachable(url, str(error) or type(error).__name__) from error

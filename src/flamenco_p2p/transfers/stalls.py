"""Notice which downloads of this node get no bytes, whatever the cause."""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Final, NamedTuple

from flamenco_p2p import clock
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.ids import JobId, TaskKey
from flamenco_p2p.farm.stalls import Purpose

# This leaves time for two more tries, and for a node that cannot be dialled to connect to this one.
STALLED_AFTER_S: Final = 12.0


class Transfer(NamedTuple):
    """All downloads of this node for one job and purpose."""

    job: JobId
    purpose: Purpose


class _Failure(NamedTuple):
    origin: TaskKey
    since_s: float


class StallDetector:
    """Remembers failing downloads between their tries, so that a retry does not look like progress.

    A blob's *origin* is the task that has made it, or `JOB_INPUTS` of its job.
    """

    def __init__(self) -> None:
        self._waiting: list[tuple[Transfer, Mapping[Blob, TaskKey]]] = []
        self._failures: dict[Transfer, dict[Blob, _Failure]] = {}

    @contextmanager
    def watching(self, transfer: Transfer, origins: Mapping[Blob, TaskKey]) -> Iterator[None]:
        """Count failed downloads of these blobs against a transfer, whoever has started them."""
        self._waiting.append((transfer, origins))
        try:
            yield
        finally:
            self._waiting.remove((transfer, origins))

    def note_failure(self, blob: Blob, since_s: float) -> None:
        """Note that a blob's download has failed since `since_s`, and not due to busy nodes."""
        for transfer, origins in self._waiting:
            if blob in origins:
                failures = self._failures.setdefault(transfer, {})
                failures.setdefault(blob, _Failure(origins[blob], since_s))

    def note_progress(self, blob: Blob) -> None:
        """End the stall of each transfer that was waiting for a blob, as bytes of it have arrived.

        The transfer's other blobs may only be waiting for their turn.
        """
        for transfer, failures in list(self._failures.items()):
            if blob in failures:
                self.forget(transfer)

    def forget(self, transfer: Transfer) -> None:
        self._failures.pop(transfer, None)

    def stalled(self) -> dict[Transfer, set[TaskKey]]:
        """Return the stalled transfers, each with the origins of the blobs that do not arrive."""
        before_s = clock.steady_s() - STALLED_AFTER_S
        return {
            transfer: origins
            for transfer, failures in self._failures.items()
            if (origins := {one.origin for one in failures.values() if one.since_s <= before_s})
        }

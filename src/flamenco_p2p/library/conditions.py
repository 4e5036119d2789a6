"""The conditions of a job, as commands and scripts name them."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from flamenco_p2p import clock
from flamenco_p2p.farm.errors import Refused
from flamenco_p2p.rules.queue.waiting import parse_start_time

if TYPE_CHECKING:
    from flamenco_p2p.client.farm_client import FarmClient  # slow to import


@dataclass(frozen=True, slots=True, kw_only=True)
class TypedConditions:
    """The conditions as a person has typed them."""

    after: tuple[str, ...]
    by_frame: bool
    not_before: str | None
    max_machines: int | None
    limits: tuple[str, ...]

    def __bool__(self) -> bool:
        given = self.not_before is not None or self.max_machines is not None
        return given or bool(self.after or self.by_frame or self.limits)

    async def for_api(self, farm: FarmClient) -> dict[str, Any]:
        """Return the conditions that were given, as the API takes them. Raises `Refused`."""
        from flamenco_p2p.library.lookup import find_job  # slow to import

        if self.by_frame and not self.after:
            raise Refused(
                "After which job, frame by frame?",
                remedy="Add --after JOB, or after=job in a script.",
            )
        found: dict[str, Any] = {}
        if self.after:
            jobs = [await find_job(farm, text) for text in self.after]
            found["after"] = [{"job_id": job.id, "by_frame": self.by_frame} for job in jobs]
        if self.not_before is not None:
            now = clock.utc_datetime(clock.now_ms()).astimezone(clock.LOCAL_ZONE)
            start = parse_start_time(self.not_before, now)
            found["not_before"] = "" if start is None else start.isoformat()
        if self.max_machines is not None:
            found["max_machines"] = self.max_machines
        if self.limits:
            found["limits"] = list(self.limits)
        return found

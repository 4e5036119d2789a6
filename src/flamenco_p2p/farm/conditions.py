"""Records of when and where a job may run: after other jobs, after a time, on few machines."""

from __future__ import annotations

from typing import Final

from msgspec import Struct

from flamenco_p2p.farm.ids import JobId


class Link(Struct, frozen=True):
    """A job that another one waits for. `by_frame`: each frame only waits for the same frame."""

    job: JobId
    by_frame: bool = False


class Conditions(Struct, frozen=True, kw_only=True):
    """When and where a job may run; 0 means no condition.

    `limits`: names in the setting `limits`, each a number of machines that its jobs share.
    """

    after: tuple[Link, ...] = ()
    not_before_ms: int = 0
    max_machines: int = 0
    limits: tuple[str, ...] = ()

    @property
    def is_limited(self) -> bool:
        """Whether only some machines may work on the job at a time."""
        return bool(self.max_machines or self.limits)


NO_CONDITIONS: Final = Conditions()


class ConditionsChange(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """New values of some `Conditions`; None: it stays as it is."""

    after: tuple[Link, ...] | None = None
    not_before_ms: int | None = None
    max_machines: int | None = None
    limits: tuple[str, ...] | None = None


NO_CHANGE: Final = ConditionsChange()

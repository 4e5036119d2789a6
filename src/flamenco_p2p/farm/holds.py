"""Records about holds: frames with the same picture, of which one is rendered."""

from typing import Annotated

from msgspec import Meta, Struct, structs

from flamenco_p2p.common.protocol.frames import HoldFinding as HoldFinding

_Count = Annotated[int, Meta(ge=0, le=1 << 31)]
Spans = tuple[tuple[int, int], ...]  # first and last frames


class HoldOrder(Struct, frozen=True, kw_only=True):
    """Allows a worker to copy held frames.

    `round`: pictures that were rendered for another one are not copied. `frames`: those of the job.
    `known`: how many held frames the manager knows. `is_checked`: the first check is done.
    """

    round: str
    frames: Spans
    known: int
    is_checked: bool


class HoldReport(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """`copied`: frames of a task that are copies. `saved_s`: the time of their originals.

    `found`: held frames of the whole job, and `spans`: its holds; only if the manager knows fewer.
    `repeats`: single frames and starts of spans that show a picture again, as in a loop, each with
    the first frame of that picture.
    """

    copied: _Count = 0
    saved_s: Annotated[float, Meta(ge=0, le=1e9)] = 0.0
    finding: HoldFinding = HoldFinding.NONE
    found: _Count = 0
    spans: Spans = ()
    repeats: tuple[tuple[int, int], ...] = ()

    def __bool__(self) -> bool:
        return bool(self.copied or self.finding or self.found)

    def __add__(self, later: HoldReport) -> HoldReport:
        newest = later if later.spans or later.repeats else self
        return HoldReport(
            copied=self.copied + later.copied,
            saved_s=self.saved_s + later.saved_s,
            finding=max(self.finding, later.finding),
            found=later.found or self.found,
            spans=newest.spans,
            repeats=newest.repeats,
        )

    def without_frames(self) -> HoldReport:
        return structs.replace(self, spans=(), repeats=())


class HoldSummary(Struct, frozen=True, kw_only=True):
    """What holds have saved in a job, or why they have not. `copied`: frames that are copies."""

    copied: int
    saved_s: float
    sentence: str

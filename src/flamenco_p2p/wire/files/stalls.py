"""The report in which a node tells the manager of its stalled downloads."""

from collections.abc import Iterable
from typing import Annotated, Final

from msgspec import Meta, Struct

from flamenco_p2p.farm.ids import JobId, NodeId, format_id, parse_id
from flamenco_p2p.farm.stalls import Purpose, Stall
from flamenco_p2p.wire.json import BadBody

MAX_STALLS: Final = 100
MAX_HOLDERS: Final = 8


class StalledDownload(Struct, frozen=True, kw_only=True):
    """Files of a job that do not arrive. `holders`: ids of the nodes that should have them."""

    job_id: str
    purpose: Purpose
    holders: Annotated[list[str], Meta(max_length=MAX_HOLDERS)]


class StallReport(Struct, frozen=True, kw_only=True):
    """All stalled downloads of a node. The report expires unless it is repeated within seconds."""

    stalls: Annotated[list[StalledDownload], Meta(max_length=MAX_STALLS)]


def render_stalls(stalls: Iterable[Stall]) -> StallReport:
    return StallReport(
        stalls=[
            StalledDownload(
                job_id=format_id(one.job),
                purpose=one.purpose,
                holders=[format_id(node) for node in one.holders[:MAX_HOLDERS]],
            )
            for one in stalls
        ]
    )


def parse_stalls(report: StallReport) -> tuple[Stall, ...]:
    """Return the stalls of a report. Raises `BadBody`."""
    return tuple(
        Stall(JobId(_id(one.job_id)), one.purpose, tuple(NodeId(_id(node)) for node in one.holders))
        for one in report.stalls
    )


def _id(text: str) -> bytes:
    if (id_ := parse_id(text)) is None:
        raise BadBody("The `job_id` and all `holders` must be UUIDs.")
    return id_

"""Explains why a submitted job does not start, unless the reason is a normal one."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from flamenco_p2p.cli.lookup import AnyJson
from flamenco_p2p.cli.output import short_id
from flamenco_p2p.client.errors import FarmSaid
from flamenco_p2p.client.farm_client import FarmClient

_NORMAL_REASONS: Final = frozenset({"soon", "running", "dependencies", "completed"})


async def why_waiting(farm: FarmClient, job: str) -> str:
    """Return why a job does not start; empty if it soon will, or if the farm cannot say."""
    try:
        text = reasons_text((await farm.why_job(job))["reasons"])
    except FarmSaid:
        return ""  # an older farm, or the job is gone
    return text.replace("resume JOB", f"resume {short_id(job)}")


def reasons_text(reasons: Sequence[AnyJson]) -> str:
    """Return the reasons that are not normal, with their remedies."""
    is_running = any(reason["code"] == "running" for reason in reasons)
    normal = _NORMAL_REASONS | {"limit", "busy"} if is_running else _NORMAL_REASONS
    unusual = [reason for reason in reasons if reason["code"] not in normal]
    return " ".join(map(reason_text, unusual))


def reason_text(reason: AnyJson) -> str:
    """Return a reason with its remedy; a terminal has a command in place of the button."""
    remedy = reason.get("remedy", "").replace("choose Render All", "run `flamenco-p2p resume JOB`")
    return f"{reason['sentence']} {remedy}".rstrip()

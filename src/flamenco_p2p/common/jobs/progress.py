"""Rank the states of jobs, and word their progress."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from typing import Final

KINDS: Final = {
    "rendering": "works", "pausing": "paused", "canceling": "over", "waiting": "waits",
    "being submitted": "waits", "to approve": "paused", "paused": "paused", "failed": "fails",
    "canceled": "over", "partly done": "done", "done": "done",
}  # fmt: skip
"""Maps each job state to its kind. A set has the first of these states that any of its jobs has."""

ALMOST_FULL: Final = 0.95
"""A job's bar is at most this full until its results have arrived, so people still see a gap."""


def state_rank(state: str) -> int:
    return [*KINDS].index(state) if state in KINDS else 0


def states_text(states: Sequence[str], size: int) -> str:
    """Return "9 done, 2 failed, 1 missing". A missing job was not submitted, or is deleted."""
    counts = Counter(states)
    parts = [f"{counts[state]} {state}" for state in sorted(counts, key=state_rank)[::-1]]
    return ", ".join([*parts, f"{size - len(states)} missing"] if size > len(states) else parts)


def progress_text(done: int, total: int, noun: str, failures: str, state: str) -> str:
    """Return "102 of 120 frames, 2 failed", or "120 frames" when the job is done."""
    count = f"{total:,} {noun}{'s' * (total != 1)}" if noun else f"{total:,}"
    if state == "done":
        return count
    is_idle = state in ("waiting", "paused")
    # All frames may be done while later steps, such as the preview video, still wait.
    rest = "later steps remain" if noun and is_idle and done == total > 0 else ""
    return ", ".join(filter(None, (f"{done:,} of {count}", failures or rest)))

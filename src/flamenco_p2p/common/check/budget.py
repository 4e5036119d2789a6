"""Decide how much checking the reused frames of a job are worth.

A reused frame is *doubted* if an edit or an animated value says that it may differ although its
key is the same, and no miniature has confirmed it.
"""

from __future__ import annotations

SHARE = 0.05  # of the time that reuse saves
SHARE_OF_MINIATURES = SHARE / 2

FRAMES_PER_CHECK = round(1 / SHARE)


def time_for_miniatures_s(reused: int, frame_s: float) -> float:
    return SHARE_OF_MINIATURES * reused * frame_s


def most_checks(reused: int, spent_share: float = 0.0) -> int:
    """Return how many frames may be rendered in full, if miniatures have taken a share already."""
    return max(1, int(round((SHARE - spent_share) * reused, 6)))


def count_samples(reused: int) -> int:
    """Return how many frames are checked without any doubt: one more with each doubling."""
    return max(1, (reused // FRAMES_PER_CHECK).bit_length())

"""Say which frames have failed and why, so that people need not look them up."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import Final

from flamenco_p2p.farm.job_reports import ErrorGroup
from flamenco_p2p.rules.frames.frame_ranges import format_frames, parse_frames

_MAX_TASKS: Final = 100  # of an error
_MAX_RANGES: Final = 8
_MAX_NAMES: Final = 3


def tasks_to_describe(error: ErrorGroup) -> list[int]:
    """Return the numbers of an error's tasks that `describe_failure` wants to know more about."""
    return parse_frames(error.task_numbers)[:_MAX_TASKS]


def describe_failure(error: ErrorGroup, names: Sequence[str], frames: Collection[str]) -> str:
    """Return "Frames 7-9, 12: The scene has no camera."; "" if no task has failed for good.

    `names`: of the error's tasks that have; `frames`: what they render, such as "7-9".
    """
    if not names:
        return ""
    numbers = {number for text in frames if text for number in parse_frames(text)}
    noun = {0: "", 1: "Frame "}.get(len(numbers), "Frames ")
    parts, most = (
        (format_frames(numbers).split(","), _MAX_RANGES) if numbers else (names, _MAX_NAMES)
    )
    rest = " and more" if error.tasks > _MAX_TASKS or len(parts) > most else ""
    return f"{noun}{', '.join(parts[:most])}{rest}: {error.text}"

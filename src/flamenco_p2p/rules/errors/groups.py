"""Group a job's failures by their cause.

Two failures have the same cause if their messages differ only in frames, files or addresses.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Sequence, Set
from typing import Final

from flamenco_p2p.farm.activity import IN_AN_EARLIER_FRAME, error_text, split_frame
from flamenco_p2p.farm.ids import UUID, WorkerId
from flamenco_p2p.farm.job_reports import ErrorGroup, Failure
from flamenco_p2p.farm.patterns import lazy_pattern
from flamenco_p2p.farm.text import end_sentence
from flamenco_p2p.rules.errors.remedies import needs_new_file, remedy_for
from flamenco_p2p.rules.frames.frame_ranges import format_frames, parse_frames

MAX_MESSAGE_LENGTH: Final = 300
_CONSEQUENCE: Final = "Not rendered, because an earlier frame that is needed has failed."
_CAME_EARLIER: Final = "This happened in an earlier frame that is needed."

_PLACEHOLDERS: Final = (
    (lazy_pattern(UUID, re.IGNORECASE), "<id>"),
    # A drive, a share or a path with a slash, up to a character that ends paths in messages.
    (lazy_pattern(r"(?:[A-Za-z]:[\\/]|\\\\)[^\s'\"“”<>|*?,;]+"), "<path>"),
    (lazy_pattern(r"(?<![\w/])(?:\{\w+\}|~|\.{1,2})?/[^\s'\"“”<>|*?,;:]+"), "<path>"),
    (lazy_pattern(r"\b0[xX][0-9a-fA-F]+\b"), "<hex>"),
    (lazy_pattern(r"\b(?=[0-9a-fA-F]*[0-9])(?=[0-9a-fA-F]*[a-fA-F])[0-9a-fA-F]{8,}\b"), "<hex>"),
    (lazy_pattern(r"(?!(?<=[A-Z])\d[A-Z])\d+(?:[.,:]\d+)*"), "#"),  # not in a name like P2P
    (lazy_pattern(r"(?:# (?:day|hour|minute|second)s?\b(?:,? (?:and )?(?=#))?)+"), "<time>"),
)


def normalize_message(message: str) -> str:
    """Return a message in one line, with placeholders for ids, paths and numbers."""
    text = " ".join(split_frame(message.strip())[0].split())[:MAX_MESSAGE_LENGTH]
    for pattern, placeholder in _PLACEHOLDERS:
        text = pattern.sub(placeholder, text)
    return text


def group_errors(
    failures: Iterable[Failure], name_of: Callable[[WorkerId], str] = lambda _: ""
) -> list[ErrorGroup]:
    """Return groups of equal failures: causes before consequences, the most frequent first."""
    by_message: dict[str, list[Failure]] = {}
    for failure in failures:
        by_message.setdefault(normalize_message(failure.message), []).append(failure)
    messages = (members[0].message for members in by_message.values())
    causes = {cause_in(one) for one in messages if IN_AN_EARLIER_FRAME not in one}
    groups = [_error_group(*one, causes, name_of) for one in by_message.items()]
    return sorted(groups, key=lambda one: (one.is_consequence, -one.count, -one.last_ms, one.words))


def cause_in(message: str) -> str:
    """Return a text that a failure has in common with equal ones, and with their consequences."""
    return normalize_message(error_text(message))


def _error_group(
    words: str, failures: list[Failure], causes: Set[str], name_of: Callable[[WorkerId], str]
) -> ErrorGroup:
    per_worker = Counter(failure.worker for failure in failures)
    tasks = {failure.task.no for failure in failures}
    latest = max(failures, key=lambda failure: (failure.ended_ms, failure.attempt))
    text, is_consequence = end_sentence(error_text(latest.message)), False
    if IN_AN_EARLIER_FRAME in latest.message:
        is_consequence = cause_in(latest.message) in causes
        text = _CONSEQUENCE if is_consequence else f"{text} {_CAME_EARLIER}"
    elif (frame := split_frame(min(failures, key=lambda one: one.task.no).message)[1]) is not None:
        text += f" It {'happened' if len(tasks) == 1 else 'began'} at frame {frame}."
    machines = sorted(filter(None, map(name_of, per_worker)))
    return ErrorGroup(
        words=words,
        text=text,
        is_consequence=is_consequence,
        remedy="" if is_consequence else remedy_for(words, machines),
        needs_new_file=needs_new_file(words),
        count=len(failures),
        tasks=len(tasks),
        task_numbers=format_frames(tasks),
        first_ms=min(failure.ended_ms for failure in failures),
        last_ms=latest.ended_ms,
        workers=tuple(sorted(per_worker.items(), key=lambda each: (-each[1], each[0]))),
        example=latest,
    )


# --- Say which frames have failed and why, so that people need not look them up.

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

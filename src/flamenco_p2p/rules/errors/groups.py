"""Group a job's failures by their cause.

Two failures have the same cause if their messages differ only in frames, files or addresses.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable
from typing import Final

from flamenco_p2p.farm.ids import UUID
from flamenco_p2p.farm.job_reports import ErrorGroup, Failure
from flamenco_p2p.farm.patterns import lazy_pattern
from flamenco_p2p.rules.errors.remedies import needs_new_file, remedy_for
from flamenco_p2p.rules.frames.frame_ranges import format_frames

MAX_MESSAGE_LENGTH: Final = 300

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
    text = " ".join(message.split())[:MAX_MESSAGE_LENGTH]
    for pattern, placeholder in _PLACEHOLDERS:
        text = pattern.sub(placeholder, text)
    return text


def group_errors(failures: Iterable[Failure]) -> list[ErrorGroup]:
    """Return groups of failures with the same cause, the most frequent first."""
    by_message: dict[str, list[Failure]] = {}
    for failure in failures:
        by_message.setdefault(normalize_message(failure.message), []).append(failure)
    groups = [_error_group(words, members) for words, members in by_message.items()]
    return sorted(groups, key=lambda group: (-group.count, -group.last_ms, group.words))


def _error_group(words: str, failures: list[Failure]) -> ErrorGroup:
    per_worker = Counter(failure.worker for failure in failures)
    tasks = {failure.task.no for failure in failures}
    latest = max(failures, key=lambda failure: (failure.ended_ms, failure.attempt))
    return ErrorGroup(
        words=words,
        remedy=remedy_for(words),
        needs_new_file=needs_new_file(words),
        count=len(failures),
        tasks=len(tasks),
        task_numbers=format_frames(tasks),
        first_ms=min(failure.ended_ms for failure in failures),
        last_ms=latest.ended_ms,
        workers=tuple(sorted(per_worker.items(), key=lambda each: (-each[1], each[0]))),
        example=latest,
    )

"""Decode the text of people's files and requests, and word texts for messages."""

from __future__ import annotations

import json
import re
from collections.abc import Sequence
from typing import Final

from .errors import Refused

DAY_NAMES: Final = ("Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday")
_CONTROL: Final = re.compile(r"[\x00-\x1f\x7f-\x9f\u2028\u2029]+")


class UndecodableText(Refused):
    """The bytes are not Unicode text."""


def decode_text(content: bytes) -> str:
    """Return UTF-8, UTF-16 or UTF-32 as text with `\\n` at the end of lines.

    Raises `UndecodableText` for a code page: a guess would often turn a name into other letters.
    """
    try:
        text = content.decode(json.detect_encoding(content))
    except UnicodeDecodeError as error:
        line = error.object[: error.start].decode(error.encoding, "replace").count("\n") + 1
        problem = f"Line {line} is not valid {error.encoding.upper()} text."
        raise UndecodableText(problem, remedy="Save it as UTF-8.") from None
    return text.replace("\r\n", "\n").replace("\r", "\n")


def normalize_name(text: str) -> str:
    """Replace control characters and runs of spaces by one space; the result may be empty."""
    return " ".join(_CONTROL.sub(" ", text).split())


def truncate(text: str) -> str:
    """Return a text that fits into a message: at most 80 characters."""
    return text if len(text) <= 80 else f"{text[:77]}..."


def count_noun(number: int, noun: str) -> str:
    """Return a number with its noun: `1 task`, `2 tasks`."""
    return f"{number} {noun}{'' if number == 1 else 's'}"


def join_names(names: Sequence[str], most: int = 5) -> str:
    """Return the first names, and how many more there are."""
    more = len(names) - most
    return ", ".join(names[:most]) + (f" and {more:,} more" if more > 0 else "")


def list_some(names: Sequence[str]) -> str:
    return join_names(names, 10)


def end_sentence(text: str) -> str:
    """Return a text with a full stop, unless it has an end already or is empty."""
    return text if not text or text.endswith((".", "!", "?", "…")) else f"{text}."


def is_or_has(state: str) -> str:
    """Return a state with its verb: "is paused", "has failed"."""
    return f"{'has' if state.endswith('failed') else 'is'} {state}"


def job_title(name: str, version: int, scene: str = "", origin: str = "") -> str:
    """Return "shot010 v2", or "shot010 v2 (Night)". `version`: 0 for the only job of its shot."""
    details = ", ".join(filter(None, (scene, origin)))
    return name + f" v{version}" * bool(version) + f" ({details})" * bool(details)

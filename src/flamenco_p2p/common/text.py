"""Decode text from files of any editor and from requests of any script; shorten it for messages.

Editors mark UTF-8 and UTF-16 with a byte-order mark, some programs omit it, and old ones use the
code page of their Windows.
"""

from __future__ import annotations

import codecs
import locale
import re
from collections.abc import Sequence
from typing import Final

from .errors import Refused

DAY_NAMES: Final = ("Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday")
_BYTE_ORDER_MARKS: Final = (
    (codecs.BOM_UTF8, "utf-8"),
    (codecs.BOM_UTF32_LE, "utf-32-le"),  # before UTF-16, whose mark is its beginning
    (codecs.BOM_UTF32_BE, "utf-32-be"),
    (codecs.BOM_UTF16_LE, "utf-16-le"),
    (codecs.BOM_UTF16_BE, "utf-16-be"),
)
_UNICODE: Final = "utf-8"
_MOST_COMMON_CODE_PAGE: Final = "cp1252"
_SNIFFED_BYTES: Final = 200
_CONTROL: Final = re.compile(r"[\x00-\x1f\x7f-\x9f\u2028\u2029]+")


class UndecodableText(Refused):
    """The bytes are no text in any known encoding."""


def decode_text(content: bytes) -> str:
    """Return the text of a file, with `\\n` at the end of lines. Raises `UndecodableText`."""
    return _normalize_line_ends(_decode(content)[0])


def is_encoding_guessed(content: bytes) -> bool:
    """Return whether the text is in a code page, which the file does not name."""
    return _decode(content)[1] not in (_UNICODE, *(encoding for _, encoding in _BYTE_ORDER_MARKS))


def strip_byte_order_mark(body: bytes) -> bytes:
    """Return a body as UTF-8. Raises `UndecodableText` if its mark is wrong."""
    marked = body[:1] in (b"\xef", b"\xff", b"\xfe", b"\0") and body.startswith(
        tuple(mark for mark, _ in _BYTE_ORDER_MARKS)
    )
    return _decode(body)[0].encode() if marked else body


def _decode(content: bytes) -> tuple[str, str]:
    """Return the text and its encoding."""
    for mark, encoding in _BYTE_ORDER_MARKS:
        if content.startswith(mark):
            return _decode_as(encoding, content[len(mark) :]), encoding
    if b"\0" in content[:_SNIFFED_BYTES]:
        encoding = "utf-16-le" if content[1:2] == b"\0" else "utf-16-be"
        return _decode_as(encoding, content), encoding
    try:
        return content.decode(_UNICODE), _UNICODE
    except UnicodeDecodeError:
        own = locale.getencoding().lower()  # on Windows, its code page
        page = _MOST_COMMON_CODE_PAGE if own.replace("-", "") in ("utf8", "ascii") else own
        return _decode_as(page, content), page


def _decode_as(encoding: str, content: bytes) -> str:
    try:
        return content.decode(encoding)
    except UnicodeDecodeError as error:
        before = content[: error.start].decode(encoding, "replace")
        line = _normalize_line_ends(before).count("\n") + 1
        problem = f"Line {line} is not valid {encoding} text."
        raise UndecodableText(problem, remedy="Save the file as UTF-8.") from None


def _normalize_line_ends(text: str) -> str:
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

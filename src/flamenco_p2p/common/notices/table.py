"""The one table of what people read about each notice."""

from __future__ import annotations

from typing import Final, NamedTuple


class Words(NamedTuple):
    """In the table, the first three are templates in which `{name}` is a value of the notice.

    `line`: at most ten words, without a full stop. `details`: whole sentences; "" if the line says
    it all. `section`: of the manual, such as "jobs#when-frames-fail".
    """

    line: str
    details: str = ""
    remedy: str = ""
    section: str = ""


WORDS: Final[dict[str, Words]] = {}
DEFAULTS: Final[dict[str, object]] = {
    "machines": "that machine",
    "check": "",
    "overlooked": "",
    "wanted": "the files",
}


def row(code: str, line: str, details: str = "", remedy: str = "", section: str = "") -> str:
    """Add a row, and return its code. Codes are stored and sent, so they never change."""
    if code in WORDS:
        raise ValueError(f"{code} has a row already")
    WORDS[code] = Words(line, details, remedy, section)
    return code

"""Causes, warnings and remarks as data: a code and its values. Sentences are made last, by `words`.

Rules decide by codes alone. The other modules of this package are the rows of the table, by
subject.
"""

from __future__ import annotations

from dataclasses import dataclass, field

from . import causes as causes
from . import changes as changes
from . import errors as errors
from . import folders as folders
from . import jobs as jobs
from . import network as network
from . import remarks as remarks
from . import versions as versions
from . import warnings as warnings
from .table import DEFAULTS, WORDS, Words

Value = str | int | float | bool


@dataclass(frozen=True)
class Notice:
    """What has happened, or may go wrong. `code`: "" for a text that has none.

    The value `text` has the details if they were worded elsewhere: by a person, by another program,
    or when the notice was stored.
    """

    code: str = ""
    values: dict[str, Value] = field(default_factory=dict, hash=False)

    def __post_init__(self) -> None:
        if any(isinstance(one, int) and one.bit_length() > 63 for one in self.values.values()):
            raise ValueError("A number is too large for the farm's log")

    def concerns(self, *codes: str) -> bool:
        """Return whether one of these is its code, or applies to it besides."""
        return any(code == self.code or code in self.values for code in codes)

    def worded(self) -> Notice:
        """Return it with its `text`, so that it stays readable in the tables if its row goes."""
        return self.with_values(text=str(self))

    def with_values(self, **values: Value) -> Notice:
        return Notice(self.code, self.values | values)

    def __str__(self) -> str:
        return words(self).details


def said(text: str, code: str = "") -> Notice:
    """Return the notice for a text that was worded elsewhere."""
    return Notice(code, {"text": text})


def words(notice: Notice) -> Words:
    """Return what people read. A stored notice may have an unknown code, or lack a value."""
    text = str(notice.values.get("text", ""))
    row = WORDS.get(notice.code, Words(""))
    line, details, remedy = (_filled(one, notice) for one in (row.line, row.details, row.remedy))
    if "text" not in notice.values:
        text = details or (line and f"{line}.") or notice.code
    return Words(line or text, text, remedy, row.section)


def _filled(template: str, notice: Notice) -> str:
    try:
        return template.format_map(DEFAULTS | notice.values)
    except (KeyError, ValueError):
        return ""

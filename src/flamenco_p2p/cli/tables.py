"""Prints tables and coloured text with `rich`, which is slow to import."""

import sys
from collections.abc import Iterable, Sequence
from typing import Final

from rich.box import SIMPLE_HEAD
from rich.cells import cell_len
from rich.console import Console, ConsoleOptions, JustifyMethod, RenderableType
from rich.segment import Segment
from rich.table import Table
from rich.text import Text

from flamenco_p2p.cli.output import escape_controls, print_line, wants_json

STYLES: Final = {
    word: style
    for style, words in {
        "cyan": ("active", "rendering"),
        "green": ("done", "completed", "awake", "online", "ready", "ok"),
        "blue": ("pausing", "paused", "pause-requested", "asleep"),
        "yellow": ("canceling", "cancel-requested", "requeueing", "warning"),
        "bold yellow": ("to approve",),
        "bold red": ("failed", "error", "not responding", "problem"),
        "magenta": ("soft-failed",),
        "dim": ("canceled", "offline", "off", "not rendering"),
    }.items()
    for word in words
}
"""The colours of statuses and verdicts; others have none."""

MAX_STYLED_ROWS: Final = 500  # `rich` takes about a second for a thousand

_NUMBERS: Final = ("tasks", "steps", "priority", "no", "behind")
_NON_TERMINAL_WIDTH: Final = 200
_GAP: Final = 3  # between columns
_TEXT_WIDTH: Final = 16
_LEAST_IMPORTANT: Final = (
    "type", "priority", "version", "behind", "sleeps", "tags", "renders with", "kind", "for",
    "label", "Blenders", "usual", "started", "known copies", "kept", "default", "seen", "changed",
    "address", "steps", "took", "silent", "job files", "platform", "lines",
)  # fmt: skip
"""Columns that a narrow terminal leaves out, in this order."""


class _Console(Console):
    """Applies `escape_controls` to every text, also in tables and live displays."""

    def render(
        self, renderable: RenderableType, options: ConsoleOptions | None = None
    ) -> Iterable[Segment]:
        if isinstance(renderable, Text) and escape_controls(renderable.plain) != renderable.plain:
            style = renderable.spans[0].style if renderable.spans else ""
            renderable = renderable.blank_copy(escape_controls(renderable.plain))
            renderable.stylize(style)
        return super().render(renderable, options)


def console() -> Console:
    result = _Console(highlight=False, markup=False, emoji=False)
    if not result.is_terminal:
        result.width = _NON_TERMINAL_WIDTH
    return result


def print_table(columns: Sequence[str], rows: Iterable[Sequence[str | Text]], empty: str) -> None:
    """Print a table, or the sentence `empty` if there are no rows.

    In a narrow terminal it has fewer columns, so that ids can still be read and copied.
    """
    cells = [[escape_controls(one) if isinstance(one, str) else one for one in row] for row in rows]
    if not cells:
        print_line(empty)
        return
    if len(cells) > MAX_STYLED_ROWS:
        _print_plain_table(columns, [[*map(str, row)] for row in cells])
        return
    screen = console()
    widths = dict(zip(columns, map(_needed_width, columns, zip(*cells, strict=True)), strict=True))
    shown = [*columns]
    for column in _LEAST_IMPORTANT if screen.is_terminal else ():
        if sum(widths[one] + _GAP for one in shown) - _GAP <= screen.width:
            break
        if column in shown:
            shown.remove(column)
    table = Table(box=SIMPLE_HEAD, show_edge=False, pad_edge=False, header_style="bold")
    for column in shown:
        justify: JustifyMethod = "right" if column in _NUMBERS else "left"
        is_text = any(" " in str(row[columns.index(column)]) for row in cells)
        table.add_column(column, justify=justify, overflow="fold", no_wrap=not is_text)
    for row in cells:
        table.add_row(*(row[columns.index(column)] for column in shown))
    screen.print(table)


def _print_plain_table(columns: Sequence[str], rows: Sequence[Sequence[str]]) -> None:
    widths = [max(map(cell_len, cells)) for cells in zip(columns, *rows, strict=True)]

    def pad(column: str, width: int, text: str) -> str:
        space = " " * (width - cell_len(text))
        return space + text if column in _NUMBERS else text + space

    head, *lines = (
        (" " * _GAP).join(map(pad, columns, widths, row)).rstrip() for row in (columns, *rows)
    )
    rule = "-" if console().options.ascii_only else "─"
    print_line("\n".join((head, rule * (sum(widths) + _GAP * (len(widths) - 1)), *lines)))


def rows_for_reader() -> int | None:
    """Return how many rows of a long list to request: a page for a terminal; None: all."""
    return MAX_STYLED_ROWS if sys.stdout.isatty() and not wants_json() else None


def _needed_width(column: str, cells: Sequence[str | Text]) -> int:
    """Return how wide a column must be: texts with several words may have several lines."""
    texts = [column, *map(str, cells)]
    word = max(cell_len(word) for text in texts for word in text.split() or [""])
    return min(max(map(cell_len, texts)), max(word, _TEXT_WIDTH))


def coloured(status: str) -> Text:
    return Text(status, style=STYLES.get(status, ""))

"""Prints lines and JSON to stdout, and notes to stderr, so that pipes stay clean.

Names, comments and logs come from other people and machines, so everything printed here shows
control characters as text: they could manipulate the terminal.
"""

import re
import sys
from datetime import datetime
from typing import Any, Final

import click
import msgspec

from flamenco_p2p import clock
from flamenco_p2p.cli.hints import with_command

_CONTROL_CHARACTERS: Final = re.compile(
    "[\x00-\x08\x0b-\x1f\x7f-\x9f\u2028\u2029\u202a-\u202e\u2066-\u2069\ud800-\udfff]"
)
"""Control characters except line break and tab, characters that change the writing direction, and
surrogates."""

_COLOUR: Final = re.compile(r"(\x1b\[[0-9;]*m)")
_INCOMPLETE_ENDING: Final = re.compile(r"(\x1b(\[[0-9;]{0,20})?|\r)\Z")
_RESET_COLOUR: Final = "\x1b[0m"

_PROGRESS_INTERVAL_S: Final = 5.0


def escape_controls(text: str) -> str:
    """Return the text with control characters written as, for example, `\\x1b`."""
    return _CONTROL_CHARACTERS.sub(_escape_character, text.replace("\r\n", "\n"))


def _escape_character(match: re.Match[str]) -> str:
    code = ord(match[0])
    return f"\\x{code:02x}" if code < 0x100 else f"\\u{code:04x}"


def print_line(text: str, *, is_for_other_machine: bool = False) -> None:
    click.echo(escape_controls(with_command(text, is_for_other_machine=is_for_other_machine)))


def print_lines(*lines: str) -> None:
    """Print those lines that are not empty."""
    for line in filter(None, lines):
        print_line(line)


def print_note(text: str, *, is_for_other_machine: bool = False) -> None:
    text = with_command(text, is_for_other_machine=is_for_other_machine)
    click.echo(escape_controls(text), err=True)


class ProgressNotes:
    """Prints how far a long command is, every few seconds."""

    def __init__(self) -> None:
        self._printed_s = clock.steady_s()

    def show(self, text: str) -> None:
        if clock.steady_s() - self._printed_s > _PROGRESS_INTERVAL_S:
            self._printed_s = clock.steady_s()
            print_note(text)


class LogOutput:
    """Prints a program's log piece by piece, with its colours; each piece resets them."""

    def __init__(self) -> None:
        self._rest = ""

    def write(self, text: str) -> None:
        """Print a piece; keep a colour code or line end that is cut off for the next piece."""
        text = self._rest + text
        end = match.start() if (match := _INCOMPLETE_ENDING.search(text)) else len(text)
        self._rest = text[end:]
        _print_coloured(text[:end])

    def flush(self) -> None:
        _print_coloured(self._rest)
        self._rest = ""


def _print_coloured(text: str) -> None:
    parts = _COLOUR.split(text.replace("\r\n", "\n").replace("\r", "\n"))
    shown = "".join(part if at % 2 else escape_controls(part) for at, part in enumerate(parts))
    click.echo(shown + _RESET_COLOUR if len(parts) > 1 else shown, nl=False)


def confirm(question: str, *, yes: bool = False) -> None:
    """Ask for confirmation; exit unless the answer is yes. `yes`: it is given already."""
    if not yes:
        click.confirm(escape_controls(question), abort=True, err=True)


def can_ask(*, quiet: bool) -> bool:
    return not quiet and sys.stdin.isatty() and sys.stderr.isatty()


def print_json(answer: Any) -> None:
    text = msgspec.json.format(msgspec.json.encode(answer), indent=2).decode()
    # Control characters occur only in strings, where JSON has an equivalent escape.
    click.echo(_CONTROL_CHARACTERS.sub(lambda found: f"\\u{ord(found[0]):04x}", text))


def wants_json() -> bool:
    return bool(click.get_current_context().meta.get("flamenco_p2p.as_json"))


def exit_if_json(answer: Any) -> None:
    """With `--json`, print this answer and end the command."""
    if wants_json():
        print_json(answer)
        click.get_current_context().exit()


def print_result(answer: Any, text: str) -> None:
    if wants_json():
        print_json(answer)
    elif text:
        print_line(text)


def count_text(number: int, noun: str) -> str:
    """Return, for example, `1 job` or `1,200 jobs`."""
    return f"{number:,} {noun}{'s' * (number != 1)}"


def duration(seconds: float) -> str:
    """Return a duration such as `0:07`, `12:30` or `1:02:03`."""
    minutes, rest = divmod(max(0, round(seconds)), 60)
    hours, minutes = divmod(minutes, 60)
    return f"{hours}:{minutes:02}:{rest:02}" if hours else f"{minutes}:{rest:02}"


def ago(instant: str) -> str:
    """Return how long ago an RFC 3339 time was; empty if it is not one."""
    try:
        seconds = (clock.local_now() - datetime.fromisoformat(instant)).total_seconds()
    except ValueError, TypeError:
        return ""
    return age_text(seconds) if seconds >= 60 else "just now"


def age_text(seconds: float) -> str:
    """Return, for example, `5 min ago`."""
    for unit, length in (("d", 86_400), ("h", 3600), ("min", 60)):
        if seconds >= length:
            return f"{int(seconds // length)} {unit} ago"
    return f"{max(0, int(seconds))} s ago"

"""Read the parameters of a command, with Flamenco's rules and error texts."""

from __future__ import annotations

import unicodedata
from collections.abc import Mapping
from decimal import Decimal
from typing import Any, Final

from flamenco_p2p.farm.errors import FarmError
from flamenco_p2p.rules import shell_words
from flamenco_p2p.worker.commands.context import CommandFailed

_SHORT_ESCAPES: Final = {
    '"': '\\"',
    "\\": "\\\\",
    "\a": "\\a",
    "\b": "\\b",
    "\f": "\\f",
    "\n": "\\n",
    "\r": "\\r",
    "\t": "\\t",
    "\v": "\\v",
}


class Parameters:
    """The parameters of a command. Read them in the order in which errors should appear."""

    def __init__(self, command: str, values: Mapping[str, Any]) -> None:
        self.command = command
        self._values = values

    def text(self, name: str) -> str:
        """Return a string that must not be missing or empty."""
        value = self._values.get(name)
        if not isinstance(value, str) or not value:
            raise self.missing(name)
        return value

    def optional_text(self, name: str) -> str:
        """Return a string; empty if it is missing or of another type."""
        value = self._values.get(name)
        return value if isinstance(value, str) else ""

    def text_or_empty(self, name: str) -> str:
        """Return a string that may be empty, but not missing."""
        value = self._values.get(name)
        if not isinstance(value, str):
            raise self.invalid(name, "cannot convert to string")
        return value

    def text_list(self, name: str) -> list[str]:
        """Return a list of strings; empty if it is missing."""
        value = self._values.get(name, [])
        if not isinstance(value, list):
            raise self.invalid(name, "cannot convert to list of strings")
        return [format_value(item) for item in value]

    def arguments(self, name: str) -> list[str]:
        """Return a line of arguments as a list."""
        try:
            return shell_words.split(self.optional_text(name))
        except FarmError as error:
            raise self.invalid(name, str(error)) from error

    def number(self, name: str) -> int | float:
        """Return a number that must not be missing."""
        value = self.value(name)
        if isinstance(value, bool) or not isinstance(value, int | float):
            raise self.invalid(name, f"bad type {type(value).__name__}, expecting int or float")
        return value

    def number_or_zero(self, name: str) -> int | float:
        """Return a number; 0 if it is missing."""
        return self.number(name) if self._values.get(name) else 0

    def flag(self, name: str) -> bool:
        """Return whether a flag is set."""
        return self._values.get(name) is True

    def value(self, name: str) -> Any:
        """Return a value of any type, also None. Its name must not be missing."""
        if name not in self._values:
            raise self.missing(name)
        return self._values[name]

    def missing(self, name: str) -> CommandFailed:
        return CommandFailed(
            f'{self.command}: mandatory parameter "{name}" is missing: {format_value(self._values)}'
        )

    def invalid(self, name: str, reason: str) -> CommandFailed:
        value = format_value(self._values.get(name))
        return CommandFailed(
            f'{self.command}: parameter "{name}" has invalid value {value}: {reason}'
        )


def format_value(value: Any) -> str:
    """Return a JSON value as Go prints it, but all numbers as plain decimals."""
    if value is None:
        return "<nil>"
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, int | float):
        # 24.0 is `24`, 1e-05 is `0.00001`.
        return str(int(value)) if value == int(value) else format(Decimal(repr(value)), "f")
    if isinstance(value, Mapping):
        items = (f"{key}:{format_value(value[key])}" for key in sorted(value))
        return f"map[{' '.join(items)}]"
    if isinstance(value, list | tuple):
        return f"[{' '.join(map(format_value, value))}]"
    return str(value)


def quote(text: str) -> str:
    """Return `text` in double quotes, with invisible characters escaped."""
    return f'"{"".join(map(_visible, text))}"'


def _visible(char: str) -> str:
    if char in _SHORT_ESCAPES:
        return _SHORT_ESCAPES[char]
    if char == " " or unicodedata.category(char)[0] not in "CZ":
        return char
    code = ord(char)
    if code < 0x20 or code == 0x7F:
        return f"\\x{code:02x}"
    return f"\\u{code:04x}" if code < 0x10000 else f"\\U{code:08x}"

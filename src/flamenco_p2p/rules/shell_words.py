"""Split a line of arguments into words; this undoes `shlex.join`.

Both `shellSplit` in job types and `exeArgs` on the worker use this. It is not a shell: nothing is
expanded. Python's `shlex.split` treats some backslashes and comments differently.

White space (space, tab, CR, LF) separates words. `'…'` is literal; in `"…"` and outside of quotes a
backslash makes the next character literal. `#` at the start of a word begins a comment.
"""

from typing import Final

from flamenco_p2p.common.errors import Refused

_SEPARATORS: Final = " \t\r\n"


class BadQuoting(Refused):
    """A quote is not closed, or the text ends with a backslash."""


def split(text: str) -> list[str]:
    """Return the words of `text` in order. Raises `BadQuoting`."""
    words = []
    at = 0
    while at < len(text):
        if text[at] in _SEPARATORS:
            at += 1
        elif text[at] == "#":
            line_end = text.find("\n", at)
            at = len(text) if line_end < 0 else line_end
        else:
            word, at = _read_word(text, at)
            words.append(word)
    return words


def _read_word(text: str, at: int) -> tuple[str, int]:
    """Return the word that begins at `at`, and where it ends."""
    word: list[str] = []
    quote = ""
    while at < len(text):
        char = text[at]
        if char == "\\" and quote != "'":
            at += 1
            if at == len(text):
                raise BadQuoting(
                    "EOF found after escape character.",
                    remedy="Remove the backslash at the end, or write two for a literal one.",
                )
            word.append(text[at])
        elif char == quote:
            quote = ""
        elif quote:
            word.append(char)
        elif char in "\"'":
            quote = char
        elif char in _SEPARATORS:
            break
        else:
            word.append(char)
        at += 1
    if quote:
        raise BadQuoting(
            "EOF found when expecting closing quote.",
            remedy=f"Add the closing {quote} in: {text.strip()}",
        )
    return "".join(word), at

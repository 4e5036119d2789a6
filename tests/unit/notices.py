"""Helpers for tests about notices."""

from string import Formatter

from flamenco_p2p.common.notices import Notice, said
from flamenco_p2p.common.notices.table import WORDS, Words
from flamenco_p2p.rules.errors import join_errors

TEST_FRAMES_READY = "Its test frames are there: look at them, then let it go on"
TEST_REPEATED = "Test frames are rendered again"


def error_of(text: str, *codes: str, **values) -> Notice:
    """Return an error as a worker reports it, with these codes besides those of its text."""
    return join_errors([said(text)], *codes).with_values(**values)


def text_of(parts) -> str:
    return str(join_errors(parts)) if parts else ""


def speak_nonsense(monkeypatch) -> None:
    """Replace all words of the table. Rows stay different, and keep their values."""
    for number, (code, row) in enumerate(list(WORDS.items())):
        word = "Zz" + "".join("qxjkvwzyfb"[int(digit)] for digit in str(number))
        names = ([name for _, name, _, _ in Formatter().parse(text) if name] for text in row[:3])
        texts = (" ".join([word, *(f"{{{name}}}" for name in some)]) for some in names)
        monkeypatch.setitem(WORDS, code, Words(*texts, row.section))

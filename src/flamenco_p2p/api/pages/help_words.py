"""Reduce English text to word stems and meanings, which the search of the help compares.

The synonyms and the common words are in `docs/index/words.toml`.
"""

import re
from collections.abc import Iterator, Mapping
from functools import cache
from typing import Final, NamedTuple

from flamenco_p2p.api.pages.documents import read_index

WORD: Final = re.compile(r"[^\W_]+")
MIN_STEM: Final = 3
_SUFFIXES: Final = ("ation", "ure", "ing", "ies", "ed", "er", "es", "e", "s", "y")
_NEGATION: Final = re.compile(
    r"\b(?:ca|wo|do|does|did|is|are|was|has|have|could)n['\u2019]?t\b|\bcannot\b", re.IGNORECASE
)
_CONTRACTION: Final = re.compile(r"(?<=\w)['\u2019](?:s|m|d|re|ve|ll)\b")
_LONGEST_EXPRESSION: Final = 3  # An expression, such as "turn off", has at most this many words.


class Word(NamedTuple):
    """A word, or an expression such as "turn off". Synonyms have the same `meaning`."""

    stem: str
    meaning: str


def stem(word: str) -> str:
    """Return what the forms of a word have in common: "wait" for "waiting", "waits", "waited"."""
    word = word.casefold()
    while suffix := next((one for one in _SUFFIXES if word.endswith(one)), ""):
        rest = word[: -len(suffix)]
        if len(rest) < MIN_STEM or (suffix == "s" and rest.endswith("s")):
            break
        word = rest
        if len(word) > MIN_STEM and word[-1] == word[-2] and word[-1] not in "lsz":
            word = word[:-1]  # This undoes the doubled letter of "stopped" and "running".
    return word


def stems(text: str) -> list[str]:
    """Return the stems of a text's words. Negations such as "doesn't" and "cannot" become "not"."""
    text = _CONTRACTION.sub("", _NEGATION.sub("not", text))
    return [stem(word) for word in WORD.findall(text)]


def words(text: str) -> Iterator[Word]:
    """Yield the words of a text. A known expression counts as one word, and the longest wins."""
    found, at = stems(text), 0
    while at < len(found):
        starts = (found[at : at + length] for length in range(_LONGEST_EXPRESSION, 1, -1))
        parts = next((one for one in starts if " ".join(one) in meanings()), [found[at]])
        yield word_of(" ".join(parts))
        at += len(parts)


def word_of(own_stem: str) -> Word:
    return Word(own_stem, meanings().get(own_stem, own_stem))


def is_common(word: Word) -> bool:
    return word.stem in _common()


@cache
def meanings() -> Mapping[str, str]:
    """Return the meaning of each stem that has synonyms: the first stem of its group."""
    lines = read_index("words")["synonyms"]
    groups = ([" ".join(stems(one)) for one in line.split(",")] for line in lines)
    return {one: group[0] for group in groups for one in group}


@cache
def _common() -> frozenset[str]:
    return frozenset(stems(read_index("words")["common"]))

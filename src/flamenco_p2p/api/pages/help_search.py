"""Find the sections of the documents that answer a question in people's own words.

A section scores by its text (BM25), and by how well the question resembles its heading or one of
the ways in which people ask for it. These, and the synonyms, are in `docs/index/search.toml`.
"""

from __future__ import annotations

import math
import re
from collections import Counter
from collections.abc import Mapping, Sequence
from difflib import get_close_matches
from functools import cache
from itertools import pairwise
from typing import Final

from msgspec import Struct

from flamenco_p2p.api.pages.documents import Document, Section, documents, read_index

_MAX_FOUND: Final = 12
_SNIPPET_LENGTH: Final = 320  # characters
_MIN_STEM: Final = 3
_WORD: Final = re.compile(r"[^\W_]+")
_NAME: Final = re.compile(r"--[\w-]+|\w+(?:[_.]\w+)+")  # of a flag or a setting
_NAME_WEIGHT: Final = 6.0
_SUFFIXES: Final = ("ation", "ure", "ing", "ies", "ed", "er", "es", "e", "s", "y")
_COMMON_RARITY: Final = 0.4  # such words only decide between headings: "where are my frames"
_SIMILAR_WEIGHT: Final = 0.75  # of a synonym, a completed word or a corrected one
_USUAL_LENGTH: Final = 120  # words of a section
_PART_WEIGHTS: Final = {"Guide": 1.0, "Reference": 0.65, "About": 0.4}

Meanings = Mapping[str, float]
"""The stems that a word of a question may stand for, and how much each counts."""


class Found(Struct, frozen=True):
    """A section that matches a search. `snippet`: parts of its text; every second one matches."""

    document: Document
    section: Section
    snippet: tuple[str, ...]


class _Entry(Struct, frozen=True):
    """`phrases`: the stems of the heading, and of each way to ask for the section."""

    document: Document
    section: Section
    phrases: tuple[frozenset[str], ...]
    terms: Counter[str]


class _Index(Struct, frozen=True):
    entries: tuple[_Entry, ...]
    rarity: dict[str, float]
    synonyms: tuple[frozenset[str], ...]


def stem(word: str) -> str:
    """Return what the forms of a word have in common: "wait" for "waiting", "waits", "waited"."""
    word = word.casefold()
    while suffix := next((one for one in _SUFFIXES if word.endswith(one)), ""):
        rest = word[: -len(suffix)]
        if len(rest) < _MIN_STEM or (suffix == "s" and rest.endswith("s")):
            break
        word = rest
        if len(word) > _MIN_STEM and word[-1] == word[-2] and word[-1] not in "lsz":
            word = word[:-1]  # stopp(ed), runn(ing)
    return word


def search(query: str) -> list[Found]:
    """Return the sections that match a query, the best first."""
    index, stems = _index(), _stems(query)
    words = {one: _meanings(one, is_last=one == stems[-1]) for one in stems}
    wanted = [words[one] for one in words if one not in _common()] or [*words.values()]
    exact = [{pair: 0.5} for pair in _pairs(stems)]
    exact += [{name: _NAME_WEIGHT} for name in _NAME.findall(query)]
    scored = [
        (
            (text + max(_likeness([*words.values()], p) for p in entry.phrases))
            * _PART_WEIGHTS[entry.document.part],
            entry,
        )
        for entry in index.entries
        if (text := sum(_relevance(entry, meanings) for meanings in (*wanted, *exact)))
    ]
    scored.sort(key=lambda one: -one[0])
    marked = {one for meanings in wanted for one in meanings}
    return [
        Found(entry.document, entry.section, _snippet(entry, marked))
        for _, entry in scored[:_MAX_FOUND]
    ]


@cache
def _index() -> _Index:
    words, entries = read_index("search"), []
    for document in documents().values():
        for section in document.sections:
            asked = words["asked"].get(f"{document.name}#{section.anchor}", "")
            phrases = [_stems(one) for one in (section.heading, *asked.split(","))]
            texts = (_stems(document.title), _stems(section.text), *phrases, phrases[0])
            terms = Counter(term for text in texts for term in (*text, *_pairs(text)))
            terms.update(_NAME.findall(section.text))
            entries.append(_Entry(document, section, tuple(map(frozenset, phrases)), terms))
    sections = Counter(term for entry in entries for term in entry.terms)
    rarity = {term: math.log(1 + len(entries) / count) for term, count in sections.items()}
    rarity |= dict.fromkeys(_common(), _COMMON_RARITY)
    synonyms = tuple(frozenset(_stems(group)) for group in words["synonyms"])
    return _Index(tuple(entries), rarity, synonyms)


def _stems(text: str) -> list[str]:
    """Return the stems of a text; "doesn't" and "cannot" both have "not"."""
    text = re.sub(r"(?i)\b(?:ca|wo|do|does|did|is|are)n['\u2019]?t\b|\bcannot\b", "not", text)
    return [stem(word) for word in _WORD.findall(text)]


def _pairs(stems: Sequence[str]) -> list[str]:
    """Return the neighbours that are not common words, such as "graphics card"."""
    return [" ".join(pair) for pair in pairwise(stems) if _common().isdisjoint(pair)]


@cache
def _common() -> frozenset[str]:
    return frozenset(_stems(read_index("search")["common"]))


def _meanings(word: str, *, is_last: bool) -> Meanings:
    """An unknown word may be mistyped, or incomplete, as people read results while they type."""
    index = _index()
    similar = {one for group in index.synonyms if word in group for one in group}
    if not similar and word not in index.rarity and len(word) >= _MIN_STEM:
        known = [term for term in index.rarity if " " not in term and term[0] == word[0]]
        similar = {term for term in known if is_last and term.startswith(word)}
        similar = similar or {*get_close_matches(word, known, n=1, cutoff=0.8)}
    return dict.fromkeys(similar, _SIMILAR_WEIGHT) | {word: 1.0}


def _worth(meanings: Meanings, term: str) -> float:
    """Return what a match counts. A rare synonym is worth no more than the word itself."""
    rarity = _index().rarity
    own = min(rarity.get(one, math.inf) for one in meanings if one == term or meanings[one] == 1)
    return meanings[term] * own


def _relevance(entry: _Entry, meanings: Meanings) -> float:
    saturation = 0.6 + 0.6 * len(entry.terms) / _USUAL_LENGTH
    found = ((term, entry.terms[term]) for term in meanings if term in entry.terms)
    return max((_worth(meanings, term) * n / (n + saturation) for term, n in found), default=0)


def _likeness(words: Sequence[Meanings], phrase: frozenset[str]) -> float:
    """Return the worth of the words that a phrase has, times the share of it that they cover."""
    rarity = _index().rarity
    worth = sum(max((_worth(one, t) for t in phrase & one.keys()), default=0) for one in words)
    covered = sum(rarity[term] for term in phrase if any(term in one for one in words))
    return worth and worth * covered / sum(rarity[term] for term in phrase)


def _snippet(entry: _Entry, marked: set[str]) -> tuple[str, ...]:
    """Return a part of the text, split at its matches. The guide's sections answer at once."""
    text = entry.section.text
    matches = [match.span() for match in _WORD.finditer(text) if stem(match[0]) in marked]
    start = matches[0][0] if matches and entry.document.part != "Guide" else 0
    start = max(0, start - _SNIPPET_LENGTH // 4)
    start = text.find(" ", start) + 1 if start else 0
    end = len(text)
    if end > start + _SNIPPET_LENGTH:
        end = max(start, text.rfind(" ", start, start + _SNIPPET_LENGTH))
    cuts = [at for first, last in matches if start <= first and last <= end for at in (first, last)]
    parts = [text[first:last] for first, last in pairwise((start, *cuts, end))]
    if start:
        parts[0] = f"… {parts[0]}"
    if end < len(text):
        parts[-1] += " …"
    return tuple(parts)

"""Find the sections of the documents that answer a question in people's own words.

A section gets a score for its text (BM25). It gets another for how well the question resembles one
of its phrases: its heading, or a way to ask for it that `docs/index/search.toml` lists.

Rare words count more, and synonyms share one rarity. So "PC" counts as little as "machine",
although the manual hardly uses "PC".
"""

import math
import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from difflib import get_close_matches
from functools import cache
from itertools import pairwise
from typing import Final

from msgspec import Struct

from flamenco_p2p.api.pages.documents import Document, Section, documents, read_index
from flamenco_p2p.api.pages.help_words import (
    MIN_STEM,
    WORD,
    Word,
    is_common,
    meanings,
    stem,
    word_of,
    words,
)

_MAX_FOUND: Final = 12
_SNIPPET_LENGTH: Final = 320  # This length is in characters.
# This matches flags such as `--no-worker`, and names of settings.
_NAME: Final = re.compile(r"--[\w-]+|\w+(?:[_.]\w+)+")
_NAME_WEIGHT: Final = 6.0
# A word counts this much more if it matches exactly, and not only as a synonym.
_EXACT_WEIGHT: Final = 0.2
# This is the bonus for matching two neighbouring words, such as "close laptop".
_PAIR_WEIGHT: Final = 0.3
# Common words, such as "where" and "my", count little. They only decide between similar phrases.
_COMMON_WEIGHT: Final = 0.2
_LIKENESS_WEIGHT: Final = 0.5
# A search term that occurs this often in a short section earns half of its highest possible score.
_SATURATION: Final = 1.0
# In a section of this many words, a search term must occur twice as often to earn the same score.
_LONG_SECTION: Final = 400
_MIN_TYPO_LIKENESS: Final = 0.85
# The score for a section's text is multiplied by the weight of its part of the manual.
_PART_WEIGHTS: Final = {"Guide": 1.0, "Reference": 0.5, "About": 0.3}

Terms = Mapping[str, float]
"""Maps each search term to its weight.

A term is a word's meaning, its exact stem, a pair of neighbouring words, or the name of a flag or
setting.
"""


class Found(Struct, frozen=True):
    """A section that matches a search.

    `snippet` is an excerpt of its text, split so that every second part is a matching word.
    """

    document: Document
    section: Section
    snippet: tuple[str, ...]


class _Entry(Struct, frozen=True):
    """A section in the search index.

    `phrases` has the terms of its heading, and of each listed way to ask for it. `counts` says how
    often each term occurs, and `length` is the number of words in the text.
    """

    document: Document
    section: Section
    phrases: tuple[Terms, ...]
    counts: Counter[str]
    length: int


class _Index(Struct, frozen=True):
    """The search index. `stems` has all known word stems, the most frequent first."""

    entries: tuple[_Entry, ...]
    rarity: dict[str, float]
    stems: tuple[str, ...]


def search(query: str) -> list[Found]:
    """Return the sections that match a query, the best first."""
    typed = [*words(query)]
    asked = [_corrected(word, is_last=word is typed[-1]) for word in typed]
    terms = dict(_terms(asked)) | dict.fromkeys(_NAME.findall(query), _NAME_WEIGHT)
    wanted = {word.meaning for word in asked if not is_common(word)} or set(terms)
    matching = [entry for entry in _index().entries if wanted & entry.counts.keys()]
    matching.sort(key=lambda entry: -_score(entry, terms))
    return [
        Found(entry.document, entry.section, _snippet(entry, wanted))
        for entry in matching[:_MAX_FOUND]
    ]


@cache
def _index() -> _Index:
    entries, stems = [], Counter[str](meanings().keys())
    for document in documents().values():
        for section in document.sections:
            asked = read_index("search").get(f"{document.name}#{section.anchor}", "")
            phrases = [[*words(one)] for one in (section.heading, *asked.split(",")) if one]
            text = [*words(f"{document.title} {section.text}")]
            counts = Counter(_NAME.findall(section.text))
            for part in (text, *phrases):
                counts.update(term for term, _ in _terms(part))
                stems.update(word.stem for word in part)
            terms = tuple(dict(_terms(one)) for one in phrases)
            entries.append(_Entry(document, section, terms, counts, len(text)))
    sections = Counter(term for entry in entries for term in entry.counts)
    rarity = {term: math.log(1 + len(entries) / count) for term, count in sections.items()}
    return _Index(tuple(entries), rarity, tuple(one for one, _ in stems.most_common()))


def _terms(text: Sequence[Word]) -> Iterator[tuple[str, float]]:
    """Yield the search terms of a text, each with its weight."""
    telling = [word for word in text if not is_common(word)]
    for word in filter(is_common, text):
        yield word.stem, _COMMON_WEIGHT
    for word in telling:
        yield word.meaning, 1.0
        yield f"={word.stem}", _EXACT_WEIGHT
    for first, second in pairwise(telling):
        yield f"{first.meaning}+{second.meaning}", _PAIR_WEIGHT


def _corrected(word: Word, *, is_last: bool) -> Word:
    """Correct a typing error in a word of the query, by choosing a similar word from the index.

    The query's last word is also completed, because the person may still be typing it.
    """
    known = [one for one in _index().stems if one[0] == word.stem[0]]
    if word.stem in known or is_common(word) or len(word.stem) < MIN_STEM:
        return word
    similar = [one for one in known if is_last and one.startswith(word.stem)]
    similar = similar or get_close_matches(word.stem, known, n=1, cutoff=_MIN_TYPO_LIKENESS)
    return word_of(similar[0]) if similar else word


def _score(entry: _Entry, terms: Terms) -> float:
    rarity = _index().rarity
    saturation = _SATURATION * (1 + entry.length / _LONG_SECTION)
    relevance = sum(
        weight * rarity[term] * count / (count + saturation)
        for term, weight in terms.items()
        if (count := entry.counts[term])
    )
    likeness = max(_likeness(terms, phrase) for phrase in entry.phrases)
    return relevance * _PART_WEIGHTS[entry.document.part] + _LIKENESS_WEIGHT * likeness


def _likeness(terms: Terms, phrase: Terms) -> float:
    """Return how well a query's terms resemble a heading, or a listed way to ask for a section.

    The score of the shared terms is multiplied by the share of the phrase that they cover.
    """
    rarity = _index().rarity
    shared = sum(phrase[term] * rarity[term] for term in terms if term in phrase)
    return shared and shared * shared / sum(phrase[term] * rarity[term] for term in phrase)


def _snippet(entry: _Entry, marked: set[str]) -> tuple[str, ...]:
    """Return an excerpt of a section, split before and after each word with a `marked` meaning.

    The excerpt begins shortly before the first match. In the guide it begins at the section's
    start, because those sections give their answer first.
    """
    text = entry.section.text
    matches = [one.span() for one in WORD.finditer(text) if word_of(stem(one[0])).meaning in marked]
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

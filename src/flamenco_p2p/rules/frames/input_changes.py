"""Tell artists why a frame has changed, by comparing the scene's values in two versions."""

import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from enum import IntEnum, auto
from typing import Final, NamedTuple

from flamenco_p2p.common.protocol.frame_inputs import ORDER, STEP, InputLine

_Place = tuple[str, ...]
# The values of one data-block, keyed by the property's path and the moment or view layer in which
# it was evaluated.
_Lines = Mapping[tuple[_Place, str], InputLine]

_KINDS: Final = ("Scene", "Object", "Camera", "Light", "World", "Material", "NodeTree", "Image")
_MOST_CHARACTERS: Final = 60  # A longer value is not shown to people.
_UNSAID_STEPS: Final = ("default_value", "vector", "value")
_UNDERSCORES: Final = re.compile(r'("(?:[^"\\]|\\.)*")|_')
_ONLY_ORDER: Final = "objects or nodes have another order, or an object has moved very slightly"


class BlockChanges(NamedTuple):
    """How a data-block differs, the most telling change first."""

    name: str
    changes: list[str]


class _Rank(IntEnum):
    PART = auto()  # A whole part, such as a node, is new or gone.
    VALUE = auto()
    DIGEST = auto()
    SETTING = auto()  # Only one version has the setting, mostly because of another change.
    MINOR = auto()


def changed_blocks(old: Iterable[InputLine], new: Iterable[InputLine]) -> list[BlockChanges]:
    """Return the data-blocks that differ.

    Kinds of data-blocks alternate, so that a hundred moved objects do not hide one edited material.
    """
    before, after = _by_block(old), _by_block(new)
    is_reordered = before.pop((ORDER, ORDER), None) != after.pop((ORDER, ORDER), None)
    found = [
        (changes[0][0], kind, name, [words for _, words in changes])
        for kind, name in before.keys() | after.keys()
        if (changes := _changes(before.get((kind, name), {}), after.get((kind, name), {})))
    ]
    telling = [one for one in found if one[0] is not _Rank.MINOR] or found
    turns: Counter[str] = Counter()
    ranked = []
    for _, kind, name, lines in sorted(telling):
        turns[kind] += 1
        position = _KINDS.index(kind) if kind in _KINDS else len(_KINDS)
        ranked.append((turns[kind], position, BlockChanges(name, lines)))
    if is_reordered and not ranked:
        return [BlockChanges("Scene", [_ONLY_ORDER])]
    return [block for _, _, block in sorted(ranked)]


def _by_block(lines: Iterable[InputLine]) -> dict[tuple[str, str], _Lines]:
    found: dict[tuple[str, str], dict[tuple[_Place, str], InputLine]] = defaultdict(dict)
    for line in lines:
        found[line.kind, line.block][line.place, line.when] = line
    return dict(found)


def _changes(old: _Lines, new: _Lines) -> list[tuple[_Rank, str]]:
    if not (old and new):
        return [(_Rank.PART, "is new in this frame" if new else "is no longer in this frame")]
    if old == new:
        return []
    found = {*_own_parts(new, old, "is new", "now"), *_own_parts(old, new, "is gone", "no longer")}
    found.update(_changed_values(old, new))
    return sorted([one for one in found if one[0] is not _Rank.MINOR] or found)


def _own_parts(
    lines: _Lines, others: _Lines, verb: str, adverb: str
) -> Iterator[tuple[_Rank, str]]:
    """Name the largest parts that only one version has: a node, and not each of its settings."""
    shared = {place[:end] for place, _ in others for end in range(len(place) + 1)}
    for line in lines.values():
        if (place := line.place) in shared or line.when:
            continue
        part = next(place[:end] for end in range(len(place) + 1) if place[:end] not in shared)
        if part != place:
            yield _rank(line, _Rank.PART), f"{_words(part)} {verb}"
        elif _is_readable([line]):
            yield _rank(line, _Rank.SETTING), f"{_words(place)}: {adverb} {line.value}"
        else:
            yield _rank(line, _Rank.SETTING), f"{_words(place)} {verb}"


def _changed_values(old: _Lines, new: _Lines) -> Iterator[tuple[_Rank, str]]:
    """Describe each changed property once, with the first moment at which its values differ."""
    named = set()
    for place, when in sorted(old.keys() | new.keys()):
        before, after = (one.get((place, when)) or one.get((place, "")) for one in (old, new))
        if before and after and before.value != after.value and place not in named:
            named.add(place)
            words = _words(place) + (f" ({when})" if when else "")
            if _is_readable([before, after]):
                yield _rank(after, _Rank.VALUE), f"{words}: from {before.value} to {after.value}"
            else:
                yield _rank(after, _Rank.DIGEST), f"{words} has changed"


def _is_readable(lines: Sequence[InputLine]) -> bool:
    return not any(one.is_digest or len(one.value) > _MOST_CHARACTERS for one in lines)


def _rank(line: InputLine, usual: _Rank) -> _Rank:
    return _Rank.MINOR if line.is_minor else usual


def _words(place: _Place) -> str:
    steps = place[:-1] if place[1:] and place[-1] in _UNSAID_STEPS else place
    return _UNDERSCORES.sub(lambda found: found[1] or " ", STEP.join(steps))

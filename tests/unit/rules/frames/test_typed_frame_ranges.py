"""The farm, the add-on and job types read typed frame ranges in the same way."""

import json
from functools import cache

import pytest
import quickjs
from hypothesis import example, given
from hypothesis import strategies as st

from blender_addon.core import frames as addon
from flamenco_p2p.common.frames.frame_grammar import MAX_FRAMES
from flamenco_p2p.compiler.script_runner import _runtime_sources
from flamenco_p2p.rules.frames import frame_ranges as farm
from tests.support.sweeps import FEWER_EXAMPLES

MEANINGS = {
    "1-10x3": [1, 4, 7, 10],
    "1-9 X 3": [1, 4, 7],
    "1-10\u00d73": [1, 4, 7, 10],
    "1-10 step 3, 20": [1, 4, 7, 10, 20],
    "1-10 by 5": [1, 6],
    "1..7x3": [1, 4, 7],
    "1-10x1": list(range(1, 11)),
    "1-7x3, 3-5": [1, 3, 4, 5, 7],
    "9-1x2, 5": [5],
    "1 - 3": [1, 2, 3],
    "1\u20133": [1, 2, 3],  # en dash
    "1\u20143": [1, 2, 3],  # em dash
    "1\u22123": [1, 2, 3],  # minus
    "1\u00a0\u2011\u00a03": [1, 2, 3],  # a hyphen that keeps words together
    "1~3": [1, 2, 3],
    "1:3": [1, 2, 3],
    "1...3": [1, 2, 3],
    "1\u20263": [1, 2, 3],  # three dots that became one character
    "1 to 3": [1, 2, 3],
    "1;5;7-9": [1, 5, 7, 8, 9],
    "1, 5,": [1, 5],
    ",1;5; ": [1, 5],
    "1\n5\r\n7-9\n": [1, 5, 7, 8, 9],  # a column of a spreadsheet
    '"1-3"\t': [1, 2, 3],
    "1-3 20-21": [1, 2, 3, 20, 21],
    "1-3 200-201": [1, 2, 3, 200, 201],
    "\uff11\uff0d\uff13\uff0c\uff15": [1, 2, 3, 5],  # full width
    "\u0661\u0660": [10],  # Arabic digits
    "\ufeff4\u200b": [4],
    "0005": [5],
}
REFUSED = {
    "1 10": "1-10",  # both frames, or a range?
    "1 10 2": "1-2",
    "1 100-1 200": "",  # 1100-1200?
    "1,000": "1000",
    "1,001-1,050": "1000",
    "1:10:3": "x3",  # some mean every third frame, some frames 1 and 11
    "1-10-3": "x3",
    "1-10:3": "x3",
    "1-10/3": "x3",
    "1-10x0": "x3",
    "1-10x-3": "",
    "5x3": "x3",
    "1,,2": "extra comma",
    "-5": "negative",
    "\u22125-5": "negative",
    "10\u00b2": "",
    "1.5": "",
    "all": "",
}


@cache
def javascript():
    """Return the parser of frame ranges that job types use."""
    context = quickjs.Context()
    runtime = context.eval("({})")
    context.eval(_runtime_sources()[0])(runtime)
    as_json = context.eval("(runtime) => (text) => JSON.stringify(runtime.readFrames(text))")(
        runtime
    )
    return lambda text: json.loads(as_json(text))


def frames_in_javascript(text):
    return [f for first, last in javascript()(text)["runs"] for f in range(first, last + 1)]


@pytest.mark.parametrize(("text", "frames"), MEANINGS.items(), ids=ascii)
def test_unusual_notations_are_understood(text, frames):
    assert farm.parse_frames(text) == frames
    assert addon.frames_of(text) == frames
    assert frames_in_javascript(text) == frames
    assert farm.count_frames(text) == addon.count_frames(text) == len(frames)


@pytest.mark.parametrize(("text", "remedy"), REFUSED.items(), ids=ascii)
def test_ambiguous_frames_are_rejected_with_a_remedy(text, remedy):
    with pytest.raises(farm.InvalidFrames) as refusal:
        farm.parse_frames(text)
    assert remedy in refusal.value.remedy
    assert addon.frames_of(text) == []
    assert remedy in javascript()(text)["problem"]


@example("30:96025000")
@given(st.text(alphabet="0123456789 0123 -\u2013.:,;x+\n\uff11\u0663to", max_size=14))
def test_all_parsers_return_the_same_frames(text):
    try:
        frames = farm.parse_frames(text)
    except farm.InvalidFrames:
        frames = []
    if sum(last - first + 1 for first, last in javascript()(text)["runs"]) > MAX_FRAMES:
        assert not frames  # job types refuse them after reading
    elif max(frames, default=0) < 10**6:
        assert addon.frames_of(text) == frames
        assert frames_in_javascript(text) == frames


@FEWER_EXAMPLES
@given(st.sets(st.integers(0, 60), min_size=1), st.integers(1, 5))
def test_the_addons_text_parses_to_the_same_frames(some, step):
    frames = sorted(one * step for one in some)
    assert farm.parse_frames(addon.frames_text(frames)) == frames


def test_evenly_spaced_frames_are_written_with_a_step():
    assert addon.frames_text(range(1, 300, 3)) == "1-298x3"
    assert addon.frames_text([1, 2, 3, 9, 12, 15]) == "1-3, 9, 12, 15"


def test_unusual_characters_become_plain_ones():
    assert javascript()("1\u20133; 5..9 x 2; 20")["plain"] == "1-3,5-9x2,20"

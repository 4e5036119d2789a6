"""A line of arguments is split into words, and words are joined into a line."""

from shlex import join

import pytest
from hypothesis import given
from hypothesis import strategies as st

from flamenco_p2p.rules.shell_words import BadQuoting, split
from tests.support.sweeps import FEWER_EXAMPLES


@pytest.mark.parametrize(
    ("text", "words"),
    [
        pytest.param(
            "--python-expr 'print(1 + 1)'", ["--python-expr", "print(1 + 1)"], id="single quotes"
        ),
        pytest.param("", [], id="empty"),
        pytest.param("   ", [], id="blank"),
        pytest.param("''", [""], id="an empty word"),
        pytest.param("'' \"\" x", ["", "", "x"], id="two empty words"),
        pytest.param('a"b c"d', ["ab cd"], id="quotes within a word"),
        pytest.param("a#b #c d\ne", ["a#b", "e"], id="a comment"),
        pytest.param("C:\\path\\to x", ["C:pathto", "x"], id="backslashes"),
        pytest.param('"C:\\path\\n" x', ["C:pathn", "x"], id="backslashes in quotes"),
        pytest.param('"a\\"b" x', ['a"b', "x"], id="an escaped quote"),
        pytest.param("a\\ b", ["a b"], id="an escaped space"),
        pytest.param("a\\\nb", ["a\nb"], id="an escaped line end"),
        pytest.param("'a\\'", ["a\\"], id="a literal backslash"),
        pytest.param("47", ["47"], id="a number"),
        pytest.param("a b\tc\r\nd", ["a", "b", "c", "d"], id="all separators"),
        pytest.param("a\vb\fc", ["a\vb\fc"], id="other white space is ordinary"),
        pytest.param("$HOME ~ *", ["$HOME", "~", "*"], id="nothing is expanded"),
        pytest.param(
            "'#a' ''#b # 'c", ["#a", "#b"], id="a quote begins a word, a comment hides one"
        ),
    ],
)
def test_a_line_is_split_into_words(text: str, words: list[str]) -> None:
    assert split(text) == words


@pytest.mark.parametrize(
    ("text", "message"),
    [
        pytest.param("x'", "EOF found when expecting closing quote", id="an open single quote"),
        pytest.param('"a', "EOF found when expecting closing quote", id="an open double quote"),
        pytest.param("a\\", "EOF found after escape character", id="a final backslash"),
        pytest.param('"a\\', "EOF found after escape character", id="a final backslash in quotes"),
    ],
)
def test_an_incomplete_line_is_rejected(text: str, message: str) -> None:
    with pytest.raises(BadQuoting, match=message) as refusal:
        split(text)
    assert refusal.value.remedy


@FEWER_EXAMPLES
@given(st.lists(st.text()))
def test_joined_words_split_into_the_same_words(words: list[str]) -> None:
    assert split(join(words)) == words


@given(st.text(alphabet="ab \t\n#'\"\\"))
def test_any_line_is_either_split_or_rejected(text: str) -> None:
    try:
        words = split(text)
    except BadQuoting as refusal:
        assert refusal.remedy  # noqa: PT017 - either result is valid
    else:
        assert split(join(words)) == words

"""Long lists of files are read in pieces, with the same result as in one piece."""

import json
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from flamenco_p2p.common.errors import Refused, TooLarge
from flamenco_p2p.wire.files import uploads
from flamenco_p2p.wire.files.uploads import (
    FileListReader,
    ShamanCheckout,
    ShamanFileSpec,
    ShamanRequirementsRequest,
)
from flamenco_p2p.wire.json import BadBody
from tests.support.sweeps import FEWER_EXAMPLES

SHA = "0123456789abcdef" * 4


def read(body: bytes, at_once: int = 1 << 20) -> tuple[str, list[tuple[str, int, str]]]:
    """Return a checkout's path and files from a body that arrives in pieces of `at_once` bytes."""
    reader = FileListReader(ShamanCheckout, "checkout")
    files: list[ShamanFileSpec] = []
    for start in range(0, len(body), at_once):
        files += reader.feed(body[start : start + at_once])
    rest, left = reader.close()
    return rest.checkoutPath, [(file.sha, file.size, file.path) for file in (*files, *left)]


FILES = st.lists(
    st.fixed_dictionaries(
        {"sha": st.just(SHA), "size": st.integers(0, 2**40), "path": st.text(max_size=12)},
        optional={
            "more": st.sampled_from([None, [], {}, [{"]": '"}'}], {"files": ["{"]}, 'a"b\\'])
        },
    ),
    max_size=5,
)


@FEWER_EXAMPLES
@given(FILES, st.text(max_size=8), st.integers(1, 50), st.booleans(), st.sampled_from([None, 1]))
def test_files_do_not_depend_on_how_the_body_is_split(
    files: list[dict[str, Any]], path: str, at_once: int, last: bool, indent: int | None
) -> None:
    body: dict[str, Any] = {"files": files}
    body = body | {"checkoutPath": path} if last else {"checkoutPath": path} | body
    text = json.dumps(body, indent=indent).encode()
    assert read(text, at_once) == (path, [(SHA, file["size"], file["path"]) for file in files])


@pytest.mark.parametrize(
    "body",
    [
        b"",
        b"{}",
        b"[]",
        b"{",
        b'{"files":[]}',
        b'{"checkoutPath":"x"}',
        b'{"files":null,"checkoutPath":"x"}',
        b'{"files":{},"checkoutPath":"x"}',
        b'{"files":[1],"checkoutPath":"x"}',
        b'{"files":[,],"checkoutPath":"x"}',
        b'{"files":[{}],"checkoutPath":"x"}',
        b'{"files":[%FILE%,],"checkoutPath":"x"}',
        b'{"files":[,%FILE%],"checkoutPath":"x"}',
        b'{"files":[%FILE%%FILE%],"checkoutPath":"x"}',
        b'{"files":[%FILE%,,%FILE%],"checkoutPath":"x"}',
        b'{"files":[%FILE%],"checkoutPath":"x"',
        b'{"files":[%FILE%}],"checkoutPath":"x"}',
        b'{"files":[%FILE%],"checkoutPath":1}',
        b'{"files":[{"sha":"\xff","size":1,"path":"x"}],"checkoutPath":"x"}',
        b'{"files":[{"sha":"zz","size":1,"path":"x"}],"checkoutPath":"x"}',
        b'{"files":[{"sha":"%SHA%","size":-1,"path":"x"}],"checkoutPath":"x"}',
        b'{"files":[{"sha":"%SHA%","size":"1","path":"x"}],"checkoutPath":"x"}',
        b'{"files":[{"sha":"%SHA%","size":1,"path":"\\ud800"}],"checkoutPath":"x"}',
        b'{"files":[{"sha":"%SHA%","size":1,"path":"',
    ],
)
@pytest.mark.parametrize("at_once", [1, 7, 1000])
def test_an_invalid_list_is_refused(body: bytes, at_once: int) -> None:
    file = b'{"sha":"%s","size":1,"path":"x"}' % SHA.encode()
    with pytest.raises(Refused) as refusal:
        read(body.replace(b"%FILE%", file).replace(b"%SHA%", SHA.encode()), at_once)
    assert refusal.value.status == 400


@given(st.binary(max_size=60), st.integers(1, 10))
def test_any_body_is_read_or_refused(body: bytes, at_once: int) -> None:
    try:
        read(b'{"files":[' + body, at_once)
    except BadBody:
        return


def test_the_name_of_the_list_may_contain_escapes() -> None:
    body = b'{"f\\u0069les":[{"sha":"%s","size":1.0,"path":"x"}]}' % SHA.encode()
    reader = FileListReader(ShamanRequirementsRequest, "list")
    assert reader.feed(body) == []
    assert [file.path for file in reader.close()[1]] == ["x"]


def test_an_oversized_element_is_refused_before_it_fills_the_memory() -> None:
    reader = FileListReader(ShamanRequirementsRequest, "list")
    reader.feed(b'{"files":[{"sha":"' + b"0" * 60_000)
    with pytest.raises(TooLarge):
        reader.feed(b"0" * 10_000)


def test_too_many_files_are_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(uploads, "MAX_FILES", 3)
    with pytest.raises(TooLarge):
        read(json.dumps({"files": [{"sha": SHA, "size": 1, "path": "x"}] * 4}).encode())

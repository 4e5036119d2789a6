"""Worker tags in JSON: requests and answers."""

import pytest
from msgspec import UNSET, json

from flamenco_p2p.farm.ids import TagId
from flamenco_p2p.farm.workers import Tag
from flamenco_p2p.wire.json import BadBody, encode
from flamenco_p2p.wire.workers import parse_tag, parse_tag_change, render_tag, render_tags

GPU = Tag(id=TagId(bytes.fromhex("0d5c7f1a000040008000000000000001")), name="gpu")
GPU_TEXT = "0d5c7f1a-0000-4000-8000-000000000001"


def test_a_tag_without_a_description_has_no_such_key() -> None:
    assert json.decode(encode(render_tag(GPU))) == {"id": GPU_TEXT, "name": "gpu"}


def test_tags_are_sorted_by_name() -> None:
    attic = Tag(id=TagId(bytes(16)), name="attic", description="upstairs")
    assert [tag.name for tag in render_tags([GPU, attic])] == ["attic", "gpu"]


def test_the_client_may_choose_a_tags_id() -> None:
    assert parse_tag(b'{"name":"gpu"}').chosen_id is None
    assert parse_tag(b'{"name":"gpu","id":""}').chosen_id is None
    assert parse_tag(json.encode({"name": "gpu", "id": GPU_TEXT})).chosen_id == GPU.id
    with pytest.raises(BadBody, match="should be a UUID"):
        parse_tag(b'{"name":"gpu","id":"gpu"}')


def test_names_are_trimmed_and_never_empty() -> None:
    assert parse_tag(b'{"name":"  fast   ones "}').name == "fast ones"
    for name in ("", " "):
        with pytest.raises(BadBody, match="cannot be empty"):
            parse_tag(json.encode({"name": name}))


def test_an_empty_description_is_not_the_same_as_none() -> None:
    assert parse_tag(b'{"name":"gpu"}').description is UNSET
    assert parse_tag(b'{"name":"gpu","description":""}').description == ""


def test_invalid_ids_of_tags_are_ignored() -> None:
    body = json.encode({"tag_ids": [GPU_TEXT, "gpu", ""]})
    assert parse_tag_change(body) == (GPU.id,)
    with pytest.raises(BadBody):
        parse_tag_change(b'{"tag_ids":null}')

"""Paths from clients cannot lead out of their folder."""

import posixpath
import string

import pytest
from hypothesis import given
from hypothesis import strategies as st

from flamenco_p2p.rules.files.file_names import (
    InvalidPath,
    is_safe_checkout_path,
    safe_checkout_path,
    validate_file_path,
)

pytestmark = pytest.mark.on_windows

PATHS = st.one_of(
    st.text(st.characters(codec="utf-8"), max_size=30),
    st.text(alphabet="./\\:*?{}; ab\0C~", max_size=12),
)


def _stays_inside(place: str) -> bool:
    return (
        not posixpath.isabs(place)
        and posixpath.normpath(place) == place
        and place not in (".", "..")
        and not place.startswith("../")
        and "\0" not in place
    )


@given(PATHS)
def test_any_file_path_is_inside_its_checkout_or_rejected(path: str) -> None:
    try:
        place = validate_file_path(path)
    except InvalidPath:
        return
    assert place == path
    assert _stays_inside(place)
    assert "\\" not in place


@given(PATHS)
def test_any_checkout_path_is_inside_the_jobs_folder_or_rejected(name: str) -> None:
    try:
        place = safe_checkout_path(name)
    except InvalidPath:
        return
    assert _stays_inside(place)
    assert not set(place) & set('?*:;{}\\"<>|')
    assert all(part == part.rstrip(". ") for part in place.split("/"))
    assert is_safe_checkout_path(place), "a checkout's own name is never changed again"


@given(st.text(string.ascii_letters + string.digits + "-_ .()äß", min_size=1, max_size=40))
def test_a_job_with_a_usual_name_gets_a_checkout(name: str) -> None:
    if name not in (".", ".."):
        assert safe_checkout_path(name)


@pytest.mark.parametrize(
    "path",
    ["", "/etc/passwd", "../x", "a/../b", "a/..", "./x", "a//b", "a/", "C:/x", "c:x", "a\\b",
     "\\\\nas\\x", "a\0b", "x" * 256, "ä" * 128, "a/" * 600 + "b"],
)  # fmt: skip
def test_invalid_file_paths_are_rejected(path: str) -> None:
    with pytest.raises(InvalidPath):
        validate_file_path(path)


@pytest.mark.parametrize(
    "path", ["scene.blend", "a/b/c.png", "..a/b..c", "ä ö/.hidden", "a:b/c"[2:]]
)
def test_valid_file_paths_do_not_change(path: str) -> None:
    assert validate_file_path(path) == path


@pytest.mark.parametrize("name", ["", "/x", "..", ".", "../x", "x/..", "x/../y", "x//y", "a\0"])
def test_invalid_checkout_paths_are_rejected(name: str) -> None:
    with pytest.raises(InvalidPath):
        safe_checkout_path(name)


@pytest.mark.parametrize(
    ("name", "place"),
    [
        ("shot 12 / take 3", "shot 12/take 3"),
        ("why? {because}; a*b: c\\d", "why_ _because__ a_b_ c_d"),
        ("con", "con_"),
        ("NUL.blend", "NUL_.blend"),
        ("dots...", "dots"),
        ("...", "_"),
        ("x" * 300, "x" * 200),
    ],
)
def test_a_jobs_name_becomes_a_portable_folder_name(name: str, place: str) -> None:
    assert safe_checkout_path(name) == place

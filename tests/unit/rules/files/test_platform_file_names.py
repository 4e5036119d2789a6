"""Each file of a job has a unique, valid name on every platform."""

import re
import unicodedata

import pytest
from hypothesis import given
from hypothesis import strategies as st

from flamenco_p2p.rules.files.file_names import MAX_PATH_LENGTH, PlatformFileNames
from flamenco_p2p.wire.files.checkout_manifest import sort_key
from tests.support.sweeps import FEWER_EXAMPLES


def names(platform: str, *paths: str) -> list[str]:
    """Return the names of files on a platform."""
    local = PlatformFileNames(platform)
    called = {path: local(path) for path in sorted(paths, key=sort_key)}
    return [called[path] for path in paths]


@pytest.mark.parametrize(
    ("platform", "paths", "called"),
    [
        ("linux", ["Wood.png", "wood.png", "a:b", "con", "x" * 200], None),
        ("windows", ["tex/wood.png", "scene.blend", "Ünï/ço dé.png"], None),
        ("windows", ["Wood.png", "wood.png", "WOOD.png"], ["Wood~2.png", "wood~3.png", "WOOD.png"]),
        ("windows", ["Tex/a.png", "tex/a.png"], ["Tex/a.png", "tex~2/a.png"]),
        ("windows", ["a:b.png", "what?", "x.", "nul.txt", "Com1"],
         ["a%3Ab.png", "what%3F", "x%2E", "%6Eul.txt", "%43om1"]),
        ("darwin", ["a:b.png", "con", "\u00e4.png", "a\u0308.png"],
         ["a:b.png", "con", "\u00e4~2.png", "a\u0308.png"]),
        ("darwin", ["d" * 200 + "/x"], None),
    ],
)  # fmt: skip
def test_a_name_changes_only_where_it_must(
    platform: str, paths: list[str], called: list[str] | None
) -> None:
    assert names(platform, *paths) == (called or paths)


def test_a_path_that_is_too_long_for_windows_is_replaced_by_a_short_one() -> None:
    deep = "/".join(["a folder with a long name"] * 10)
    first, second = names("windows", f"{deep}/x.png", f"{deep}/y")
    assert re.fullmatch(r"~long/[0-9a-f]{20}\.png", first)
    assert re.fullmatch(r"~long/[0-9a-f]{20}", second)


NAME = st.text("aAäÄß:.~2 %\u0308", min_size=1, max_size=4).filter(lambda name: name.strip("."))


@FEWER_EXAMPLES
@given(st.sets(st.lists(NAME, min_size=1, max_size=3).map("/".join), max_size=12))
def test_no_two_files_get_the_same_name(paths: set[str]) -> None:
    paths = {path for path in paths if not any(o.startswith(f"{path}/") for o in paths)}
    called = names("windows", *sorted(paths))
    seen = {unicodedata.normalize("NFC", path).casefold() for path in called}
    assert len(seen) == len(paths)
    assert not any(other.startswith(f"{path}/") for path in seen for other in seen)
    assert all(len(path) <= MAX_PATH_LENGTH and not set(path) & set('<>:"|?*\\') for path in called)
    assert all(name == name.rstrip(". ") for path in called for name in path.split("/"))
    for platform in ("linux", "darwin", "windows"):
        assert called == names(platform, *called), "names that fit everywhere are not changed again"

"""Files of a project get portable places in the checkout, and still find each other."""

import re

import pytest
from hypothesis import given
from hypothesis import strategies as st

from flamenco_p2p.rules.files.checkout_layout import (
    CheckoutLayout,
    blender_relative_path,
    resolve_blender_path,
)
from flamenco_p2p.rules.files.file_names import (
    PlatformFileNames,
    frame_name_pattern,
    split_number,
    tile_name,
    tile_name_pattern,
)
from flamenco_p2p.wire.files.checkout_manifest import sort_key
from tests.support.sweeps import FEWER_EXAMPLES


def places(*paths: str) -> list[str]:
    layout = CheckoutLayout(paths)
    return [layout.file_path(path) for path in paths]


@pytest.mark.parametrize(
    ("paths", "expected"),
    [
        (["/p/shot.blend", "/p/tex/a b.png"], ["p/shot.blend", "p/tex/a b.png"]),
        (["/q/a.png", "C:/q/a.png", "//nas/q/a.png"], ["q/a.png", "C/q/a.png", "nas/q/a.png"]),
        (["/p/a:b?.png", "/p/aux.txt", "/p/x."], ["p/a_b_.png", "p/_aux.txt", "p/x_"]),
        (["/p/com1.png", "/p/com10.png"], ["p/_com1.png", "p/_com10.png"]),
        (["/A_1.png", "/a_1.png", "/a_2.png"], ["A_1.png", "2~a_1.png", "2~a_2.png"]),
        (["/p/Wood1.png", "/p/wood2.png"], ["p/Wood1.png", "p/wood2.png"]),
        (["/Wood.png", "/wood.png", "/wood.PNG"], ["Wood.png", "3~wood.png", "2~wood.PNG"]),
        (["/p/Tex/x", "/p/tex/x"], ["p/Tex/x", "p/2~tex/x"]),
        (["/p/a\u0308.png"], ["p/\u00e4.png"]),
    ],
)
def test_only_names_that_some_platform_rejects_are_changed(
    paths: list[str], expected: list[str]
) -> None:
    assert places(*paths) == expected


@pytest.mark.parametrize(
    ("names", "blend"),
    [
        (["shot.blend"], "shot.blend"),
        (["shot.v2_010.blend"], "shot.v2_010.blend"),
        (["Shot.blend", "shot.blend"], "2~shot.blend"),
        (["con.blend"], "_con.blend"),
        (["final .blend"], "final_.blend"),
        (['a"b.blend', "a_b.blend"], "2~a_b.blend"),
        ([f"{'long ' * 20}.blend"], f"{'long ' * 19}long_.blend"),
        ([f"{'long ' * 40}.blend"], None),
    ],
)
def test_a_blend_and_the_folder_of_its_caches_keep_names_that_belong_together(
    names: list[str], blend: str | None
) -> None:
    stems = [name.removesuffix(".blend") for name in names]
    caches = [f"/p/blendcache_{stem}/666C6167_000001_00.bphys" for stem in stems]
    found = places(*(f"/p/{name}" for name in names), *caches)
    renamed = [place.removeprefix("p/").removesuffix(".blend") for place in found[: len(names)]]
    assert blend in (None, f"{renamed[-1]}.blend")
    assert [place.removeprefix("p/").split("/")[0] for place in found[len(names) :]] == [
        f"blendcache_{stem}" for stem in renamed
    ]
    windows = PlatformFileNames("windows")
    assert all(windows(place) == place for place in sorted(found, key=sort_key))


def test_names_that_are_written_in_other_files_do_not_change() -> None:
    paths = ["/film/Lib/aux.usd", "/film/lib/x.png", "/film/sh/con/shot.usda", "/film/sh/Con/a.png"]
    layout = CheckoutLayout(paths, [("/film/sh/con", "/film/Lib/aux.usd")])
    assert [layout.file_path(path) for path in paths] == [
        "film/Lib/aux.usd", "film/2~lib/x.png", "film/sh/con/shot.usda", "film/sh/_Con/a.png"
    ]  # fmt: skip


def test_names_above_a_project_are_left_out_only_where_paths_would_be_too_long() -> None:
    deep = "/".join(["a folder with a long name"] * 5)
    assert places(f"/home/me/{deep}/shot.blend", f"/home/me/{deep}/tex/a.png") == [
        f"{deep.partition('/')[2]}/shot.blend", f"{deep.partition('/')[2]}/tex/a.png"
    ]  # fmt: skip


SIGNS = "aAäÄ:.~2 %\u0308{"
NAME = st.text(SIGNS, min_size=1, max_size=4).filter(lambda name: name.strip("."))
NAMES = st.one_of(
    NAME, NAME.map(lambda name: name * 60), st.sampled_from(["con", "~long", "_deep"])
)


@given(st.sets(st.lists(NAMES, min_size=1, max_size=4).map("/".join), min_size=1, max_size=12))
def test_no_platform_changes_the_place_of_a_file(paths: set[str]) -> None:
    paths = {path for path in paths if not any(o.startswith(f"{path}/") for o in paths)}
    found = places(*(f"/p/{path}" for path in sorted(paths)))
    assert len(set(found)) == len(paths)
    for platform in ("linux", "darwin", "windows"):
        local = PlatformFileNames(platform)
        assert all(local(place) == place for place in sorted(found, key=sort_key))


@FEWER_EXAMPLES
@given(NAMES, NAMES, st.sets(NAMES, max_size=5))
def test_frames_of_a_sequence_stay_together(head: str, tail: str, others: set[str]) -> None:
    frames = [f"{head}x{number}x{tail}.png" for number in (1, 22, 333)]
    if split_number(frames[0]).head != f"{head}x":
        return  # the frame number is elsewhere in the name
    found = places(*(f"/p/{name}" for name in (*frames, *others - set(frames))))[:3]
    assert all(frame_name_pattern(found[0]).fullmatch(place) for place in found)


def test_a_mark_for_tiles_matches_the_tiles() -> None:
    tiles = [f"/p/{'long ' * 30}.{number}.png" for number in (1001, 1002)]
    layout = CheckoutLayout([*tiles, *(tile.upper() for tile in tiles)])
    for one, mark in ((tiles[0], "<UDIM>"), (tiles[0].upper(), "<UDIM>")):
        pattern = layout.file_path(re.sub("[0-9]{4}", mark, one))
        assert tile_name_pattern(pattern).fullmatch(layout.file_path(one))


@pytest.mark.parametrize(
    ("name", "others"),
    [
        ("f_001.png", {"f_002.png", "f_1000.png"}),
        ("f_001_left.v2.exr", {"f_001_left.v3.exr"}),
        ("f1.mp4", {"f2.mp4"}),
        ("still.png", set()),
    ],
)
def test_frames_differ_in_the_last_number_of_their_name(name: str, others: set[str]) -> None:
    there = ["f_001.png", "f_002.png", "f_1000.png", "f_.png", "f_001_left.v2.exr",
             "f_001_left.v3.exr", "f_002_left.v2.exr", "f1.mp4", "f2.mp4", "still.png"]  # fmt: skip
    assert {one for one in there if frame_name_pattern(name).fullmatch(one)} == {name, *others}


@pytest.mark.parametrize(
    ("place", "blend_path", "text"),
    [
        ("tex/a.png", "shots/010/x.blend", "//../../tex/a.png"),
        ("x/a.png", "x/x.blend", "//a.png"),
        (".a/..b.png", "x.blend", "//.a/..b.png"),
    ],
)
def test_a_blend_refers_to_files_relative_to_itself(place: str, blend_path: str, text: str) -> None:
    assert blender_relative_path(place, blend_path) == text
    assert resolve_blender_path(text, blend_path) == place
    assert resolve_blender_path("/tex/a.png", blend_path) is None
    assert resolve_blender_path("//../../../../a.png", blend_path) is None


def test_a_tile_is_named_as_the_others_are() -> None:
    names = "a.<UDIM>.png", "a.1001.png", "a.<UVTILE>.png", "a.u1_v1.png", "a.png"
    expected = ["a.1012.png", "a.1012.png", "a.u2_v2.png", "a.u2_v2.png", "a.png"]
    assert [tile_name(one, 1012) for one in names] == expected

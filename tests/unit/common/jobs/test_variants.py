"""Combinations, their names and their folders."""

from urllib.parse import parse_qsl

import pytest

from flamenco_p2p.cli.set_submission import parse_each
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.jobs.variants import (
    ALL,
    BadChoice,
    Contents,
    Each,
    SceneContents,
    combinations,
    distinct_folders,
    in_subfolder,
)


def contents(variants: str = '{"wide": {"camera.data.lens": 20, "samples": 99}}') -> Contents:
    def scene(*cameras: str) -> SceneContents:
        layers = {"Main": True, "Off": False}
        return SceneContents(
            cameras=[*cameras], view_layers=layers, composed_layers=[], percentage=50
        )

    scenes = {"Day": scene("Front", "Side"), "Night": scene("Top")}
    return Contents(scene="Day", scenes=scenes, variants=variants)


def test_each_scene_is_combined_with_its_own_cameras_and_used_layers() -> None:
    found = combinations(contents(), {"camera": ["Side", "Top"], "scene": ALL, "view_layer": ALL})
    assert [one.folder for one in found] == ["Day_Side_Main", "Night_Top_Main"]


def test_a_draft_of_a_variant_has_half_of_its_size() -> None:
    sizes = '{"a": {}, "b": {"size": "200%"}, "c": {"size": "400x800"}}'
    first, second, third = combinations(contents(sizes), {"variant": ALL}, draft=True)
    assert first.labels == {"variant": "a, Draft"}
    halves = [one.overrides["size"] for one in (first, second, third)]
    assert halves == ["25%", "100%", "200x400"]


def test_the_camera_is_chosen_before_its_lens() -> None:
    (one,) = combinations(contents(), {"variant": ["wide", "wide"], "camera": ["Side"]})
    assert [*one.overrides.items()][:2] == [("camera", "Side"), ("camera.data.lens", 20)]


@pytest.mark.parametrize(
    ("each", "words"),
    [
        ({"scene": ["Noon"]}, "“Day”, “Night”"),
        ({"view_layer": ["Fog"]}, "“Main”, “Off”"),
        ({"variant": ["red"]}, "“wide”, “Draft”"),
        ({"scene": ALL, "camera": ["Top"]}, "It has: Front, Side"),
        ({"camera": ALL, "samples": range(101)}, "202 combinations.*at most 200"),
    ],
)
def test_a_refusal_says_what_is_possible(each: Each, words: str) -> None:
    with pytest.raises(BadChoice, match=words):
        combinations(contents(), each)


@pytest.mark.parametrize("text", ["{", "[]", '{"red": 1}'])
def test_damaged_variants_only_matter_where_they_are_used(text: str) -> None:
    assert len(combinations(contents(text), {"camera": ALL})) == 2
    with pytest.raises(BadChoice, match="Farm Variants"):
        combinations(contents(text), {"variant": ALL})


def test_folders_are_valid_and_differ_on_every_system() -> None:
    names = ["red", "RED", "red-2", "con", "..", "{x}#", "é", "e\u0301", "a" * 70, "a" * 71]
    assert distinct_folders(names) == [
        *("red", "RED-2", "red-2-2", "_con", "__", "_x__", "é", "e\u0301-2"),
        *("a" * 60, "a" * 60 + "-2"),
    ]


def test_all_names_of_a_scenes_output_move_to_the_subfolder() -> None:
    settings = {
        "render_output_path": r"C:\film\out\A_##",
        "frame_files": "0 out/A_##.png\n5 out/B_##.png",
        "node_folders": "//passes=passes&//=.",
        "other_files": "passes/mist/####.exr\ndepth/####.exr",
        "output_rules": "root=C:/film&template=//out/{camera_name}_##",
    }
    moved = in_subfolder(settings, "red")
    assert moved["render_output_path"] == r"C:\film\out\red\A_##"
    assert moved["frame_files"] == "0 out/red/A_##.png\n5 out/red/B_##.png"
    assert moved["other_files"] == "passes/red/mist/####.exr\nred/depth/####.exr"
    assert dict(parse_qsl(moved["output_rules"]))["template"] == "//out/red/{camera_name}_##"


def test_typed_lists_keep_commas_in_names_and_vectors() -> None:
    typed = [r'camera=1,a\,b,"c,d"', "view_layers=all", 'scene="all"', "a.b=(0,1),2", "a.b=x"]
    assert parse_each(typed) == {
        "camera": ["1", "a,b", "c,d"], "view_layer": ALL, "scene": ["all"], "a.b": [(0, 1), 2, "x"],
    }  # fmt: skip
    with pytest.raises(Refused, match="not a name with values"):
        parse_each(["camera"])

"""Overrides as people type them, and the script that sets them in Blender."""

import ast
from contextlib import suppress
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.rules.frames.overrides import (
    check_against_settings,
    check_changed_overrides,
    check_overrides,
    describe_overrides,
    override_script,
    parse_overrides,
)
from flamenco_p2p.rules.jobs.worker_commands import apply_overrides
from flamenco_p2p.worker.commands.blender import only_sets_up
from tests.support.sweeps import FEWER_EXAMPLES


@pytest.mark.parametrize(
    ("typed", "name", "value"),
    [
        ("samples=64", "samples", 64),
        (" size = 50% ", "size", "50%"),
        ("camera=Main = Left", "camera", "Main = Left"),
        ("cycles.use_adaptive_sampling=True", "cycles.use_adaptive_sampling", True),
        ('objects["a=b"].hide_render=false', 'objects["a=b"].hide_render', False),
        ("cursor.location=[0, 1.5, 2]", "cursor.location", (0, 1.5, 2)),
        ("scene.gravity=(0,0,80)", "scene.gravity", (0, 0, 80)),
        ('camera="12"', "camera", "12"),
        ('materials["a", "//lib.blend"].roughness=1', 'materials["a", "//lib.blend"].roughness', 1),
    ],
)
def test_typed_overrides_have_the_type_that_they_look_like(
    typed: str, name: str, value: object
) -> None:
    assert parse_overrides([typed]) == {name: value}


@pytest.mark.parametrize(
    ("typed", "hint"),
    [
        ("samples", "samples=64"), ("=3", "samples=64"), ("sample=64", "samples, size"),
        ("samples=many", "whole number"), ("samples=0", "whole number"),
        ("samples=true", "whole number"), ("size=big", "1920x1080"), ("size=0%", "50%"),
        ("size=2x99999", "1920x1080"), ("device=cuda", "cpu or gpu"),
        ("view_layers=a,,b", "commas"),
        ("cycles.import=1", "cycles.max_bounces"), ("__class__.x=1", "cycles.max_bounces"),
        ("cycles.samples().x=1", "cycles.max_bounces"),
        ("render.filepath=" + "x" * 1001, "1000"),
    ],
)  # fmt: skip
def test_a_wrong_override_is_refused_with_what_is_right(typed: str, hint: str) -> None:
    with pytest.raises(Refused) as refused:
        parse_overrides([typed])
    assert hint in refused.value.remedy


@pytest.mark.parametrize(
    "typed",
    ["samples=64", "samples=50%", "size=1920x1080", "size=50%", "device=gpu", "camera=Left",
     "view_layers=a, b", "engine=eevee", "engine=CYCLES", "cycles.max_bounces=4",
     'scene.world=worlds["Night"]', 'objects["Sun"].data.energy=2.5',
     'objects["Grid"].modifiers["Nodes"]["Input_2"]=3'],
)  # fmt: skip
def test_an_open_blender_can_set_overrides_for_many_frames(typed: str) -> None:
    assert only_sets_up(override_script(parse_overrides([typed])))


def test_an_override_that_the_jobs_settings_would_replace_is_refused() -> None:
    settings = {"fps": 30, "render_output_path": "/out/####", "cameras": "Left"}
    check_changed_overrides({"render.fps": 30}, {"render.fps": 30, "samples": 1}, settings)
    with pytest.raises(Refused, match="after a job is submitted"):
        check_changed_overrides({}, {'bpy.data.scenes["a"].render.fps': 25}, settings)
    with pytest.raises(Refused, match="after a job is submitted"):
        check_changed_overrides({"render.fps": 30}, {}, settings)
    check_against_settings({"render.filepath": "//a"}, settings, scene_output=True)
    for name in ("render.filepath", "camera"):
        with pytest.raises(Refused, match="no effect"):
            check_against_settings({name: "a"}, settings, scene_output=False)


CALLS = {"hasattr", "type", "ValueError"}
pieces = st.sampled_from(
    ["objects", "scene", ".", '["', '"]', "['", "']", "\\", "\n", ";", "import os", "(", ")", "a",
     "[0]", "=", " ", "#", "__", "lambda: 1"]
)  # fmt: skip
odd_texts = st.one_of(st.text(max_size=12), st.lists(pieces, max_size=8).map("".join))


@given(
    st.one_of(odd_texts, st.sampled_from(["camera", "engine", "view_layers", "size"])),
    st.one_of(odd_texts, st.integers(), st.floats(allow_nan=False), st.booleans()),
)
def test_no_name_or_value_becomes_code(name: str, value: Any) -> None:
    with suppress(Refused):
        script = override_script(check_overrides({name: value}))
        for node in ast.walk(ast.parse(script)):
            assert not isinstance(node, ast.ImportFrom | ast.Lambda | ast.FunctionDef)
            if isinstance(node, ast.Import):
                assert [one.name for one in node.names] == ["bpy"]
            if isinstance(node, ast.Call):
                called = node.func.func if isinstance(node.func, ast.Call) else node.func
                assert isinstance(called, ast.Name)
                assert called.id in CALLS


@FEWER_EXAMPLES
@given(
    st.dictionaries(
        st.sampled_from(["camera", "cycles.seed", 'objects["a b"].name']),
        st.one_of(st.text("ab=\"' 1[]", min_size=1), st.integers(0, 9), st.booleans()),
    )
)
def test_described_overrides_can_be_typed_again(overrides: dict[str, Any]) -> None:
    checked = check_overrides(overrides)
    for name, value in checked.items():
        described = describe_overrides({name: value})
        assert parse_overrides([described]) == {name: value}, described


def render(*args: str, blendfile: str = "/a.blend") -> dict[str, Any]:
    return {"name": "blender-render", "parameters": {"blendfile": blendfile, "args": list(args)}}


def test_overrides_apply_to_the_chosen_scene_before_the_first_frame() -> None:
    others = [render("-a", blendfile=""), {"name": "echo", "parameters": {"message": "hi"}}]
    commands = [render("--scene", "Two", "-o", "/x", "-f", "1"), *others]
    first, *rest = apply_overrides(commands, {"samples": 2})
    args = first["parameters"]["args"]
    assert args[:2] == ["--scene", "Two"]
    assert args[args.index("--python-expr") + 1] == override_script({"samples": 2})
    assert args[-4:] == ["-o", "/x", "-f", "1"]
    assert rest == others
    assert apply_overrides(commands, {}) == commands


def test_overrides_are_set_in_the_chosen_scene() -> None:
    """A scene that has the name of another one is chosen by a script."""
    script = "import bpy\nbpy.context.window.scene = bpy.data.scenes[1]"
    args = ["--python-expr", script, "--render-output", "x", "--python-expr", "import bpy"]
    parameters = {"blendfile": "a.blend", "args": args}
    commands = [{"name": "blender-render", "parameters": parameters}]
    (changed,) = apply_overrides(commands, {"samples": 1})
    found = changed["parameters"]["args"]
    assert (found[:2], found[2]) == (args[:2], "--python-exit-code")


@pytest.mark.parametrize(("text", "hint"), [("samples=200%", "100%"), ("frame_end=3", "--frames")])
def test_a_refusal_says_what_would_work(text: str, hint: str) -> None:
    with pytest.raises(Refused) as refused:
        parse_overrides([text])
    assert hint in refused.value.remedy


@pytest.mark.parametrize("typed", ["12.10", '"12.10"'])
def test_the_text_of_an_object_keeps_its_digits(typed: str) -> None:
    path = "objects['Date'].data.body"
    assert parse_overrides([f"{path}={typed}"]) == {path: "12.10"}

"""Evaluation of a job type's settings and expressions, without Blender."""

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from flamenco_p2p.in_blender.submission.setting_values import (
    NoValue,
    converted,
    evaluate_all,
    names_for,
)

pytestmark = pytest.mark.on_windows

NOT_EDITABLE: list[dict[str, Any]] = [
    {"visible": "web"},
    {"visible": "hidden"},
    {"editable": False},
    {"evalInfo": {"showLinkButton": True, "description": ""}},
]


def value_of(setting: dict[str, Any], **given: Any) -> Any:
    values, errors = evaluate_all([{"key": "it", **setting}], given, {"answer": 42})
    assert not errors
    return values["it"]


def error_of(setting: dict[str, Any], **given: Any) -> str:
    values, errors = evaluate_all([{"key": "it", **setting}], given, {"answer": 42})
    assert "it" not in values
    return errors["it"]


class TestValues:
    @pytest.mark.parametrize("special", [{}, *NOT_EDITABLE])
    def test_a_chosen_value_is_kept(self, special: dict[str, Any]) -> None:
        setting = {"type": "int32", "default": 1, "eval": "answer", **special}
        assert value_of(setting, it=7) == 7

    @pytest.mark.parametrize("special", NOT_EDITABLE)
    def test_other_settings_have_their_expressions_value(self, special: dict[str, Any]) -> None:
        assert value_of({"type": "int32", "default": 1, "eval": "answer", **special}) == 42

    def test_a_visible_setting_keeps_its_default(self) -> None:
        assert value_of({"type": "int32", "default": 1, "eval": "answer"}) == 1

    @pytest.mark.parametrize("default", [{}, {"default": 0}])
    def test_an_empty_setting_has_its_expressions_value(self, default: dict[str, int]) -> None:
        assert value_of({"type": "int32", "eval": "answer", **default}) == 42

    def test_without_expression_and_default_the_value_is_empty(self) -> None:
        empty = {kind: value_of({"type": kind}) for kind in ("string", "int32", "float", "bool")}
        assert empty == {"string": "", "int32": 0, "float": 0.0, "bool": False}
        assert type(empty["float"]) is float

    def test_the_default_choice_is_the_first(self) -> None:
        assert value_of({"type": "string", "choices": ["EEVEE", "CYCLES"]}) == "EEVEE"


class TestFrames:
    RANGE = "f'{C.scene.frame_start}-{C.scene.frame_end}'"  # as in Flamenco's job types

    @pytest.mark.parametrize(
        ("expression", "step", "frames"),
        [(RANGE, 3, "1-10x3"), (RANGE, 1, "1-10"), ("'1-5'", 3, "1-5"), ("'1-10x2'", 3, "1-10x2")],
    )
    def test_the_scenes_range_includes_its_frame_step(
        self, expression: str, step: int, frames: str
    ) -> None:
        scene = SimpleNamespace(frame_start=1, frame_end=10, frame_step=step)
        setting = {"key": "frames", "type": "string", "eval": expression}
        values, errors = evaluate_all([setting], {}, {"C": SimpleNamespace(scene=scene)})
        assert (values, errors) == ({"frames": frames}, {})


class TestDependencies:
    def test_the_order_in_the_job_type_does_not_matter(self) -> None:
        folder: dict[str, Any] = {
            "key": "folder",
            "type": "string",
            "visible": "hidden",
            "eval": "'/out'",
        }
        path: dict[str, Any] = {
            "key": "path",
            "type": "string",
            "editable": False,
            "eval": "settings.folder + '/######'",
        }
        for order in ([folder, path], [path, folder]):
            values, errors = evaluate_all(order, {}, {})
            assert (values["path"], errors) == ("/out/######", {})

    def test_circular_expressions_read_the_default(self) -> None:
        a = {"key": "a", "type": "int32", "visible": "web", "default": 5, "eval": "settings.b + 1"}
        b = {"key": "b", "type": "int32", "visible": "web", "default": 0, "eval": "settings.a + 1"}
        values, errors = evaluate_all([a, b], {}, {})
        assert (values, errors) == ({"a": 7, "b": 6}, {})

    def test_the_error_names_an_unknown_setting(self) -> None:
        assert 'no setting "folder"' in error_of({"type": "string", "eval": "settings.folder"})

    def test_comprehensions_can_use_the_names(self) -> None:
        setting = {"type": "string", "eval": "','.join(str(answer + i) for i in range(2))"}
        assert value_of(setting) == "42,43"


class TestErrors:
    def test_an_invalid_expression_does_not_affect_other_settings(self) -> None:
        good = {"key": "good", "type": "int32", "eval": "1 + 1"}
        bad = {"key": "bad", "type": "int32", "eval": "1 / 0"}
        values, errors = evaluate_all([bad, good], {}, {})
        assert values == {"good": 2}
        assert errors == {"bad": "ZeroDivisionError: division by zero."}

    @pytest.mark.parametrize(
        ("setting", "sentence"),
        [
            ({"type": "int32", "eval": "'many'"}, "'many' is not a number."),
            ({"type": "int32", "eval": "1.5"}, "1.5 is not a whole number of 32 bits."),
            ({"type": "int32", "eval": "2**31"}, "2147483648 is not a whole number of 32 bits."),
            ({"type": "float", "eval": "float('nan')"}, "nan is not a finite number."),
            ({"type": "string", "eval": "None"}, "there is no value (None)."),
            ({"type": "vector", "default": 1}, 'the job type gives it the unknown type "vector".'),
            (
                {"type": "string", "choices": ["A", "B"], "visible": "web", "eval": "'C'"},
                '"C" is not one of A, B.',
            ),
        ],
    )
    def test_a_value_of_the_wrong_type_is_explained(
        self, setting: dict[str, Any], sentence: str
    ) -> None:
        assert sentence in error_of(setting)


def test_values_are_converted_and_limited() -> None:
    assert converted({"type": "string"}, Path("/out")) == str(Path("/out"))
    assert converted({"type": "int32"}, 24.0) == 24
    assert type(converted({"type": "int32"}, 24.0)) is int
    assert type(converted({"type": "float"}, 24)) is float
    assert converted({"type": "bool"}, 1) is True
    assert converted({"type": "int32", "propargs": {"min": 0, "max": 32}}, 99) == 32
    assert converted({"type": "float", "propargs": {"min": 0.5}}, 0) == 0.5
    with pytest.raises(NoValue):
        converted({"type": "int32"}, "")


@pytest.mark.parametrize(
    ("n", "parts"),
    [(2, "path/to"), (1, "to"), (0, "."), (-1, "."), (9, "complex/path/to")],
)
def test_last_n_dir_parts_returns_a_relative_path(n: int, parts: str) -> None:
    last_n_dir_parts = names_for(SimpleNamespace(context=None), "/complex/path/to/shot.blend", "")[
        "last_n_dir_parts"
    ]
    assert last_n_dir_parts(n) == Path(parts)
    assert last_n_dir_parts(n, "/complex/path/to/another.blend") == Path(parts)


@pytest.mark.parametrize("path", ["\\\\nas\\film\\out", "P:\\film\\out"])
def test_a_path_of_windows_does_not_become_one_below_this_folder(path: str) -> None:
    bpy = SimpleNamespace(
        context=None, path=SimpleNamespace(abspath=lambda text: text.replace("//", "/film/"))
    )
    abspath = names_for(bpy, "/film/shot.blend", "job")["abspath"]
    assert str(abspath(path)) == path
    assert abspath("//out/..") == Path("/film").absolute()

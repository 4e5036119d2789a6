"""Templates are resolved, and refused, as the wheel's Blender does."""

import json

import pytest

from flamenco_p2p.common.formats.path_templates import PathTemplates
from tests.support.projects.blenders import NEW, make
from tests.support.versions import embedded_version

pytestmark = [pytest.mark.on_windows, pytest.mark.each_wheel]

PROJECT = """schema_version = 1
name = "A/film"
variables = [
    { name = "word", type = "STRING", subtype = "NONE", value = "a:b {fps}" },
    { name = "place", type = "STRING", subtype = "FILEPATH", value = "/a/{b}" },
    { name = "take", type = "INTEGER", value = -7 },
    { name = "share", type = "FLOAT", value = 2.1 },
    { name = "half", type = "FLOAT", value = 2.5 },
]
"""
NAMES = "blend_name blend_name_lib blend_dir blend_dir_lib project_root project_name word place"
NUMBERS = "take share half fps resolution_x resolution_y"
FORMATS = ("", ":#", ":####", ":.##", ":###.#", ":", ":#.", ":x", ":#.#.#")
TEMPLATES = [
    *(f"{{{name}{form}}}" for name in NAMES.split() for form in ("", ":##")),
    *(f"{{{name}{form}}}" for name in NUMBERS.split() for form in FORMATS),
    *("{scene_name}", "{camera_name}", "{shot}", "{}", "{", "a}", "{a{fps}}", "{{fps}}"),
    *("{{{fps}}}", "}}{{"),
]


def test_each_template_has_blenders_value_or_is_a_mistake(tmp_path):
    (tmp_path / ".blender_project").mkdir()
    (tmp_path / ".blender_project/project.toml").write_text(PROJECT)
    (folder := tmp_path / "shots").mkdir()
    (folder / "templates.json").write_text(json.dumps(TEMPLATES))
    make(NEW, folder, "resolve_templates")
    templates = PathTemplates(embedded_version(), str(folder / "a {b}.c.blend"))
    scene = {"fps": 24.0, "resolution_x": 1920, "resolution_y": 1080}
    scene |= {"scene_name": "Scene", "camera_name": "Camera"}
    found = {one: templates.split(templates.resolve(one, **scene))[0] for one in TEMPLATES}
    found |= {one: None for one in TEMPLATES if templates.mistake(one, of_render=True)}
    assert found == json.loads((folder / "answers.json").read_text())


def test_variables_of_a_render_stay_in_the_template():
    templates = PathTemplates((5, 0), "/film/{a}.blend")
    resolved = templates.resolve("//{blend_name}/{fps:##}{{")
    assert templates.split(resolved) == ("//{a}/", "{fps:##}{{")


def test_braces_are_text_before_templates_came():
    templates = PathTemplates((4, 4), "/film/a.blend")
    assert templates.split(templates.resolve("{blend_name}{{")) == ("{blend_name}{{", "")
    assert not templates.mistake("{", of_render=True)

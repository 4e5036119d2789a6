"""Inside Blender and from the file, a stack of compositor effects is read as Blender runs it."""

import asyncio
import json

import pytest

from flamenco_p2p.submit.blend import compositor, scene_checks
from flamenco_p2p.submit.blend.data_blocks import Blend
from flamenco_p2p.submit.blend.scan import scan_blend
from tests.support.projects.blenders import NEW, make

pytestmark = pytest.mark.bpy("5.3")


@pytest.fixture(scope="module")
def file(tmp_path_factory):
    make(NEW, folder := tmp_path_factory.mktemp("effects"), "make_effects")
    return folder / "effects.blend"


@pytest.fixture
def answers(file):
    return json.loads(file.with_suffix(".json").read_text())


def scenes_of(blend):
    return {one.title: one for one in blend.data_blocks.values() if one.kind == b"SC"}


def test_both_readers_name_the_scenes_that_blender_renders(file, answers):
    rendered = {name: one["rendered"] for name, one in answers.items()}
    assert rendered["other_first"] == ["other"] != rendered["other_between"]
    assert {name: one["scenes"] for name, one in answers.items()} == rendered
    with Blend(file) as blend:
        found = {n: compositor.composed_scenes(blend, scenes_of(blend)[n]) for n in rendered}
    assert {name: sorted(one.title for one in some) for name, some in found.items()} == rendered


def test_the_first_effect_reads_the_first_view_layer(answers):
    assert (answers["plain"]["layers"], answers["other_first"]["layers"]) == (["ViewLayer"], [])


def test_only_effects_that_are_rendered_save_and_need_files(file, tmp_path):
    with Blend(file) as blend:
        folders = {one[0] for one in scene_checks.node_paths(blend, scenes_of(blend)["saving"])}
    assert folders == {"//first/", "//last/"}
    problems = asyncio.run(scan_blend(file, tmp_path, scene="saving")).blocking_problems
    said = " ".join(one.sentence for one in problems)
    assert [name for name in ("first", "off", "last") if f"{name}.png" in said] == ["first", "last"]

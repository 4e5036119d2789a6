"""Runs the tests of `inside` in real Blenders: an installed one, and the newest wheel."""

from __future__ import annotations

import ast
import json
import os
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from flamenco_p2p.distribution.archives import addon_archive
from flamenco_p2p.in_blender import loader
from tests.integration.farm.terminal import LIMIT_S, Farm
from tests.support.embedded import EMBEDDED_BLENDER, inherited_variables
from tests.support.leftovers import leaving_nothing_behind

pytestmark = pytest.mark.main_blender

HERE = Path(__file__).parent
INSIDE = HERE / "inside.py"
INSTALL = Path(loader.__file__)
BLENDERS = {
    "installed": (shutil.which("blender") or "blender",),
    "embedded": EMBEDDED_BLENDER,
}
# Root can write to read-only files unless it drops this capability.
MODEST = (*("setpriv", "--bounding-set", "-dac_override"),) if os.geteuid() == 0 else ()
QUICK = "test_frames_arrive_in_the_folder_of_the_scene"
DIFFERING = {
    "test_disabling_the_add_on_removes_everything_and_enabling_works_again",
    "test_the_add_on_can_be_uninstalled",
    "test_the_buttons_fix_the_problems",
    "test_a_video_format_is_no_problem",
    "test_warnings_are_whole_sentences_at_any_width",
    "test_labels_of_settings_fit_into_the_properties_at_their_usual_width",
    "test_a_scene_needs_a_camera_only_if_it_is_rendered",
    "test_scenes_used_by_the_compositor_need_cameras",
    "test_only_rendered_simulations_have_to_be_baked",
    "test_the_image_of_the_farm_ends_in_render_result_as_a_local_one",
    "test_frames_lie_where_render_animation_saves_them",
    "test_passes_lie_where_render_animation_saves_them_and_others_are_named",
    "test_an_unknown_variable_leaves_the_panel_working_and_is_refused_with_a_remedy",
    "test_a_video_lies_where_render_animation_saves_it",
    "test_the_panel_has_45_words_and_10_controls_at_most_while_a_set_renders",
    "test_after_an_edit_the_button_keeps_the_frames_that_it_leaves_alone",
    "test_each_kind_of_setting_has_a_matching_property",
    "test_frames_are_chosen_from_markers_keyframes_and_the_preview_range",
    "test_an_addon_that_the_scene_uses_is_copied_if_the_artist_agrees",
    "test_only_the_moved_files_that_were_named_are_used",
    "test_a_right_click_adds_any_property_with_its_present_value",
    "test_an_input_of_geometry_nodes_is_found_by_its_path_from_before_blender_5_2",
    QUICK,
}
"""These meet what differs between versions. All others run in Blender 3.4 and the wheel 5.2."""
TESTS = [
    node.name
    for path in sorted(HERE.glob("inside*.py"))
    for node in ast.parse(path.read_text(encoding="utf-8")).body
    if isinstance(node, ast.FunctionDef) and node.name.startswith("test_")
]


@pytest.fixture(scope="module", autouse=True)
def nothing_left_behind() -> Iterator[None]:
    """Check once, since all tests share the node."""
    with leaving_nothing_behind():
        yield


@pytest.fixture(scope="module")
def farm(nothing_left_behind: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Farm]:
    """A node with a worker."""
    farm = Farm(tmp_path_factory.mktemp("farm"))
    shutil.copytree(HERE / "job_types", farm.data_dir / "job-types")
    farm.start()
    yield farm
    farm.stop()


@pytest.fixture(
    scope="module",
    params=[
        pytest.param(k, marks=pytest.mark.blender if k == "installed" else ()) for k in BLENDERS
    ],
)
def outcome(request: pytest.FixtureRequest, farm: Farm) -> dict[str, str]:
    """The result of each selected test in a Blender."""
    folder = farm.folder / request.param
    scenes = folder / "scenes"
    scenes.mkdir(parents=True)
    archive = folder / addon_archive().name
    archive.write_bytes(addon_archive().content)
    written = folder / "outcome.json"
    cases = (one.callspec.params for one in request.session.items if _runs_inside(one))
    selected = ",".join(one["name"] for one in cases if one["outcome"] == request.param)
    kept = {
        key: text for key, text in os.environ.items() if not key.startswith(("PYTHON", "BLENDER"))
    }
    done = subprocess.run(
        [*MODEST, *BLENDERS[request.param], "-b", "--python", str(INSIDE), "--", selected,
         str(written), str(archive), str(INSTALL), str(scenes)],
        env={**kept, "FLAMENCO_P2P_DATA_DIR": str(farm.data_dir), "HOME": str(folder),
             "XDG_CONFIG_HOME": str(folder / "config"), "TMPDIR": str(folder)},
        stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=900, check=False,
    )  # fmt: skip
    assert written.exists(), done.stdout[-5000:]
    return json.loads(written.read_text(encoding="utf-8"))


def _runs_inside(test: pytest.Function) -> bool:
    return test.function is test_in_blender


def _marks_of(name: str) -> list[pytest.MarkDecorator]:
    marks = [pytest.mark.each_wheel, pytest.mark.real_program] if name in DIFFERING else []
    return [*marks, pytest.mark.in_quick] if name == QUICK else marks


def test_the_tests_for_each_version_exist() -> None:
    assert DIFFERING.issubset(TESTS)


@pytest.mark.timeout(1000)
@pytest.mark.parametrize("name", [pytest.param(one, marks=_marks_of(one)) for one in TESTS])
def test_in_blender(outcome: dict[str, str], name: str) -> None:
    assert not outcome[name], outcome[name]


@pytest.mark.blender
@pytest.mark.each_wheel
@pytest.mark.real_program
def test_commands_install_and_uninstall_the_add_on(
    farm: Farm, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for kind in ("CONFIG", "SCRIPTS", "EXTENSIONS"):
        monkeypatch.setenv(f"BLENDER_USER_{kind}", str(tmp_path / kind.lower()))
    done = farm.run("addon", "uninstall", "--blender", *BLENDERS["installed"])
    assert "is not installed in Blender" in done.stdout
    assert not [*tmp_path.rglob("userpref.blend")]  # the preferences are not written without need
    done = farm.run("addon", "install", "--blender", *BLENDERS["installed"])
    assert "Installed into Blender" in done.stdout
    assert [*tmp_path.rglob("blender_manifest.toml")]
    assert _node_found_in_blender() == (farm.data_dir / "address").read_text().strip()
    done = farm.run("addon", "uninstall", "--blender", *BLENDERS["installed"])
    assert "Removed from Blender" in done.stdout
    assert not [*tmp_path.rglob("blender_manifest.toml")]


def _node_found_in_blender() -> str:
    """Return the address that the installed add-on finds without any hint."""
    script = (  # as an extension, it has another name
        "import sys; (one,) = (v for k, v in sys.modules.items() if k.endswith('core.find_node')); "
        "print('found', one.own_node().url)"
    )
    kept = inherited_variables()
    done = subprocess.run(
        [*BLENDERS["installed"], "-b", "--python-expr", script],
        env=kept, capture_output=True, text=True, timeout=LIMIT_S, check=True,
    )  # fmt: skip
    return next(line[6:] for line in done.stdout.splitlines() if line.startswith("found "))

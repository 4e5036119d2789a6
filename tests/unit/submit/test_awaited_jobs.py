"""Which paths of a new job lead to results of the job that it waits for."""

import pytest

from flamenco_p2p.farm.files import OutputFile
from flamenco_p2p.rules.files.awaited_results import AwaitedJob, place_results
from flamenco_p2p.rules.files.checkout_layout import CheckoutLayout
from flamenco_p2p.submit.blend.awaited_paths import AwaitedPaths
from flamenco_p2p.submit.blend.data_blocks import FileReference
from flamenco_p2p.submit.context import awaited_settings

pytestmark = pytest.mark.on_windows

SHOT = AwaitedJob(id="", name="shot", root=b"/film/render", folders=("shot/today",))
MADE = ("shot/today/0001.png", "shot/today/shot.mp4", "shot/today/passes/z1.exr")


@pytest.mark.parametrize(
    ("name", "expected"),
    [("", MADE), ("/*.png", MADE[:1]), ("/####", MADE[:1]), ("/shot.mp4", MADE[1:2])],
)
def test_a_setting_may_name_a_folder_a_pattern_or_a_file(name: str, expected) -> None:
    value = f"/film/render/shot/today{name}"
    settings = {"frames_in": value, "render_output_path": "/film/render/edit/today/####"}
    assert awaited_settings(settings, [SHOT], "/film/render") == [value]
    paths = AwaitedPaths([SHOT])
    assert paths.add_setting(value)
    listed = paths.files(CheckoutLayout(path for _, path in paths.found_by_name))
    placed = place_results(listed, [OutputFile(one, "", 0) for one in MADE])
    assert [place for place, _ in placed] == [f"film/render/{one}" for one in expected]


def test_a_texture_stays_missing_although_the_frames_are_saved_into_its_project() -> None:
    paths = AwaitedPaths([AwaitedJob(id="", name="shot", root=b"/film", folders=("",))])
    assert paths.add(FileReference(""), "/film/0001.png", "image", shown=True)
    assert not paths.add(FileReference(""), "/film/textures/wood.png", "image", shown=True)


def test_a_scene_that_lacks_files_is_told_where_the_job_before_saves() -> None:
    paths = AwaitedPaths([SHOT])
    assert not paths.add(FileReference(""), "/film/shot/0001.png", "image", shown=True)
    assert not [*paths.notes(lacks_files=False)]
    (note,) = paths.notes(lacks_files=True)
    assert "“shot” saves into “/film/render/shot/today”" in note.sentence

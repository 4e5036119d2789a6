"""A new version keeps the frames whose keys the farm has pictures for, wherever these are."""

import json
import shutil
from pathlib import Path

import pytest
from PIL import Image

from tests.integration.farm.studio import NO_VIDEO, patiently, run_command
from tests.integration.farm.test_new_versions import SUBMIT, pictures
from tests.integration.farm.test_new_versions import shot as shot
from tests.integration.farm.test_new_versions import versions as versions
from tests.support.projects.shots import paint

pytestmark = pytest.mark.usefixtures("forked_blender", "forked_bpy", "forked_nodes")

SHORT = ("--frames", "5-14")
UNRECORDED = "--no-holds"  # workers then make no keys, like those of 0.3.0


def save_with_backup(shot, version):
    (shot.folder / "shot.blend").replace(shot.folder / "shot.blend1")
    shot.save(version)


@pytest.mark.parametrize("way", ["peer", "shared"])
def test_frames_are_kept_where_comparing_files_tells_nothing(shot, way):
    options = *SHORT, "--way", way
    first = shot.render(*options, UNRECORDED)
    save_with_backup(shot, "fixed in the NLA")
    estimate = shot.check(*options, "--changed-frames")
    assert (estimate["is_estimate"], estimate["notice"]["code"]) == (True, "renders-changed")
    second = shot.render(*options, "--changed-frames")
    assert shot.kept(second)["frames"] == "5-9,13,14"  # the others are changed or checked
    assert pictures(first) != pictures(second) == pictures(shot.render(*options))


@pytest.mark.parametrize("options", [("--output", "scene"), ("--way", "shared")])
def test_retimed_frames_get_earlier_pictures_with_their_own_metadata(shot, options):
    before = pictures(shot.render(*SHORT, *options))
    save_with_backup(shot, "retimed")
    second = shot.render(*SHORT, *options, "--changed-frames")
    assert shot.kept(second)["frames"] == "9-14"
    assert pictures(second)[3:] == before[:-3]
    (last,) = Path(second["settings"]["render_output_path"]).parent.glob("*14.png")
    with Image.open(last) as picture:
        assert (picture.info["Frame"], picture.info["Time"]) == ("14", "00:00:00:14")


def test_the_farm_names_frames_that_get_another_ones_picture_and_those_that_it_checks(shot):
    shot.render(*SHORT)
    shot.save("retimed")
    said = shot.farm.run(*SUBMIT, *SHORT, "--changed-frames", "--wait")
    text = " ".join((said.stdout + said.stderr).split())
    assert "picture of another frame number: 8-14." in text
    assert "Rendered as a check: 8." in text


def test_an_undone_fix_gets_the_pictures_of_the_version_before(shot):
    options = *SHORT, "--output", "scene", "--changed-frames"
    first = shot.render(*options)
    before = pictures(first)
    shot.save("brighter")
    assert shot.kept(shot.render(*options)) is None
    shot.save("selected")
    third = shot.render(*options)
    assert [one["job_id"] for one in shot.kept(third)["versions"]] == [first["id"]]
    assert (shot.kept(third)["count"], pictures(third)) == (9, before)


def test_frames_whose_files_are_gone_are_not_called_kept(shot):
    first = shot.render(*SHORT)
    (lost,) = Path(first["settings"]["render_output_path"]).parent.glob("*14.png")
    lost.unlink()
    said = shot.farm.run(*SUBMIT, *SHORT, "--changed-frames", "--paused")
    assert "Frames to render: 14." in said.stdout + said.stderr
    assert "All frames are kept" not in said.stdout + said.stderr


def test_a_numbered_file_keeps_frames_but_one_with_another_name_does_not(shot, versions):
    shot.render(*SHORT)

    def kept_by(name):
        shutil.copy(versions / "fixed.blend", file := shot.folder / name)
        command = "submit", str(file), *NO_VIDEO, *SHORT, "--changed-frames", "--paused"
        return shot.kept(shot.farm.answer(*command))

    assert kept_by("shot_v02.blend")["count"] == 7
    assert kept_by("other.blend") is None


@pytest.mark.parametrize("way", ["peer", "shared"])
def test_missing_keys_are_not_made_with_a_texture_of_today(shot, way):
    shot.render(*SHORT, "--way", way, UNRECORDED)
    paint(shot.folder / "wood.png", "red")
    second = shot.farm.answer(*SUBMIT, *SHORT, "--way", way, "--changed-frames", "--paused")
    assert shot.kept(second) is None


def test_frames_that_lacked_a_texture_are_not_kept_once_it_is_there(shot):
    away = (shot.folder / "wood.png").rename(shot.farm.folder / "wood.png")
    shot.render(*SHORT, "--missing-ok", UNRECORDED)
    away.rename(shot.folder / "wood.png")
    assert shot.kept(shot.farm.answer(*SUBMIT, *SHORT, "--changed-frames", "--paused")) is None


def test_a_try_that_a_shared_job_has_rendered_is_not_taken_for_its_submitted_file(shot):
    options = *SHORT, "--way", "shared"
    job = shot.farm.answer(*SUBMIT, *options, "--paused")
    shot.save("brighter")
    shot.farm.run("resume", job["id"])
    patiently(lambda: shot.farm.answer("jobs", job["id"])["status"] == "completed")
    shot.save("first")
    assert shot.out_of_date(*options)
    second = shot.farm.answer(*SUBMIT, *options, "--changed-frames", "--paused")
    assert second["id"] != job["id"]
    assert shot.kept(second) is None


def test_the_job_names_what_prevents_keys(shot):
    shot.render(*SHORT)
    shot.save("with a handler")
    second = shot.farm.answer(*SUBMIT, *SHORT, "--changed-frames", "--paused")
    assert shot.kept(second) is None
    assert "Python handler" in " ".join(shot.farm.run("jobs", second["id"]).stdout.split())


def test_files_keep_nothing_where_cycles_remembers_an_edited_frame(shot):
    shot.save("displaced")
    shot.render()
    shot.save("displaced and fixed")
    assert shot.check("--changed-frames")["kept"] == 18
    second = shot.farm.answer(*SUBMIT, "--changed-frames", "--paused")
    assert shot.kept(second) is None
    assert "Persistent Data" in " ".join(shot.farm.run("jobs", second["id"]).stdout.split())


def test_only_a_machine_that_renders_runs_scripts_for_keys_unasked(shot, tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))

    def without_node(*options):
        command = "submit", shot.folder / "shot.blend", "--manager", shot.farm.url, "--json"
        return run_command(tmp_path / "laptop", *command, *NO_VIDEO, *SHORT, *options)

    without_node("--wait")
    shot.render(*SHORT)
    save_with_backup(shot, "with a panel")
    assert shot.kept(shot.farm.answer(*SUBMIT, *SHORT, "--changed-frames", "--paused"))
    second = json.loads(without_node("--changed-frames", "--paused").stdout)
    assert "Auto Run" in " ".join(shot.farm.run("jobs", second["id"]).stdout.split())

"""Another look is finished from raw passes, and a video from earlier frames, without rendering."""

import shutil
import subprocess
from pathlib import Path

import pytest

from flamenco_p2p.common.formats.pixel_digests import pixel_digest
from tests.integration.farm.studio import final_status, patiently
from tests.integration.farm.terminal import Farm
from tests.integration.farm.test_back_to_version import version
from tests.integration.farm.test_broken_machines import statuses
from tests.integration.farm.test_final_video import red_frames
from tests.integration.farm.test_kept_by_keys import save_with_backup
from tests.integration.farm.test_new_versions import SUBMIT, Shot, pictures
from tests.support.projects.blenders import NEW, make
from tests.support.projects.shots import paint
from tests.support.small_disk import small_disk

pytestmark = pytest.mark.usefixtures("forked_blender", "forked_bpy", "forked_nodes")

CHANGED = "--changed-frames"
REUSED = 7  # of 8 frames; one is rendered as a check


@pytest.fixture(scope="module")
def looks(tmp_path_factory):
    make(NEW, folder := tmp_path_factory.mktemp("looks"), "make_looks")
    return folder


@pytest.fixture
def shot(farm, looks):
    for one in raw_passes(farm):
        one.unlink()
    return Shot(farm, looks)


@pytest.fixture
def switched_off(farm):
    farm.run("settings", "files.raw_passes", "false")
    yield
    farm.run("settings", "files.raw_passes", "true")


def finished_again(shot, job):
    return shot.ask("GET", f"/jobs/{job['id']}").json().get("finished_again", 0)


def resumed(shot, job):
    shot.farm.run("resume", job["id"])
    assert final_status(shot.farm, job["id"]) == "completed"
    return job


def raw_passes(farm):
    return sorted((farm.data_dir / "raw-passes").glob("*.exr"))


def video(job):
    (file,) = Path(job["settings"]["render_output_path"]).parent.glob("*.mp4")
    command = "ffmpeg", "-v", "error", "-i", file, "-f", "md5", "-"
    return subprocess.run(command, check=True, capture_output=True).stdout


@pytest.mark.parametrize("way", ["peer", "shared"])
def test_each_new_look_equals_a_full_render(shot, way):
    first = shot.render("--way", way)
    for look in ("graded", "darker"):
        save_with_backup(shot, look)
        second = shot.render(CHANGED, "--way", way)
        assert finished_again(shot, second) == REUSED
    assert len(raw_passes(shot.farm)) == 8
    assert pictures(first) != pictures(second) == pictures(shot.render("--way", way))


def test_the_submission_and_the_job_say_so_and_files_shows_the_size(shot):
    shot.render()
    shot.save("graded")
    said = shot.farm.run(*SUBMIT, CHANGED, "--wait")
    assert "to finish without rendering: 1-8" in said.stdout + said.stderr
    assert "has finished 7 frames without rendering" in said.stdout + said.stderr
    newest = shot.farm.answer("jobs")["jobs"][-1]
    changes = version(shot, newest)["changes"]
    assert changes == "the exposure changed, the node group “Look” changed"
    size = sum(one.stat().st_size for one in raw_passes(shot.farm))
    assert shot.farm.answer("files")["raw_passes_bytes"] == size > 0


def test_a_single_picture_is_its_own_check_and_is_not_promised_without_a_render(shot):
    shot.render("--frames", "1")
    shot.save("graded")
    said = shot.farm.run(*SUBMIT, "--frames", "1", CHANGED, "--wait")
    assert "without rendering" not in said.stdout + said.stderr


def test_a_version_for_review_with_a_burnt_in_date_is_finished_without_it(shot):
    shot.save("for review")
    shot.render()
    shot.save("first")
    final = shot.render(CHANGED)
    assert finished_again(shot, final) == REUSED
    assert pictures(final) == pictures(shot.render())
    shot.save("for review")
    assert finished_again(shot, shot.render(CHANGED)) == 0


def test_retouched_frames_get_into_the_video_of_a_new_version(shot):
    first = shot.render()
    for frame in Path(first["settings"]["render_output_path"]).parent.glob("*[35].png"):
        paint(frame, "red")
    shot.save("video")
    job = shot.farm.answer("submit", "shot/shot.blend", CHANGED, "--wait")
    (made,) = Path(job["settings"]["render_output_path"]).parent.glob("*.mp4")
    assert [at + 1 for at, is_red in enumerate(red_frames(made)) if is_red] == [3, 5]


def test_file_output_nodes_follow(shot):
    def passes():
        return {one.name: pixel_digest(one) for one in shot.folder.rglob("*plain*.png")}

    shot.render()
    shot.save("graded with passes")
    assert finished_again(shot, shot.render(CHANGED)) == REUSED
    assert len(finished := passes()) == 8
    for one in shot.folder.rglob("*plain*.png"):
        one.unlink()
    shot.render()
    assert finished == passes()


def test_what_the_engine_sees_is_rendered(shot):
    shot.render()
    shot.save("graded and fixed")
    second = shot.render(CHANGED)
    assert finished_again(shot, second) == REUSED - 1
    assert pictures(second) == pictures(shot.render())
    shot.save("with mist")
    assert finished_again(shot, shot.render(CHANGED)) == 0


def test_frames_whose_passes_are_deleted_or_damaged_are_rendered(shot):
    shot.render()
    deleted, flipped, cut, *_ = raw_passes(shot.farm)
    deleted.unlink()
    flipped.write_bytes(flipped.read_bytes()[:-4] + b"flip")
    cut.write_bytes(cut.read_bytes()[:900])
    shot.save("graded")
    second = shot.render(CHANGED)
    assert finished_again(shot, second) == REUSED - 3
    shutil.rmtree(shot.farm.data_dir / "raw-passes")
    assert pictures(second) == pictures(shot.render())


def test_a_disk_that_fills_up_in_mid_job_only_costs_passes(shot):
    folder = shot.farm.data_dir / "raw-passes"
    shutil.rmtree(folder, ignore_errors=True)
    with small_disk(folder) as disk:
        if not disk.is_mounted:
            pytest.skip("Only root can mount a small disk")
        first = shot.farm.answer(*SUBMIT)
        patiently(lambda: raw_passes(shot.farm))
        disk.fill()
        assert final_status(shot.farm, first["id"]) == "completed"
        shot.save("graded")
        second = shot.render(CHANGED)
        assert finished_again(shot, second) == len(raw_passes(shot.farm)) - 1
        assert pictures(second) == pictures(shot.render())


def test_frames_go_to_the_machine_with_their_passes_unless_it_is_killed(started, looks, tmp_path):
    shot, berta = Shot(started, looks), Farm(tmp_path / "berta")
    berta.folder.mkdir()
    joins = "--temporary", "--leave-after", "1h", "--join", started.url.removeprefix("http://")
    address = "--host", "127.0.0.1", "--port", "0", "--no-discovery"
    with berta.running(*address, "--name", "berta", *joins) as node:
        patiently(lambda: statuses(started) == {"anna": "awake", "berta": "awake"})
        started.run("worker", "anna", "sleep")
        patiently(lambda: statuses(started)["anna"] == "asleep")
        shot.render()
        started.run("worker", "anna", "wake")
        patiently(lambda: statuses(started)["anna"] == "awake")
        shot.save("graded")
        assert finished_again(shot, shot.render(CHANGED)) == REUSED
        node.kill()
    shot.save("darker")
    third = shot.render(CHANGED)
    assert finished_again(shot, third) == 0
    assert pictures(third) == pictures(shot.render())


def test_passes_that_blender_cannot_write_do_not_fail_a_frame(shot):
    shot.save("wide pixels")
    job = shot.render()
    assert (job["status"], len(pictures(job))) == ("completed", 8)
    assert "rror" not in shot.farm.run("jobs", job["id"]).stdout


def test_the_setting_switches_them_off(shot, switched_off):
    shot.render()
    assert raw_passes(shot.farm) == []


def test_a_shared_file_that_is_saved_again_is_rendered(shot):
    options = "--way", "shared", CHANGED
    shot.render(*options)
    save_with_backup(shot, "graded")
    said = shot.farm.run(*SUBMIT, *options, "--paused")
    assert "without rendering: 1-8" in said.stdout + said.stderr
    job = shot.farm.answer("jobs")["jobs"][-1]
    shot.save("graded and fixed")
    assert finished_again(shot, resumed(shot, job)) == 0


def test_passes_do_not_count_after_a_later_override(shot):
    shot.render()
    shot.save("darker")
    job = shot.farm.answer(*SUBMIT, CHANGED, "--paused")
    shot.farm.run("override", job["id"], "samples=2")
    assert finished_again(shot, resumed(shot, job)) == 0


@pytest.mark.parametrize("first", ["first", "deeper"])
def test_pictures_become_a_video_without_raw_passes(shot, first, switched_off):
    shot.save(first)
    shot.render()
    for name in ("video", "other codec"):
        shot.save(name)
        job = shot.farm.answer("submit", "shot/shot.blend", CHANGED, "--wait")
        assert shot.kept(job)["count"] == REUSED
    if first == "first":
        assert video(job) == video(shot.farm.answer("submit", "shot/shot.blend", "--wait"))


@pytest.mark.parametrize("first", ["first", "deeper"])
def test_the_check_of_kept_frames_accepts_pictures_for_a_video(shot, first):
    shot.save(first)
    shot.render()
    shot.save("fixed video")
    job = shot.farm.answer("submit", "shot/shot.blend", CHANGED, "--wait")
    assert shot.kept(job)["count"] >= 4


def test_transparent_pictures_are_not_kept_for_a_video_without_alpha(shot):
    shot.save("transparent")
    shot.render()
    shot.save("transparent video")
    job = shot.farm.answer("submit", "shot/shot.blend", CHANGED, "--wait")
    assert (shot.kept(job), finished_again(shot, job)) == (None, REUSED)
    assert video(job) == video(shot.farm.answer("submit", "shot/shot.blend", "--wait"))

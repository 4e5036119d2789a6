"""Many files at once, only those that are out of date, and rendering a job again."""

import os
import re
import shutil
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

import pytest

import flamenco_p2p
from blender_addon.core.find_node import DATA_DIR, own_node
from blender_addon.core.watch import Watch
from flamenco_p2p.common.machine.node_search import read_token
from flamenco_p2p.library import job_builder
from flamenco_p2p.submit import job_settings
from tests.integration.farm.api.requests import eventually
from tests.integration.farm.studio import NO_VIDEO, ONE_TRY, P2P, patiently, save_scenes
from tests.integration.farm.terminal import LIMIT_S, Farm
from tests.integration.farm.test_artists_blender import write_colours
from tests.support.projects.shots import make_film, paint, save_templates

pytestmark = [pytest.mark.blender, pytest.mark.usefixtures("forked_blender", "forked_nodes")]

Film = Callable[..., Path]

WITH_OWN_PRIORITY = """
const simple = require("flamenco-p2p/simple_blender_render.js");
const priority = require("./priority.json");
const JOB_TYPE = { ...simple.JOB_TYPE, label: "Mine" };
function compileJob(job) {
  job.priority = priority;
  simple.compileJob(job);
}
"""


@pytest.fixture(scope="module")
def templates(tmp_path_factory: pytest.TempPathFactory) -> Path:
    save_templates(folder := tmp_path_factory.mktemp("templates"))
    return folder


@pytest.fixture
def film(templates: Path, tmp_path: Path) -> Film:
    return partial(make_film, templates, tmp_path / "shots")


def submit(farm: Farm, *options: str) -> dict[str, Any]:
    return {job["name"]: job for job in farm.answer("submit", "shots", "--paused", *options)}


def out_of_date(farm: Farm, *options: str) -> list[str]:
    checked = farm.answer("submit", "shots", "--changed", "--check", *options)
    return [cause for shot in checked for cause in shot["causes"]]


def ask(farm: Farm, method: str, path: str, body: object = None, **headers: str) -> Any:
    with farm.api() as api:
        return api.ask(method, P2P + path, body, headers=headers)


def causes(farm: Farm, job: Any) -> list[str]:
    return ask(farm, "GET", f"/jobs/{job['id']}/changes").json()["causes"]


def render_again(farm: Farm, job: Any) -> flamenco_p2p.Job:
    answer = ask(farm, "POST", f"/jobs/{job['id']}/render-again")
    answer.says(200)
    (new,) = answer.json()["job_ids"]
    return flamenco_p2p.Farm(data_dir=farm.data_dir).job(new)


def test_only_the_shots_with_a_changed_texture_are_opened_and_submitted(
    farm: Farm, film: Film, monkeypatch: pytest.MonkeyPatch
) -> None:
    folder = film(a="wood", b="smoke", c="wood")
    first = farm.answer("submit", "shots", "--wait", *NO_VIDEO)
    assert [job["set"]["labels"] for job in first] == [{"file": name} for name in "abc"]
    assert len({job["set"]["id"] for job in first}) == 1
    paint(folder / "wood.png", "red")
    for touched in ("b.blend", "props.blend", "cache/smoke_0001.png"):
        os.utime(folder / touched, (1, 1))
    opened, check = set(), job_builder.check_request  # precedes each scan, and each Blender
    monkeypatch.setattr(job_builder, "check_request", lambda r: opened.add(r.file.stem) or check(r))
    command = ("submit", "shots", "--changed", "--paused", *NO_VIDEO)
    assert "2 of 3 are out of date: wood.png changed." in farm.run(*command).stderr
    assert "All 3 are up to date." in farm.run(*command).stderr
    assert opened == {"a", "c"}
    with farm.api() as api:
        assert sorted(job["name"] for job in api.get("/jobs")["jobs"]) == [*"aabcc"]


@pytest.mark.parametrize("way", ["peer", "shared"])
def test_new_vanished_and_changed_files_are_named(farm: Farm, film: Film, way: str) -> None:
    folder = film(a="smoke")
    job = submit(farm, "--way", way)["a"]
    os.utime(folder / "a.blend", (1, 1))
    paint(folder / "cache/unrelated.png", "red")
    assert out_of_date(farm) == causes(farm, job) == []
    (folder / "cache/smoke_0001.png").rename(folder / "cache/smoke_0002.png")
    shutil.copy(folder / "a.blend", folder / "props.blend")
    named = ["smoke_0001.png is gone", "smoke_0002.png is new", "props.blend changed"]
    assert causes(farm, job) == named


def test_waiting_ends_with_the_texture_that_was_missing(farm: Farm, film: Film) -> None:
    (film(a="wood") / "wood.png").unlink()
    said = farm.run("submit", "shots/a.blend", "--missing-ok", "--wait", *NO_VIDEO)
    assert "wood.png" in said.stderr.partition("is submitted")[2]


def test_broken_files_are_listed_and_the_others_go(farm: Farm, film: Film) -> None:
    folder = film(a="wood", b="smoke", c="wood")
    (folder / "bad.blend").write_text("no scene")
    (folder / "wood.png").unlink()
    done = farm.run("submit", "shots", "--paused", "--no-missing-ok", expect=1)
    missing, broken = sorted(done.stdout.splitlines()[2:])
    assert missing.startswith("a, c ")
    assert "wood.png" in missing
    assert "is not a Blender file" in broken
    assert "shots is submitted: 1 job." in done.stderr

    library = flamenco_p2p.Farm(data_dir=farm.data_dir)
    jobs, failed, why = library.submit_files(folder / "b*", changed=True)
    assert (jobs, [*failed], [*why]) == ([], ["bad"], ["bad"])
    (lacking,) = library.submit_files(folder / "a.blend", paused=True).jobs
    paint(folder / "wood.png", "red")
    assert causes(farm, lacking.data) == ["wood.png is new"]


def test_drafts_other_settings_and_lost_jobs_do_not_count(farm: Farm, film: Film) -> None:
    film(a="wood")
    submit(farm, "--draft")
    assert out_of_date(farm, "--draft") == []
    job = submit(farm, "--changed")["a"]["id"]
    assert out_of_date(farm, "--priority", "9", "--set", "chunk_size=5") == []
    assert out_of_date(farm, "--frames", "5") == ["settings differ (frames)"]
    ask(farm, "PUT", f"/jobs/{job}/overrides", {"overrides": {"samples": 2}})
    assert out_of_date(farm) == ["settings differ (samples)"]
    farm.run("cancel", job)
    assert out_of_date(farm) == ["the last job is canceled"]
    farm.run("delete", job, "--yes")
    assert out_of_date(farm) == ["the last job is deleted"]


def test_another_colour_configuration_makes_a_shot_out_of_date(
    farm: Farm, film: Film, monkeypatch: pytest.MonkeyPatch
) -> None:
    config = write_colours(film(a="wood").parent)
    submit(farm)
    monkeypatch.setenv("OCIO", str(config))
    assert out_of_date(farm) == ["the colour configuration changed"]


def test_another_script_of_the_job_type_makes_a_shot_out_of_date(farm: Farm, film: Film) -> None:
    film(a="wood")
    (scripts := farm.data_dir / "job-types").mkdir(exist_ok=True)
    (scripts / "mine.js").write_text(WITH_OWN_PRIORITY)
    (scripts / "priority.json").write_text("40")
    job = submit(farm, "--type", "mine")["a"]
    (scripts / "unused.json").write_text("1")
    assert out_of_date(farm, "--type", "mine") == []
    (scripts / "priority.json").write_text("60")
    assert out_of_date(farm, "--type", "mine") == causes(farm, job) == ["the job type changed"]


def test_a_version_names_the_texture_that_was_taken_away_or_put_back(
    farm: Farm, film: Film
) -> None:
    wood = film(a="wood") / "wood.png"

    def changes_of_new_version() -> str:
        job = farm.answer("submit", "shots/a.blend", "--missing-ok", "--wait", *NO_VIDEO)
        return ask(farm, "GET", f"/jobs/{job['id']}/version").json().get("changes", "")

    assert changes_of_new_version() == ""
    wood.unlink()
    assert changes_of_new_version() == "wood.png is gone"
    paint(wood, "red")
    assert changes_of_new_version() == "wood.png is new"


def test_rendering_again_says_that_it_drops_a_later_override(farm: Farm, film: Film) -> None:
    film(a="wood")
    job = submit(farm, *NO_VIDEO)["a"]["id"]
    farm.run("override", job, "size=50%")
    warning = ask(farm, "POST", f"/jobs/{job}/render-again").json()["warning"]
    assert warning == "Later changes of its overrides are not repeated: size."


def test_frames_with_an_override_that_was_removed_do_not_count(farm: Farm, film: Film) -> None:
    film(a="wood")
    job = submit(farm, *NO_VIDEO)["a"]["id"]
    farm.run("override", job, "size=50%")
    farm.run("resume", job)
    patiently(lambda: farm.answer("jobs", job)["status"] == "completed")
    farm.run("override", job, "--none")
    assert out_of_date(farm, *NO_VIDEO) == ["frames were rendered with other overrides"]
    farm.run("requeue", job)
    assert out_of_date(farm, *NO_VIDEO) == []


def test_requeue_says_that_it_does_not_take_changed_files(farm: Farm, film: Film) -> None:
    folder = film(a="wood")
    job = submit(farm, "--way", "peer")["a"]["id"]
    farm.run("cancel", job)
    paint(folder / "wood.png", "red")
    assert "as they were submitted, although wood.png changed" in farm.run("requeue", job).stderr
    assert "although wood.png changed" in farm.run("frames", job, "1").stderr
    farm.run("pause", job)
    assert "although wood.png changed" in farm.run("resume", job).stderr


def test_a_job_of_another_scene_is_not_a_newer_one(farm: Farm, tmp_path: Path) -> None:
    save_scenes({tmp_path / name: f"scene.name = {name!r}" for name in ("Day", "Night")})

    def job_of(scene: str) -> str:
        shutil.copy(tmp_path / scene, tmp_path / "shot.blend")
        return farm.answer("submit", str(tmp_path / "shot.blend"), "--paused")["id"]

    day, again, _ = map(job_of, ("Day", "Day", "Night"))
    assert ask(farm, "GET", f"/jobs/{day}/changes").json()["newer_job"] == again


def test_a_failed_job_does_not_count(farm: Farm, film: Film) -> None:
    script = film(a="wood") / "broken.py"
    script.write_text("raise ValueError")
    farm.run(*ONE_TRY)
    farm.run("submit", "shots", "--script", str(script), "--wait", expect=1)
    assert out_of_date(farm, "--script", str(script)) == ["the last job has failed"]


def test_combinations_are_compared_and_rendered_again_one_by_one(farm: Farm, film: Film) -> None:
    folder, same = film(a="wood"), ("--override", "samples=2", "--priority", "70", *NO_VIDEO)
    assert [*submit(farm, "--each", "camera=Camera", *same)] == ["a · Camera"]
    (side,) = submit(farm, "--each", "camera=all", "--changed", *same).values()
    assert submit(farm, "--each", "camera=all", "--changed", *same) == {}
    paint(folder / "wood.png", "red")
    again = render_again(farm, side).data
    for key in ("name", "overrides", "priority"):
        assert again[key] == side[key]
    assert again["status"] != "paused"
    assert "/a/Side/" in again["settings"]["render_output_path"]
    assert (causes(farm, side), causes(farm, again)) == (["wood.png changed"], [])


def test_a_combination_is_rendered_again_after_another_camera_was_renamed(
    farm: Farm, film: Film
) -> None:
    file = film(a="wood") / "a.blend"
    kept, renamed = submit(farm, "--each", "camera=Camera,Side", *NO_VIDEO).values()
    opened = f"bpy.ops.wm.open_mainfile(filepath={str(file)!r})"
    save_scenes({file: f"{opened}\nbpy.data.objects['Side'].name = 'Left'"})
    assert render_again(farm, kept).data["name"] == "a · Camera"
    refusal = ask(farm, "POST", f"/jobs/{renamed['id']}/render-again").json()
    assert "There is no camera “Side”." in refusal["message"]


def test_rendering_again_says_that_it_will_rename_a_foreign_frame(
    stopped: Farm, film: Film
) -> None:
    (farm := stopped).start("--no-worker")  # so that no result arrives
    folder = film(a="wood")
    job = submit(farm, "--output", "scene", *NO_VIDEO)["a"]
    (folder / "frames").mkdir(exist_ok=True)
    paint(folder / "frames/0001.png", "red")
    answer = ask(farm, "POST", f"/jobs/{job['id']}/render-again").json()
    assert answer["warning"] == "1 file not written by the farm will get the ending “.old”."
    assert [one.name for one in (folder / "frames").iterdir()] == ["0001.png"]  # until its result


def test_rendering_again_names_added_frames_that_it_leaves_out(farm: Farm, film: Film) -> None:
    film(a="wood")
    job = submit(farm, "--frames", "1-2", "--set=chunk_size=2", *NO_VIDEO)["a"]
    farm.run("frames", job["id"], "2-4,9")
    answer = ask(farm, "POST", f"/jobs/{job['id']}/render-again").json()
    assert answer["warning"] == "It lacks the frames that were added later: 3,4,9."


def test_a_combination_with_a_vector_is_rendered_again(farm: Farm, film: Film) -> None:
    film(a="wood")
    red, _ = submit(farm, "--each", "render.stamp_foreground=(1,0,0,1),(0,0.5,0,1)").values()
    again = render_again(farm, red).data
    assert (again["name"], again["overrides"]) == (red["name"], red["overrides"])


def test_a_name_does_not_mean_the_old_set_after_one_job_was_submitted_again(
    farm: Farm, film: Film
) -> None:
    folder, each = film(a="wood", b="smoke"), ("--each", "camera=Camera", "--changed")
    old = submit(farm, *each)["b · Camera"]["set"]["id"]
    paint(folder / "wood.png", "red")
    said = farm.run("submit", "shots", *each, "--check").stderr
    assert "1 job can be submitted: a · Camera." in said
    (new,) = submit(farm, *each).values()
    said = " ".join(farm.run("resume", "shots", expect=2).stderr.split())
    assert f"{old} (set shots, 2 jobs, 2" in said
    assert f"{new['set']['id']} (set shots, 1 job, 2" in said
    farm.run("cancel", new["set"]["id"])


def test_another_scene_of_a_file_is_named_if_it_is_out_of_date(farm: Farm, tmp_path: Path) -> None:
    file = tmp_path / "story.blend"
    command = ("submit", str(file), "--paused", "--changed")
    kitchen = 'other = scene.copy()\nother.name, other.use_fake_user = "Kitchen", True'
    save_scenes({file: kitchen})
    farm.run(*command, "--set=scene=Kitchen")
    assert "Kitchen" not in farm.run(*command).stderr
    save_scenes({file: f"{kitchen}\nscene.frame_end += 1"})
    for summary in ("It is out of date", "It is up to date."):
        said = farm.run(*command).stderr
        assert summary in said
        assert "with other scenes are out of date: “Kitchen”." in said


def test_two_scenes_do_not_save_to_the_same_names_and_blenders_are_kept(
    farm: Farm, film: Film, monkeypatch: pytest.MonkeyPatch
) -> None:
    film(a="wood", b="smoke", c="comp")
    started, run = [], job_settings.running_blender
    monkeypatch.setattr(job_settings, "running_blender", lambda *a: started.append(a) or run(*a))
    for blenders in (2, 3):
        done = farm.run("submit", "shots", "--output", "scene", "--paused", "--changed", expect=1)
        assert "It would replace “frames/0001.png” of a." in done.stdout
        assert "b is not submitted." in done.stderr
        assert "c is not submitted." not in done.stderr  # it has its own path
        assert len(started) == blenders


def awaited(farm: Farm, job: Any) -> list[str]:
    conditions = ask(farm, "GET", f"/jobs/{job['id']}").json()["conditions"]
    return [one["job_id"] for one in conditions["after"]]


@pytest.mark.parametrize("way", ["peer", "shared"])
def test_a_file_waits_for_the_one_that_it_reads_and_is_out_of_date_with_it(
    farm: Farm, film: Film, way: str
) -> None:
    folder = film(plate="wood", comp="comp")
    options = ("--output", "scene", "--way", way, "--no-missing-ok", *NO_VIDEO)
    plate, comp = submit(farm, *options).values()  # paused, or comp may be scanned with the frame
    for job in (plate, comp):
        flamenco_p2p.Farm(data_dir=farm.data_dir).job(job["id"]).resume().wait(LIMIT_S)
    assert awaited(farm, comp) == [plate["id"]]
    assert causes(farm, comp) == out_of_date(farm, *options) == []
    (folder / "frames/0001.png").unlink()
    assert out_of_date(farm, *options) == ["results are missing", "“plate” is rendered again"]
    if way == "peer":
        render_again(farm, plate).wait(60)
        assert causes(farm, comp)[0] == "“plate” was rendered again"


def test_a_reader_is_out_of_date_once_a_frame_that_it_waited_for_is_retouched(
    farm: Farm, film: Film
) -> None:
    folder = film(plate="wood", comp="comp")
    plate, comp = submit(farm, "--output", "scene", "--way", "peer", *NO_VIDEO).values()
    for job in (plate, comp):
        flamenco_p2p.Farm(data_dir=farm.data_dir).job(job["id"]).resume().wait(LIMIT_S)
    assert causes(farm, comp) == []
    paint(folder / "frames/0001.png", "red")
    assert causes(farm, comp) == ["0001.png changed"]


def test_one_new_frame_does_not_bring_a_reader_up_to_date(farm: Farm, film: Film) -> None:
    film(plate="wood", comp="comp")
    options = ("--output", "scene", "--way", "peer", "--frames", "1-2", *NO_VIDEO)
    plate, comp = submit(farm, *options).values()
    jobs = [flamenco_p2p.Farm(data_dir=farm.data_dir).job(one["id"]) for one in (plate, comp)]
    for job in jobs:
        job.resume().wait(LIMIT_S)
    for job in jobs:
        farm.run("frames", job.id, "1")
        job.wait(LIMIT_S)
    assert "“plate” was rendered again" in causes(farm, comp)


def test_a_file_waits_for_a_job_that_was_submitted_before(farm: Farm, film: Film) -> None:
    folder, options = film(plate="wood", comp="comp"), ("--output", "scene", "--changed")
    (early,) = farm.answer("submit", "shots/comp.blend", "--paused", *options)
    (plate,) = farm.answer("submit", "shots/plate.blend", "--paused", *options)
    assert awaited(farm, submit(farm, *options)["comp"]) == [plate["id"]]
    assert submit(farm, *options) == {}
    (folder / "frames").mkdir(exist_ok=True)
    paint(folder / "frames/0001.png", "red")  # beside its own results
    assert causes(farm, early) == ["0001.png is new"]


def without_overwrite(film: Film) -> Path:
    file = film(a="wood") / "a.blend"
    opened = f"bpy.ops.wm.open_mainfile(filepath={str(file)!r})"
    save_scenes({file: f"{opened}\nbpy.context.scene.render.use_overwrite = False"})
    return file


def test_a_job_that_has_skipped_frames_of_an_older_texture_is_out_of_date(
    farm: Farm, film: Film
) -> None:
    file = without_overwrite(film)
    command = ("submit", "shots/a.blend", "--output", "scene", "--wait", *NO_VIDEO)
    farm.run(*command)
    paint(file.with_name("wood.png"), "red")
    job = farm.answer(*command, "--frames", "1-2")
    changes = ask(farm, "GET", f"/jobs/{job['id']}/changes").json()
    assert (changes["causes"], changes["since_skipped"]) == ([], ["wood.png changed"])


def test_a_finished_job_tells_that_a_frame_was_emptied_or_deleted(farm: Farm, film: Film) -> None:
    folder = without_overwrite(film).with_name("frames")
    job = farm.answer("submit", "shots/a.blend", "--output", "scene", "--wait", *NO_VIDEO)
    changes = f"/jobs/{job['id']}/changes"
    assert ask(farm, "GET", changes).json()["lost_results"] == ""
    here = own_node({DATA_DIR: str(farm.data_dir)})
    watch = Watch(submitter=job["submitter"], cache_file=folder / "types", find=lambda: here)
    frame = next(folder.glob("*.png"))
    missing = f"results are missing: frame {int(frame.stem)}"
    for lose in (lambda: frame.write_bytes(b""), frame.unlink):
        lose()
        assert ask(farm, "GET", changes).json()["lost_results"] == missing
    said = f"Missing in the folder: frame {int(frame.stem)}."
    assert said in farm.run("jobs", job["id"]).stdout
    assert not watch.refresh().jobs[0].in_folder.notices  # no panel shows it
    eventually(lambda: watch.keep_fresh() or watch.view.jobs[0].in_folder.notices, LIMIT_S)
    watch.close()
    watch.wait_closed(LIMIT_S)
    assert watch.refresh().jobs[0].in_folder.notices[-1].details == said


@pytest.mark.parametrize("output", [("--output", "scene"), ()])
def test_deleted_test_frames_are_no_lost_results(farm: Farm, film: Film, output) -> None:
    folder = without_overwrite(film).parent
    small = ("--frames", "1-5", "--test", "--set", "test_percentage=50", *NO_VIDEO)
    submitted = farm.answer("submit", "shots/a.blend", *output, *small)
    job = flamenco_p2p.Farm(data_dir=farm.data_dir).job(submitted["id"])
    eventually(lambda: job.refresh().status in ("paused", "completed"), LIMIT_S)
    try:
        job.resume()
    except flamenco_p2p.FarmError:  # the frames that were begun ahead have completed the job
        assert job.refresh().status == "completed"
    job.wait(LIMIT_S)
    shutil.rmtree(next(folder.rglob("test")))
    assert ask(farm, "GET", f"/jobs/{job.id}/changes").json()["lost_results"] == ""


def test_a_frame_that_a_job_has_rendered_is_no_change_of_the_frames_it_skipped(
    farm: Farm, film: Film
) -> None:
    file = without_overwrite(film)
    command = ("submit", "shots/a.blend", "--output", "scene", "--wait", "--frames", "1-2")
    file.with_name("frames").mkdir(exist_ok=True)
    paint(own := file.with_name("frames") / "0001.png", "red")
    farm.run(*command)  # its video needs frame 1
    own.unlink()
    changes = ask(farm, "GET", f"/jobs/{farm.answer(*command)['id']}/changes").json()
    assert (changes["causes"], changes["since_skipped"]) == ([], [])


def test_a_job_is_not_listed_with_the_other_name_of_another_jobs_frame(
    farm: Farm, film: Film
) -> None:
    file = film(a="wood") / "a.blend"
    command = ("submit", "shots/a.blend", "--output", "scene", *NO_VIDEO)
    late = farm.answer(*command, "--override=size=200%", "--paused")["id"]  # equal files are shared
    job = farm.answer(*command, "--wait")["id"]
    flamenco_p2p.Farm(data_dir=farm.data_dir).job(late).resume().wait(LIMIT_S)
    assert "0001 (farm).png" in farm.run("files", late).stdout
    (file.parent / "frames/0001 (farm).png").unlink()
    farm.run(*command, "--override=size=300%", "--wait")
    opened = f"bpy.ops.wm.open_mainfile(filepath={str(file)!r})"
    save_scenes({file: f"{opened}\nbpy.context.scene.render.use_overwrite = False"})
    farm.run(*command, "--frames", "1-2", "--paused")
    assert re.search(r"0001\.png .* replaced", farm.run("files", job).stdout)


def test_an_undone_change_may_have_left_its_frames(farm: Farm, film: Film) -> None:
    texture = film(a="wood") / "wood.png"
    submit(farm, "--output", "scene")
    paint(texture, "red")
    farm.run("cancel", submit(farm, "--output", "scene", "--changed")["a"]["id"])
    paint(texture, "brown")
    assert out_of_date(farm) == ["a job with other files may have replaced the frames"]


def test_an_older_job_may_save_last_in_a_shared_folder(farm: Farm, film: Film) -> None:
    film(a="wood")
    options = ("--output", "scene", "--way", "shared", *NO_VIDEO)
    old = submit(farm, "--override", "samples=2", *options)["a"]["id"]
    farm.run("submit", "shots", "--wait", *options)
    farm.run("resume", old)
    flamenco_p2p.Farm(data_dir=farm.data_dir).job(old).wait(60)
    assert out_of_date(farm, *options) == ["a job with other settings has replaced the frames"]


def test_the_node_submits_saved_files_only_for_its_user(farm: Farm, film: Film) -> None:
    folder = film(a="wood")
    paths = [str(folder), str(folder / "gone.blend")]
    wanted = {"paths": paths, "job": {"initial_status": "paused"}}
    as_user = partial(ask, farm, Authorization=f"Bearer {read_token(farm.data_dir)}")
    ask(farm, "POST", "/shot-submissions", wanted).says(403)
    as_user("POST", "/shot-submissions", {"paths": ["shots"]}).says(400)

    def ended(*, aborts: bool) -> Any:
        path = f"/shot-submissions/{as_user('POST', '/shot-submissions', wanted).json()['id']}"
        if aborts:
            as_user("DELETE", path).says(204)
        patiently(lambda: as_user("GET", path, Prefer="wait=5").json()["state"] != "submitting")
        return as_user("GET", path).json()

    assert ended(aborts=True)["state"] == "aborted"
    done = ended(aborts=False)
    assert (done["state"], [one["file"] for one in done["failures"]]) == ("done", ["gone"])
    with farm.api() as api:
        (job,) = (one["id"] for one in api.get("/jobs")["jobs"])
    assert done["job_ids"] == [job]
    ask(farm, "POST", f"/jobs/{job}/render-again", Via="1.1 proxy").says(403)
    assert not ask(farm, "GET", f"/jobs/{job}/changes", Via="1.1 proxy").json()["blendfile"]


def test_waiting_for_changed_shots_includes_unfinished_earlier_jobs(farm: Farm, film: Film) -> None:
    film(a="wood")
    (job,) = submit(farm, *NO_VIDEO).values()
    with farm.running("submit", "shots", *NO_VIDEO, "--changed", "--wait") as command:
        assert any("not finished yet" in line for line in command.stdout)
        farm.run("resume", job["id"])
        assert "1 job completed" in command.stdout.read()

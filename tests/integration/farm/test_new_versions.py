"""A new version of a shot renders what a fix has changed, and keeps the other frames."""

import json
import shutil
import signal
from pathlib import Path
from typing import Any

import pytest

import flamenco_p2p
from flamenco_p2p.common.formats.pixel_digests import pixel_digest
from flamenco_p2p.common.machine.node_search import read_token
from tests.integration.farm.studio import NO_VIDEO, P2P, patiently, run_command, save_scene
from tests.integration.farm.terminal import Farm
from tests.integration.farm.test_kept_frames import submit
from tests.support.projects.blenders import NEW, make
from tests.support.projects.shots import paint

pytestmark = pytest.mark.usefixtures("forked_blender", "forked_bpy", "forked_nodes")

SUBMIT = ("submit", "shot/shot.blend", *NO_VIDEO)


@pytest.fixture(scope="module")
def versions(tmp_path_factory: pytest.TempPathFactory) -> Path:
    make(NEW, folder := tmp_path_factory.mktemp("versions"), "make_versions")
    return folder


class Shot:
    """A shot of 20 frames, of which `fixed` changes 10 and 11."""

    def __init__(self, farm: Farm, versions: Path) -> None:
        self.farm, self._versions, self.folder = farm, versions, farm.folder / "shot"
        shutil.copytree(versions, self.folder, ignore=shutil.ignore_patterns("*.blend"))
        self.save("first")

    def save(self, version: str) -> None:
        shutil.copy(self._versions / f"{version}.blend", self.folder / "shot.blend")

    def render(self, *options: str) -> Any:
        return self.farm.answer(*SUBMIT, "--wait", *options)

    def check(self, *options: str) -> Any:
        (changes,) = self.farm.answer(*SUBMIT, "--check", *options)["changes"].values()
        return changes

    def refusal(self, *options: str) -> str:
        return " ".join(self.farm.run(*SUBMIT, *options, expect=2).stderr.split())

    def ask(self, method: str, path: str, body: object = None, **headers: str) -> Any:
        with self.farm.api() as api:
            return api.ask(method, P2P + path, body, headers=headers)

    def kept(self, job: Any) -> Any:
        return self.ask("GET", f"/jobs/{job['id']}").json().get("kept")

    def out_of_date(self, *options: str) -> list[str]:
        return self.farm.answer(*SUBMIT, "--changed", "--check", *options)[0]["causes"]


@pytest.fixture
def shot(farm: Farm, versions: Path) -> Shot:
    return Shot(farm, versions)


def pictures(job: Any) -> list[bytes]:
    folder = Path(job["settings"]["render_output_path"]).parent
    return [pixel_digest(one) for one in sorted(folder.glob("*.png"))]


@pytest.mark.parametrize("way", ["peer", "shared"])
def test_changed_frames_and_kept_ones_equal_a_full_render(shot: Shot, way: str) -> None:
    first = shot.render("--way", way)
    shot.save("fixed")
    changes = shot.check("--changed-frames", "--way", way)
    assert (changes["job_id"], changes["frames"], changes["kept"]) == (first["id"], "10,11", 18)
    assert "Cube" in changes["causes"][0]
    second = shot.render("--changed-frames", "--way", way)
    assert shot.kept(second)["count"] >= 12
    assert shot.render("--changed-frames", "--way", way)["id"] == second["id"]
    assert pictures(first) != pictures(second) == pictures(shot.render("--way", way))


def test_each_kind_of_change_is_named_and_decides_what_is_kept(shot: Shot) -> None:
    assert shot.check("--changed-frames")["notice"]["code"] == "renders-all"
    shot.render()
    shot.save("selected")
    assert shot.out_of_date() == []
    assert shot.check("--changed-frames")["is_current"]
    assert (
        shot.check("--changed-frames", "--output", "elsewhere")["notice"]["code"] == "renders-none"
    )
    assert shot.check("--changed-frames", "--override", "samples=2")["job_id"] == ""
    assert shot.check("--changed-frames", "--draft")["job_id"] == ""
    shot.save("longer")
    assert shot.out_of_date()
    assert shot.check("--changed-frames")["frames"] == "21,22"
    shot.save("brighter")
    assert "Light" in shot.out_of_date()[0]
    assert shot.check("--changed-frames")["kept"] == 0
    shot.save("first")
    with (shot.folder / "music.wav").open("ab") as music:
        music.write(b"\0\0")
    changes = shot.check("--changed-frames")
    assert (changes["causes"], changes["kept"]) == (["music.wav changed"], 20)
    assert not changes["is_current"]
    paint(shot.folder / "wood.png", "red")
    assert shot.check("--changed-frames")["kept"] == 0


def test_only_keeps_what_it_is_told_but_that_proves_nothing(shot: Shot) -> None:
    assert "No job with these settings" in shot.refusal("--only", "10")
    first = shot.render()
    shot.save("fixed twice")
    shot.render("--frames", "10")  # a trial is not the version to keep from
    assert "and not 21" in shot.refusal("--only", "20-21")
    assert "exclude each other" in shot.refusal("--only", "2", "--changed-frames")
    assert "empty" in shot.refusal("--only", "")
    assert shot.check("--only", "10-11")["notice"]["code"] == "keeps-changed"
    library = flamenco_p2p.Farm(data_dir=shot.farm.data_dir)
    second = library.submit(shot.folder / "shot.blend", only=[10, 11], settings={"fps": 0}).wait()
    assert shot.kept(second.data)["frames"] == "1-9,12-20"
    assert shot.out_of_date() == ["the kept frames 2, 3 may have changed"]
    changes = shot.check("--changed-frames")
    assert (changes["job_id"], changes["frames"]) == (first["id"], "2,3,10,11")
    third = shot.render("--only", "2")
    assert shot.out_of_date() == ["the kept frame 3 may have changed"]
    assert shot.ask("GET", f"/jobs/{third['id']}/changes").json()["new_version"]["kept"]
    library.job(third["id"]).render_frames([3]).wait()
    assert shot.out_of_date() == []
    shot.save("larger")
    assert "32x32 pixels, but the scene has 64x64" in shot.refusal("--only", "10")
    shot.save("deeper")
    assert "another file format" in shot.refusal("--only", "10")


@pytest.mark.parametrize("way", ["peer", "shared"])
def test_a_second_fix_includes_an_unfinished_first_one(shot: Shot, way: str) -> None:
    options = "--way", way, "--output", "scene", "--frames", "1-12"
    before = pictures(shot.render(*options))
    shot.save("fixed")
    unfinished = shot.farm.answer(*SUBMIT, *options, "--only", "10-11", "--paused")
    shot.save("fixed twice")
    changes = shot.check(*options, "--only", "2-3")
    assert (changes["job_id"], changes["frames"]) == (unfinished["id"], "2,3,10,11")
    after = pictures(shot.render(*options, "--only", "2-3"))
    assert [at + 1 for at in range(12) if before[at] != after[at]] == [2, 3, 10, 11]


def test_only_keeps_nothing_older_than_a_waiting_version_unless_that_is_canceled(
    shot: Shot,
) -> None:
    first = shot.render("--frames", "1-3")
    shot.save("brighter")
    waiting = shot.farm.answer(*SUBMIT, "--frames", "1-3", "--paused")
    changes = shot.check("--frames", "1-3", "--only", "2")
    assert changes["kept"] == 0
    assert "is unfinished" in changes["sentence"]
    shot.farm.run("cancel", waiting["id"])
    changes = shot.check("--frames", "1-3", "--only", "2")
    assert (changes["job_id"], changes["frames"]) == (first["id"], "2")


def test_with_an_addon_any_saving_may_change_all_frames(shot: Shot) -> None:
    first = shot.render("--frames", "1-2")
    (record,) = (shot.farm.data_dir / "job-sources").glob(f"{first['id']}.*")
    submission = json.loads(record.read_bytes())["wanted"]
    (addon := shot.folder / "poses.py").write_text("def register(): pass")
    submission["profile"] = {"addons": [{"module": "poses", "path": str(addon), "copy": True}]}
    submission["job"]["initial_status"] = "paused"
    with shot.farm.api() as api:
        path = f"/jobs/{submit(api, shot.farm.data_dir, submission)}/changes"
    assert shot.ask("GET", path).json()["causes"] == []
    shot.save("selected")
    assert shot.ask("GET", path).json()["causes"] == ["the .blend changed"]


def test_the_page_and_the_panel_offer_the_changed_frames(shot: Shot) -> None:
    first = shot.render()
    path = f"/jobs/{first['id']}"
    assert shot.ask("GET", f"{path}/changes").json()["new_version"] is None
    shot.ask("POST", f"{path}/render-again?changed_frames=true").says(400)
    shot.save("fixed")
    offer = shot.ask("GET", f"{path}/changes").json()["new_version"]
    assert (offer["job_id"], offer["count"]) == (first["id"], 2)
    assert shot.ask("GET", f"{path}/changes", Via="1.1 proxy").json()["new_version"] is None

    (record,) = (shot.farm.data_dir / "job-sources").glob(f"{first['id']}.*")
    submission = json.loads(record.read_bytes())["wanted"]
    token = {"Authorization": f"Bearer {read_token(shot.farm.data_dir)}"}
    assert shot.ask("POST", "/changed-frames", submission, **token).json() == offer
    shot.ask("POST", "/changed-frames", submission | {"job": []}, **token).says(400)

    colours = shot.folder / "config.ocio"
    colours.write_text("ocio_profile_version: 2")
    submission["profile"] = {"colours": str(colours)}
    assert shot.ask("POST", "/changed-frames", submission, **token).json()["kept"] == 0

    (second,) = shot.ask("POST", f"{path}/render-again?only_frames=10").json()["job_ids"]
    assert shot.kept({"id": second})["frames"] == "1-9,11-20"

    submission["job"]["initial_status"] = "paused"
    key = shot.ask("POST", "/submissions", submission, **token).json()["id"]
    patiently(lambda: "job_id" in shot.ask("GET", f"/submissions/{key}", **token).json())
    third = shot.ask("GET", f"/submissions/{key}", **token).json()["job_id"]
    colours.write_text("ocio_profile_version: 2.1")
    assert shot.ask("GET", f"/jobs/{third}/changes").json()["causes"] == ["config.ocio changed"]


def test_each_shot_and_each_combination_has_its_own_changed_frames(shot: Shot) -> None:
    shutil.copy(shot.folder / "shot.blend", shot.folder / "other.blend")
    command = ("submit", "shot", *NO_VIDEO, "--frames", "7-14", "--each", "samples=1,2")
    shot.farm.run(*command, "--wait")
    shot.save("fixed")
    for options in (("--changed", "--check"), ("--check",)):
        found = shot.farm.answer(*command, "--changed-frames", *options)
        due = {
            name: one["frames"] for each in found for name, one in each.get("changes", {}).items()
        }
        assert sorted(filter(None, due.values())) == ["10,11", "10,11"]
    jobs = shot.farm.answer(*command, "--changed-frames", "--wait")
    assert [(job["set"]["labels"]["file"], job["set"]["size"]) for job in jobs] == [("shot", 2)] * 2


def test_a_version_is_comparable_after_a_kill_without_its_blobs(
    started: Farm, versions: Path
) -> None:
    shot = Shot(started, versions)
    shot.render()
    patiently(lambda: [*started.data_dir.glob("job-sources/fingerprints/" + "?" * 64)])
    started.stop(signal.SIGKILL)
    for blob in started.data_dir.rglob(f"{(shot.folder / 'shot.blend').stat().st_size}.blob"):
        blob.unlink()
    shot.save("fixed")
    started.start()
    assert shot.check("--changed-frames")["frames"] == "10,11"
    shutil.rmtree(started.data_dir / "job-sources/fingerprints")
    assert shot.check("--changed-frames")["kept"] == 0
    assert shot.out_of_date() == ["shot.blend changed"]


def test_a_file_that_was_saved_under_a_shared_job_proves_nothing(shot: Shot) -> None:
    job = shot.farm.answer(*SUBMIT, "--way", "shared", "--paused")
    (shot.folder / "shot.blend").rename(shot.folder / "shot.blend1")
    shot.save("fixed")
    shot.farm.run("resume", job["id"])
    patiently(lambda: shot.farm.answer("jobs", job["id"])["status"] == "completed")
    (shot.folder / "shot.blend").rename(shot.folder / "shot.blend1")
    shot.save("first")
    assert shot.check("--changed-frames", "--way", "shared")["kept"] == 0


def test_frames_are_kept_without_a_node_on_this_machine(
    shot: Shot, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    file = shot.folder / "shot.blend"

    def render(*options: str) -> Any:
        command = ("submit", file, *NO_VIDEO, "--manager", shot.farm.url, "--wait", "--json")
        return json.loads(run_command(tmp_path / "laptop", *command, *options).stdout)

    first = render()
    patiently(lambda: [*tmp_path.glob("cache/*/job-sources/fingerprints/" + "?" * 64)])
    shot.save("fixed")
    second = render("--changed-frames")
    assert shot.kept(second)["count"] >= 12
    assert pictures(first) != pictures(second) == pictures(render())


@pytest.mark.blender
def test_a_file_from_before_blender_5_is_rendered_whole_or_as_told(farm: Farm) -> None:
    save_scene(file := farm.folder / "old.blend")
    command = ("submit", str(file), *NO_VIDEO)
    farm.run(*command, "--wait")
    save_scene(file, "bpy.data.lights[0].energy = 1")
    assert "Blender 5" in farm.run(*command, "--changed-frames", "--check").stderr
    assert len(pictures(farm.answer(*command, "--only", "2", "--wait"))) == 2

"""A real farm makes a whole version of an earlier one's frames and some new ones."""

import json
import shutil
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from PIL import Image

from flamenco_p2p.common.machine.node_search import read_token
from flamenco_p2p.common.results.ledger import MARKS
from tests.integration.farm import terminal
from tests.integration.farm.api.requests import Farm
from tests.integration.farm.studio import P2P, Studio, patiently, save_scenes, studio_in
from tests.integration.farm.terminal import LIMIT_S
from tests.integration.farm.test_batches import pixels
from tests.integration.render.worker.held_scenes import file_outputs, stepped

pytestmark = [pytest.mark.blender, pytest.mark.usefixtures("forked_blender")]

SHOT = "scene.frame_end = 8\n" + stepped(*range(1, 9))
FIX = """
for frame in (4, 5):
    cube.rotation_euler[2] = -frame / 5
    cube.keyframe_insert("rotation_euler", frame=frame)
"""
UNCHANGED = "1-3,6-8"


@pytest.fixture
def farm(tmp_path: Path) -> Iterator[Studio]:
    with studio_in(tmp_path / "node", worker=True) as studio:
        yield studio


def first_version(farm: Studio, folder: Path, *options: object, more: str = "") -> str:
    """Render `shot.blend`, and then fix its frames 4 and 5."""
    save_scenes({folder / "shot.blend": SHOT + more, folder / "fixed.blend": SHOT + more + FIX})
    farm.run("submit", folder / "shot.blend", "--wait", *options)
    shutil.copyfile(folder / "fixed.blend", folder / "shot.blend")
    return farm.by_name()["shot"]["id"]


def request_for(data_dir: Path, earlier: str, frames: str, proved: bool, **settings) -> dict:
    """Return the earlier job's submission with frames to keep."""
    (record,) = (data_dir / "job-sources").glob(f"{earlier}.*")
    wanted = json.loads(record.read_bytes())["wanted"]
    wanted["job"]["settings"] |= settings
    wanted["job"]["keep"] = {"job_id": earlier, "frames": frames, "proved": proved}
    return wanted


def next_version(farm: Studio, earlier: str, frames: str, *, proved=False, **settings) -> dict:
    """Return the details of a job that keeps frames, once all its results are delivered."""
    wanted = request_for(farm.data_dir, earlier, frames, proved, **settings)
    return when_done(farm, submit(farm, farm.data_dir, wanted))


def submit(api: Farm, data_dir: Path, wanted: dict) -> str:
    headers = {"Authorization": f"Bearer {read_token(data_dir)}", "Prefer": "wait=1"}
    state = api.ask("POST", f"{P2P}/submissions", wanted, headers=headers).json()
    while state["state"] != "done":
        assert "error" not in state
        state = api.ask("GET", f"{P2P}/submissions/{state['id']}", headers=headers).json()
    return state["job_id"]


def when_done(farm: Studio, job: str) -> dict:
    def details() -> dict:
        return farm.own(f"/jobs/{job}?notices=all")

    patiently(lambda: details()["status"] in ("completed", "failed"))
    patiently(lambda: not details()["view"].get("undelivered"))
    assert details()["status"] == "completed"
    return details()


def codes(job: dict) -> list[str]:
    return [one["code"] for one in job["view"].get("notices", ())]


def versions_in(folder: Path) -> list[Path]:
    return sorted((folder / "shot").iterdir())


def contents(folder: Path) -> dict[str, object]:
    """Return the pixels of all pictures and videos."""

    def of(path: Path) -> object:
        if path.suffix == ".png":
            return hash(pixels(path))
        argv = ["ffmpeg", "-v", "error", "-i", path, "-f", "md5", "-"]
        return subprocess.run(argv, check=True, capture_output=True, timeout=LIMIT_S).stdout

    files = (one for one in folder.rglob("*") if one.is_file())
    return {one.relative_to(folder).as_posix(): of(one) for one in files}


def retouch(path: Path) -> None:
    Image.new("RGB", (32, 32), "red").save(path)


@pytest.mark.parametrize("way", ["peer", "shared"])
def test_old_and_new_frames_equal_a_full_render(farm: Studio, tmp_path: Path, way: str) -> None:
    options = "--way", way, "--output", tmp_path / "out", "--set", "chunk_size=3"
    first = first_version(farm, tmp_path, *options, more=file_outputs("PNG"))
    job = next_version(farm, first, UNCHANGED)
    source = {"job_id": first, "name": "shot v1", "frames": UNCHANGED}
    assert job["kept"] == {"count": 6, "frames": UNCHANGED, "proved": False, "versions": [source]}
    assert codes(job) == ["kept"]
    assert "action" not in job["view"]
    assert "kept 6 frames on request" in farm.run("jobs", job["id"])
    patiently(lambda: len(farm.own(f"/jobs/{job['id']}/stills")["stills"]) == 8)
    assert len(farm.own(f"/jobs/{job['id']}/machine-time")["workers"]) == 1

    farm.run("submit", tmp_path / "shot.blend", "--wait", *options)
    old, new, full = versions_in(tmp_path / "out")
    assert contents(old) != contents(new) == contents(full)
    assert len(contents(new)) == (17 if way == "peer" else 9)  # shared passes stay in their place
    assert (new / "000001.png").stat().st_nlink == 1

    farm.ask("DELETE", f"/api/v3/jobs/{first}")
    shutil.rmtree(old)
    farm.ask("POST", f"{P2P}/jobs/{job['id']}/frames", {"frames": "1,2"}).says(200)
    assert when_done(farm, job["id"])["kept"]["frames"] == "3,6-8"
    assert contents(new) == contents(full)


def test_a_version_has_a_picture_before_its_first_new_frame(farm: Studio, tmp_path: Path) -> None:
    first = first_version(farm, tmp_path, "--frames", "1-2")
    farm.run("pause", "--farm")
    job = submit(farm, farm.data_dir, request_for(farm.data_dir, first, "1", proved=False))
    assert first in farm.ask("GET", f"/api/v3/jobs/{job}/last-rendered").says(200).json()["base"]


@pytest.mark.parametrize("way", ["peer", "shared"])
def test_the_check_finds_a_wrong_proof(farm: Studio, tmp_path: Path, way: str) -> None:
    options = "--way", way, "--output", tmp_path / "out"
    first = first_version(farm, tmp_path, *options)
    right = next_version(farm, first, UNCHANGED, proved=True)
    assert right["kept"]["frames"] == "1-3,7,8"
    wrong = next_version(farm, first, "1-3,5-8", proved=True)
    assert "kept" not in wrong
    assert codes(wrong) == ["kept-differs"]
    _, one, other = versions_in(tmp_path / "out")
    assert contents(one) == contents(other)


@pytest.mark.parametrize("way", ["peer", "shared"])
def test_a_retouch_is_kept_with_its_frame(
    farm: Studio, tmp_path: Path, way: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("FLAMENCO_P2P_CHECK_KEPT", "0")
    first = first_version(farm, tmp_path, "--way", way, "--output", tmp_path / "out", "--set=fps=0")
    (old,) = versions_in(tmp_path / "out")
    retouch(old / "000001.png")
    (old / "000002.png").unlink()
    proved = next_version(farm, first, UNCHANGED, proved=True)
    assert proved["kept"]["frames"] == "1,3,6-8"
    assert "some-not-kept" in codes(proved)
    asked = next_version(farm, first, UNCHANGED)
    assert asked["kept"]["frames"] == "1,3,6-8"
    assert contents(versions_in(tmp_path / "out")[-1])["000001.png"] == contents(old)["000001.png"]

    # Nobody has compared the frames that were kept on request with that version's file.
    assert next_version(farm, asked["id"], "1-8", proved=True)["kept"]["frames"] == "2,4,5"
    versions = next_version(farm, proved["id"], "1-8", proved=True)["kept"]["versions"]
    assert {one["job_id"]: one["frames"] for one in versions} == {
        first: "1,3,6-8",
        proved["id"]: "2,4,5",
    }


@pytest.mark.parametrize("way", ["peer", "shared"])
def test_the_scenes_own_files_stay_or_get_other_names(farm: Studio, tmp_path: Path, way) -> None:
    (tmp_path / MARKS).mkdir()
    more = "scene.render.filepath = '//out/a_##'\n" + file_outputs("PNG")
    first = first_version(farm, tmp_path, "--way", way, "--output", "scene", more=more)
    before = contents(tmp_path / "out")
    retouch(tmp_path / "out" / "a_01.png")
    retouched = (tmp_path / "out" / "a_01.png").read_bytes()
    second = next_version(farm, first, UNCHANGED)
    assert second["kept"]["frames"] == UNCHANGED
    assert (tmp_path / "out" / "a_01.png").read_bytes() == retouched
    assert not [*(tmp_path / "out").glob("*.old")]
    after = contents(tmp_path / "out")
    changed = {name for name in after if before[name] != after[name]}
    assert changed == {"a_01.png", "a_04.png", "a_05.png", "shot-1-8.mp4"}

    path = str(tmp_path / "other" / "b_##")
    third = next_version(farm, second["id"], "1-8", render_output_path=path)
    assert third["kept"]["count"] == 8
    names = {name.replace("a_", "b_"): one for name, one in after.items()}
    assert contents(tmp_path / "other") == names

    # The retouch is a result of two jobs now, and stays over the same picture.
    for job, frame in ((second["id"], "out/a_01.png"), (third["id"], "other/b_01.png")):
        farm.ask("POST", f"{P2P}/jobs/{job}/frames", {"frames": "1"}).says(200)
        when_done(farm, job)
        assert (tmp_path / frame).read_bytes() == retouched
        assert not (tmp_path / f"{frame}.old").exists()


def test_a_scenes_own_video_is_whole(farm: Studio, tmp_path: Path) -> None:
    more = """
scene.render.filepath, settings = "//out/film.mp4", scene.render.image_settings
if hasattr(settings, "media_type"):
    settings.media_type = "VIDEO"
settings.file_format, scene.render.ffmpeg.format = "FFMPEG", "MPEG4"
"""
    first = first_version(farm, tmp_path, "--output", "scene", more=more)
    patiently(lambda: len([*(tmp_path / "out").iterdir()]) == 1)
    assert next_version(farm, first, UNCHANGED)["kept"]["count"] == 6
    patiently(lambda: len([*(tmp_path / "out").iterdir()]) == 1)
    new = contents(tmp_path / "out")
    farm.run("submit", tmp_path / "shot.blend", "--wait", "--output", tmp_path / "full")
    assert new["film.mp4"] in contents(tmp_path / "full").values()


def test_frames_of_a_baked_file_are_kept(farm: Studio, tmp_path: Path) -> None:
    first = first_version(
        farm, tmp_path, "--type", "bake-then-render", "--output", tmp_path / "out"
    )
    assert next_version(farm, first, UNCHANGED)["kept"]["count"] == 6
    new = versions_in(tmp_path / "out")[-1]
    assert len([*new.glob("*.png"), *new.glob("*.mp4")]) == 9


@pytest.mark.usefixtures("forked_nodes")
def test_a_killed_node_finishes_the_version_and_leaves_the_earlier_one(
    started: terminal.Farm,
) -> None:
    shot, out = started.folder / "shot.blend", started.folder / "out"
    save_scenes({shot: SHOT})
    started.run("submit", str(shot), "--wait", "--output", str(out), "--set=fps=0")
    (old,) = versions_in(out)
    before = {one: one.read_bytes() for one in old.iterdir()}
    (first,) = started.answer("jobs")["jobs"]
    wanted = request_for(started.data_dir, first["id"], UNCHANGED, proved=False)
    with started.api() as api:
        submit(api, started.data_dir, wanted)
    started.stop(signal.SIGKILL)
    assert {one: one.read_bytes() for one in old.iterdir()} == before
    started.start()
    patiently(lambda: len([*out.glob("shot/*/*.png")]) == 16)
    assert contents(versions_in(out)[1]) == contents(old)
    assert {one: one.read_bytes() for one in old.iterdir()} == before

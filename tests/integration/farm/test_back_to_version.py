"""Going back to a version returns its frames to the folder, and renders nothing."""

import hashlib
import signal
from pathlib import Path
from typing import Any

import pytest

from flamenco_p2p.common.machine.node_search import read_token
from flamenco_p2p.files.partial_files import partial_name
from tests.integration.farm.studio import patiently
from tests.integration.farm.terminal import Farm
from tests.integration.farm.test_new_versions import SUBMIT, Shot, pictures, versions
from tests.support.projects.shots import paint

__all__ = ["versions"]

pytestmark = pytest.mark.usefixtures("forked_blender", "forked_bpy", "forked_nodes")

IN_PLACE = ("--output", "scene", "--frames", "5-14")


def files(shot: Shot) -> dict[str, bytes]:
    return {one.name: one.read_bytes() for one in (shot.folder / "frames").iterdir()}


def version(shot: Shot, job: Any, **headers: str) -> Any:
    return shot.ask("GET", f"/jobs/{job['id']}/version", **headers).json()


def forget(farm: Farm, content: bytes) -> None:
    """Delete a stored file, as the disk cache would."""
    for blob in farm.data_dir.rglob(f"{len(content)}.blob"):
        if blob.read_bytes() == content:
            blob.unlink()


def test_versions_take_turns_in_the_folder_and_later_jobs_build_on_the_chosen_one(
    started: Farm, versions: Path
) -> None:
    shot = Shot(farm := started, versions)  # its versions begin at 1
    first = shot.render(*IN_PLACE)
    of_first, pictures_of_first = files(shot), pictures(first)
    shot.save("fixed")
    second = shot.render(*IN_PLACE, "--changed-frames")
    of_second, pictures_of_second = files(shot), pictures(second)
    assert (version(shot, first)["can_revert"], version(shot, first)["changes"]) == (True, "")
    assert not version(shot, second)["is_replaced"]
    assert "Cube" in version(shot, second)["changes"]
    archive = shot.ask("GET", f"/jobs/{first['id']}/outputs.zip")
    assert archive.headers["Content-Disposition"].endswith("shot%20v1.zip")

    forget(farm, of_second["0010.png"])  # so only the folder has it
    assert "Back to shot v1" in farm.run("revert", "shot v1").stdout
    assert files(shot) == of_first
    assert version(shot, first)["is_reverted_to"]
    assert "Cube" in shot.out_of_date(*IN_PLACE)[0]
    shot.save("first")
    assert shot.out_of_date(*IN_PLACE) == []
    assert farm.answer("revert", "shot v1")["returned"] == 0

    farm.run("revert", "shot v2")
    assert files(shot) == of_second
    assert "Cube" in shot.out_of_date(*IN_PLACE)[0]
    farm.run("revert", "shot v1")
    assert shot.check(*IN_PLACE, "--only", "5")["job_id"] == first["id"]
    shot.save("fixed")
    third = shot.render(*IN_PLACE, "--changed-frames")
    assert pictures(third) == pictures_of_second != pictures_of_first
    assert files(shot).keys() == of_first.keys()
    assert version(shot, third)["changes"] == "nothing changed"

    copy = Path(farm.answer("save-scene", "shot v1")["path"])
    assert copy == shot.folder / "shot_v1.blend"
    assert copy.read_bytes() == (versions / "first.blend").read_bytes()
    copy.write_text("worked on")
    assert farm.answer("save-scene", "shot v1")["path"].endswith("shot_v1 (farm).blend")
    assert copy.read_text() == "worked on"


def test_retouches_and_further_frames_stay_and_obstacles_are_named(
    farm: Farm, versions: Path
) -> None:
    shot = Shot(farm, versions)
    first = shot.render("--output", "scene", "--frames", "9-11")
    of_first = files(shot)
    shot.save("fixed")
    second = shot.render("--output", "scene", "--frames", "9-12", "--only", "10-11")
    for name in ("0009.png", "0010.png"):
        paint(shot.folder / "frames" / name, "red")
    before, path = files(shot), f"/jobs/{first['id']}/revert"

    waiting = farm.answer(*SUBMIT, "--output", "scene", "--frames", "20", "--paused")
    assert (
        f"“shot v{waiting['summary']['version']}” still saves" in version(shot, first)["obstacle"]
    )
    shot.ask("POST", path).says(409)
    farm.run("cancel", waiting["id"])
    assert not version(shot, first, Via="1.1 proxy")["can_revert"]
    assert "Only anna" in shot.ask("POST", path, Via="1.1 proxy").says(403).json()["message"]
    assert files(shot) == before

    done = farm.answer("revert", first["id"])
    assert [Path(one).name for one in (*done["moved_aside"], *done["left"])] == [
        "0010.png.old", "0012.png",
    ]  # fmt: skip
    returned = {name: of_first[name] for name in ("0010.png", "0011.png")}
    after = before | returned | {"0010.png.old": before["0010.png"]}
    assert files(shot) == after

    forget(farm, before["0011.png"])
    assert "no longer has 1 file" in farm.run("revert", second["id"], expect=2).stderr
    assert files(shot) == after


def test_a_retouch_stays_although_a_job_was_allowed_to_replace_it(
    farm: Farm, versions: Path
) -> None:
    shot = Shot(farm, versions)
    first = shot.render("--output", "scene", "--frames", "10")
    paint(frame := shot.folder / "frames/0010.png", "red")
    retouch, folder = frame.read_bytes(), Path(farm.answer("revert", first["id"])["folder"])
    assert files(shot) == {"0010.png": retouch}
    names = [frame.relative_to(folder).as_posix()]
    consent = {"blendfile": str(shot.folder / "shot.blend"), "folder": str(folder), "replace": True}
    token = {"Authorization": f"Bearer {read_token(farm.data_dir)}"}
    shot.ask("POST", "/existing-output", consent | {"names": names}, **token).says(200)
    farm.run("revert", first["id"])
    assert files(shot) == {"0010.png": retouch}


def test_a_version_in_a_shared_folder_says_that_it_cannot_return(
    farm: Farm, versions: Path
) -> None:
    shot = Shot(farm, versions)
    first, _ = (shot.render("--way", "shared", "--output", "scene", "--frames", "1") for _ in "12")
    found = version(shot, first)
    assert (found["is_replaced"], found["can_revert"], found["has_scene"]) == (True, False, False)
    assert "shared folder" in farm.run("revert", first["id"], expect=2).stderr


def test_an_interrupted_revert_is_completed_after_a_kill(started: Farm, versions: Path) -> None:
    shot = Shot(started, versions)
    with_video = ("--output", "scene", "--frames", "10-11", "--set", "fps=24")
    first = shot.render(*with_video)
    of_first = files(shot)
    shot.save("fixed")
    shot.render(*with_video)
    # A folder in the place of its temporary file stops the revert at the second frame.
    sha, owner = hashlib.sha256(of_first["0011.png"]).hexdigest(), first["id"].replace("-", "")
    (blocker := shot.folder / "frames" / partial_name(f"{owner} {sha} 0011.png")).mkdir()
    shot.ask("POST", f"/jobs/{first['id']}/revert").says(409)
    started.stop(signal.SIGKILL)
    blocker.rmdir()
    assert {name: files(shot)[name] == of_first[name] for name in of_first} == {
        "0010.png": True, "0011.png": False, "shot-10-11.mp4": False,
    }  # fmt: skip
    started.start()
    patiently(lambda: version(shot, first)["is_reverted_to"])
    assert files(shot) == of_first

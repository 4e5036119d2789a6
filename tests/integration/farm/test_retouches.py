"""A retouch stays with its picture through the versions of a shot, and the farm names it."""

import shutil
from pathlib import Path

import pytest

from flamenco_p2p.common.results.ledger import MARKS
from tests.integration.farm.studio import NO_VIDEO
from tests.integration.farm.test_new_versions import SUBMIT, Shot, versions
from tests.support.projects.shots import paint

__all__ = ["versions"]

pytestmark = pytest.mark.usefixtures("forked_blender", "forked_bpy", "forked_nodes")

IN_PLACE = ("--output", "scene", "--frames", "7-12")


@pytest.fixture
def shot(started, versions):
    """Each test has a new farm, whose versions begin at 1."""
    return Shot(started, versions)


def frame(shot, number):
    return shot.folder / "frames" / f"{number:04}.png"


def retouch(shot, *numbers):
    for number in numbers:
        paint(frame(shot, number), f"rgb({number}, 0, 0)")
    return {number: frame(shot, number).read_bytes() for number in numbers}


def in_place(shot, retouches):
    return [number for number, one in retouches.items() if frame(shot, number).read_bytes() == one]


def set_aside(shot):
    return sorted(one.name for one in shot.folder.glob("frames/*.old*"))


def folder(shot, job):
    return shot.ask("GET", f"/jobs/{job['id']}/folder-contents").json()


def said(shot, job):
    return [one["details"] for one in folder(shot, job)["notices"]]


@pytest.mark.parametrize("way", ["peer", "shared"])
@pytest.mark.parametrize("button", [("--changed-frames",), ("--only", "10-11"), ()])
def test_a_fix_sets_aside_only_the_retouch_of_a_changed_frame(shot, way, button):
    if way == "shared":
        (shot.folder / MARKS).mkdir()
    options = (*IN_PLACE, "--way", way)
    first = shot.render(*options)
    retouches = retouch(shot, 7, 10)
    assert said(shot, first) == ["Retouched: frames 7, 10."]
    shot.save("fixed")
    second = shot.render(*options, *button)
    assert (in_place(shot, retouches), set_aside(shot)) == ([7], ["0010.png.old"])
    assert said(shot, first) == said(shot, second)
    assert said(shot, second) == [
        "The folder has shot v2, with frame 7 retouched.",
        "Frame 10 has changed; its retouch is now 0010.png.old.",
    ]
    assert "shot v2, with frame 7 retouched" in " ".join(shot.farm.run("status").stdout.split())

    shot.save("first")
    shot.render(*options, *button)
    assert (in_place(shot, retouches), set_aside(shot)) == ([7, 10], [])


def test_each_version_returns_with_its_own_retouches(shot):
    first = shot.render(*IN_PLACE)
    of_first = retouch(shot, 7, 10)
    shot.save("fixed")
    second = shot.render(*IN_PLACE, "--changed-frames")
    of_second = retouch(shot, 11)

    shot.farm.run("revert", "shot v1")
    assert (in_place(shot, of_first | of_second), set_aside(shot)) == ([7, 10], ["0011.png.old"])
    assert folder(shot, second)["job_id"] == first["id"]
    shot.farm.run("revert", "shot v2")
    assert (in_place(shot, of_first | of_second), set_aside(shot)) == ([7, 11], ["0010.png.old"])
    assert folder(shot, first)["job_id"] == second["id"]


def test_a_submission_names_the_retouched_frames(shot):
    shot.render(*IN_PLACE)
    retouch(shot, 7, 10)
    shot.save("fixed")
    done = shot.farm.run(*SUBMIT, *IN_PLACE, "--wait")
    text = " ".join((done.stdout + done.stderr).split())
    assert "Frames 7, 10 are retouched" in text
    assert "its retouch is now 0010.png.old" in text


def test_a_missing_frame_is_named_and_fetched(shot):
    job = shot.render(*IN_PLACE)
    retouches, content = retouch(shot, 7), frame(shot, 9).read_bytes()
    frame(shot, 9).unlink()
    found = folder(shot, job)
    assert (found["missing"], found["action"]["kind"]) == ("9", "fetch-missing")
    shot.farm.run("revert", job["id"])
    assert (frame(shot, 9).read_bytes(), in_place(shot, retouches)) == (content, [7])


def test_save_incremental_continues_the_shot_and_a_saved_copy_is_none(shot, versions):
    shot.render(*IN_PLACE)
    shutil.copy(versions / "fixed.blend", shot.folder / "shot1.blend")
    second = shot.farm.answer("submit", "shot/shot1.blend", *NO_VIDEO, *IN_PLACE, "--wait")
    assert said(shot, second) == ["The folder has shot1 v2."]
    assert "Cube" in shot.ask("GET", f"/jobs/{second['id']}/version").json()["changes"]

    assert Path(shot.farm.answer("save-scene", "shot v1")["path"]).name == "shot_v1.blend"
    listed = str(shot.farm.answer("submit", "shot", *NO_VIDEO, "--check"))
    assert "shot1" in listed
    assert "shot_v1" not in listed

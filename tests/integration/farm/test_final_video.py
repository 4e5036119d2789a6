"""The final video is made from a job's frames as they are, and follows them."""

import signal
from pathlib import Path
from typing import Any

import pytest
from PIL import Image

import flamenco_p2p
from flamenco_p2p.common.results.ledger import MARKS
from tests.integration.farm.studio import P2P, final_status, patiently, save_scene
from tests.integration.farm.terminal import Farm
from tests.integration.render.commands.test_ffmpeg import colours

pytestmark = [pytest.mark.blender, pytest.mark.usefixtures("forked_blender", "forked_nodes")]


def view_of(farm: Farm, job: str) -> Any:
    with farm.api() as api:
        return api.ask("GET", f"{P2P}/jobs/{job}?notices=all").json()["view"]


def folder_of(farm: Farm, job: str) -> Any:
    with farm.api() as api:
        return api.ask("GET", f"{P2P}/jobs/{job}/folder-contents").json()


def fitting_finals(farm: Farm, job: str) -> list[str]:
    return [
        one["name"] for one in folder_of(farm, job)["videos"] if one["is_final"] and one["fits"]
    ]


def red_frames(video: Path) -> list[bool]:
    (copy := video.parents[1] / f"{video.stat().st_ctime_ns}.mp4").write_bytes(video.read_bytes())
    return [red > 200 > 50 > green for red, green, _ in colours(copy)]


@pytest.mark.parametrize("way", ["peer", "shared"])
def test_the_final_video_has_retouches_survives_a_kill_and_follows_new_frames(
    started: Farm, way: str
) -> None:
    farm, folder = started, started.folder / "frames"
    (farm.folder / MARKS).mkdir()
    save_scene(farm.folder / "shot.blend", "scene.render.filepath = '//frames/'")
    submit = ("submit", "shot.blend", "--output", "scene", "--way", way, "--wait")
    job = farm.answer(*submit)["id"]
    assert [one["kind"] for one in view_of(farm, job)["offers"]] == ["make-final-video"]
    Image.new("RGB", (32, 32), "red").save(folder / "0002.png")
    before = {one: (one.read_bytes(), one.stat().st_mtime_ns) for one in folder.iterdir()}

    farm.run("final-video", "shot")
    farm.stop(signal.SIGKILL)
    farm.start()
    assert final_status(farm, job) == "completed"
    patiently((video := folder / "shot-1-2-final.mp4").exists)
    assert red_frames(video) == [False, True]
    assert {one: (one.read_bytes(), one.stat().st_mtime_ns) for one in before} == before
    assert "offers" not in view_of(farm, job)
    assert fitting_finals(farm, job) == [video.name]

    Image.new("RGB", (32, 32), (250, 0, 0)).save(folder / "0002.png")
    assert fitting_finals(farm, job) == []
    assert folder_of(farm, job)["action"]["kind"] == "make-final-video"

    video.write_text("cut by the artist")
    library = flamenco_p2p.Farm(data_dir=farm.data_dir)
    library.job(job).make_final_video().wait()
    contents = [one.read_bytes() for one in folder.glob("*-final*")]
    assert len(contents) == 2
    assert b"cut by the artist" in contents

    farm.run("frames", "shot", "3")
    patiently((video := folder / "shot-1-3-final.mp4").exists)
    assert red_frames(video) == [False, True, False]

    (folder / "0002.png").unlink()
    newer = farm.answer(*submit, "--frames", "1-3")["id"]
    assert folder_of(farm, newer)["action"]["jobs"] == [newer]
    library.job(newer).make_final_video().wait()
    assert red_frames(video) == [False] * 3
    assert fitting_finals(farm, newer) == [video.name]

    if way == "shared":
        assert "has replaced" in farm.run("final-video", job, expect=2).stderr
    lost, made = (folder / "0003.png").read_bytes(), video.read_bytes()
    for copy in (*farm.data_dir.rglob(f"{len(lost)}.blob"), folder / "0003.png"):
        copy.unlink()
    library.job(newer).make_final_video().wait()
    view = view_of(farm, newer)
    (notice,) = (one for one in view["notices"] if one["code"] == "no-final-video")
    assert "frame 3" in notice["details"]
    assert (video.read_bytes(), (folder / "0003.png").exists()) == (made, False)
    assert view["offers"]

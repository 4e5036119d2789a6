"""With nonsense for every sentence of the table, a real node renders, retries and delivers."""

import pytest

from flamenco_p2p.common.notices import Notice, errors, words
from tests.integration.farm.studio import (
    NO_VIDEO,
    before_each_frame,
    patiently,
    save_scenes,
    studio_in,
)
from tests.unit.notices import speak_nonsense

pytestmark = [pytest.mark.blender, pytest.mark.usefixtures("forked_blender")]

CRASHES_ONCE = """
if scene.frame_current == 2 and not os.path.exists({mark!r}):
    open({mark!r}, "w").close()
    os.abort()
"""


def test_frames_are_delivered_after_a_crash_and_after_a_repair(tmp_path, monkeypatch):
    speak_nonsense(monkeypatch)
    crashes = before_each_frame(CRASHES_ONCE.format(mark=str(tmp_path / "has crashed")))
    save_scenes({tmp_path / "shot.blend": f"scene.camera = None\n{crashes}"})
    with studio_in(tmp_path / "node", worker=True, use="always") as farm:
        submit = ("submit", tmp_path / "shot.blend", "--output", tmp_path / "frames", *NO_VIDEO)
        farm.run(*submit, "--missing-ok")
        [job] = (one["id"] for one in farm.get("/jobs")["jobs"])
        patiently(lambda: farm.job(job)["status"] == "failed")
        farm.run("repair", job)
        patiently(lambda: len([*(tmp_path / "frames").rglob("*.png")]) == 2)
        patiently(lambda: farm.job(job)["status"] == "completed")
        patiently(lambda: not farm.own(f"/jobs/{job}?notices=all")["view"].get("undelivered"))
        said = farm.run("errors", job)
    for code in (errors.NO_CAMERA, errors.CRASHED):
        assert words(Notice(code)).line in said

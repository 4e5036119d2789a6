"""A real Blender renders test frames for a deadline, then all frames with the chosen samples."""

import re
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from PIL import Image

import flamenco_p2p
from flamenco_p2p.cli import submitter
from flamenco_p2p.rules.queue import sample_search
from flamenco_p2p.system.resources import IdleCores
from tests.integration.farm.studio import NO_VIDEO, patiently, save_scenes, studio_in

pytestmark = [pytest.mark.blender, pytest.mark.usefixtures("forked_blender")]

# Waiting stands for the samples' time, so that the answer hardly depends on this machine's load.
SLOW = """
scene.cycles.samples, scene.frame_end = 64, 900
text = bpy.data.texts.new("slow.py")
text.use_module = True
text.write('''import bpy, time
def wait(scene, *_): time.sleep(scene.cycles.samples / 16)
wait.forgets_frames = True
bpy.app.handlers.render_post.append(wait)''')
"""
# The frames take an hour at least; 54 minutes leave most of each frame's time to a busy machine.
MINUTES = 54


def keep_the_first_offer(monkeypatch: pytest.MonkeyPatch) -> None:
    """Else a better offer may replace it while the test answers."""
    monkeypatch.setattr(IdleCores, "measure", lambda _: 0)  # one Blender
    monkeypatch.setattr(sample_search, "_SECTIONS", range(3, 4))
    monkeypatch.setattr(sample_search, "_LEAST", 0)


def samples_in(picture: Path) -> int:
    with Image.open(picture) as image:
        return next(int(text) for key, text in image.text.items() if key.endswith(".samples"))


def test_the_artist_compares_two_frames_and_accepts_in_the_terminal(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    scene, out = tmp_path / "shot.blend", tmp_path / "out"
    save_scenes({scene: SLOW})
    monkeypatch.setattr(IdleCores, "measure", lambda _: 0)  # one Blender, with frames in order
    monkeypatch.setattr(submitter, "can_ask", lambda quiet: True)
    monkeypatch.setattr(sample_search, "_SECTIONS", range(3, 4))
    with studio_in(tmp_path / "node", worker=True) as farm:
        refused = farm.run("submit", scene, "--done-by", "soon", expect=2)
        assert "“soon” is not a time like 9:00" in refused
        options = ("--done-by", f"{MINUTES}m", "--output", out, "--way", "peer", *NO_VIDEO)
        said = farm.run("submit", scene, *options, typed="y\n" * 5)
        chosen = int(re.findall(r"With 64 samples it is done at .+\. With (\d+), at ", said)[-1])
        assert "with both values on the job's page" in said
        patiently(lambda: {samples_in(one) for one in out.rglob("*.png")} == {chosen})
        assert not [*out.rglob("test")]  # the frames that were tried stay inside the farm
        assert "does not offer 63" in farm.run("done-by", "shot", "--samples", 63, expect=2)
        job = flamenco_p2p.Farm(data_dir=farm.data_dir).job("shot")
        assert (job.deadline.samples, job.total, job.priority) == (chosen, 900, 50)
        with pytest.raises(flamenco_p2p.FarmError, match="does not offer"):
            job.accept_samples(63)
        job.set_done_by("2s")
        patiently(lambda: ", not by " in farm.run("status"))
        assert "has no deadline" in farm.run("done-by", "shot", "none")
        job.cancel()


def test_the_artist_is_asked_with_wait_too(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    scene = tmp_path / "shot.blend"
    save_scenes({scene: SLOW})
    monkeypatch.setattr(submitter, "can_ask", lambda quiet: True)
    keep_the_first_offer(monkeypatch)
    with studio_in(tmp_path / "node", worker=True) as farm, ThreadPoolExecutor() as pool:
        options = ("--done-by", f"{MINUTES}m", "--wait", *NO_VIDEO)
        said = pool.submit(farm.run, "submit", scene, *options, typed="y\n", expect=1)
        other = flamenco_p2p.Farm(data_dir=farm.data_dir)
        try:
            patiently(lambda: any(job.deadline.samples == 2 for job in other.jobs()))
        finally:
            other.job("shot").cancel()
        assert "Render all frames with 2 samples?" in said.result()


def test_the_samples_of_view_layers_count_as_they_do_in_blender(tmp_path: Path) -> None:
    cases = {("USE", 48): 48, ("USE", 100): 100, ("BOUNDED", 100): 64, ("IGNORE", 48): 64}
    change = (
        "scene.cycles.samples = 64\n"
        "scene.cycles.use_layer_samples, scene.view_layers[0].samples = {}"
    )
    files = {tmp_path / f"{case[0]}{case[1]}.blend": case for case in cases}
    save_scenes({file: change.format(case) for file, case in files.items()})
    with studio_in(tmp_path / "node") as farm:
        farm.run("submit", *files, "--paused", "--override", "samples=50%")  # it is applied later
        jobs = farm.by_name()
        for file, case in files.items():
            assert farm.job(jobs[file.stem]["id"])["settings"]["scene_samples"] == cases[case]


def test_a_set_has_one_deadline_that_one_command_changes(tmp_path: Path) -> None:
    save_scenes({tmp_path / "shot.blend": ""})
    with studio_in(tmp_path / "node") as farm:
        farm.run("submit", tmp_path / "shot.blend", "--each", "samples=1,2", "--done-by", "8h")
        jobs = flamenco_p2p.Farm(data_dir=farm.data_dir).jobs()
        assert len({farm.job(one.id)["conditions"]["done_by"] for one in jobs}) == 1
        assert farm.run("done-by", "last", "tomorrow", "8.30").count("due at 08:30 tomorrow") == 2
        assert "its own offer" in farm.run("done-by", "last", "--samples", 1, expect=2)
        assert farm.run("done-by", "last", "none").count("has no deadline") == 2
        farm.run("cancel", "last")
        assert "gets no deadline" in farm.run("done-by", "last", "8:00", expect=2)

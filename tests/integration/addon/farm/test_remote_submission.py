"""Without a node on this machine, the add-on submits through one elsewhere, and fetches frames."""

import shutil
import subprocess
from pathlib import Path

import pytest
from PIL import Image

from blender_addon.core import remote_node
from blender_addon.core.answers import Submission
from blender_addon.core.background import ProgressReporter
from blender_addon.core.errors import FarmError
from blender_addon.core.farm_client import FarmClient, submitter
from blender_addon.core.find_node import Node
from blender_addon.core.formatting import job_notes
from blender_addon.core.own_node import NO_DOWNLOAD, Setup
from blender_addon.core.sets import request_for_combination, submit_set
from blender_addon.core.submission import submit_scene
from blender_addon.core.watch import Watch
from flamenco_p2p.common.jobs.variants import Combination
from tests.integration.addon.farm.test_submission import job_request
from tests.integration.farm.api.requests import eventually
from tests.integration.farm.terminal import LIMIT_S, Farm, smaller_scene

pytestmark = pytest.mark.blender


@pytest.mark.usefixtures("forked_farm")
def test_frames_of_a_farm_elsewhere_arrive_in_the_artists_folder(tmp_path: Path) -> None:
    (tmp_path / "project").mkdir()
    scene, output = smaller_scene(tmp_path / "project", 5), tmp_path / "project" / "render"
    farm = Farm(tmp_path)
    farm.start()
    try:
        elsewhere = Node((farm.data_dir / "address").read_text().strip())
        settings = {
            "frames": "1-2",
            "render_output_root": str(output),
            "render_output_path": str(output / "shot_####"),
        }
        request = job_request(scene, settings=settings, blender=shutil.which("blender"))
        frame = output / "shot_0001.png"
        frame.mkdir(parents=True)  # so this frame cannot be saved
        job = submit_scene(FarmClient(elsewhere), request, ProgressReporter(Submission()))
        watch = Watch(
            submitter=submitter(), cache_file=tmp_path / "types.json",
            find=lambda: elsewhere, search=tuple,
        )  # fmt: skip
        eventually(lambda: "cannot be saved" in str(job_notes(watch.refresh().jobs[0])), LIMIT_S)
        eventually(lambda: (job := watch.refresh().jobs[0]).has_ended and job.undelivered, LIMIT_S)
        eventually(lambda: watch.refresh() and (output / "shot_0002.png").exists(), 20)
        frame.rmdir()
        eventually(lambda: not watch.refresh().jobs[0].undelivered, LIMIT_S)
        assert not watch.view.jobs[0].about("delivery")
        assert frame.stat().st_mode == scene.stat().st_mode  # colleagues can read it
        assert [(one.id, one.folder) for one in watch.view.jobs] == [(job, str(output))]
        with Image.open(frame) as image:
            assert image.width < 30
        saved_ns = frame.stat().st_ctime_ns
        farm.run("frames", job, "1")
        eventually(lambda: "done" in farm.run("jobs", "--status", "done").stdout, LIMIT_S)
        eventually(lambda: watch.refresh() and frame.stat().st_ctime_ns > saved_ns, LIMIT_S)
    finally:
        farm.stop()


def test_the_scene_of_a_set_is_packed_once(client: FarmClient, scene: Path) -> None:
    blender = scene.with_name("blender-once")
    blender.write_text('#!/bin/sh\nrm "$0"\nexec blender "$@"\n')
    blender.chmod(0o700)
    plain = job_request(scene, blender=str(blender))
    looks = [Combination({"variant": name}, folder=name) for name in "ab"]
    requests = [request_for_combination(plain, "shot", one) for one in looks]
    submit_set(FarmClient(Node(client.node.url)), "shot", requests, ProgressReporter(Submission()))
    assert [job.name for job in client.newest_jobs(submitter(), 5)][:2] == ["shot · b", "shot · a"]


APPENDS = """
import bpy
bpy.ops.wm.save_as_mainfile(filepath="{folder}/assets.blend", copy=True)
objects = "{folder}/assets.blend/Object/"
bpy.ops.wm.append(directory=objects, filename="Cube", do_reuse_local_id=True)
bpy.ops.wm.save_as_mainfile(filepath="{folder}/appended.blend", relative_remap=False)
bpy.ops.wm.link(directory=objects, filename="Light", relative_path=False)
bpy.ops.wm.save_as_mainfile(filepath="{folder}/linked.blend", relative_remap=False)
"""


def test_the_origin_of_appended_data_is_needed_only_if_it_is_linked_too(client, tmp_path) -> None:
    script = APPENDS.format(folder=tmp_path)
    subprocess.run(["blender", "-b", "--factory-startup", "--python-expr", script], check=True)

    def submit(name):
        request = job_request(tmp_path / name, blender=shutil.which("blender"))
        submit_scene(FarmClient(Node(client.node.url)), request, ProgressReporter(Submission()))

    submit("appended.blend")
    with pytest.raises(FarmError, match="pack"):
        submit("linked.blend")


@pytest.mark.parametrize(
    ("obstacle", "remedy"),
    [(None, "Add This Machine to the Farm"), (NO_DOWNLOAD, "Get a Node for This Machine")],
)
def test_a_scene_that_cannot_be_packed_is_refused_with_a_remedy(
    client: FarmClient, scene: Path, monkeypatch, obstacle, remedy
) -> None:
    monkeypatch.setattr(remote_node, "read_setup", lambda _: Setup(obstacle))
    request = job_request(scene, blender="/no/such/blender")
    with pytest.raises(FarmError, match=remedy):
        submit_scene(FarmClient(Node(client.node.url)), request, ProgressReporter(Submission()))

"""A real node and its commands, while a drive with people's folders hangs."""

import re
import shutil
from pathlib import Path

import pytest

from blender_addon.core.find_node import DATA_DIR, own_node
from blender_addon.core.watch import Watch
from tests.integration.farm.studio import final_status, patiently, save_scenes
from tests.support.hanging_drive import hanging

pytestmark = [
    pytest.mark.linux,
    pytest.mark.blender,
    pytest.mark.usefixtures("forked_blender", "forked_bpy", "forked_nodes"),
]


def test_a_hanging_drive_stops_only_what_needs_it(started, tmp_path: Path):
    nas, shot, textured = tmp_path / "nas", tmp_path / "shot.blend", tmp_path / "textured.blend"
    nas.mkdir()
    image = (
        f"i = bpy.data.images.new('wood', 1, 1); i.source = 'FILE'; i.filepath = '{nas}/wood.png'"
    )
    used = (
        "w = scene.world; w.use_nodes = True; w.node_tree.nodes.new('ShaderNodeTexImage').image = i"
    )
    save_scenes({shot: "", textured: f"{image}; {used}"})
    shutil.copy(shot, nas)

    def submit(file, *options):
        return started.answer("submit", str(file), "--frames", "1", *map(str, options))["id"]

    far = submit(shot, "--paused", "--output", nas / "out")
    shared = submit(nas / "shot.blend", "--paused", "--way", "shared")
    with hanging(nas):
        started.run("resume", shared)
        started.run("resume", far)
        near = submit(shot, "--output", tmp_path / "out")
        assert final_status(started, near) == final_status(started, far) == "completed"
        patiently(lambda: [*tmp_path.glob("out/**/*.png")])
        for job, place in ((far, nas / "out"), (shared, nas / "shot.blend")):
            patiently(lambda: f"“{place}”" in started.run("jobs", job).stdout)  # noqa: B023
        findings = started.run("doctor", "--farm-only", "--json", expect=1).stdout
        assert str(nas) in findings
        assert str(nas) in started.run("submit", str(textured), expect=2).stderr
        assert str(nas) in started.run("fetch", near, str(nas / "copy"), expect=2).stderr
        assert str(nas) in started.run("submit", str(nas / "shot.blend"), expect=2).stderr
        started.run("stop")
        assert started.node.wait(10) == 0


def test_commands_and_panel_say_that_they_could_not_check_a_jobs_files(started, tmp_path: Path):
    (nas := tmp_path / "nas").mkdir()
    save_scenes({nas / "shot.blend": ""})
    job = started.answer("submit", str(nas / "shot.blend"), "--frames", "1", "--wait")
    here = own_node({DATA_DIR: str(started.data_dir)})
    watch = Watch(
        submitter=job["submitter"],
        cache_file=tmp_path / "types",
        find=lambda: here,
    )
    watch.refresh()
    reason = re.compile("not checked.*does not answer")
    with hanging(nas):
        assert reason.search(started.run("jobs", job["id"]).stderr)
        try:
            patiently(lambda: watch.keep_fresh() or reason.search(watch.view.jobs[0].unchecked))
        finally:
            watch.close()
        assert reason.search(started.run("requeue", job["id"]).stderr)

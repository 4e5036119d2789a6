"""Only a scene that reads the file of each frame may wait frame by frame."""

from pathlib import Path

import pytest

from flamenco_p2p.rules.files.awaited_results import AwaitedJob
from flamenco_p2p.submit.blend.dependencies import DependencyTracer
from flamenco_p2p.submit.context import wait_for_whole_jobs
from tests.support.projects.blenders import BOTH, make

pytestmark = pytest.mark.main_blender

SAME = {"same strip", "same later", "same trimmed", "same node", "same texture"}
OTHERS = {
    *("shifted", "shuffled", "reversed", "strobe", "held", "remapped", "speed", "offset", "short"),
    *("keyed", "one file", "late texture"),
}


@pytest.mark.usefixtures("forked_blender", "forked_bpy")
@pytest.mark.parametrize("blender", BOTH)
def test_a_scene_that_reads_other_frames_waits_for_the_whole_job(blender, tmp_path: Path) -> None:
    make(blender, tmp_path, "make_timings")
    root = tmp_path.as_posix()
    jobs = [
        AwaitedJob(id=one, name="", root=root.encode(), folders=(one,)) for one in ("shot", "b")
    ]
    for scene in sorted(SAME | OTHERS):
        tracer = DependencyTracer(f"{root}/timings.blend", scene, awaited=jobs)
        tracer.run()
        shot, unread = links = [{"job_id": one.id, "by_frame": True} for one in jobs]
        job = {"conditions": {"after": links}}
        wait_for_whole_jobs(job, tracer.awaited.other_frames, is_shared=False)
        assert (shot["by_frame"], unread["by_frame"]) == (scene in SAME, True), scene
        wait_for_whole_jobs(job, tracer.awaited.other_frames, is_shared=True)
        assert unread["by_frame"] == (scene in {*SAME, "one file"}), scene

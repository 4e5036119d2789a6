"""A job's preview is encoded while its frames are rendered."""

from pathlib import Path
from types import SimpleNamespace

import pytest
from PIL import Image

from flamenco_p2p.worker.video import ahead, segments
from tests.integration.farm.studio import before_each_frame, patiently, save_scene, studio_in
from tests.integration.render.commands.test_ffmpeg import colours

pytestmark = [pytest.mark.blender, pytest.mark.usefixtures("forked_blender")]

BRIGHTENING = """
bpy.data.objects.remove(bpy.data.objects['Cube'])
scene.render.filepath, scene.frame_end = '//frames/', 17
colour = scene.world.node_tree.nodes['Background'].inputs['Color']
for frame, value in ((1, 0.02), (17, 0.9)):
    colour.default_value = value, value, value, 1
    colour.keyframe_insert('default_value', frame=frame)
"""


def test_only_the_last_segment_is_left_after_the_last_frame(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(segments, "_MIN_PIXELS", 0)
    monkeypatch.setattr(ahead, "IdleCores", lambda: SimpleNamespace(measure=lambda: 1.0))
    go, stored = tmp_path / "go", tmp_path / "node" / segments.FOLDER
    waiting = (
        f"while scene.frame_current == 17 and not os.path.exists({str(go)!r}): time.sleep(.02)"
    )
    save_scene(tmp_path / "shot.blend", BRIGHTENING + before_each_frame(waiting))
    with studio_in(tmp_path / "node", worker=True, use="always") as farm:
        farm.run("submit", tmp_path / "shot.blend", "--output", "scene", "--set", "chunk_size=8")
        patiently(lambda: len([*stored.glob("*.mp4")]) == 2)
        early = {one: one.stat().st_ino for one in stored.glob("*.mp4")}
        go.touch()
        patiently((video := tmp_path / "frames" / "shot-1-17.mp4").exists)
    assert len([*stored.glob("*.mp4")]) == 3
    assert {one: one.stat().st_ino for one in early} == early
    frames = sorted(video.parent.glob("*.png"))
    reds = [Image.open(one).getpixel((16, 16))[0] for one in frames]
    assert [red for red, _, _ in colours(video)] == pytest.approx(reds, abs=4)

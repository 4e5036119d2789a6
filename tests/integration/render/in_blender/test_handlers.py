"""The farm's handlers come and go beside those of the artist."""

from PIL import Image

from tests.integration.render.worker.test_held_frames import render, save

MOVING = """import bpy
def guard(scene, *_):
    scene.objects["Cube"].location.y = scene.frame_current - 9
bpy.app.handlers.frame_change_post.append(guard)
"""


def test_a_handler_with_the_name_of_one_of_ours_still_runs(program, tmp_path):
    change = f"text = bpy.data.texts.new('move.py')\ntext.write({MOVING!r})\ntext.use_module = True"
    save(program, tmp_path, change)
    pictures = set()
    for file in render(program, tmp_path / "frames").files:
        with Image.open(file) as picture:
            pictures.add(picture.tobytes())
    assert len(pictures) == 4

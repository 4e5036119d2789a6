"""Runs in Blender: save pictures of a file, of its copy, and with the copy's name burnt in."""

import sys
from pathlib import Path

import bpy

sys.path.insert(0, str(Path(__file__).parent))
from images_in_ranges import calls
from in_blender import set_quick_rendering

FOLDER = Path(sys.argv[-1])

bpy.ops.wm.read_homefile(use_factory_startup=True)
scene, render = bpy.context.scene, bpy.context.scene.render
set_quick_rendering(scene, 40)
scene.view_layers[0].use_pass_z = render.use_stamp_note = True
render.stamp_note_text = "take: 2"
for name in ("own", "copy", "burnt"):
    bpy.ops.wm.save_as_mainfile(filepath=str(FOLDER / f"{name}.blend"))
    render.use_stamp = name != "copy"
    calls.prepare_scenes(f"File {FOLDER / 'own.blend'}", "", has_output=False)
    assert render.use_stamp_filename == (name != "burnt")
    bpy.ops.render.render()
    for kind in ("PNG", "JPEG", "OPEN_EXR", "OPEN_EXR_MULTILAYER"):
        calls.set_format(kind)
        path = FOLDER / name / f"{kind}{render.file_extension}"
        path.parent.mkdir(exist_ok=True)
        bpy.data.images["Render Result"].save_render(str(path))

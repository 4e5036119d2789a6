"""Tests of *Render Image on the Farm* that run inside Blender; see `inside`.

Without a window, Blender renders in the main thread. `test_in_a_window` has the rest.
"""

import bpy
from artist import module, saved_scene


def pixels(path):
    bpy.data.images["Render Result"].save_render(str(path))
    return bpy.data.images.load(str(path)).pixels[:]


def test_the_image_of_the_farm_ends_in_render_result_as_a_local_one():
    scene = bpy.context.scene
    scene.render.engine, scene.render.resolution_percentage = "CYCLES", 2
    scene.cycles.samples, scene.cycles.use_denoising = 2, False
    folder = saved_scene("still.blend").parent
    bpy.ops.flamenco_p2p.refresh()
    assert bpy.ops.flamenco_p2p.render_image() == {"FINISHED"}
    job, client = bpy.context.window_manager.flamenco_p2p_job, module("session").session().client
    engines = module("render_image")
    engines.Finished.has_begun = False
    for _ in module("render_image")._show(scene, client, job):
        pass
    assert len(engines.Growing.work.progress.files) > 1
    assert engines.Finished.has_begun
    assert scene.render.engine == "CYCLES"
    shown = pixels(folder / "farm.png")
    bpy.ops.render.render()
    assert shown == pixels(folder / "local.png")

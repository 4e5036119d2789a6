"""An artist renders three cameras in four variants with one click; see test_in_a_window."""

import json
import sys
from pathlib import Path

import bpy
from flamenco_p2p_addon.ui import combinations, panels
from flamenco_p2p_addon.ui.session import session

sys.path.append(str(Path(__file__).parent))

from window import click, run

SEEN = Path(sys.argv[-1])
buttons, saves = {}, []
draw_button = panels.draw_button


def draw_and_tell(layout, operator, text, icon="NONE", **arguments):
    draw_button(layout, operator, text, icon, **arguments)
    buttons[text] = arguments


def make_variants(scene):
    """Change the scene, add the value to a variant, render it here, and change it back."""
    cameras = [scene.camera.copy() for _ in range(3)]
    for number, camera in enumerate(cameras):
        camera.name, camera.flamenco_p2p_ticked = f"C{number}", True
        camera.location.z += number
        scene.collection.objects.link(camera)
    red, day = bpy.data.materials.new("Red"), bpy.data.worlds.new("Day")
    red.diffuse_color, day.color = (1, 0, 0, 1), (0.5, 0.5, 1)
    shader = "materials['Material'].node_tree.nodes['Principled BSDF']"
    for name, path, value in (
        ("red", "objects['Cube'].material_slots[0].material", red),
        ("blue", f"{shader}.inputs['Base Color'].default_value", (0, 0, 1, 1)),
        ("day", "scene.world", day),
        ("wide", "render.resolution_x", 48),
    ):
        _, owner, key, before = combinations.find(path, scene)
        before = before[:] if name == "blue" else before
        setattr(owner, key, value)
        bpy.ops.flamenco_p2p.edit_variant(action="NEW", name=name, path=path)
        for scene.camera in cameras:
            scene.render.filepath = f"//local/{scene.camera.name}_{name}"
            bpy.ops.render.render(write_still=True)
        setattr(owner, key, before)


def steps():
    """Yield the condition to wait for before each next step."""
    click(bpy.ops.flamenco_p2p.open_panel)
    yield lambda: buttons
    bpy.app.handlers.save_post.append(lambda *_: saves.append(1))
    click(bpy.ops.flamenco_p2p.submit_job, **buttons["Render 12 Stills"])
    watch = session().watch
    yield lambda: session().submission_error or any(one.done == 12 for one in watch.view.jobs)
    assert not session().submission_error, session().submission_error
    rows = [(one.name, one.state, one.folder) for one in watch.view.jobs]
    SEEN.write_text(json.dumps({"rows": rows, "saves": len(saves)}), encoding="utf-8")
    again = {"job_name": "quits", "paused": True, "is_second_try": True}
    click(bpy.ops.flamenco_p2p.submit_job, **buttons["Render 12 Stills"], **again)


bpy.ops.wm.read_homefile(use_factory_startup=True, load_ui=False)
shown = bpy.data.scenes[0]
shown.render.engine, shown.render.resolution_x, shown.render.resolution_y = "CYCLES", 32, 24
shown.cycles.samples, shown.cycles.use_denoising = 2, False
bpy.ops.wm.save_as_mainfile(filepath=str(SEEN.with_name("chair.blend")))
make_variants(shown)
panels.draw_button = draw_and_tell
run(steps(), 200)

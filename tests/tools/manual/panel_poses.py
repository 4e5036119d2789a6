"""Works with the panel as the guide says, and takes screenshots; runs in a Blender's window."""

import subprocess
import sys
from pathlib import Path

import bpy
from flamenco_p2p_addon.ui import jobs, panels
from flamenco_p2p_addon.ui.checks import checks
from flamenco_p2p_addon.ui.saved_file import saved_file
from flamenco_p2p_addon.ui.session import session

sys.path.append(str(Path(__file__).parents[2] / "integration/addon/blender"))

from window import click, open_panels, run

PYTHON, FOLDER = sys.argv[-2:]
WIDTH = 500
PATIENCE_S = 600


def picture(name):
    for _ in range(4):  # panels slide into place
        yield lambda: True
    window = bpy.context.window_manager.windows[0]
    place = min(window.screen.areas, key=lambda one: abs(one.width - WIDTH))
    region = next(one for one in place.regions if one.type == "WINDOW")
    top = window.height - region.y - region.height
    box = (region.x, top, region.x + region.width, top + region.height)
    # On a virtual screen, Blender's own screenshots are black.
    grab = f"from PIL import ImageGrab; ImageGrab.grab({box}).save('{name}.png')"
    subprocess.run([PYTHON, "-I", "-c", grab], cwd=FOLDER, check=True)


def newest():
    return next(iter(session().watch.view.jobs), None)


def hide_other_panels():
    for panel in bpy.types.Panel.__subclasses__():
        is_other = getattr(panel, "bl_context", "") == "output" and "FLAMENCO" not in panel.__name__
        if is_other and panel.is_registered:
            bpy.utils.unregister_class(panel)


def show_warnings(scene):
    camera, scene.camera = scene.camera, None
    image = bpy.data.images.new("wood", 8, 8)
    image.source, image.filepath = "FILE", "//textures/oak.png"
    shown = next(one for one in scene.objects if one.type == "MESH" and one.active_material)
    tree = shown.active_material.node_tree
    node = tree.nodes.new("ShaderNodeTexImage")
    node.image = image
    end = next(one for one in tree.nodes if one.type == "OUTPUT_MATERIAL")
    surface = end.inputs[0].links[0].from_socket
    tree.links.new(node.outputs[0], end.inputs[0])
    bpy.ops.wm.save_mainfile()
    yield lambda: checks.findings and saved_file.blocked
    yield from picture("blender-warnings")
    scene.camera = camera
    tree.links.new(surface, end.inputs[0])
    tree.nodes.remove(node)
    bpy.data.images.remove(image)
    bpy.ops.wm.save_mainfile()
    yield lambda: not checks.findings and not saved_file.blocked


def show_variants(scene):
    scene.camera.name, scene.camera.flamenco_p2p_ticked = "Front", True
    for name in ("Side", "Top"):
        camera = scene.camera.copy()
        camera.name, camera.flamenco_p2p_ticked = name, name == "Side"
        scene.collection.objects.link(camera)
    nodes = bpy.data.materials["Brass"].node_tree.nodes
    shader = next(one for one in nodes if one.type == "BSDF_PRINCIPLED")
    path = f"materials['Brass'].node_tree.nodes[{shader.name!r}].inputs['Base Color'].default_value"
    for name, colour in (("Orange", (1, 0.25, 0.02, 1)), ("Blue", (0.05, 0.15, 0.8, 1))):
        shader.inputs["Base Color"].default_value = colour
        bpy.ops.flamenco_p2p.edit_variant(action="NEW", name=name, path=path)
    for panel in (panels.FLAMENCO_P2P_PT_variants, panels.FLAMENCO_P2P_PT_options):
        bpy.utils.unregister_class(panel)
    panels.draw = panels._draw_next_job  # the other pictures show the rest
    unfolded = {"bl_options": set(), "bl_idname": "FLAMENCO_P2P_PT_unfolded"}
    bpy.utils.register_class(type("Unfolded", (panels.FLAMENCO_P2P_PT_variants,), unfolded))
    yield lambda: True
    yield from picture("blender-variants")
    for panel in (panels.FLAMENCO_P2P_PT_variants, panels.FLAMENCO_P2P_PT_options):
        bpy.utils.register_class(panel)  # the add-on unregisters them


def steps():
    """Yield the condition to wait for before each next step."""
    bpy.context.preferences.view.ui_scale = 1.2
    hide_other_panels()
    yield from open_panels([WIDTH])
    scene = bpy.context.window_manager.windows[0].scene
    scene.render.filepath, scene.frame_end = "//render/shot_", 24
    scene.flamenco_p2p.test_percentage = 99
    scene.render.resolution_percentage, scene.cycles.samples = 25, 8
    yield lambda: saved_file.preflight
    yield from show_warnings(scene)
    bpy.ops.flamenco_p2p.submit_job("EXEC_DEFAULT", test=True)
    yield lambda: newest() and newest().awaits_approval and newest().picture
    yield from picture("blender-test")
    click(bpy.ops.flamenco_p2p.change_job, job=newest().id, wish=jobs.RESUME)
    yield lambda: newest().done > 6
    yield from picture("blender-panel")
    yield from show_variants(scene)


bpy.context.preferences.view.show_splash = False
run(steps(), PATIENCE_S)

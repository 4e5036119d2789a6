"""What a person does with the add-on that has a node: `blender -b --python THIS -- STEP…`.

A step is the name of a function here, or `NAME=ARGUMENT`.
"""

import importlib
import shutil
import sys
import time

import addon_utils
import bpy

NAME = "flamenco_p2p_addon"


def session():
    return importlib.import_module(f"{NAME}.ui.session").session()


def install(archive):
    bpy.ops.preferences.addon_install(filepath=archive, overwrite=True)
    bpy.ops.preferences.addon_enable(module=NAME)
    bpy.ops.wm.save_userpref()


def start():
    bpy.ops.flamenco_p2p.start_node()


def click():
    bpy.ops.flamenco_p2p.start_node(has_checkbox=True)


def wait_for_two(folder):
    """Let each machine that renders note its name in a folder, and wait for a second one."""
    script = bpy.data.texts.new("gate.py")
    script.use_module = True
    script.write(f"""
import bpy, os, socket, time
def wait(*_):
    open(os.path.join({folder!r}, socket.gethostname()), "w").close()
    while len(os.listdir({folder!r})) < 2:
        time.sleep(0.1)
bpy.app.handlers.render_pre.append(wait)
""")


def render(path):
    scene = bpy.context.scene
    scene.render.engine, scene.cycles.samples, scene.cycles.use_denoising = "CYCLES", 1, False
    scene.render.resolution_percentage, scene.render.filepath, scene.frame_end = 1, "//frames/", 2
    for frame in (1, 2):
        bpy.data.objects["Cube"].location.z = frame
        bpy.data.objects["Cube"].keyframe_insert("location", frame=frame)
    bpy.ops.wm.save_as_mainfile(filepath=path)
    until_s = time.monotonic() + 120
    while not session().watch.refresh().job_types and time.monotonic() < until_s:
        time.sleep(0.2)
    bpy.ops.flamenco_p2p.refresh()
    assert bpy.ops.flamenco_p2p.submit_job() == {"FINISHED"}


def remove():
    assert session().watch.refresh().setup.is_unpacked
    bpy.ops.flamenco_p2p.remove_node()


def uninstall():
    """As Blender's button does, which needs a window."""
    (folder,) = sys.modules[NAME].__path__
    addon_utils.disable(NAME, default_set=True)
    shutil.rmtree(folder)
    bpy.ops.wm.save_userpref()


for step in sys.argv[sys.argv.index("--") + 1 :]:
    name, *arguments = step.split("=", 1)
    globals()[name](*arguments)

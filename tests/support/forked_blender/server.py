"""Runs inside Blender: fork for each client, until stdin ends.

The last arguments are `PLAN` and the socket.
"""

import ctypes
import json
import os
import re
import runpy
import sys
import time
import traceback
from contextlib import suppress
from importlib import import_module
from importlib.util import module_from_spec, spec_from_file_location
from pathlib import Path
from pkgutil import walk_packages

import bpy

LIBC = ctypes.CDLL(None)
PLAN = json.loads(sys.argv[-2])  # see `_command`
READ_AT_START = {
    *("-b", "--background", "-y", "--enable-autoexec", "-Y", "--disable-autoexec", "-noaudio"),
    *("--factory-startup", "-t", "--threads", "-v", "--version"),
}
IS_INSTALLED = "--" in sys.argv
PACKAGE = Path(PLAN["package"])


def serve():
    """Return only in a fork, with its arguments."""
    # Scripts must not find more than usual in `sys.path`.
    spec = spec_from_file_location("serving", Path(__file__).parents[1] / "forks" / "serving.py")
    spec.loader.exec_module(serving := module_from_spec(spec))
    read_colour_tables()
    fill_tables_of_cycles()
    load_software_driver()
    modules = import_package()
    end_threads_of_openexr()
    wait_for_other_threads()
    LIBC.fflush(None)
    words = serving.serve(
        sys.argv[-1], lambda *start: () if can_fork(*start) else PLAN["otherwise"]
    )
    if words is None:
        end_at_once(0)
    # Other forks stand for Blender alone, or load the package of another installation.
    if any(f"{PACKAGE}{os.sep}" in word for word in words):
        hand_over(modules)
    paths = bpy.context.preferences.filepaths
    paths.temporary_directory = paths.temporary_directory  # Blender then makes a folder of its own
    # When a program ends, libraries wait for their threads. The last handler is called first.
    LIBC.on_exit(LIBC._exit, None)
    LIBC.__cxa_atexit(LIBC.fflush, None, None)
    return words


def can_fork(words, variables):
    """Return whether a new Blender with these arguments and variables would begin as this one."""
    if IS_INSTALLED and sorted(READ_AT_START.intersection(words)) not in PLAN["options"]:
        return False
    if "--version" in words:
        return True
    own = PLAN["variables"]
    names = [name for name in (*variables, *own) if name.startswith(("BLENDER_", "OCIO"))]
    if "--factory-startup" not in words:
        names += "HOME", "XDG_CONFIG_HOME"
    return all(variables.get(name) == own.get(name) for name in names)


def read_colour_tables():
    """Save a pixel. For the first picture this takes longer than a small frame."""
    image = bpy.data.images.new("", 1, 1, float_buffer=True)
    view = bpy.context.scene.view_settings
    for name in ("Standard", view.view_transform):
        view.view_transform = name
        image.save_render(f"{sys.argv[-1]}.png")
    bpy.data.images.remove(image)


def fill_tables_of_cycles():
    """Render a few pixels. The first frame of a Blender takes as long as twenty small ones."""
    scene = bpy.data.scenes.new("")
    scene.render.engine, scene.cycles.samples, scene.cycles.use_denoising = "CYCLES", 1, False
    scene.render.resolution_x = scene.render.resolution_y = 4
    scene.collection.children.link(bpy.data.collections["Collection"])
    scene.camera = bpy.context.scene.camera
    bpy.ops.render.render(scene=scene.name)
    bpy.data.scenes.remove(scene)
    bpy.data.images.remove(bpy.data.images["Render Result"])


def load_software_driver():
    """Load what EEVEE and Workbench draw with. Linking it takes longer than their small frames."""
    for path in Path("/usr/lib").glob("*/dri/swrast_dri.so"):
        with suppress(OSError):  # it is for another kind of processor
            ctypes.CDLL(path)


def import_package():
    """Import `in_blender`, and let it digest the colour tables; return its modules.

    Both steps would take a fork longer than its small frames. The modules are taken out of
    `sys.modules`, so that a fork has them only after `hand_over`.
    """
    loader = runpy.run_path(str(PACKAGE / "loader.py"))
    loader["load"]()
    name = loader["NAME"]
    for found in walk_packages([str(PACKAGE)], f"{name}.in_blender."):
        import_module(found.name)
    import_module(f"{name}.in_blender.keys.files").colour_configuration()
    with suppress(ImportError):  # since 4.2, Blender imports this when it opens its first file
        import_module("bl_pkg.cli.blender_ext")
    return {one: sys.modules.pop(one) for one in [*sys.modules] if one.startswith(name)}


def hand_over(modules):
    """Put the modules of `import_package` back, as if this fork had just imported them."""
    sys.modules.update(modules)
    (previews,) = (one for name, one in modules.items() if name.endswith(".pictures.previews"))
    previews._began_s = time.perf_counter()


def end_threads_of_openexr():
    """In a fork, OpenEXR would wait for them for ever. Blender has no setting for none."""
    path = re.search(r"/.*/libOpenEXR[-.].*", Path("/proc/self/maps").read_text())[0]
    name = re.search(rb"_ZN\d+Imf\w*20setGlobalThreadCountEi", Path(path).read_bytes())[0]
    ctypes.CDLL(path)[name.decode()](0)


def wait_for_other_threads():
    """Wait until they sleep. A lock that one of them holds would stay locked in a fork."""
    while True:
        others = [one for one in Path("/proc/self/task").iterdir() if one.name != str(os.getpid())]
        with suppress(OSError):  # one has just ended
            if all("(sleeping)" in (one / "status").read_text() for one in others):
                return
        time.sleep(0.01)


def go_on_with(words):
    """Replace the arguments that Blender has not executed yet: those from `--` on."""
    first = sys.argv.index("--")
    if "-y" in sys.argv[:first] and "-y" not in words:
        bpy.context.preferences.filepaths.use_scripts_auto_execute = False  # this revokes `-y`
    rest = [*(word for word in words if word not in READ_AT_START), "--"]
    sys.end_at_once = end_at_once  # Blender's cleaning up takes longer than a small frame
    last = rest.index("--")
    rest[last:last] = "--python-expr", "import sys; sys.end_at_once(0)"
    if first + len(rest) > len(sys.argv):
        sys.exit("Error: too many arguments for a forked Blender")
    stack = int(Path("/proc/self/stat").read_text().rpartition(")")[2].split()[25])
    argv = (ctypes.c_void_p * len(sys.argv)).from_address(stack + ctypes.sizeof(ctypes.c_void_p))
    LIBC.strdup.restype = ctypes.c_void_p
    for place, word in enumerate(rest, start=first):
        argv[place] = LIBC.strdup(os.fsencode(word))
    sys.argv[1:] = words


def run_script(words):
    """Do what `python` does with these arguments, but end without Python's slow cleaning up."""
    sys.argv[:], status = words, 0
    try:
        runpy.run_path(words[0], run_name="__main__")
    except Exception:
        traceback.print_exc()
        status = 1
    end_at_once(status)


def end_at_once(status):
    sys.stdout.flush()
    sys.stderr.flush()
    LIBC.fflush(None)
    with suppress(OSError):
        Path(bpy.app.tempdir).rmdir()
    os._exit(status)


(go_on_with if IS_INSTALLED else run_script)(serve())

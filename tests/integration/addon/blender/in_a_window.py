"""What an artist does in Blender's window: one click each from scene to frames, and from a failure.

It runs in a Blender with a window, started by test_in_a_window, and writes what was seen to a file.
"""

import json
import sys
from pathlib import Path

import bpy
from flamenco_p2p_addon.ui import jobs, panels, submitting, timer, widgets
from flamenco_p2p_addon.ui.session import session

sys.path.append(str(Path(__file__).parent))

from window import area, click, open_panels, run

SEEN = Path(sys.argv[-1])
PATIENCE_S = 200
GO_ON = SEEN.with_name("go on")
# The farm's Blender waits when it opens the file, or a job could end before it was seen running.
WAITS = f"import os, time\nwhile not os.path.exists({str(GO_ON)!r}): time.sleep(0.05)"
seen = {}


def shown(operator):
    """Remember whether an operator's window was drawn, and how its buttons act."""
    draw = operator.draw

    def draw_and_tell(self, context):
        draw(self, context)
        seen[operator.__name__] = self.layout.operator_context

    operator.draw = draw_and_tell


def press(key):
    """Press a key."""
    window = bpy.context.window_manager.windows[0]
    for value in ("PRESS", "RELEASE"):
        window.event_simulate(key, value, x=window.width // 2, y=window.height // 2)


def newest():
    """Return the newest job."""
    known = session().watch.view.jobs
    return known[0] if known else None


def save_and_render(path):
    """Render a scene that was never saved: its first name is chosen on the way."""
    bpy.ops.wm.read_homefile(load_ui=False)
    yield lambda: True
    scene = bpy.context.window_manager.windows[0].scene
    scene.render.engine, scene.cycles.samples, scene.frame_end = "CYCLES", 1, 1
    scene.render.resolution_percentage, scene.render.filepath = 1, "//fresh_"
    scene.cycles.use_denoising = False  # or the farm has to look for a Blender that can
    click(bpy.ops.flamenco_p2p.submit_job)
    yield lambda: True
    press("ESC")  # the file browser is not operated here
    yield lambda: True
    bpy.ops.flamenco_p2p.save_and_submit("EXEC_DEFAULT", filepath=str(path))
    yield lambda: newest().name == "fresh" and newest().status == "completed"
    seen["saved"] = path.with_suffix(".blend").exists()


def render_a_new_version(frame):
    """Render the scene again, in a folder into which machines write themselves."""
    before = frame.read_bytes()
    seen["FLAMENCO_P2P_OT_replace_frames"] = False
    bpy.context.window_manager.windows[0].scene.render.resolution_percentage = 2
    yield from click_impatiently()
    seen["way"] = session().client.files(newest().id)["way"]
    seen["new version"] = frame.read_bytes() != before
    seen["in the folder"] = sorted(path.name for path in frame.parent.glob("*.png*"))


def render_with_a_moved_texture(folder):
    """Render a scene whose texture is in another folder by now."""
    (folder / "maps").mkdir()
    image = bpy.data.images.new("wood", 2, 2)
    image.filepath_raw, image.file_format = str(folder / "wood.png"), "PNG"
    image.save()
    (folder / "wood.png").rename(folder / "maps" / "wood.png")
    bpy.data.images.remove(image)
    image = bpy.data.images.new("wood", 2, 2)
    image.source, image.filepath = "FILE", "//wood.png"
    tree = bpy.data.materials["Material"].node_tree
    texture = tree.nodes.new("ShaderNodeTexImage")
    texture.image = image
    tree.links.new(texture.outputs[0], tree.nodes["Principled BSDF"].inputs[0])
    first = newest().id
    click(bpy.ops.flamenco_p2p.submit_job)
    yield lambda: seen.get("FLAMENCO_P2P_OT_use_moved_files")
    seen["moved"] = str(session().submission_error)
    press("RET")
    yield lambda: newest().id != first and newest().status == "completed"
    seen["texture"] = image.filepath


def click_impatiently():
    """Click again and again until the panel shows a new job; the watch learns of it late."""
    watch, first = session().watch, newest().id
    manager = bpy.context.window_manager
    timer.LISTING_S = float("inf")  # a busy machine draws slower than the add-on waits
    with watch._lock:  # as if the node were slow to answer
        click(bpy.ops.flamenco_p2p.submit_job)
        seen["at once"] = manager.flamenco_p2p_progress
        yield lambda: not session().first_step and session().submitting is None
        seen["before it is listed"] = manager.flamenco_p2p_progress
        click(bpy.ops.flamenco_p2p.submit_job)
        seen["submitted twice"] = bool(session().first_step or session().submitting)
    yield lambda: newest().id != first and newest().status == "completed"


def watch_the_words():
    """Remember the words that are divided between lines."""
    wrap, divided = widgets.wrap, seen.setdefault("divided", [])

    def wrap_and_tell(text, *arguments, **options):
        lines = wrap(text, *arguments, **options)
        divided.extend({*filter(str.isalpha, text.split())} - {*" ".join(lines).split()})
        return lines

    widgets.wrap = wrap_and_tell


def watch_the_progress():
    """Remember what the status bar shows whenever it is drawn."""
    in_bar = seen.setdefault("status bar", [])
    bpy.types.STATUSBAR_HT_header.append(
        lambda _self, context: in_bar.append(context.window_manager.flamenco_p2p_progress)
    )


def steps():
    """Yield the condition to wait for before each next step."""
    bpy.context.preferences.view.show_splash = False
    window, place = area()
    yield lambda: True
    scene = window.scene
    scene.render.filepath, scene.frame_end = "//render/shot_", 2
    scene.render.resolution_percentage = 5
    seen["dirty"] = bpy.data.is_dirty
    waits = bpy.data.texts.new("waits.py")
    waits.write(WAITS)
    waits.use_module = True
    frames = Path(bpy.data.filepath).parent / "render"
    frames.mkdir()
    (frames / "shot_0002.png").write_text("painted")

    click(bpy.ops.flamenco_p2p.submit_job)  # in the Render menu, as no panel is open
    yield lambda: seen.get("FLAMENCO_P2P_OT_replace_frames")
    seen["before the answer"] = (frames / "shot_0002.png").read_text()
    press("RET")
    yield lambda: any("of 2 frames" in text for text in seen["status bar"])
    GO_ON.touch()
    yield lambda: newest().status == "completed" and not newest().undelivered
    place.spaces.active.context = "OUTPUT"
    seen["frames"] = sorted(path.name for path in frames.glob("*.png"))
    seen["replaced"] = (frames / "shot_0002.png").read_bytes()[1:4].decode()

    scene.camera = None
    first = newest().id
    GO_ON.unlink()
    bpy.ops.flamenco_p2p.submit_job("EXEC_DEFAULT", missing_ok=True)  # as scripts do
    yield lambda: newest().id != first
    GO_ON.touch()
    yield lambda: newest().status == "failed" and seen.get("FLAMENCO_P2P_OT_job_failed")
    seen["why"], seen["button"] = newest().cause.line, newest().action.label
    press("ESC")
    click(bpy.ops.flamenco_p2p.repair_job, job=newest().id, repair=newest().action.value)
    yield lambda: newest().status == "completed"
    seen["repaired"] = True

    click(bpy.ops.flamenco_p2p.open_panel)
    yield lambda: seen.get("FLAMENCO_P2P_PT_popover")
    press("ESC")

    yield from open_panels((202, 302))
    shared = frames.parents[1] / "shared"
    yield from save_and_render(shared / "fresh")
    yield from render_a_new_version(shared / "fresh_0001.png")
    yield from render_with_a_moved_texture(shared)
    SEEN.write_text(json.dumps(seen), encoding="utf-8")


shown(submitting.FLAMENCO_P2P_OT_replace_frames)
shown(jobs.FLAMENCO_P2P_OT_job_failed)
shown(panels.FLAMENCO_P2P_PT_popover)
shown(panels.FLAMENCO_P2P_PT_options)
shown(submitting.FLAMENCO_P2P_OT_use_moved_files)
watch_the_progress()
watch_the_words()
run(steps(), PATIENCE_S)

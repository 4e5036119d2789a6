"""Shows the panel in all its states and takes screenshots; runs inside a Blender with a window."""

import json
import sys
from dataclasses import replace
from pathlib import Path

import bpy
from flamenco_p2p_addon.core.answers import Action, Notice, Submission
from flamenco_p2p_addon.core.background import Background
from flamenco_p2p_addon.core.connecting import Farm
from flamenco_p2p_addon.ui import job_settings
from flamenco_p2p_addon.ui.checks import checks
from flamenco_p2p_addon.ui.saved_file import saved_file
from flamenco_p2p_addon.ui.session import session

sys.path.append(str(Path(__file__).parent))

from window import area, click, run

FOLDER = Path(sys.argv[-1])
PATIENCE_S = 120
FAILURE = Notice(
    topic="failure",
    details="Frames 12, 31: The file “lamp.blend” is missing.",
    remedy="Make the file available on that machine, or pack it into the .blend.",
)
OTHERS = (
    *("time_stretching", "frame_range", "format", "stereoscopy", "output_views"),
    *("output_color_management", "encoding_video", "encoding_audio", "encoding", "output"),
    *("stamp_note", "stamp_burn", "stamp", "post_processing"),
)


def picture(name, window=None):
    """Take a screenshot."""
    window, place = area(window)
    with bpy.context.temp_override(window=window, area=place, region=place.regions[-1]):
        bpy.ops.screen.screenshot(filepath=str(FOLDER / f"{name}.png"))
    top = window.height - place.y - place.height
    box = (place.x, top, place.x + place.width, top + place.height)
    (FOLDER / f"{name}.json").write_text(json.dumps(box))  # the area's place in the picture


def show_usual_paths():
    """Show paths as on an artist's machine, not those of a temporary folder."""
    shown_value, folder = job_settings.shown_value, str(Path(bpy.data.filepath).parent)
    job_settings.shown_value = lambda *key: shown_value(*key).replace(folder, "/home/anna/film")


def newest():
    """Return the newest job."""
    jobs = session().watch.view.jobs
    return jobs[0] if jobs else None


def with_failures(jobs):
    """Return the jobs as if frames of the first two had failed."""
    failed = [
        replace(
            job, status="failed", state="failed", done=38, total=40, failures="2 failed",
            progress="38 of 40 frames, 2 failed", action=Action("retry"), notices=(FAILURE,),
        )
        for job in jobs[:2]
    ]  # fmt: skip
    return (*failed, *jobs[2:])


def steps():
    """Yield the condition to wait for before each next step."""
    bpy.context.preferences.view.show_splash = False
    show_usual_paths()
    window, place = area()
    yield lambda: True
    for name in OTHERS:  # other panels would fill the picture
        if panel := getattr(bpy.types, f"RENDER_PT_{name}", None):
            bpy.utils.unregister_class(panel)
    place.spaces.active.context = "OUTPUT"
    window.scene.render.filepath = "//render/shot010_"
    yield lambda: saved_file.preflight
    picture("1-idle")

    scene, camera = window.scene, window.scene.camera
    scene.render.resolution_percentage = 40
    scene.camera = None
    image = bpy.data.images.new("wood", 8, 8)
    image.source, image.filepath = "FILE", "//textures/oak planks.png"
    shown = next(one for one in scene.objects if one.type == "MESH" and one.active_material)
    tree = shown.active_material.node_tree
    node = tree.nodes.new("ShaderNodeTexImage")
    node.image = image
    end = next(one for one in tree.nodes if one.type == "OUTPUT_MATERIAL")
    surface = end.inputs[0].links[0].from_socket
    tree.links.new(node.outputs[0], end.inputs[0])
    bpy.ops.wm.save_mainfile()
    yield lambda: checks.findings and saved_file.blocked
    picture("2-with-warnings")

    scene.camera = camera
    tree.links.new(surface, end.inputs[0])
    tree.nodes.remove(node)
    bpy.data.images.remove(image)
    bpy.ops.wm.save_mainfile()
    yield lambda: not checks.findings and not saved_file.blocked
    half = Submission(
        id="x", state="storing", bytes_done=230_000_000, bytes_total=512_000_000, left_s=4
    )
    session().submitting = Background("poses", lambda reporter: reporter.sleep(1000), half)
    yield lambda: True
    picture("3-submitting")

    session().submitting.stop()
    yield lambda: session().submitting is None
    click(bpy.ops.flamenco_p2p.submit_job)
    yield lambda: newest() and newest().picture and newest().done > 3
    picture("4-rendering")
    bpy.ops.flamenco_p2p.submit_job("EXEC_DEFAULT", test=True, comment="only a test")
    yield lambda: newest().awaits_approval
    picture("5-done")

    watch = session().watch
    load_jobs = watch._load_jobs
    watch._load_jobs = lambda *known: with_failures(load_jobs(*known))
    watch.refresh_soon()
    yield lambda: newest().failures
    picture("8-failed")

    watch._load_jobs = load_jobs
    watch.find, watch.search = lambda: None, lambda: (Farm("http://10.0.0.7:8080", "Studio"),)
    watch.refresh_soon()
    yield lambda: watch.view.nearby_farms
    picture("6-without-a-node")

    job = newest()
    click(bpy.ops.flamenco_p2p.show_frame, job=job.id, folder=job.folder)
    yield lambda: len(bpy.context.window_manager.windows) > 1
    picture("7-newest-frame", bpy.context.window_manager.windows[-1])


run(steps(), PATIENCE_S)

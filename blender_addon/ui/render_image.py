"""*Render Image on the Farm*: submits the current frame, and shows it growing in *Render Result*.

Two small render engines show the image, in Blender's render thread. The scene is switched to such
an engine only until the engine's render has begun.

Only Escape cancels the job. Blender also ends a render when it quits or opens another file, but it
then drops the timer that would send the cancellation.
"""

import tempfile
import time
from functools import partial
from pathlib import Path

import bpy
from bpy.props import StringProperty

from flamenco_p2p.in_blender.ranges import range_merging as merging
from flamenco_p2p.in_blender.rendering.pass_pixels import Pixels

from ..core.background import Background
from ..core.errors import FarmError
from ..core.growing_image import IMAGE_JOB_TYPE, Growth, follow_image
from .session import has_unsaved_changes, session
from .widgets import click, show_message

POLL_S = 0.05
BEGINS_WITHIN_S = 5.0
REDRAW_S = 0.1


class FLAMENCO_P2P_OT_render_image(bpy.types.Operator):
    """Save the file and render the current frame on all your machines together"""

    bl_idname = "flamenco_p2p.render_image"
    bl_label = "Render Image on the Farm"

    def invoke(self, _context, _event):
        """Start the submission; the image is shown once the farm has it."""
        return self._submit("INVOKE_DEFAULT")

    def execute(self, _context):
        """Submit, and wait until the farm has the job."""
        return self._submit("EXEC_DEFAULT")

    def _submit(self, how):
        try:
            result = bpy.ops.flamenco_p2p.submit_job(how, job_type=IMAGE_JOB_TYPE)
        # Blender raises this error if the called operator has reported one.
        except RuntimeError as error:
            self.report({"ERROR"}, str(error).removeprefix("Error: ").strip())
            return {"CANCELLED"}
        return {"CANCELLED"} if "CANCELLED" in result else {"FINISHED"}


class FLAMENCO_P2P_OT_show_image(bpy.types.Operator):
    """Show the image in Render Result while it grows; Escape cancels it"""

    bl_idname = "flamenco_p2p.show_image"
    bl_label = "Show Image"

    job: StringProperty(options={"HIDDEN"})

    def execute(self, context):
        if _is_rendering():
            self.report({"WARNING"}, "Blender shows another render. The farm goes on")
            return {"CANCELLED"}
        try:
            steps = _show(context.scene, session().client, self.job)
        except FarmError as error:
            self.report({"ERROR"}, str(error))
            return {"CANCELLED"}
        bpy.app.timers.register(lambda: next(steps, None))
        return {"FINISHED"}


def _show(scene, client, job):
    """Show a job's image in *Render Result*, from its first partial render to the finished image.

    A timer drives this generator, which yields the pause in seconds before its next step.
    """
    stop_following()
    temporary = tempfile.TemporaryDirectory(
        prefix="image-", dir=bpy.app.tempdir, ignore_cleanup_errors=True
    )
    folder = Path(temporary.name)
    work = Background("follows an image", partial(follow_image, client, job, folder), Growth())
    Growing.work, Growing.was_stopped = work, False
    yield from _render(scene, Growing)
    if Growing.was_stopped:
        client_call = partial(client.set_status, job, "cancel-requested", "Escape in Blender")
        session().run_in_background("cancels a job", client_call)
    elif work.error is not None:
        show_message(str(work.error), "ERROR")
    elif work.done and work.result.status == "completed":
        Finished.files = work.progress.files
        if whole_image(Finished.files) and _is_as_submitted(scene, work.result):
            yield from _render(scene, Finished)
        else:
            yield from _show_file(job)
    work.stop()
    session().watch.refresh_soon()
    session().run_in_background("tidies up", temporary.cleanup)


def _is_as_submitted(scene, job):
    """Return whether the open scene is still as it was when the job was submitted.

    An edited scene's compositor and stamps would make another image from the job's layers, and
    might save it as another frame.
    """
    wanted = job.settings.get("scene", scene.name), str(job.settings.get("frames"))
    is_edited = has_unsaved_changes() or session().saves != session().saves_of_job
    is_same_file = session().job_of_file == job.id and not is_edited
    return is_same_file and wanted == (scene.name, str(scene.frame_current))


def _render(scene, engine):
    """Start a render of the scene with one of the add-on's engines; yield pauses until it ends."""
    own, engine.has_begun = scene.render.engine, False
    if not engine.is_registered:
        bpy.utils.register_class(engine)
    scene.render.engine = engine.bl_idname
    try:
        click(bpy.ops.render.render, scene=scene.name)
        # If an engine begins while a panel's script is drawing, Blender's data stays read-only for
        # all scripts after the render. So the main thread sleeps until the engine has begun, up to
        # a limit.
        for _ in _pauses_until_begun(engine):
            time.sleep(POLL_S)
        yield from _pauses_until_begun(engine)
    # Blender refuses to render a scene without a camera, for instance.
    except RuntimeError as error:
        show_message(f"The farm goes on, but Blender cannot show the image: {error}", "WARNING")
    scene.render.engine = own
    while _is_rendering(unknown=engine is Growing and not (engine.work.done or engine.was_stopped)):
        yield POLL_S
    if hasattr(bpy.app, "is_job_running"):
        # A registered engine would appear in the artist's list of render engines.
        bpy.utils.unregister_class(engine)


def _pauses_until_begun(engine):
    for _ in range(round(BEGINS_WITHIN_S / POLL_S)):
        if not engine.has_begun and _is_rendering(unknown=True):
            yield POLL_S


def _is_rendering(*, unknown=False):
    """Return whether Blender is rendering. Before 3.3 it cannot tell, so `unknown` is returned."""
    return bpy.app.is_job_running("RENDER") if hasattr(bpy.app, "is_job_running") else unknown


def _show_file(job_id):
    """Wait until a job's image is delivered, and open that file in an Image Editor.

    This is the fallback if the image cannot be merged from its partial renders here.
    """
    watch = session().watch
    while (job := watch.view.job(job_id)) is not None:
        if job.has_ended and not job.undelivered:
            click(bpy.ops.flamenco_p2p.show_frame, job=job.id, folder=job.folder)
            return
        watch.keep_fresh()
        yield 4 * POLL_S


def stop_following():
    if Growing.work is not None:
        Growing.work.stop()


class Growing(bpy.types.RenderEngine):
    """A render engine that shows the farm's partial renders as they arrive, without compositing.

    `work` is the thread that downloads them. The main thread reads `has_begun` and `was_stopped`.
    """

    bl_idname = "FLAMENCO_P2P_GROWING"
    bl_label = "Render Farm"
    work: Background | None = None
    has_begun = was_stopped = False

    def render(self, depsgraph):
        """Show the first view layer until the job has ended."""
        if Growing.has_begun:
            return
        Growing.has_begun, work = True, Growing.work
        picture, shown = _Picture(self, depsgraph.view_layer.name), Growth(text="")
        while not self.test_break():
            is_done, growth = work.done, work.progress
            for file in growth.files[len(shown.files) :]:
                picture.add(file)
            # Each update redraws the window, so updates are sent only after a change.
            if growth != shown:
                self.update_progress(growth.share)
                self.update_stats("", growth.text)
            shown = growth
            if is_done:
                return
            time.sleep(REDRAW_S)
        Growing.was_stopped = True


class _Picture:
    """The unfinished image in *Render Result*, into which each partial render is merged.

    It shows the mean of the samples so far, or the finished rows on top of a quick first sketch.
    """

    def __init__(self, engine, layer):
        self._engine, self._layer = engine, layer
        self._samples, self._has_ranges = 0, False
        result = engine.get_result()
        self._values_in_row = 4 * result.resolution_x
        self._pixels = Pixels("f", bytes(4 * self._values_in_row * result.resolution_y))

    def add(self, file):
        one = merging.read_name(file.name)
        if one is None or (one.kind == merging.SKETCH and self._has_ranges):
            return
        try:
            passes = merging.read_range(self._engine, self._layer, file.parent, one, ["Combined"])
        except ValueError:  # The artist has changed the scene's resolution since the submission.
            return
        self._has_ranges = one.kind != merging.SKETCH
        new = passes["Combined"]
        if one.kind == merging.SAMPLES:
            count = one.end - one.first
            if self._samples:
                new = merging.mixed(self._pixels, new, count / (self._samples + count))
            self._samples += count
        start = one.first * self._values_in_row if one.kind == merging.ROWS else 0
        self._pixels[start : start + len(new)] = new
        merging.write_rows(self._engine, self._layer, 0, {"Combined": self._pixels})


class Finished(bpy.types.RenderEngine):
    """A render engine that hands the farm's finished layers to Blender, as if Cycles made them.

    Blender then runs the compositor as usual. `files` are the image's partial renders.
    """

    bl_idname = "FLAMENCO_P2P_FINISHED"
    bl_label = "Render Farm"
    bl_use_postprocess = True
    files = ()
    has_begun = False

    def update_render_passes(self, scene=None, renderlayer=None):
        """Declare the scene's passes, so that Render Layers nodes keep their sockets."""
        merging.register_passes(self, scene, renderlayer)

    def render(self, depsgraph):
        Finished.has_begun = True
        folder, ranges = Finished.files[-1].parent, whole_image(Finished.files)
        try:
            merging.hand_in_layer(self, depsgraph.scene, depsgraph.view_layer, folder, ranges)
        except (OSError, ValueError) as error:
            self.report({"ERROR"}, f"The image is in its folder, but cannot be shown: {error}")


def whole_image(files):
    """Return the partial renders among `files` that together make up the newest image.

    The result is empty if one of them is missing, or if they come from another version of Blender.
    """
    found = [merging.read_name(one.name) for one in files if one.parent == files[-1].parent]
    found = [one for one in found if one is not None and one.kind != merging.SKETCH]
    if not found or found[-1].blender != merging.BLENDER:
        return []
    ranges = merging.cover(found[-1]._replace(first=0, end=found[-1].total), found)
    return ranges if all(one in found for one in ranges) else []

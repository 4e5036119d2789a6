"""*Render Image on the Farm*: submits the current frame, and shows it growing in *Render Result*.

Only Escape cancels the job. Blender also ends a render when it quits or opens another file, but
then it drops the timer that would cancel.
"""

import shutil
import tempfile
import time
from functools import partial
from pathlib import Path

import bpy
from bpy.props import StringProperty

from ..core.background import Background
from ..core.errors import FarmError
from ..core.growing_image import IMAGE_JOB_TYPE, Growth, follow_image
from .image_engines import Finished, Growing, whole_image
from .session import session
from .status_bar import click, show_message

LOOK_S = 0.05
BEGINS_WITHIN_S = 5.0


class FLAMENCO_P2P_OT_render_image(bpy.types.Operator):
    """Save the file and render the current frame on all your machines together"""

    bl_idname = "flamenco_p2p.render_image"
    bl_label = "Render Image on the Farm"

    @classmethod
    def poll(cls, _context):
        """Allow what a submission allows."""
        return bpy.ops.flamenco_p2p.submit_job.poll()

    def invoke(self, _context, _event):
        """Start the submission; the image is shown once the farm has it."""
        return self._submit("INVOKE_DEFAULT")

    def execute(self, _context):
        """Submit, and wait until the farm has the job."""
        return self._submit("EXEC_DEFAULT")

    def _submit(self, how):
        try:
            result = bpy.ops.flamenco_p2p.submit_job(how, job_type=IMAGE_JOB_TYPE)
        except RuntimeError as error:  # it has reported an error
            self.report({"ERROR"}, str(error).removeprefix("Error: ").strip())
            return {"CANCELLED"}
        return {"CANCELLED"} if "CANCELLED" in result else {"FINISHED"}


class FLAMENCO_P2P_OT_show_image(bpy.types.Operator):
    """Show the image in Render Result while it grows; Escape cancels it"""

    bl_idname = "flamenco_p2p.show_image"
    bl_label = "Show Image"

    job: StringProperty(options={"HIDDEN"})

    def execute(self, context):
        """Begin to follow the job."""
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
    """Yield the time until the next step, from the first picture to the last."""
    _forget_last_image()
    folder = Path(tempfile.mkdtemp(prefix="image-", dir=bpy.app.tempdir))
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
        if whole_image(Finished.files):
            yield from _render(scene, Finished)
        else:
            yield from _show_file(job)
    work.stop()
    session().watch.refresh_soon()
    session().run_in_background("tidies up", partial(shutil.rmtree, folder, ignore_errors=True))


def _render(scene, engine):
    """Render a scene with an engine, in the window; yield pauses until that has ended."""
    own, engine.has_begun = scene.render.engine, False
    if not engine.is_registered:
        bpy.utils.register_class(engine)
    scene.render.engine = engine.bl_idname
    try:
        click(bpy.ops.render.render, scene=scene.name)
        # If an engine begins while the script of a panel draws, Blender stays read-only for all
        # scripts after the render. So the window waits, but not for long.
        for _ in _looks_until_begun(engine):
            time.sleep(LOOK_S)
        yield from _looks_until_begun(engine)
    except RuntimeError as error:  # for instance, it has no camera
        show_message(f"The farm goes on, but Blender cannot show the image: {error}", "WARNING")
    scene.render.engine = own
    while _is_rendering(unknown=engine is Growing and not (engine.work.done or engine.was_stopped)):
        yield LOOK_S
    if hasattr(bpy.app, "is_job_running"):
        bpy.utils.unregister_class(engine)  # else people could choose it


def _looks_until_begun(engine):
    for _ in range(round(BEGINS_WITHIN_S / LOOK_S)):
        if not engine.has_begun and _is_rendering(unknown=True):
            yield LOOK_S


def _is_rendering(*, unknown=False):
    """Return whether Blender renders; `unknown` before Blender 3.3, which does not tell."""
    return bpy.app.is_job_running("RENDER") if hasattr(bpy.app, "is_job_running") else unknown


def _show_file(job_id):
    """Show the file of an image that was not made of ranges, once it is in its folder."""
    watch = session().watch
    while (job := next((one for one in watch.view.jobs if one.id == job_id), None)) is not None:
        if job.has_ended and not job.missing:
            click(bpy.ops.flamenco_p2p.show_frame, job=job.id, folder=job.folder)
            return
        watch.keep_fresh()
        yield 4 * LOOK_S


def _forget_last_image():
    if Growing.work is not None:
        Growing.work.stop()


CLASSES = (FLAMENCO_P2P_OT_render_image, FLAMENCO_P2P_OT_show_image)


def register():
    """Register the operators."""
    for one in CLASSES:
        bpy.utils.register_class(one)


def unregister():
    """Unregister the operators."""
    _forget_last_image()
    for one in reversed(CLASSES):
        bpy.utils.unregister_class(one)

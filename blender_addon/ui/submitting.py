"""Submits the open scene.

Blender's data is read once, on the main thread; a thread does the rest. In scripts and with
`blender --background`, the operator waits for the end, and errors are exceptions.
"""

import atexit
import json
import os
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path

import bpy
from bpy.props import BoolProperty, IntProperty, StringProperty

from ..core.background import start_thread
from ..core.errors import FarmError
from ..core.formatting import submission_text
from ..core.growing_image import is_one_image
from ..core.remedies import replaced_tests
from ..core.sets import submit_set
from ..core.submission import FilesMoved, placeholders_text, request_for_missing, submit_scene
from . import combinations, job_settings
from .checks import check_camera, unsaved_images_warning
from .job_request import request_for
from .moved_files import point_to
from .new_version import new_version
from .saved_file import saved_file
from .scene_properties import output_for_scripts
from .session import has_unsaved_changes, session
from .timer import redraw_now
from .widgets import DIALOG_WIDTH, click, close_popups, draw_text, show_message

BUSY = "Another job is being submitted"
PROGRESS_EVERY_S = 0.25
DRAWN_S = 0.05  # Blender needs this long to draw the response to a click, before saving blocks it.
# When Blender quits, it waits at most this long for the rest of a set to be submitted.
QUITTING_S = 600.0
ARGUMENTS = (
    *("job_name", "job_type", "settings", "comment", "worker_tag", "priority", "paused", "test"),
    *("missing_ok", "combinations", "only_frames", "changed_frames"),
)


def save():
    """Save the open file before a submission. Raises `FarmError`.

    The file is saved even if it seems unchanged, since Blender does not notice changes by scripts.
    """
    path = bpy.data.filepath
    if not path:
        raise FarmError("This file was never saved.", "Save it first.")
    if Path(path).exists() and not os.access(path, os.W_OK):
        if not has_unsaved_changes():
            return  # Nothing is unsaved, so the file on disk can be submitted as it is.
        raise FarmError(
            "This file is read-only and has unsaved changes.", "Save it under another name."
        )
    before_ns, conditions = _saved_ns(path), bpy.context.scene.flamenco_p2p_conditions
    if deadline := conditions.done_by:
        # The deadline is not saved, or it would come back when the file is opened.
        conditions.done_by = ""
    try:
        bpy.ops.wm.save_mainfile()
    except RuntimeError as error:
        # Blender also raises if it cannot pack some file, although it has saved the .blend.
        if _saved_ns(path) in (0, before_ns):
            raise FarmError(f"The file could not be saved: {error}") from error
    finally:
        if deadline:
            conditions.done_by = deadline


def _saved_ns(path):
    with suppress(OSError):
        return Path(path).stat().st_mtime_ns
    return 0


def refuse_second_submission():
    """Raise `FarmError` if a submission is running already.

    This is not done in `poll`, since a button that is disabled under the pointer stays disabled
    until the pointer moves.
    """
    if session().submitting is not None:
        raise FarmError(BUSY)


def wait_for_submission(operator):
    """Wait until the submission has ended, as scripts expect, and return the operator's result."""
    current = session()
    work, last_text = current.submitting, ""
    try:
        while not work.wait(PROGRESS_EVERY_S):
            if bpy.app.background and (text := submission_text(work.progress)) != last_text:
                print(f"Render farm: {text}")  # noqa: T201 -- for scripts
                last_text = text
    finally:
        work.stop()  # This stops the submission if Ctrl+C has interrupted the wait.
        current.submitting = None
    if work.error is not None:
        operator.report({"ERROR"}, str(work.error))
        return {"CANCELLED"}
    current.note_submitted(work)
    operator.report(
        {"INFO"}, current.files_summary or f"{current.submitted_text}: job {work.result}"
    )
    if current.warning:
        operator.report({"WARNING"}, current.warning)
    return {"FINISHED"}


class FLAMENCO_P2P_OT_submit_job(bpy.types.Operator):
    """Save the file and render it on all your machines"""

    bl_idname = "flamenco_p2p.submit_job"
    bl_label = "Render Animation on the Farm"

    job_name: StringProperty(
        name="Name", description="Name of the job; by default, that of the panel"
    )
    job_type: StringProperty(
        name="Job Type", description="By default, that of the panel", options={"SKIP_SAVE"}
    )
    settings: StringProperty(
        name="Settings",
        description="Settings of the job type as a JSON object; others as in the panel",
    )
    comment: StringProperty(name="Comment")
    worker_tag: StringProperty(name="Tag", description="Name of the tag that machines must have")
    priority: IntProperty(name="Priority", min=-1, max=100, default=-1)
    paused: BoolProperty(name="Paused")
    test: BoolProperty(name="Test", description="Render test frames first, then wait for approval")
    missing_ok: BoolProperty(name="Without Missing Files")
    replace: BoolProperty(
        name="Replace Frames",
        description="Replace frames in the scene's output that the farm did not render",
    )
    combinations: BoolProperty(
        name="Combinations",
        description="Render all combinations of what is ticked in Variants, as a set of jobs",
        options={"SKIP_SAVE"},
    )
    only_frames: StringProperty(
        name="Only Frames",
        description="Render these frames, and keep the others from the last version",
        options={"SKIP_SAVE"},
    )
    changed_frames: BoolProperty(
        name="Changed Frames",
        description="Keep the frames of the last version that cannot have changed",
        options={"SKIP_SAVE"},
    )
    is_second_try: BoolProperty(options={"HIDDEN", "SKIP_SAVE"})
    ignore_version_mismatch: BoolProperty(
        name="Ignore Version", description="For scripts made for Flamenco; ignored"
    )

    @classmethod
    def description(cls, context, properties):
        if properties.test:
            return (
                "Render the first, the middle and the last frame, then wait for your approval. "
                "Unless the job may overwrite the scene's own output, machines without a test "
                "frame work ahead, so a short job may finish without it"
            )
        if properties.combinations:
            return "Save the file and render each combination of what is ticked in Variants"
        if properties.only_frames or properties.changed_frames:
            return new_version.tooltip(context.scene)
        return cls.__doc__

    def invoke(self, context, _event):
        """Start the submission; the panel shows its progress."""
        current = session()
        if busy := BUSY if current.submitting else current.waiting_text:
            show_message(busy)
            return {"CANCELLED"}
        given = [name for name in ARGUMENTS if self.properties.is_property_set(name)]
        current.submitted_with = {name: getattr(self, name) for name in given}
        if not bpy.data.filepath:
            return bpy.ops.flamenco_p2p.save_and_submit("INVOKE_DEFAULT")
        # The camera is checked here, as `checks.findings` is current only while a panel is visible.
        blocking = next((one for one in check_camera(context.scene) if one.blocks), None)
        if not self.is_second_try:
            close_popups()
        submit_again = partial(_submit_again, replace=self.replace)
        try:
            # Combinations may choose their own cameras.
            if blocking is not None and not self.combinations:
                raise FarmError(blocking.sentence)
            if self.is_second_try:
                self._start(context, *self._requests(context.scene))
            # The farm is not polled while no panel shows it, so there may be no connection yet.
            elif current.watch.view.node is None:
                current.first_step = "Connecting to the farm"
                current.run_in_background(
                    "connects to the farm", current.watch.refresh, submit_again
                )
            else:
                if current.client.node.is_here and not self.paused:
                    expect = partial(
                        current.client.expect_submission, bpy.data.filepath, bpy.app.version,
                        is_fix=self.changed_frames,
                    )  # fmt: skip
                    start_thread(expect, "announces a job")
                # Blender draws nothing while it saves. So this text is drawn first, and a timer
                # then saves.
                current.first_step = "Saving the file"
                bpy.app.timers.register(submit_again, first_interval=DRAWN_S, persistent=True)
        except FarmError as error:
            # `self.report` would raise an exception in the timer that may have called this
            # operator.
            show_message(str(error), "ERROR")
            return {"CANCELLED"}
        finally:
            redraw_now()
        return {"FINISHED"}

    def execute(self, context):
        """Submit, and wait until the farm has the job."""
        current = session()
        try:
            view = current.watch.refresh()
            if view.node is None:
                remedy = view.remedy or "Press “Add This Machine to the Farm”."
                raise FarmError(view.problem, remedy)
            with output_for_scripts(context.scene):
                requests = self._requests(context.scene)
            self._start(context, *requests)
        except FarmError as error:
            self.report({"ERROR"}, str(error))
            return {"CANCELLED"}
        return wait_for_submission(self)

    def _start(self, context, request, members=(), warning=""):
        """Save the file, and start the submission in a thread. Raises `FarmError`."""
        current = session()
        client = current.client
        refuse_second_submission()
        save()
        waiting_tests = replaced_tests(current.watch.view.jobs, request)
        # The panel shows this warning, but a submission from the Render menu must show it, too.
        unsaved = unsaved_images_warning()

        def submit_members(reporter):
            placeholders = max(map(placeholders_text, members))
            job = submit_set(client, request.name, members, reporter)
            current.warning = f"{unsaved} {warning or placeholders}".strip()
            return job

        def submit(reporter):
            placeholders = placeholders_text(request)
            job = submit_scene(client, request_for_missing(client, request), reporter)
            current.warning = f"{unsaved} {placeholders}".strip()
            for before in waiting_tests:  # The new job replaces the tests that wait for approval.
                with suppress(FarmError):
                    client.set_status(before.id, "cancel-requested", "submitted again")
            return job

        current.submits_image = (
            is_one_image(request.job_type, request.settings) and not request.paused and not members
        )
        current.submitted_choices = job_settings.choices(context.scene)
        current.start_submission(request.name, submit_members if members else submit)
        # The node gets a set's jobs one by one, so Blender must not quit before it has sent them
        # all.
        if members:
            atexit.register(current.submitting.wait, QUITTING_S)

    def _requests(self, scene):
        """Return the scene's job request; for a set, also its jobs' requests and a warning."""
        request = self._request(scene)
        if not self.combinations:
            return (request,)
        return request, *combinations.requests(scene, request, partial(self._request, scene))

    def _request(self, scene, source=None, name=""):
        try:
            settings = json.loads(self.settings or "{}")
        except ValueError as error:
            raise FarmError(f"The settings are not valid JSON: {error}.") from None
        request = request_for(
            scene, name=name or self.job_name, job_type=self.job_type, settings=settings,
            test=self.test, source=source, only=self.only_frames,
        )  # fmt: skip
        return replace(
            request,
            comment=self.comment or request.comment,
            priority=request.priority if self.priority < 0 else self.priority,
            paused=self.paused or request.paused,
            tag=_tag_id(self.worker_tag) if self.worker_tag else request.tag,
            missing_ok=self.missing_ok,
            replace=self.replace,
            changed_frames=self.changed_frames,
        )


def _submit_again(_view=None, *, replace):
    session().first_step = ""
    arguments = session().submitted_with | {"replace": replace, "is_second_try": True}
    click(bpy.ops.flamenco_p2p.submit_job, **arguments)


def _tag_id(name):
    tags = session().watch.view.tags
    found = next((tag.id for tag in tags if name in (tag.name, tag.id)), None)
    if found is None:
        known = ", ".join(tag.name for tag in tags) or "none"
        raise FarmError(f"There is no tag “{name}”.", f"The farm has: {known}.")
    return found


class FLAMENCO_P2P_OT_save_and_submit(bpy.types.Operator):
    """Save the file for the first time, then render it on all your machines"""

    bl_idname = "flamenco_p2p.save_and_submit"
    bl_label = "Save and Render"
    bl_options = {"INTERNAL"}

    filepath: StringProperty(subtype="FILE_PATH", options={"HIDDEN", "SKIP_SAVE"})
    filter_glob: StringProperty(default="*.blend", options={"HIDDEN"})
    check_existing: BoolProperty(default=True, options={"HIDDEN"})

    def invoke(self, context, _event):
        self.filepath = "untitled.blend"
        context.window_manager.fileselect_add(self)
        return {"RUNNING_MODAL"}

    def execute(self, _context):
        path = bpy.path.ensure_ext(self.filepath, ".blend")
        try:
            bpy.ops.wm.save_as_mainfile(filepath=path)
        except RuntimeError as error:
            self.report({"ERROR"}, str(error))
            return {"CANCELLED"}
        click(bpy.ops.flamenco_p2p.submit_job, **session().submitted_with)
        return {"FINISHED"}


class Question:
    """A mixin for dialogs about a refused submission. Cancel drops the submission's error."""

    def draw(self, _context):
        draw_text(self.layout, DIALOG_WIDTH, str(session().submission_error))  # type: ignore[attr-defined]

    def cancel(self, _context):
        session().submission_error, session().stale = None, True


class FLAMENCO_P2P_OT_replace_frames(Question, bpy.types.Operator):
    """Submit the job again, and replace the frames that are there; your own are kept as .old"""

    bl_idname = "flamenco_p2p.replace_frames"
    bl_label = "Replace Existing Frames?"
    bl_options = {"INTERNAL"}

    def invoke(self, context, _event):
        wording = {"confirm_text": "Replace"}
        # If the error has no paths, all files in question are frames that the artist has retouched.
        if not getattr(session().submission_error, "paths", True):
            wording = {"title": "Some Frames Are Retouched", "confirm_text": "Render"}
        if bpy.app.version < (4, 1):
            wording = {}
        return context.window_manager.invoke_props_dialog(self, width=DIALOG_WIDTH, **wording)

    def execute(self, _context):
        return bpy.ops.flamenco_p2p.submit_job(
            "INVOKE_DEFAULT", **session().submitted_with, replace=True
        )


class FLAMENCO_P2P_OT_use_moved_files(Question, bpy.types.Operator):
    """Point the scene to the files where they are now, save it, and render it"""

    bl_idname = "flamenco_p2p.use_moved_files"
    bl_label = "Use Moved Files and Render?"
    bl_options = {"INTERNAL", "UNDO"}

    asks: BoolProperty(options={"HIDDEN", "SKIP_SAVE"})

    def invoke(self, context, _event):
        """Ask in a dialog first, unless the artist has clicked the button beside the problem."""
        if not self.asks:
            return self.execute(context)
        return context.window_manager.invoke_props_dialog(self, width=DIALOG_WIDTH)

    def execute(self, context):
        error, arguments = session().submission_error, combinations.asked_for(context.scene)
        moved = error.problems if isinstance(error, FilesMoved) else saved_file.moved
        point_to({one.path: one.found_at for one in moved})
        for image in bpy.data.images:
            if image.source == "FILE" and not image.has_data:
                image.reload()
        saved_file.preflight = None
        bpy.ops.flamenco_p2p.submit_job("INVOKE_DEFAULT", **arguments)
        return {"FINISHED"}


class FLAMENCO_P2P_OT_stop_submitting(bpy.types.Operator):
    """Cancel the submission; no job is created"""

    bl_idname = "flamenco_p2p.stop_submitting"
    bl_label = "Cancel"

    def execute(self, _context):
        if (work := session().submitting) is not None:
            work.stop()
        return {"FINISHED"}

"""Jobs in the panel, and their buttons. Disk, network and file manager are used only in threads."""

import webbrowser
from contextlib import suppress
from pathlib import PurePath

import bpy
from bpy.props import BoolProperty, EnumProperty, IntProperty, StringProperty

from flamenco_p2p.common.jobs.scene_warnings import GPU_DENOISING_OVERRIDE

from ..core.errors import FarmError, RequestRefused
from ..core.farm_client import FarmClient
from ..core.formatting import (
    clock_text,
    counted,
    ended_text,
    job_notes,
    job_text,
    join_names,
    short_job_text,
    short_text,
    time_left_text,
)
from ..core.growing_image import is_one_image
from ..core.open_folder import open_folder
from ..core.remedies import ALLOW_CPU, CANCEL, DISMISS, PAUSE, REPAIR, REQUEUE, RESUME, remedy_for
from ..core.set_rows import first_late
from . import versions, widgets
from .new_version import is_open, new_version
from .session import session
from .widgets import DIALOG_WIDTH, draw_button, draw_line, draw_text, show_message

STATUS_ICONS = {
    "active": "RENDER_ANIMATION",
    "paused": "PAUSE",
    "completed": "CHECKMARK",
    "failed": "ERROR",
    "canceled": "X",
}
PICTURE = 3.8  # The job's picture is this many rows high.
WIDE = 260  # A panel of this width in pixels has room for text beside the picture.
CHANGE, SAMPLES = "flamenco_p2p.change_job", "flamenco_p2p.choose_samples"
SUBMIT, FRAMES = "flamenco_p2p.submit_job", "frames"
FINAL_VIDEO, MAKES_VIDEO = "flamenco_p2p.make_final_video", "make-final-video"
RENDERS_FRAMES = "render-frames"
FOLDER_BUTTONS = {
    MAKES_VIDEO: (FINAL_VIDEO, "FILE_MOVIE"),
    "fetch-missing": ("flamenco_p2p.revert", "IMPORT"),
}
MAX_PROBLEMS = 3
OLD_FILES = "from the old scene, as it was submitted. For the present one, press Render"
ACTIONS_BY_STATUS = {
    **dict.fromkeys(("active", "queued"), (PAUSE, CANCEL)),
    **dict.fromkeys(("pause-requested", "paused"), (RESUME, CANCEL)),
    **dict.fromkeys(("failed", "canceled"), (REQUEUE,)),
}
ACTIONS = {
    PAUSE: ("Pause", "PAUSE", "Finish running frames first"),
    RESUME: ("Resume", "PLAY", f"Render the rest {OLD_FILES}"),
    REQUEUE: ("Try the Same Files Again", "FILE_REFRESH", f"Render missing frames {OLD_FILES}"),
    CANCEL: ("Cancel", "CANCEL", "Stop at once; rendered frames stay, except in unfinished chunks"),
    ALLOW_CPU: ("Render on CPUs", "NONE", "Let machines without a suitable card render it, too"),
    DISMISS: ("Dismiss", "PANEL_CLOSE", "Dismiss the job's failure"),
    "continue": ("Continue Anyway", "NONE", "Do not wait for the job that holds this one up"),
    FRAMES: ("Re-render Frames", "RENDER_ANIMATION", f"Render these frames {OLD_FILES}"),
}


def draw_main(layout, width, job, left_out=()):
    """Draw the panel's main job, in rows that keep their places as the job goes on.

    Notices with a topic in `left_out` are skipped, as the panel shows them elsewhere.
    """
    row = layout
    if width >= WIDE:
        row = layout.split(factor=(PICTURE + 0.6) * widgets.UNIT / (width - widgets.MARGINS))
        row.template_icon(icon_value=widgets.picture_icon(), scale=PICTURE)
    column = row.column()
    _draw_name(column, job, _scene_state(job) or time_left_text(job))
    widgets.draw_progress(column, job_text(job), job.share)
    buttons = column.row(align=True)
    if job.as_version.is_replaced:
        versions.draw_revert(buttons, job)
    elif not _draw_remedy(buttons, job):
        _draw_results(buttons, job, with_folder=job.has_ended or not job.members)
    _draw_folder_action(layout, job)
    notes = job_notes(job, is_submitting=session().submitting is not None)
    notes, of_folder = [one for one in notes if one.topic not in left_out], job.in_folder.notices
    versions.draw_changes(layout, job)
    for note in of_folder:
        _draw_note(layout, note, note.text)
    if notes and (notes[0].is_problem or not of_folder):
        _draw_notes(layout, notes)
    elif job.as_version.changes or of_folder:
        return
    elif job.has_ended and job.ended:
        layout.label(text=f"Ended at {clock_text(job.ended)}", icon="TIME")
    # This line holds the place of a note, so that the rows below do not move when one appears.
    else:
        layout.label(text=f"On {counted(job.machines, 'machine')}", icon="NETWORK_DRIVE")


def _scene_state(job):
    """Return how the frames in a completed job's folder compare with the open scene, if known."""
    folder = job.in_folder
    if job.status != "completed" or job.members:
        return ""
    if job.as_version.is_replaced or folder.job_id not in ("", job.id):
        return "Not in the folder"
    if PurePath(str(job.settings.get("blendfile"))).name != PurePath(bpy.data.filepath).name:
        return "From another file"
    if job.is_outdated:
        return "Out of date"
    is_whole = not folder.missing_files
    return "Up to date" if is_whole and new_version.is_current(bpy.context.scene, job) else ""


def draw_row(layout, job, *, is_replaced):
    """Draw a job in the list of earlier jobs.

    Its problems and their buttons are left out if `is_replaced` says that a newer job has followed
    it.
    """
    notes = job_notes(job)
    is_chosen = versions.is_in_folder(job)
    state = "In the folder" if is_chosen else short_job_text(job)
    _draw_name(layout, job, state, "\n".join(one.text for one in notes))
    versions.draw_changes(layout, job)
    versions.draw_revert(layout, job)
    if is_chosen:
        _draw_results(layout.row(align=True), job, with_folder=True)
        _draw_final_video(layout, job, job.offers)
    if not is_replaced:
        if any(
            one.is_problem or one.actions or one.topic in ("waiting", "delivery") for one in notes
        ):
            _draw_notes(layout, notes)
        _draw_remedy(layout.row(align=True), job)


def _draw_name(layout, job, state, details=""):
    is_waiting = job.state == "waiting" or (job.status == "completed" and job.undelivered)
    row, status = layout.row(), "queued" if is_waiting else job.status
    row.label(text=job.title, icon=STATUS_ICONS.get(status, "SORTTIME"), translate=False)
    right = row.row(align=True)
    right.alignment = "RIGHT"
    draw_line(right, state, details=details)
    draw_button(right, "flamenco_p2p.job_menu", "", "DOWNARROW_HLT", emboss=False, job=job.id)


def _draw_notes(layout, notes):
    """Draw a job's first notice and its further problems. The last line's tooltip has the rest."""
    shown = [notes[0], *(one for one in notes[1:] if one.is_problem)][:MAX_PROBLEMS]
    for note in shown:
        rest = [one for one in notes if one not in shown] if note is shown[-1] else []
        _draw_note(layout, note, "\n".join(one.text for one in (note, *rest)))


def _draw_note(layout, note, details):
    icon = "ERROR" if note.is_problem else "INFO"
    draw_line(layout, short_text(note.details, note.line), icon, details)


def _draw_folder_action(layout, job):
    """Draw the button for the most urgent action on the job's output folder.

    The action applies to the version that is in the folder, which may be another job.
    """
    folder = job.in_folder
    action = next((one for one in (folder.action, *folder.offers) if one.kind), None)
    if not folder.job_id:  # The node does not know which version is in the folder.
        _draw_final_video(layout, job, () if job.as_version.is_replaced else job.offers)
    elif action and action.kind in FOLDER_BUTTONS:
        operator, icon = FOLDER_BUTTONS[action.kind]
        other = session().watch.view.job(folder.job_id)
        whose = f" of v{other.version}" if other and other.version and other.id != job.id else ""
        draw_button(layout, operator, action.label.title() + whose, icon, job=folder.job_id)


def _draw_remedy(layout, job):
    """Draw the buttons that get a waiting or failed job going; return whether there are any."""
    change, action = remedy_for(job), job.action
    if job.awaits_approval:
        draw_button(layout, "flamenco_p2p.show_test_frame", "Show Test", job=job.id)
        # The scene has changed since the test, so offer to submit it again, which cancels the test.
        # To render the old scene, the job's menu still offers Resume.
        if job.is_outdated and is_open(job):
            draw_button(layout, SUBMIT, "Render Present Scene", missing_ok=False)
        else:
            draw_button(layout, CHANGE, "Render All", job=job.id, wish=RESUME, is_remedy=True)
    elif change == REPAIR:
        draw_button(
            layout, "flamenco_p2p.repair_job", action.label, job=job.id, repair=action.value
        )
    elif change:
        label = action.label if change == ALLOW_CPU else action.label.title()
        draw_button(layout, CHANGE, label, job=job.id, wish=change, is_remedy=True)
    elif job.deadline.compared:
        draw_button(layout, "flamenco_p2p.job_failed", "Choose Samples…", job=job.id)
    elif job.deadline.is_in_danger:
        late = first_late(job.members or [job])
        draw_button(layout, SAMPLES, "Remove Deadline", job=late.id, samples=0)
    return bool(change or job.deadline.is_in_danger)


def _draw_results(layout, job, *, with_folder):
    if is_one_image(job.type, job.settings) and not job.has_ended:
        draw_button(layout, "flamenco_p2p.show_image", "Show Image", job=job.id)
    else:  # Without a folder, the button shows the farm's picture of the frame.
        folder = "" if job.as_version.is_replaced else job.folder
        draw_button(layout, "flamenco_p2p.show_frame", "Show Frame", job=job.id, folder=folder)
    if with_folder and job.folder:
        draw_button(layout, "flamenco_p2p.open_folder", "Open Folder", folder=job.folder)


def _draw_final_video(layout, job, actions):
    for action in (one for one in actions if one.kind == MAKES_VIDEO and not job.members):
        draw_button(layout, FINAL_VIDEO, action.label.title(), "FILE_MOVIE", job=job.id)


def draw_menu(layout, job):
    """Draw a job's menu. Harmless entries come first, since the menu opens under the pointer."""
    _draw_results(layout, job, with_folder=True)
    versions.draw_save_scene(layout, job)
    _draw_final_video(layout, job, [*job.offers, *(a for one in job.notices for a in one.actions)])
    layout.separator()
    wishes = [*ACTIONS_BY_STATUS.get(job.status, ())]
    wishes += [REQUEUE] if job.failed and job.status in ("queued", "active") else []
    wishes += [DISMISS] if job.status == "failed" and not job.dismissed else []
    for wish in wishes:
        draw_button(layout, CHANGE, *ACTIONS[wish][:2], job=job.id, wish=wish)
    for notice in () if job.members else job.notices:
        for action in (one for one in notice.actions if one.kind == RENDERS_FRAMES):
            which = "Old" if job.has_copies else "Present"
            text = f"Re-render {action.value} from the {which} Scene"
            draw_button(layout, CHANGE, text, job=job.id, wish=FRAMES, frames=action.value)


class FLAMENCO_P2P_OT_job_menu(bpy.types.Operator):
    """Pause or cancel the job, or show its frames"""

    bl_idname = "flamenco_p2p.job_menu"
    bl_label = "Job"
    bl_options = {"INTERNAL"}

    job: StringProperty(options={"HIDDEN"})

    def execute(self, context):
        if job := session().watch.view.job(self.job):
            context.window_manager.popup_menu(lambda menu, _: draw_menu(menu.layout, job))
        return {"FINISHED"}


def _change_job(operator, request, *arguments, alone=False, **body):
    """Call a method of `FarmClient` for the operator's job in a thread, then update the panel."""
    current, job = session(), operator.job
    widgets.close_popups()
    try:
        client = current.client
    except FarmError as error:
        operator.report({"ERROR"}, str(error))
        return {"CANCELLED"}

    def change():
        row = current.watch.view.job(job)
        if row is None or not row.members or alone:
            request(client, job, *arguments, **body)
        elif request is FarmClient.set_status:
            client.set_status_of_set(row.set_id, *arguments)
        else:
            failed = [one.id for one in row.members if one.status == "failed"]
            first, *others = (failed if arguments == (DISMISS,) else row.action.jobs) or [job]
            request(client, first, *arguments, **body)
            for one in others:
                with suppress(RequestRefused):
                    request(client, one, *arguments, **body)
        current.watch.refresh_soon()

    current.run_in_background("changes a job", change)
    return {"FINISHED"}


class FLAMENCO_P2P_OT_change_job(bpy.types.Operator):
    """Change a job on the farm"""

    bl_idname = "flamenco_p2p.change_job"
    bl_label = "Change Job"

    job: StringProperty(options={"HIDDEN"})
    wish: EnumProperty(
        items=[(key, one[0], one[2]) for key, one in ACTIONS.items()], options={"HIDDEN"}
    )
    frames: StringProperty(options={"HIDDEN", "SKIP_SAVE"})
    is_remedy: BoolProperty(options={"HIDDEN", "SKIP_SAVE"})

    @classmethod
    def description(cls, _context, properties):
        return ACTIONS[properties.wish][2]

    def execute(self, _context):
        job = session().watch.view.job(self.job) if self.is_remedy else None
        # A popup is not redrawn, so its button may be out of date by now.
        if job and remedy_for(job) != self.wish:
            self.report({"INFO"}, "The job no longer needs this")
            return {"CANCELLED"}
        if self.wish in (ALLOW_CPU, "continue", DISMISS):
            return _change_job(self, FarmClient.act, self.wish)
        if self.wish == FRAMES:
            return _change_job(self, FarmClient.act, FRAMES, frames=self.frames)
        silent = [one.name for one in session().watch.view.workers if one.state == "not responding"]
        if silent and self.wish in (PAUSE, CANCEL):
            note = "A machine that was cut off with the job may render on, and deliver its frames"
            show_message(f"Not responding: {join_names(silent)}. {note}", "WARNING")
        return _change_job(self, FarmClient.set_status, self.wish, "asked for in Blender")


class FLAMENCO_P2P_OT_repair_job(bpy.types.Operator):
    """Fix the cause, and render only what is missing"""

    bl_idname = "flamenco_p2p.repair_job"
    bl_label = "Repair Job"

    job: StringProperty(options={"HIDDEN"})
    repair: StringProperty(options={"HIDDEN"})

    def execute(self, _context):
        if self.repair == "copy":
            return _change_job(self, FarmClient.copy_lacking_files)
        return _change_job(self, FarmClient.act, "repair", kind=self.repair)


class FLAMENCO_P2P_OT_make_final_video(bpy.types.Operator):
    """Join the finished frames, with the scene's video settings and sound. Nothing is rendered"""

    bl_idname = "flamenco_p2p.make_final_video"
    bl_label = "Make Final Video"

    job: StringProperty(options={"HIDDEN"})

    def execute(self, _context):
        return _change_job(self, FarmClient.act, "final-video", alone=True)


class FLAMENCO_P2P_OT_choose_samples(bpy.types.Operator):
    """Answer the farm's offer of fewer samples"""

    bl_idname = "flamenco_p2p.choose_samples"
    bl_label = "Choose Samples"
    bl_options = {"INTERNAL"}

    job: StringProperty(options={"HIDDEN"})
    samples: IntProperty(options={"HIDDEN"})  # The value 0 declines the offer of fewer samples.

    @classmethod
    def description(cls, _context, properties):
        if properties.samples:
            return (
                "Render all frames with these samples, also finished ones. The scene is unchanged"
            )
        return "Render the job as it is, without a deadline"

    def execute(self, _context):
        if self.samples:
            return _change_job(self, FarmClient.act, "samples", alone=True, samples=self.samples)
        return _change_job(self, FarmClient.act, "conditions", alone=True, done_by="")


class FLAMENCO_P2P_OT_denoise_on_gpu(bpy.types.Operator):
    """Switch this on in the scene, and for the rest of its job"""

    bl_idname = "flamenco_p2p.denoise_on_gpu"
    bl_label = "Denoise on GPU"
    bl_options = {"REGISTER", "UNDO", "INTERNAL"}

    job: StringProperty(options={"HIDDEN"})

    def execute(self, context):
        context.scene.cycles.denoising_use_gpu = True
        job = session().watch.view.job(self.job)
        if job is not None and not job.has_ended:
            _change_job(self, FarmClient.switch_on, GPU_DENOISING_OVERRIDE)
        return {"FINISHED"}


class FLAMENCO_P2P_OT_job_failed(bpy.types.Operator):
    """Say why a job has failed or waits, with the button that fixes the cause"""

    bl_idname = "flamenco_p2p.job_failed"
    bl_label = "Job Failed"
    bl_options = {"INTERNAL"}

    job: StringProperty(options={"HIDDEN"})

    def invoke(self, context, _event):
        session().job_in_popup = self.job
        session().watch.hold_offers()
        return context.window_manager.invoke_popup(self, width=DIALOG_WIDTH)

    def draw(self, _context):
        if (job := session().watch.view.job(self.job)) is None:
            return
        layout, deadline = self.layout, job.deadline
        draw_text(layout, DIALOG_WIDTH, ended_text(job), "ERROR")
        draw_text(layout, DIALOG_WIDTH, deadline.sentence, "BLANK1")
        row, late = layout.row(), first_late(job.members or [job])
        if not deadline.compared:
            _draw_remedy(row, job)
            return
        own, offered = (one.samples for one in deadline.compared)
        draw_button(row, "flamenco_p2p.show_test_frame", "Compare", job=job.id)
        draw_button(row, SAMPLES, f"Keep {own} Samples", job=late.id, samples=0)
        draw_button(row, SAMPLES, f"Use {offered} Samples", job=late.id, samples=offered)

    def execute(self, context):
        """Only note that the popup has closed, since its buttons have their own operators."""
        self.cancel(context)
        return {"FINISHED"}

    def cancel(self, _context):
        session().job_in_popup = ""


class FLAMENCO_P2P_OT_open_page(bpy.types.Operator):
    """Open the farm's page with all jobs in your browser"""

    bl_idname = "flamenco_p2p.open_page"
    bl_label = "Open the Farm's Page"

    def execute(self, _context):
        current = session()
        view = current.watch.view
        if (node := view.mismatch.node if view.mismatch else view.node) is None:
            self.report({"ERROR"}, "There is no connection to the farm")
            return {"CANCELLED"}
        current.run_in_background("opens a page", lambda: webbrowser.open(node.url) and None)
        return {"FINISHED"}


class FLAMENCO_P2P_OT_open_folder(bpy.types.Operator):
    """Open the folder in your file manager"""

    bl_idname = "flamenco_p2p.open_folder"
    bl_label = "Open Folder"

    folder: StringProperty(options={"HIDDEN"})

    def execute(self, _context):
        folder = self.folder
        session().run_in_background("opens a folder", lambda: open_folder(folder))
        return {"FINISHED"}


class FLAMENCO_P2P_OT_copy_path(bpy.types.Operator):
    """Copy the path of the frames"""

    bl_idname = "flamenco_p2p.copy_path"
    bl_label = "Copy Path"

    path: StringProperty(options={"HIDDEN"})

    def execute(self, context):
        context.window_manager.clipboard = self.path
        self.report({"INFO"}, f"Copied {self.path}")
        return {"FINISHED"}

"""The panels, the Render menu and the status bar. They only draw known values and never wait."""

import textwrap
import time
from pathlib import Path

import bpy
from bpy.props import StringProperty

from flamenco_p2p.common.jobs.new_job import SCRIPT_JOB_TYPE
from flamenco_p2p.common.jobs.scene_warnings import GPU_DENOISING_KIND
from flamenco_p2p.in_blender.devices.device_choice import wants_card

from ..core.errors import FarmError
from ..core.formatting import clock_text, counted, short_text, submission_text
from ..core.frames import count_frames
from ..core.growing_image import IMAGE_JOB_TYPE
from ..core.remedies import CANCEL, earlier_versions, newest_job, superseded_job
from ..core.submission import FilesMoved, FramesExist, NeedsConsent
from ..core.watch import VIEWED_PAUSE_S
from . import combinations, farm, job_settings, problem_report, widgets
from .checks import Finding, checks
from .job_request import TEST_FIRST
from .job_settings import FRAMES, has_scene_output, shown_value, value_row
from .jobs import CHANGE, SUBMIT, draw_main, draw_row
from .new_version import new_version, with_edits
from .saved_file import saved_file
from .scene_properties import chosen_conditions, draw_conditions
from .session import session
from .timer import panel_drawn, panel_opens
from .widgets import draw_button, draw_field, draw_text, panel_width

SMALL_BUTTON = 50  # A small button is about this many pixels wide.
# More characters than this would push the status bar's button out of the window.
STATUS_BAR_WIDTH = 80
MAX_WITHOUT_TEST = 4  # A job with at most this many frames gets no Test button.

# The popover waits at most this long for a newly started node, which first compiles its job types.
PATIENCE_S = 10.0
CHECKS_S = 3.0  # The popover waits at most this long for the checks of a large scene.
# The popover waits at most this long for the check of files. Submitting finds missing files, too.
FILES_S = 1.0
POLL_S = 0.05


class OutputProperties:
    bl_space_type = "PROPERTIES"
    bl_region_type = "WINDOW"
    bl_context = "output"


class Subpanel(OutputProperties):
    bl_parent_id = "FLAMENCO_P2P_PT_farm"
    bl_options = {"DEFAULT_CLOSED"}
    bl_ui_units_x = widgets.POPOVER_UNITS


class FLAMENCO_P2P_PT_farm(OutputProperties, bpy.types.Panel):
    """Render on all your machines"""

    bl_idname = "FLAMENCO_P2P_PT_farm"
    bl_label = "Render Farm"

    def draw(self, context):
        panel_drawn()
        draw(self.layout, panel_width(self, context), context.scene)


class FLAMENCO_P2P_PT_popover(bpy.types.Panel):
    """Render on all your machines"""

    bl_idname = "FLAMENCO_P2P_PT_popover"
    bl_label = "Render Farm"
    bl_space_type = "TOPBAR"  # The top bar draws no panels, so this one appears only as a popover.
    bl_region_type = "HEADER"
    bl_ui_units_x = widgets.POPOVER_UNITS

    def draw(self, context):
        FLAMENCO_P2P_PT_farm.draw(self, context)
        row = self.layout.row()
        for name in ("variants", "options", "versions"):
            row.popover(f"FLAMENCO_P2P_PT_{name}")


def draw(layout, width, scene):
    """Draw the main panel.

    Rows that come and go while a job runs are last, so that no button moves under the pointer.
    """
    view = session().watch.view
    # In a popover, buttons would otherwise act as in scripts: Blender would wait for them.
    layout.operator_context = "INVOKE_DEFAULT"
    if view.node is not None and view.job_types:
        _draw_next_job(layout, width, scene)
        _draw_findings(layout.column(), width, scene)
    if job := view.main:
        is_told = saved_file.blocked and job.name == scene.flamenco_p2p.job_name
        left_out = ("submission", "remark") if is_told else ()
        draw_main(layout.box().column(align=True), width, with_edits(job), left_out)
    farm.draw(layout, width, view)
    _draw_gpu_denoising(layout, width, scene, view.jobs)
    # Frames that the old job still renders would mix with the new job's, so offer to cancel it.
    if (old := superseded_job(view.jobs)) is not None:
        sentence = f"{view.jobs[0].title} includes all frames of {old.title}"
        finding = Finding(sentence, f"Cancel {old.title}", CHANGE, {"job": old.id, "wish": CANCEL})
        _draw_finding(layout, width, finding, "INFO")


def _draw_next_job(layout, width, scene):
    current, (due, problem) = session(), _deadline(scene)
    top = layout.column(align=True)
    row = top.row(align=True)
    row.scale_y = 1.5
    if current.submitting is not None:
        progress = current.submitting.progress
        widgets.draw_progress(row, submission_text(progress), progress.share)
        row.operator("flamenco_p2p.stop_submitting", text="", icon="X")
    elif current.waiting_text:
        row.label(text=current.waiting_text, icon="SORTTIME")
    else:
        _draw_buttons(top, row, width, scene, due)
    column = layout.column()
    if _renders_stills(scene):
        value_row(column, "Frame").label(text=str(scene.frame_current))
    elif job_settings.has_frames(scene):
        row = value_row(column, "Frames")
        row.alert = bool(scene.flamenco_p2p.frames) and not count_frames(scene.flamenco_p2p.frames)
        draw_field(row, scene.flamenco_p2p, "frames", shown_value(scene, FRAMES))
        row.menu("FLAMENCO_P2P_MT_frames", text="", icon="DOWNARROW_HLT")
    row = value_row(column, "Done By")
    row.alert = problem is not None
    draw_field(row, scene.flamenco_p2p_conditions, "done_by", "Any time")
    # The error replaces the Output row, as an extra row would come and go with each typed letter.
    if problem is not None:
        widgets.draw_line(column, short_text(problem.problem), "ERROR", str(problem))
    elif path := _output_path(scene):
        folder = Path(bpy.data.filepath).parent
        is_near = bpy.data.filepath and Path(path).is_relative_to(folder)
        text = f"//{path[len(str(folder)) + 1 :]}" if is_near else path
        value_row(column, "Output").menu("FLAMENCO_P2P_MT_output", text=text, translate=False)


def _deadline(scene):
    """Return the deadline as words for the render button, and any error in the typed times."""
    try:
        instant = chosen_conditions(scene).get("done_by")
    except FarmError as error:
        return "", error
    return f" by {clock_text(instant)}" if instant else "", None


def _draw_buttons(top, row, width, scene, due):
    """Draw the main render button, and small buttons for its alternatives, such as Test."""
    count, job_type = count_frames(shown_value(scene, FRAMES)), job_settings.current_job_type(scene)
    frames = "Missing Frames" if shown_value(scene, job_settings.SKIPS) else counted(count, "Frame")
    text, icon, arguments = f"Render {frames}" if count else "Submit", "RENDER_ANIMATION", {}
    others = {}
    if count > MAX_WITHOUT_TEST and job_type is not None and job_type.setting(TEST_FIRST):
        others["Test"] = {"test": True}
    if of_set := combinations.button(scene):
        (text, icon, arguments), others = of_set, {}
    elif scene.flamenco_p2p.job_type == SCRIPT_JOB_TYPE:
        text = "Run the Script"
    elif offer := new_version.offer(scene):
        text, arguments = offer
        others = {"Alone" if "only_frames" in arguments else "All": {}} | others
    draw_button(row, SUBMIT, text + due, icon, missing_ok=False, **arguments)
    is_beside = len(text) <= widgets.letters_in(width - SMALL_BUTTON * len(others))
    small = (row if is_beside else top).row(align=True)
    small.alignment = "RIGHT" if is_beside else "EXPAND"
    for label, more in others.items():
        draw_button(small, SUBMIT, label, missing_ok=False, **more)


def _renders_stills(scene):
    of_set = combinations.button(scene)
    return of_set is not None and of_set[2].get("job_type") == IMAGE_JOB_TYPE


def _output_path(scene):
    return shown_value(
        scene, job_settings.STILLS if _renders_stills(scene) else job_settings.OUTPUT
    )


class FLAMENCO_P2P_MT_output(bpy.types.Menu):
    """Where the frames are saved. An animation also gets a preview video beside them"""

    bl_label = "Output"

    def draw(self, context):
        layout, scene = self.layout, context.scene
        job_type = job_settings.current_job_type(scene)
        if _renders_stills(scene):
            layout.prop(scene.flamenco_p2p_set, "one_folder")
        elif job_type is not None and has_scene_output(job_type):
            layout.prop(scene.flamenco_p2p, "output", expand=True)
        layout.separator()
        layout.operator("flamenco_p2p.open_folder", icon="FILE_FOLDER").folder = _output_path(scene)
        layout.operator("flamenco_p2p.copy_path", icon="COPYDOWN").path = _output_path(scene)


def _draw_findings(layout, width, scene):
    """Draw each problem once, with its buttons."""
    current = session()
    error, findings = current.submission_error, [*checks.findings, *saved_file.findings()]
    if isinstance(error, FilesMoved | FramesExist):  # A dialog asks the artist about these errors.
        return
    if error and not (isinstance(error, NeedsConsent) and saved_file.blocked):
        findings.append(Finding(error.problem, details=str(error)))
    findings += [Finding(text) for text in (current.warning, *current.file_problems) if text]
    findings += [Finding(current.files_summary, hint=True)] if current.files_summary else []
    is_shared = saved_file.preflight is not None and saved_file.preflight.way == "shared"
    if not is_shared and (distant := shown_value(scene, job_settings.DISTANT_PASSES)):
        details = f"File Output nodes save to {distant}, which is too far from the frames."
        findings.append(Finding("Passes arrive beside the frames", hint=True, details=details))
    buttons = layout
    for finding in (one for one in findings if not one.hint):
        buttons = _draw_finding(layout, width, finding, "ERROR")
    arguments = combinations.asked_for(scene)
    verb = "Test" if arguments.get("test") else "Render"
    if moved := saved_file.moved:
        text = "Use Them and Render" if moved[1:] else "Use It and Render"
        buttons.operator("flamenco_p2p.use_moved_files", text=text.replace("Render", verb))
    if saved_file.blocked or isinstance(error, NeedsConsent):
        text = "Render Anyway".replace("Render", verb)
        draw_button(buttons, SUBMIT, text, **arguments | {"missing_ok": True})
    for finding in (one for one in findings if one.hint):
        _draw_finding(layout, width, finding, "INFO")


def _draw_finding(layout, width, finding, icon):
    """Draw a problem and its button, and return the button's row for further buttons."""
    details = finding.details or finding.sentence
    draw_text(layout, width, short_text(finding.sentence), icon, details)
    row = layout.row(align=True)
    if finding.button:
        draw_button(row, finding.operator, finding.button, **finding.arguments)
    return row


def _draw_gpu_denoising(layout, width, scene, jobs):
    """Offer Denoise on GPU for the scene and its newest job, until the scene has it."""
    if scene.render.engine != "CYCLES" or not (wants_card(scene) and scene.cycles.use_denoising):
        return
    for one in saved_file.problems:
        if one.kind == GPU_DENOISING_KIND and not scene.cycles.denoising_use_gpu:
            job = newest_job(jobs, bpy.data.filepath, scene.name)
            finding = Finding(
                one.short_sentence,
                "Denoise on GPU",
                "flamenco_p2p.denoise_on_gpu",
                {"job": job.id if job else ""},
                details=f"{one.sentence} {one.remedy}",
            )
            _draw_finding(layout, width, finding, "INFO")


class FLAMENCO_P2P_PT_jobs(Subpanel, bpy.types.Panel):
    """Panels that other add-ons show about your jobs"""

    bl_label = "Jobs"
    bl_options = {"HIDE_HEADER"}

    def draw(self, _context):
        """Draw nothing. This panel remains because studios use it as their panels' parent."""


class FLAMENCO_P2P_PT_variants(Subpanel, bpy.types.Panel):
    """Render several cameras, scenes, view layers and looks with one click"""

    bl_label = "Variants"

    def draw(self, context):
        self.layout.operator_context = "INVOKE_DEFAULT"
        combinations.draw(self.layout, panel_width(self, context), context.scene)


class FLAMENCO_P2P_PT_options(Subpanel, bpy.types.Panel):
    """The job's type, its settings, and options for all types"""

    bl_label = "Advanced"

    def draw(self, context):
        self.layout.operator_context = "INVOKE_DEFAULT"
        if session().watch.view.job_types:
            _draw_options(self.layout, context.scene)
        problem_report.draw(self.layout)


def _draw_options(layout, scene):
    chosen = scene.flamenco_p2p
    layout.use_property_split = True
    layout.use_property_decorate = False
    column = layout.column()
    column.prop(chosen, "job_type_menu")
    job_settings.draw(column, scene)
    if chosen.job_type not in (IMAGE_JOB_TYPE, SCRIPT_JOB_TYPE):
        column.prop(chosen, "whole_shot_first")
        column.prop(chosen, "holds")
    column.separator()
    column.prop(chosen, "job_name")
    column.prop(chosen, "priority")
    column.prop(chosen, "worker_tag_menu")
    draw_conditions(column, scene)
    column.prop(chosen, "comment")
    column.prop(chosen, "test_percentage")
    column.prop(chosen, "paused")
    if wants_card(scene):
        column.prop(chosen, "allow_cpu")
    column.prop(chosen, "also_copy")
    if text := saved_file.text():
        job_settings.value_row(column, "Files").label(text=text)
    layout.operator("flamenco_p2p.submit_files", text="Render Other Files", icon="FILE_BLEND")
    if session().watch.view.plans:
        layout.menu("FLAMENCO_P2P_MT_when_done", icon="QUIT")


class FLAMENCO_P2P_PT_versions(Subpanel, bpy.types.Panel):
    """Earlier versions, and your jobs of other shots. The farm's page lists all"""

    bl_label = "Earlier Jobs"

    @classmethod
    def poll(cls, _context):
        return bool(session().watch.view.earlier_jobs)

    def draw_header_preset(self, _context):
        view = session().watch.view
        if any(
            one.needs_answer and one not in earlier_versions(view.jobs) for one in view.earlier_jobs
        ):
            self.layout.label(text="", icon="ERROR")

    def draw(self, _context):
        view = session().watch.view
        self.layout.operator_context = "INVOKE_DEFAULT"
        for job in view.earlier_jobs:
            box = self.layout.box().column(align=True)
            draw_row(box, with_edits(job), is_replaced=job in earlier_versions(view.jobs))


class FLAMENCO_P2P_OT_open_panel(bpy.types.Operator):
    """Render this scene on all your machines, and see your jobs"""

    bl_idname = "flamenco_p2p.open_panel"
    bl_label = "Render Farm"

    # If set, the scene's output is changed to this choice before the panel opens.
    output: StringProperty(options={"HIDDEN", "SKIP_SAVE"})

    def invoke(self, context, _event):
        if self.output:
            context.scene.flamenco_p2p.output = self.output
        self._began_s = time.monotonic()
        self._timer = context.window_manager.event_timer_add(POLL_S, window=context.window)
        context.window_manager.modal_handler_add(self)
        panel_opens()
        return {"RUNNING_MODAL"}

    def modal(self, context, event):
        """Open the popover once all of its contents are known, since Blender does not redraw it."""
        if event.type != "TIMER":
            return {"PASS_THROUGH"}
        panel_drawn()
        waited_s = time.monotonic() - self._began_s
        if not _is_complete(context.scene, waited_s) and waited_s < PATIENCE_S:
            return {"RUNNING_MODAL"}
        context.window_manager.event_timer_remove(self._timer)
        bpy.ops.wm.call_panel(name="FLAMENCO_P2P_PT_popover", keep_open=True)
        return {"FINISHED"}


def _is_complete(scene, waited_s):
    view = session().watch.view
    if view.looking:
        return False
    is_fresh = session().watch.age_s <= waited_s + VIEWED_PAUSE_S
    has_files = not (saved_file.is_due or new_version.is_due(scene)) or waited_s > FILES_S
    is_checked = (is_fresh and checks.is_done and has_files) or waited_s > CHECKS_S
    return view.node is None or (job_settings.are_known(scene) and is_checked)


def draw_in_menu(self, _context):
    self.layout.separator()
    self.layout.operator_context = "INVOKE_DEFAULT"
    self.layout.operator("flamenco_p2p.render_image", icon="NETWORK_DRIVE")
    self.layout.operator("flamenco_p2p.submit_job", icon="NETWORK_DRIVE")
    self.layout.operator(
        "flamenco_p2p.submit_files", text="Render Files on the Farm", icon="NETWORK_DRIVE"
    )


def draw_in_status_bar(self, context):
    if text := context.window_manager.flamenco_p2p_progress:
        self.layout.label(text=textwrap.shorten(text, STATUS_BAR_WIDTH, placeholder=" …"))
    self.layout.operator("flamenco_p2p.open_panel", icon="NETWORK_DRIVE", emboss=False)

"""Draws jobs in the panel: picture, progress strip, status, and buttons for their status."""

from ..core.formatting import job_text, short_job_text, time_left_text
from ..core.growing_image import is_one_image
from ..core.progress_strip import job_strip
from ..core.remedies import DISMISS, REQUEUE, remedy_for
from . import icons
from .wrapped_text import draw_text

STATUS_ICONS = {
    "active": "RENDER_ANIMATION",
    "queued": "SORTTIME",
    "paused": "PAUSE",
    "completed": "CHECKMARK",
    "failed": "ERROR",
    "canceled": "X",
}
PICTURE = 4.5  # height in rows
MAX_WARNINGS = 3
WIDE = 260  # pixels; then there is room for text beside the picture
MARGINS = 34  # pixels on both sides of a panel's content
SIDE = 15.4  # pixels from icon to icon
PAUSE, RESUME, CANCEL = "paused", "queued", "cancel-requested"
ACTIONS = {
    "active": (PAUSE, CANCEL),
    "queued": (PAUSE, CANCEL),
    "paused": (RESUME, CANCEL),
    "failed": (REQUEUE,),
    "canceled": (REQUEUE,),
}
ACTION_ICONS = {
    **{PAUSE: "PAUSE", RESUME: "PLAY", REQUEUE: "FILE_REFRESH", CANCEL: "CANCEL"},
    DISMISS: "PANEL_CLOSE",
}


def icons_that_fit(width):
    """Return how many icons fit side by side into a panel of this width, in pixels."""
    return max(4, int((width - MARGINS) / SIDE))


def draw_strip(layout, cells):
    """Draw cells as a strip."""
    row = layout.row(align=True)
    row.scale_x, row.scale_y = 0.9, 0.7  # without the margins of icons
    for icon in icons.strip_icons(cells):
        row.label(text="", icon_value=icon)


def draw_newest(layout, width, job):
    """Draw a job with all details."""
    row = layout.row()
    picture, taken = icons.picture() if width >= WIDE else None, 0
    if picture:
        row.template_icon(icon_value=picture, scale=PICTURE)
        taken = PICTURE * 20 + 10
    column = row.column(align=True)
    _draw_name(column, job)
    draw_strip(column, job_strip(job, icons_that_fit(width - taken) * icons.PER_ICON))
    draw_text(column, width - taken, job_text(job))
    draw_text(column, width - taken, time_left_text(job))
    draw_results(column, job)
    if job.why:
        draw_text(layout.column(align=True), width, job.why, "INFO")
    draw_remedy(layout, job)
    for warning in job.warnings[:MAX_WARNINGS]:
        draw_text(layout.column(align=True), width, warning, "ERROR")


def draw_remedy(layout, job):
    """Draw the button that removes why a job has failed or waits, if there is one."""
    if (remedy := remedy_for(job)) is None:
        return
    if remedy.repair:
        button = layout.operator("flamenco_p2p.repair_job", text=remedy.label)
        button.repair = remedy.repair
    else:
        button = layout.operator("flamenco_p2p.change_job", text=remedy.label)
        button.wish = remedy.change
    button.job = job.id


def draw_results(layout, job):
    """Draw the buttons that show the frames, and that approve test frames."""
    row = layout.row(align=True)
    has_room = not job.awaits_approval  # else for icons only
    if job.folder and job.steps:
        folder = row.operator(
            "flamenco_p2p.open_folder", text="Folder" if has_room else "", icon="FILE_FOLDER"
        )
        folder.folder = job.folder
    if is_one_image(job.type, job.settings) and not job.has_ended:
        row.operator("flamenco_p2p.show_image", text="Show", icon="RENDER_STILL").job = job.id
    elif job.steps:
        shown = row.operator(
            "flamenco_p2p.show_frame", text="Frame" if has_room else "", icon="IMAGE_DATA"
        )
        shown.job, shown.folder = job.id, job.folder
    if job.awaits_approval:
        approve = row.operator(
            "flamenco_p2p.change_job", text="Render All", icon="RENDER_ANIMATION"
        )
        approve.job, approve.wish = job.id, RESUME


def draw_row(layout, width, job, *, needs_help):
    """Draw a job in one line; also why it waits or needs help, and the button that helps."""
    row = layout.row()
    row.label(text=job.title, icon=STATUS_ICONS.get(job.status, "SORTTIME"))
    right = row.row(align=True)
    right.alignment = "RIGHT"
    right.label(text=short_job_text(job))
    _draw_actions(right, job)
    if job.folder and job.steps:
        folder = right.operator("flamenco_p2p.open_folder", text="", icon="FILE_FOLDER")
        folder.folder = job.folder
    if needs_help or job.state == "waiting":
        draw_text(layout.column(align=True), width, job.why, "INFO")
    if needs_help:
        draw_remedy(layout, job)


def _draw_name(layout, job):
    row = layout.row()
    row.label(text=job.title, icon=STATUS_ICONS.get(job.status, "SORTTIME"))
    right = row.row(align=True)
    right.alignment = "RIGHT"
    _draw_actions(right, job)


def _draw_actions(row, job):
    actions = ACTIONS.get(job.status, ())
    if job.failed and not job.has_ended:
        actions = (REQUEUE, *actions)
    if job.status == "failed" and not job.dismissed:
        actions = (*actions, DISMISS)
    for action in actions:
        button = row.operator(
            "flamenco_p2p.change_job", text="", icon=ACTION_ICONS[action], emboss=False
        )
        button.job, button.wish = job.id, action

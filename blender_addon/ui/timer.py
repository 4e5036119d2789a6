"""The add-on's only timer: it passes the results of threads to Blender.

It runs on the main thread, the only one that may use Blender's data, and takes a few milliseconds
at most.
"""

import time
import traceback
from contextlib import contextmanager, suppress

import bpy

from ..core.errors import Stopped, unexpected
from ..core.formatting import current_job, ended_text, status_bar_text, submission_text
from ..core.submission import FilesMoved, FramesExist, NeedsConsent
from . import job_settings, problem_report, widgets
from .checks import checks
from .new_version import new_version
from .saved_file import saved_file
from .session import preferences, session
from .widgets import click, show_message

VIEWED_FOR_S = 1.0  # a panel that opens from a button is in no area
BUSY_S, VISIBLE_S, HIDDEN_S, AFTER_ERROR_S = 0.1, 0.25, 1.0, 10.0
LISTING_S = 10.0  # until a new job is listed, unless it was deleted at once
EVALUATE_EVERY_S = 0.5  # settings may follow the scene
SLOWNESS_FACTOR = 50  # the pause after evaluating slow expressions, as a multiple of their time

_drawn_version = -1  # the version of the drawn view
_is_drawn = False
_drawn_s = float("-inf")
_evaluated_s = float("-inf")
_evaluation_s = 0.0
_shown_errors = set()


def panel_drawn():
    global _is_drawn, _drawn_s
    _is_drawn, _drawn_s = True, time.monotonic()
    current = session()
    current.watch.show_scene(bpy.data.filepath, bpy.context.scene.name, current.job_of_file)
    current.watch.keep_fresh()


def panel_opens():
    """Evaluate the settings again, without the pause after slow ones: the artist waits for it."""
    global _evaluation_s
    _evaluation_s = 0.0
    job_settings.mark_stale()  # nothing is evaluated while no panel is visible
    checks.restart()
    panel_drawn()


def _is_panel_visible():
    """Return whether the panel is still visible: Blender does not draw unchanged panels again."""
    global _is_drawn
    _is_drawn = _is_drawn and any(
        area.type == "PROPERTIES" and area.spaces.active.context == "OUTPUT"
        for window in bpy.context.window_manager.windows
        for area in window.screen.areas
    )
    return _is_drawn or time.monotonic() - _drawn_s < VIEWED_FOR_S


def _tick():
    """Called by Blender; return the time until the next call."""
    try:
        return _update()
    except Exception as error:  # otherwise Blender would remove the timer
        traceback.print_exc()
        if type(error) not in _shown_errors:  # it may return with every call
            _shown_errors.add(type(error))
            with suppress(Exception):
                show_message(str(unexpected(error)), "WARNING")
        return AFTER_ERROR_S


def _update():
    current = session()
    forget_outdated_messages(current)
    busy = _finish_calls(current) | _finish_start(current) | _finish_submission(current)
    _announce_ended_jobs(current)
    is_visible = _is_panel_visible()
    if is_visible:
        current.watch.keep_fresh()
        _check_scene(current)
        main = current.watch.view.main
        current.stale |= widgets.set_picture(main.picture if main else None)
    _redraw(current)
    return BUSY_S if busy else VISIBLE_S if is_visible else HIDDEN_S


def forget_outdated_messages(current):
    """Forget what the last submission said, once its cause may have changed."""
    windows = bpy.context.window_manager.windows
    has_message = current.submission_error is not None or current.warning
    scenes = [window.scene for window in windows] if has_message else []
    if scenes and current.submitted_choices not in map(job_settings.choices, scenes):
        current.submission_error, current.warning, current.stale = None, "", True


def _finish_calls(current):
    for work, then in [one for one in current.calls if one[0].done]:
        current.calls.remove((work, then))
        current.stale = True
        if work.error is not None:
            current.first_step = ""
            show_message(str(work.error), "ERROR")
        elif then is not None:
            then(work.result)
    return bool(current.calls)


def _finish_start(current):
    work = current.starting
    current.stale |= work is not None  # its progress changes
    if work is not None and work.done:
        current.starting, current.start_error, current.starts_at_login = None, work.error, None
        show_message(str(work.error or work.result), "ERROR" if work.error else "INFO")
        current.watch.refresh_soon()
    return current.starting is not None


def _finish_submission(current):
    work = current.submitting
    if work is None:
        return _await_listing(current)
    current.stale = True  # the progress changes all the time
    if not work.done:
        return True
    current.submitting = None
    current.watch.keep_fresh()  # no panel may have shown the farm yet
    current.watch.refresh_soon()
    if work.error is None:
        current.note_submitted(work)
        current.watch.expect_end_of(work.result)
        current.unlisted_job, current.submitted_s = work.result, time.monotonic()
        if current.warning:
            show_message(current.warning, "WARNING")
        else:
            show_message(current.submitted_text, "WARNING" if current.file_problems else "INFO")
        if current.submits_image:
            click(bpy.ops.flamenco_p2p.show_image, job=work.result)
    elif not isinstance(work.error, Stopped):
        current.submission_error = work.error
        _show_refusal(work.error)
    return bool(current.unlisted_job)


def _show_refusal(error):
    if isinstance(error, FramesExist):
        click(bpy.ops.flamenco_p2p.replace_frames)
    elif isinstance(error, FilesMoved):
        click(bpy.ops.flamenco_p2p.use_moved_files, asks=True)
    elif not (isinstance(error, NeedsConsent) and _is_panel_visible()):  # else it is there
        show_message(str(error), "ERROR")


def _await_listing(current):
    """Keep the button away until the panel shows the new job, or it would be clicked again."""
    is_listed = current.watch.view.job(current.unlisted_job) is not None
    if current.unlisted_job and (is_listed or time.monotonic() - current.submitted_s > LISTING_S):
        current.unlisted_job, current.stale = "", True
    return bool(current.unlisted_job)


def _announce_ended_jobs(current):
    asked = current.watch.view.job(current.job_in_popup)
    if current.job_in_popup and not (asked and asked.needs_answer):  # it was answered elsewhere
        current.job_in_popup = ""
        widgets.close_popups()
    while current.watch.ended_jobs:
        job = current.watch.ended_jobs.popleft()
        stored = preferences()
        if job.status == "canceled" or not (stored is None or stored.tell_when_done):
            continue
        failures = {(one.id, one.ended) for one in job.members if one.status == "failed"}
        is_told = bool(failures) and failures <= current.told_failures
        current.told_failures |= failures if job.status == "failed" else set()
        if job.needs_answer and not (is_told and job.status == "failed"):
            click(bpy.ops.flamenco_p2p.job_failed, job=job.id)
        else:
            show_message(ended_text(job))


def _check_scene(current):
    """Evaluate the settings and continue checking the scene, for a moment."""
    global _evaluated_s, _evaluation_s
    windows = bpy.context.window_manager.windows
    if not windows:
        return
    scene = windows[0].scene
    current.stale |= checks.run_slice(scene) | saved_file.update()
    if job_settings.current_job_type(scene) is None:
        # Do not use cached job types while the farm may still send newer ones.
        if not current.watch.view.looking:
            current.stale |= job_settings.apply_job_type(scene) is not None
        return
    began_s = time.monotonic()
    rest_s = max(_evaluation_s * SLOWNESS_FACTOR, 0 if job_settings.stale else EVALUATE_EVERY_S)
    if began_s - _evaluated_s > rest_s:
        current.stale |= job_settings.update_shown(scene) | new_version.update(scene)
        _evaluated_s = time.monotonic()
        _evaluation_s = _evaluated_s - began_s


def _progress_text(current):
    if current.submitting is not None:
        return f"{current.submitting_name}: {submission_text(current.submitting.progress)}"
    if current.starting is not None:
        return current.starting.progress
    if current.waiting_text:
        return current.waiting_text
    if current.reporting is not None and not current.reporting.done:
        return problem_report.TESTING
    job = current_job(current.watch.view.jobs, current.job_of_file)
    return "" if job is None else status_bar_text(job)


def redraw_now():
    """Show the effect of a click without waiting for the timer."""
    session().stale = True
    _redraw(session())


def _redraw(current):
    global _drawn_version
    if not current.stale and current.watch.version == _drawn_version:
        return
    current.stale, _drawn_version = False, current.watch.version
    manager, text = bpy.context.window_manager, _progress_text(current)
    if manager.flamenco_p2p_progress != text:
        manager.flamenco_p2p_progress = text
    for window in bpy.context.window_manager.windows:
        for area in window.screen.areas:
            if area.type in {"PROPERTIES", "PREFERENCES"}:
                area.tag_redraw()


@contextmanager
def running():
    if not bpy.app.background:
        bpy.app.timers.register(_tick, first_interval=BUSY_S, persistent=True)
    yield
    if bpy.app.timers.is_registered(_tick):
        bpy.app.timers.unregister(_tick)

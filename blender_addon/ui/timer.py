"""The add-on's periodic timer, which passes the results of threads to Blender.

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

# Blender does not tell whether a popover is open, so it counts as visible for this long after it
# was drawn.
VIEWED_FOR_S = 1.0
BUSY_S, VISIBLE_S, HIDDEN_S, AFTER_ERROR_S = 0.1, 0.25, 1.0, 10.0
# The render button waits at most this long for a new job to be listed. A job that was deleted at
# once never is.
LISTING_S = 10.0
EVALUATE_EVERY_S = 0.5  # The settings are evaluated this often, since they may follow the scene.
# After slow expressions, the next evaluation waits this many times as long as they took.
SLOWNESS_FACTOR = 50

_drawn_version = -1  # The panels were last drawn for this `Watch.version`.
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
    """Restart the scene's checks and the evaluation of its settings, before a popover opens.

    The usual pause after slow expressions is skipped, since the artist is waiting.
    """
    global _evaluation_s
    _evaluation_s = 0.0
    # The values are old, as nothing is evaluated while no panel is visible.
    job_settings.mark_stale()
    checks.restart()
    panel_drawn()


def _is_panel_visible():
    """Return whether the add-on's panel is visible.

    The time of its last drawing is not enough to tell, as Blender does not redraw unchanged panels.
    """
    global _is_drawn
    _is_drawn = _is_drawn and any(
        area.type == "PROPERTIES" and area.spaces.active.context == "OUTPUT"
        for window in bpy.context.window_manager.windows
        for area in window.screen.areas
    )
    return _is_drawn or time.monotonic() - _drawn_s < VIEWED_FOR_S


def _tick():
    """Do the timer's work for Blender, and return the seconds until the next call."""
    try:
        return _update()
    except Exception as error:  # Blender would remove a timer that raises an exception.
        traceback.print_exc()
        # Each kind of error is shown once, as it may recur on every tick.
        if type(error) not in _shown_errors:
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
        busy |= _awaits_answers(current)
    _redraw(current)
    return BUSY_S if busy else VISIBLE_S if is_visible else HIDDEN_S


def _awaits_answers(current):
    """Return whether the panel still lacks what the node or the scene's first check will find."""
    is_asking = current.watch.view.looking or saved_file.is_due or new_version.is_asking
    return is_asking or not checks.is_done


def forget_outdated_messages(current):
    """Clear the last submission's error and warning once the job's options have changed."""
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
    # The progress text changes while the node is being started or removed.
    current.stale |= work is not None
    if work is not None and work.done:
        current.starting, current.start_error, current.starts_at_login = None, work.error, None
        show_message(str(work.error or work.result), "ERROR" if work.error else "INFO")
        current.watch.refresh_soon()
    return current.starting is not None


def _finish_submission(current):
    work = current.submitting
    if work is None:
        return _await_listing(current)
    current.stale = True  # The submission's progress changes all the time.
    if not work.done:
        return True
    current.submitting = None
    current.watch.keep_fresh()  # This starts the polling thread if no panel has done so yet.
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
    # A visible panel already shows a problem that needs consent, with its button.
    elif not (isinstance(error, NeedsConsent) and _is_panel_visible()):
        show_message(str(error), "ERROR")


def _await_listing(current):
    """Hide the render button until the panel lists the new job; return whether it is still hidden.

    Otherwise the artist would think that nothing has happened, and click again.
    """
    is_listed = current.watch.view.job(current.unlisted_job) is not None
    if current.unlisted_job and (is_listed or time.monotonic() - current.submitted_s > LISTING_S):
        current.unlisted_job, current.stale = "", True
    return bool(current.unlisted_job)


def _announce_ended_jobs(current):
    asked = current.watch.view.job(current.job_in_popup)
    # The popup's question has been answered elsewhere, such as on the farm's page.
    if current.job_in_popup and not (asked and asked.needs_answer):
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
    """Check the scene for one time slice, and evaluate its settings if that is due."""
    global _evaluated_s, _evaluation_s
    windows = bpy.context.window_manager.windows
    if not windows:
        return
    scene = windows[0].scene
    current.stale |= checks.run_slice(scene) | saved_file.update() | new_version.take_answer()
    if job_settings.current_job_type(scene) is None:
        # The job types may still be those from the cache, so wait for the farm's first answer.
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

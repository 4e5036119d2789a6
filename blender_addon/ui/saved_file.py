"""The node's report on the files that the saved scene uses, and buttons that fix its problems."""

import os
import time
from contextlib import suppress
from pathlib import Path

import bpy
from bpy.props import StringProperty

from flamenco_p2p.common.jobs.scene_warnings import GPU_DENOISING_KIND, is_solved
from flamenco_p2p.common.machine.blender_variables import chosen_colours, colour_context
from flamenco_p2p.common.units import size_text
from flamenco_p2p.in_blender.submission.used_addons import used_addons

from ..core.background import Background
from ..core.formatting import counted
from ..core.submission import NeedsConsent
from .checks import Finding, checks
from .scene_properties import awaited_job
from .session import copied_addons, has_unsaved_changes, preferences, session

MAX_SHOWN = 4
MAX_WATCHED = 50
WATCH_EVERY_S = 2.0
SLOWNESS_FACTOR = 3  # After a slow report, the next one waits this many times as long as it took.
# The module `checks` finds these kinds of problems in the open scene, so the node's report on them
# is not shown.
CHECKED_LIVE = {"unsaved", "camera", "layers", "engine", "denoiser"}
# The kinds "outside", "built" and "awaited" only inform, and need no action from the artist.
# The panel shows denoising on the card as an offer.
UNSHOWN = CHECKED_LIVE | {"outside", "built", "awaited", GPU_DENOISING_KIND}
UNBAKED = "unbaked"  # The module `checks` finds only some of the unbaked simulations.
BUTTONS = {
    "addon": ("Copy It", "flamenco_p2p.copy_addon"),
    "folder": ("Copy It", "flamenco_p2p.copy_folder"),
    **dict.fromkeys(("missing", "unreadable"), ("Find", "file.find_missing_files")),
}


class SavedFile:
    """Asks the node to check the files of the saved .blend, and keeps its last report."""

    def __init__(self):
        self.preflight = None
        self.changed = True
        # True if `checks` has warned of an unbaked simulation since the last save.
        self.was_unbaked_live = False
        self._request = self._profile = None
        self._path = self._after = ""
        # These are the `_file_states` of the files with problems, from just before the last report.
        # A change in them calls for a new report.
        self._states = {}
        self._began_s = self._watch_s = 0.0

    def update(self):
        """Request a report on the files if needed, and return whether a new report has arrived."""
        self.was_unbaked_live |= any(finding.kind == UNBAKED for finding in checks.findings)
        path = bpy.data.filepath
        if path != self._path:
            self._path, self.preflight, self.changed = path, None, True
        if (after := awaited_job(bpy.context.scene)) != self._after:
            # The scene now waits for another job. That job's results do not count as missing files,
            # so a new report is needed.
            self._after, self.changed = after, True
        if self._request is not None:
            if not self._request.done:
                return False
            result, self._request, now_s = self._request.result, None, time.monotonic()
            self._watch_s = now_s + max(WATCH_EVERY_S, SLOWNESS_FACTOR * (now_s - self._began_s))
            if result and result[0] == path:
                self._take(*result[1:])
                return True
        node = session().watch.view.node
        if path and node is not None and node.is_here:
            if self.changed:
                self.changed, self._profile = False, current_profile()
                self._begin(path, after, unless_states=None)
            elif self._watched() and time.monotonic() > self._watch_s:
                self._begin(path, after, unless_states=self._states)
        return False

    def _shown_problems(self):
        """Return the problems that need action, and that `checks` does not show already.

        Only the node sees whether a simulation zone is baked, or whether a bake has lost its files.
        But once `checks` has warned of a simulation, the node's warning is hidden: it describes the
        saved file, and would remain even after a bake.
        """
        job_type = bpy.context.scene.flamenco_p2p.job_type
        unshown = UNSHOWN
        if self.was_unbaked_live or is_solved(UNBAKED, job_type=job_type):
            unshown = UNSHOWN | {UNBAKED}
        return [problem for problem in self.problems if problem.kind not in unshown]

    def _watched(self):
        """Return the files that the artist may restore or move without saving the scene again."""
        shown = [one for one in self._shown_problems() if one.kind != UNBAKED][:MAX_WATCHED]
        return [path for one in shown for path in (one.path, one.found_at) if path]

    def _begin(self, path, after, *, unless_states):
        client, profile, folders = session().client, self._profile, whole_folders()
        watched = self._watched()

        def check(_reporter):
            if (states := _file_states(watched)) == unless_states:
                return None
            return path, states, client.preflight(path, profile, folders, after)

        self._request, self._began_s = Background("checks files", check, None), time.monotonic()

    def _take(self, states, preflight):
        before, self._states, self.preflight = self.problems, states, preflight
        is_mended = any(one.blocks and one not in self.problems for one in before)
        if is_mended and isinstance(session().submission_error, NeedsConsent):
            session().submission_error = None

    @property
    def is_due(self):
        """Whether the node is making a report."""
        return self._request is not None

    @property
    def problems(self):
        return () if self.preflight is None else self.preflight.problems

    @property
    def blocked(self):
        """Whether files are missing that the scene needs."""
        return any(one.blocks and one.kind not in CHECKED_LIVE for one in self.problems)

    @property
    def moved(self):
        """The missing files that the node has found elsewhere."""
        return tuple(one for one in self.problems if one.found_at)

    def findings(self):
        """Return the worst problems with files as findings for the panel."""
        problems = self._shown_problems()
        problems.sort(key=lambda one: not one.blocks)
        found = [_finding(one) for one in problems[:MAX_SHOWN]]
        if len(problems) > MAX_SHOWN:
            more = f"There are {len(problems) - MAX_SHOWN} more problems with files"
            found.append(Finding(more, hint=True))
        return tuple(found)

    def text(self):
        """Return the size of all files, and how other machines get them."""
        if self.preflight is None:
            return ""
        found = self.preflight
        size = f"{counted(found.files, 'file')}, {size_text(found.size_bytes)}"
        return f"{size}, shared" if found.way == "shared" else f"{size}, copied"


def _file_states(paths):
    """Return the time, size and mode of each file and its folder, to notice changes. This blocks.

    A folder's state covers image sequences and tiles, whose paths name no single file.
    """
    states = dict.fromkeys([*map(Path, paths), *(Path(one).parent for one in paths)])
    for path in states:
        with suppress(OSError, ValueError):
            status = path.stat()
            states[path] = status.st_mtime_ns, status.st_size, status.st_mode
    return states


def _finding(problem):
    label, operator = BUTTONS.get(problem.kind, ("", ""))
    # Moved files share one button, which the panel draws. Paths in linked data cannot be changed.
    if problem.found_at or problem.library:
        label = ""
    arguments = {"path": problem.path} if problem.kind in ("addon", "folder") else {}
    when = "At the last save: " if has_unsaved_changes() else ""
    details = f"{when}{problem.sentence} {problem.remedy}"
    sentence, is_hint = problem.short_sentence, not problem.blocks
    return Finding(sentence, label, operator, arguments, hint=is_hint, details=details)


saved_file = SavedFile()


@bpy.app.handlers.persistent
def mark_changed(*_):
    saved_file.changed, saved_file.preflight = True, None
    saved_file.was_unbaked_live = False
    # The error was about the file as it was before it was saved or opened.
    session().submission_error = None
    session().saves += 1
    session().edited_s = min(session().edited_s, time.monotonic())
    session().watch.comparison_due_s, session().stale = 0.0, True


def current_profile():
    """Describe for the node the add-ons, colours and texture cache that the scene needs."""
    allowed = copied_addons()
    addons = [one | {"copy": one["module"] in allowed} for one in used_addons()]
    # Since 5.3, Blender also sets `OCIO` for a project's colour configuration. The node reads a
    # project's files itself, so that value is left out.
    settings = getattr(bpy.data, "colorspace", None)
    source = getattr(settings, "ocio_config_source", "OCIO")
    colours = chosen_colours(os.environ, bpy.app.version[:2]) if source.endswith("OCIO") else ""
    context = colour_context(colours or getattr(settings, "ocio_config_path", ""), os.environ)
    cache = getattr(bpy.context.preferences.filepaths, "texture_cache_directory", "")
    return {"colours": colours, "colour_context": context, "addons": addons, "texture_cache": cache}


def whole_folders():
    chosen = bpy.context.scene.flamenco_p2p
    more = [os.path.normpath(bpy.path.abspath(chosen.also_copy))] if chosen.also_copy else []
    return (*chosen.whole_folders.splitlines(), *more)


class FLAMENCO_P2P_OT_copy_addon(bpy.types.Operator):
    """Copy this add-on to the machines that render your jobs, now and later"""

    bl_idname = "flamenco_p2p.copy_addon"
    bl_label = "Copy Add-on"
    bl_options = {"INTERNAL"}

    path: StringProperty()

    def execute(self, _context):
        found = {one["module"] for one in used_addons() if one["path"] == self.path}
        preferences().copied_addons = " ".join(sorted(copied_addons() | found))
        saved_file.changed = True
        return {"FINISHED"}


class FLAMENCO_P2P_OT_copy_folder(bpy.types.Operator):
    """Copy this folder with all its files to the machines that render this scene"""

    bl_idname = "flamenco_p2p.copy_folder"
    bl_label = "Copy Folder"
    bl_options = {"INTERNAL"}

    path: StringProperty()

    def execute(self, context):
        chosen = context.scene.flamenco_p2p
        chosen.whole_folders = "\n".join((*chosen.whole_folders.splitlines(), self.path))
        saved_file.changed = True
        return {"FINISHED"}

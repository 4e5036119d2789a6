"""Asks the node which frames of the saved scene a new version has to render."""

import math
import time
from dataclasses import replace
from typing import NamedTuple

import bpy

from flamenco_p2p.common.frames.keys import KEYS_SINCE
from flamenco_p2p.common.jobs.new_job import DEFAULT_JOB_TYPE

from ..core.answers import ChangedFrames
from ..core.background import Background
from ..core.errors import FarmError
from ..core.formatting import counted, estimate_lines
from ..core.frames import count_frames
from ..core.remedies import are_versions, is_of_scene, is_of_shot
from . import job_settings
from .job_request import request_for
from .session import has_unsaved_changes, session

# The node is asked for changed frames this often, since a texture file may change at any time.
ASK_EVERY_S = 5.0
TOOLTIP = "Save the file, and render the frames that differ from its earlier versions"


class Subject(NamedTuple):
    """Identifies the scene for which the node is asked which frames have changed.

    `state` covers all else that the answer depends on, such as the job's options and the number of
    saves. Once it has changed, the node's earlier answer may be out of date.
    """

    blendfile: str = ""
    scene: str = ""
    job_type: str = ""
    state: object = None

    def is_same_shot(self, other):
        is_same_scene = (self.scene, self.job_type) == (other.scene, other.job_type)
        return is_same_scene and are_versions(self.blendfile, other.blendfile)


class NewVersion:
    """Asks the node which frames have changed since the last version, and keeps its answer.

    The answer only chooses the render button and its text. A click on the button asks the node
    again.
    """

    def __init__(self):
        self._answer, self._only = ChangedFrames(), ""
        self._asked = self._answered = Subject()
        self._request, self._questions, self._due_s = None, [], 0.0

    def update(self, scene):
        """Ask the node for changed frames if due; return whether the button may have changed."""
        subject = _subject(scene)
        if is_new := subject != self._asked:
            self._asked, self._request, self._due_s = subject, None, 0.0
            self._questions = _questions(scene)
        if self._questions and self._request is None and time.monotonic() > self._due_s:
            client, questions = session().client, self._questions
            self._request = Background("compares versions", lambda _: _ask(client, questions), None)
        return is_new

    def take_answer(self):
        """Take the node's answer if it has arrived, and return whether it has."""
        if self._request is None or not self._request.done:
            return False
        if self._request.result:
            self._only, self._answer = self._request.result
            self._answered = self._asked
        self._request, self._due_s = None, time.monotonic() + ASK_EVERY_S
        return True

    @property
    def is_asking(self):
        return self._request is not None

    def is_due(self, scene):
        """Return whether a question to the node is pending, or is about to be sent."""
        return self.is_asking or self._asked != _subject(scene)

    def offer(self, scene):
        """Return the text and the arguments of a render button that keeps unchanged frames.

        The result is None if no frames can be kept. The button must be right even before the node
        answers, since Blender does not redraw a popover.
        """
        if not _can_ask(scene):
            return None
        subject = _subject(scene)
        answer = self._answer if subject.is_same_shot(self._answered) else ChangedFrames()
        if answer.kept and self._only and self._only == scene.flamenco_p2p.frames:
            text = f"Render {counted(answer.count, 'Frame')}, Keep {answer.kept:,}"
            return text, {"only_frames": self._only}
        is_fresh = subject == self._answered
        has_version = answer.is_estimate or answer.is_current or (answer.kept and not self._only)
        has_version = has_version or (not is_fresh and _has_listed_version(scene))
        is_current = answer.is_current if is_fresh else _is_saved_file_rendered()
        is_wanted = (has_unsaved_changes() or not is_current) and not _is_being_rendered()
        if has_version and is_wanted and bpy.app.version >= KEYS_SINCE:
            return "Render Changed Frames", {"changed_frames": True}
        return None

    def is_current(self, scene, job):
        """Return whether a job has rendered the scene as it is now."""
        is_fresh = self._answered == _subject(scene) and not (job.is_outdated or self._only)
        is_same = self._answer.is_current and self._answer.job_id == job.id
        return is_fresh and is_same and not has_unsaved_changes()

    def tooltip(self, scene):
        """Return the tooltip of the render button that keeps unchanged frames.

        The node compares saved files, so its estimate is left out while there are unsaved edits.
        """
        is_fresh = self._answered == _subject(scene) and not has_unsaved_changes()
        if self._only and self._only == scene.flamenco_p2p.frames:
            return self._answer.sentence.removesuffix(".")
        return ".\n".join((TOOLTIP, *(estimate_lines(self._answer) if is_fresh else ())))


@bpy.app.handlers.persistent
def note_edit(_scene, depsgraph):
    """Note that the artist has edited the scene's data, which makes its last job out of date.

    Blender's own flag for unsaved changes is not enough. It is also set by selecting an object, or
    by typing into the panel.
    """
    others = (one for one in depsgraph.updates if not isinstance(one.id, bpy.types.Scene))
    if has_unsaved_changes() and any(others):
        session().edited_s = math.inf


def is_open(job):
    scene = bpy.context.scene
    is_same_kind = job.type == scene.flamenco_p2p.job_type and not job.members
    return is_same_kind and is_of_scene(job, bpy.data.filepath, scene.name)


def with_edits(job):
    """Return the job marked as out of date if the scene has edits that the node has not seen."""
    is_edited = session().edited_s > session().watch.compared_s and is_open(job)
    return replace(job, is_outdated=True) if is_edited else job


def _subject(scene):
    current, view = session(), session().watch.view
    done = [job.id for job in view.jobs if job.status == "completed"]
    state = job_settings.choices(scene), current.saves, view.node, done
    return Subject(bpy.data.filepath, scene.name, scene.flamenco_p2p.job_type, state)


def _has_listed_version(scene):
    return any(
        job.type == scene.flamenco_p2p.job_type == DEFAULT_JOB_TYPE
        and is_of_shot(job, bpy.data.filepath, scene.name)
        for job in session().watch.view.jobs
        if job.status == "completed" and not job.members
    )


def _is_saved_file_rendered():
    """Return whether this Blender's last job is done, and the file was not saved since."""
    current = session()
    job = current.watch.view.job(current.job_of_file)
    is_done = job and is_open(job) and job.status == "completed" and not job.is_outdated
    return is_done and current.saves == current.saves_of_job


def _is_being_rendered():
    main = session().watch.view.main
    job = with_edits(main) if main and is_open(main) else None
    return job and not (job.has_ended or job.awaits_approval or job.is_outdated)


def _can_ask(scene):
    node = session().watch.view.node
    # With Overwrite off, a job keeps the existing frames anyway.
    skips = job_settings.shown_value(scene, job_settings.SKIPS)
    return bpy.data.filepath and node and node.is_here and not skips


def _questions(scene):
    if not _can_ask(scene):
        return []
    choices = dict.fromkeys((scene.flamenco_p2p.frames, ""))
    try:
        return [request_for(scene, only=only).for_own_node() for only in choices]
    except FarmError:  # A click on the render button reports this error.
        return []


def _ask(client, questions):
    """Ask the node which frames to render; return the artist's frame list and the node's answer.

    The list is the text of the panel's Frames field. It applies only if the last version can supply
    all other frames. Otherwise the answer is for the whole scene, and the list is "".
    """
    for body in questions:
        only, answer = body["only_frames"], client.changed_frames(body)
        if not only or (answer.kept and answer.count == count_frames(only)):
            return only, answer
    return None


new_version = NewVersion()

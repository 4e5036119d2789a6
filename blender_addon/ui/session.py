"""The add-on's state while Blender runs: the connection to the farm, and the work in threads."""

from __future__ import annotations

import atexit
import math
from collections.abc import Callable
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import bpy

from ..core.answers import Submission
from ..core.background import Background, ProgressReporter
from ..core.errors import FarmError, NodeUnreachable
from ..core.farm_client import FarmClient, submitter
from ..core.formatting import counted
from ..core.problem_report import Report
from ..core.watch import Watch

PACKAGE = __package__.rpartition(".")[0]
# Blender's exit waits only this long for the polling thread, even if a request is still running.
EXIT_WAIT_S = 0.5


class Session:
    def __init__(self) -> None:
        self.watch = Watch(
            submitter=submitter(),
            cache_file=_config_folder() / "job-types.json",
            blender=bpy.app.binary_path,
            is_submitting=lambda: self.submitting is not None,
        )
        self.calls: list[tuple[Background, Callable | None]] = []
        self.submitting: Background[Submission, str] | None = None
        self.submitting_name = ""
        # True if the submission is one image of the current frame, which is shown at once.
        self.submits_image = False
        # These are the arguments of the last click on a render button.
        self.submitted_with: dict[str, Any] = {}
        self.first_step = ""  # This text says what a submission waits for before it can start.
        # This is the id of a job that the farm has accepted but the view does not list yet, and the
        # time of its submission.
        self.unlisted_job, self.submitted_s = "", 0.0
        # This thread starts or removes this machine's node.
        self.starting: Background[str, Any] | None = None
        self.start_error: FarmError | None = None
        # This thread updates the add-on itself.
        self.updating: Background[None, None] | None = None
        # This thread makes the latest problem report.
        self.reporting: Background[None, Report] | None = None
        self.starts_at_login: bool | None = None  # None until the node has been asked.
        self.submission_error: FarmError | None = None
        self.warning = ""  # The last submission may leave a warning, as about skipped empty frames.
        # This is the summary of the last submission, if that was of saved files from the file
        # chooser.
        self.files_summary = ""
        # This sentence says which frames the last submission keeps, or why it keeps none.
        self.changes = ""
        self.file_problems: list[str] = []
        self.submitted_file = ""
        self._file_of_job = ""  # This .blend was open when the last successful submission began.
        self.saves = 0  # This counts how often a file was saved or opened.
        # This is when edits since the last submission were saved. It is -inf without such edits,
        # and inf while they are unsaved.
        self.edited_s = -math.inf
        # These are the values of `saves` when the last submission began, and when the last
        # successful submission began.
        self.submitted_saves = self.saves_of_job = 0
        # These are the `job_settings.choices` at the last submission, to notice later changes.
        self.submitted_choices: object = None
        # The artist has been told of these failed jobs of sets. Each is a job's id with its end
        # time.
        self.told_failures: set[tuple[str, str]] = set()
        self.job_in_popup = ""  # A popup is asking the artist about the job with this id.
        # These are the scene's name and the typed deadline at the last submission.
        self.deadline = "", ""
        self.stale = True  # True if the panels have to be drawn again.

    @property
    def client(self) -> FarmClient:
        """Return a client for the node. Raises `NodeUnreachable` if there is none to use."""
        view = self.watch.view
        if view.mismatch is not None:
            raise NodeUnreachable(view.problem, view.remedy)
        if view.node is None:
            raise NodeUnreachable(
                "There is no connection to the farm.", "Press “Add This Machine to the Farm”."
            )
        return FarmClient(view.node)

    @property
    def waiting_text(self) -> str:
        """The text that replaces the render button just before and after a submission, or ""."""
        if self.first_step:
            return self.first_step
        return f"{self.submitting_name} is submitted" if self.unlisted_job else ""

    @property
    def submitted_text(self) -> str:
        if count := len(self.file_problems):
            return f"{self.files_summary} The panel lists {counted(count, 'problem')}."
        return self.files_summary or self.changes or f"{self.submitting_name} is submitted"

    @property
    def job_of_file(self) -> str:
        """The id of the job that was submitted last; "" if another file is open by now."""
        is_open = self._file_of_job == bpy.data.filepath
        return bpy.context.window_manager.flamenco_p2p_job if is_open else ""

    def run_in_background(
        self, name: str, work: Callable[[], Any], then: Callable[[Any], None] | None = None
    ) -> Background:
        """Run `work` in a thread, and afterwards call `then` with its result on the main thread."""
        call = Background(name, lambda _: work(), None)
        self.calls.append((call, then))
        return call

    def start_submission(
        self, name: str, work: Callable[[ProgressReporter[Submission]], str]
    ) -> None:
        """Start a submission; there is only one at a time."""
        self.submission_error, self.warning = None, ""
        self.files_summary, self.file_problems = "", []
        self.submitting_name, self.submitted_file = name, bpy.data.filepath
        self.submitted_saves, self.edited_s = self.saves, -math.inf
        self.deadline = bpy.context.scene.name, bpy.context.scene.flamenco_p2p_conditions.done_by
        self.submitting = Background("submission", work, Submission())
        self.stale = True

    def note_submitted(self, work: Background[Submission, str]) -> None:
        """Record the job of a successful submission, and clear the scene's deadline.

        The deadline was meant for this job, and must not apply to later jobs.
        """
        bpy.context.window_manager.flamenco_p2p_job = job = work.result
        self._file_of_job = self.submitted_file
        self.changes, self.saves_of_job = work.progress.changes, self.submitted_saves
        scene = bpy.data.scenes.get(self.deadline[0])
        if job and scene and scene.flamenco_p2p_conditions.done_by == self.deadline[1] != "":
            scene.flamenco_p2p_conditions.done_by = ""


_session: Session | None = None


def session() -> Session:
    if _session is None:
        raise RuntimeError("the add-on is disabled")
    return _session


def preferences() -> Any:
    """Return the add-on's preferences; None if there are none, as in a test."""
    addon = bpy.context.preferences.addons.get(PACKAGE)
    return None if addon is None else addon.preferences


def copied_addons() -> set[str]:
    """Return the modules of the add-ons that the artist lets the farm copy."""
    return set(getattr(preferences(), "copied_addons", "").split())


def has_unsaved_changes() -> bool:
    """Return whether the open file has unsaved changes.

    Blender as a Python module, which has no `binary_path`, always claims to have some. That claim
    is ignored.
    """
    return bool(bpy.data.is_dirty and bpy.app.binary_path)


def _config_folder() -> Path:
    if PACKAGE.startswith("bl_ext."):
        return Path(bpy.utils.extension_path_user(PACKAGE))
    return Path(bpy.utils.user_resource("CONFIG")) / "flamenco_p2p"


@contextmanager
def running():
    """Create the add-on's session for the time in which the add-on is enabled.

    If the add-on is disabled during a submission, the node completes the submission by itself.
    """
    global _session
    _session = Session()
    atexit.register(_close_at_exit)
    yield
    atexit.unregister(_close_at_exit)
    _session.watch.close()
    _session = None


def _close_at_exit() -> None:
    """Stop the polling thread, since Blender may crash if it ends Python while a thread runs."""
    _session.watch.close()
    _session.watch.wait_closed(EXIT_WAIT_S)

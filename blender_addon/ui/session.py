"""The add-on's state while Blender runs: the connection to the farm, and the work in threads."""

from __future__ import annotations

import atexit
import math
from collections.abc import Callable
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import bpy

from ..core import VERSION
from ..core.answers import Submission
from ..core.background import Background, ProgressReporter
from ..core.errors import FarmError, NodeUnreachable
from ..core.farm_client import FarmClient, submitter
from ..core.formatting import counted
from ..core.problem_report import Report
from ..core.watch import Watch

PACKAGE = __package__.rpartition(".")[0]
EXIT_WAIT_S = 0.5  # a request may take longer


class Session:
    def __init__(self) -> None:
        self.watch = Watch(
            submitter=submitter(),
            cache_file=_config_folder() / "job-types.json",
            software=f"flamenco-p2p add-on/{VERSION} Blender/{bpy.app.version_string}",
            blender=bpy.app.binary_path,
            is_submitting=lambda: self.submitting is not None,
        )
        self.calls: list[tuple[Background, Callable | None]] = []
        self.submitting: Background[Submission, str] | None = None
        self.submitting_name = ""
        self.submits_image = False  # of the current frame, to be shown at once
        self.submitted_with: dict[str, Any] = {}  # the operator's arguments
        self.first_step = ""  # of a submission that has not started yet
        self.unlisted_job, self.submitted_s = "", 0.0  # the farm has it, but the view not yet
        self.starting: Background[str, Any] | None = None  # or removing: this machine's node
        self.start_error: FarmError | None = None
        self.updating: Background[None, None] | None = None  # the add-on itself
        self.reporting: Background[None, Report] | None = None  # the last report of a problem
        self.starts_at_login: bool | None = None  # None: the node has not been asked
        self.submission_error: FarmError | None = None  # why the last submission failed
        self.warning = ""  # of the last submission, as of skipped empty files
        self.files_summary = ""  # of the last submission, if that was one of saved files
        self.changes = ""  # of the last submission: which frames it keeps, or why none
        self.file_problems: list[str] = []
        self.submitted_file = ""
        self._file_of_job = ""  # of the last submission that has ended
        self.saves = 0  # how often a file was saved or opened
        self.edited_s = -math.inf  # when edits since the last submission were saved; inf: not yet
        self.submitted_saves = self.saves_of_job = 0  # when the last submission, and job, began
        self.submitted_choices: object = None  # see `job_settings.choices`
        self.told_failures: set[tuple[str, str]] = set()  # jobs of sets, each with its end
        self.job_in_popup = ""  # it waits for an answer there
        self.deadline = "", ""  # of the last submission: its scene, and the typed text
        self.stale = True  # the panels have to be drawn again

    @property
    def client(self) -> FarmClient:
        """Return a client for the node. Raises `NodeUnreachable` if there is none."""
        node = self.watch.view.node
        if node is None:
            raise NodeUnreachable(
                "There is no connection to the farm.", "Press “Add This Machine to the Farm”."
            )
        return FarmClient(node, self.watch.software)

    @property
    def waiting_text(self) -> str:
        """Return what a click on the button waits for, before or after its submission; or ""."""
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
        """Return the job that was submitted last, unless another file is open by now."""
        is_open = self._file_of_job == bpy.data.filepath
        return bpy.context.window_manager.flamenco_p2p_job if is_open else ""

    def run_in_background(
        self, name: str, work: Callable[[], Any], then: Callable[[Any], None] | None = None
    ) -> Background:
        """Run a function in a thread, then `then` with its result on the main thread."""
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
        """Its deadline was for this job, and must not go on to later ones."""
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
    """Blender as a Python module always reports some."""
    return bool(bpy.data.is_dirty and bpy.app.binary_path)


def _config_folder() -> Path:
    if PACKAGE.startswith("bl_ext."):
        return Path(bpy.utils.extension_path_user(PACKAGE))
    return Path(bpy.utils.user_resource("CONFIG")) / "flamenco_p2p"


@contextmanager
def running():
    """Provide the session. After its end, the node completes running submissions by itself."""
    global _session
    _session = Session()
    atexit.register(_close_at_exit)
    yield
    atexit.unregister(_close_at_exit)
    _session.watch.close()
    _session = None


def _close_at_exit() -> None:
    """End the thread before Blender removes Python, which may crash while a thread uses it."""
    _session.watch.close()
    _session.watch.wait_closed(EXIT_WAIT_S)

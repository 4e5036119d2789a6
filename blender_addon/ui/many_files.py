"""The file chooser that renders saved files."""

from pathlib import Path

import bpy
from bpy.props import BoolProperty, CollectionProperty, EnumProperty, StringProperty

from flamenco_p2p.common.jobs.new_job import NewJob

from ..core.errors import FarmError
from ..core.farm_client import submitter
from ..core.find_node import artists_blender
from ..core.sets import submit_files
from .saved_file import current_profile
from .scene_properties import OUTPUTS, chosen_conditions
from .session import preferences, session
from .submitting import refuse_second_submission, save, wait_for_submission


class FLAMENCO_P2P_OT_submit_files(bpy.types.Operator):
    """Render the animations of the selected .blend files, or of all in a folder"""

    bl_idname = "flamenco_p2p.submit_files"
    bl_label = "Render Files"

    directory: StringProperty(subtype="DIR_PATH", options={"HIDDEN"})
    filename: StringProperty(options={"HIDDEN"})
    files: CollectionProperty(
        type=bpy.types.OperatorFileListElement, options={"HIDDEN", "SKIP_SAVE"}
    )
    filter_glob: StringProperty(default="*.blend", options={"HIDDEN"})
    changed: BoolProperty(
        name="Only Changed Ones",
        description="Skip files that are as in their last job, with everything that they use",
    )
    draft: BoolProperty(name="Draft", description="Render quickly, at half the size")
    missing_ok: BoolProperty(name="Without Missing Files", options={"SKIP_SAVE"})
    output: EnumProperty(name="Output", items=OUTPUTS, default="NEW")

    def invoke(self, context, _event):
        # Blender would fill in the open file's name, and then choosing no file would render that
        # file.
        self.filename = ""
        context.window_manager.fileselect_add(self)
        return {"RUNNING_MODAL"}

    def execute(self, context):
        """Start the submission; in a script, also wait for its end."""
        try:
            self._start(context.scene.flamenco_p2p)
        except FarmError as error:
            self.report({"ERROR"}, str(error))
            return {"CANCELLED"}
        if self.options.is_invoke:
            return {"FINISHED"}
        result = wait_for_submission(self)
        if problems := session().file_problems:
            self.report({"ERROR"}, "\n".join(problems))
        return result

    def _start(self, chosen):
        refuse_second_submission()
        current, folder = session(), Path(bpy.path.abspath(self.directory))
        paths = [folder / one.name for one in self.files if one.name] or [folder]
        is_chosen = any(map(Path(bpy.data.filepath).is_relative_to, paths))
        if is_chosen and bpy.data.is_dirty and self.options.is_invoke:
            save()
        job = NewJob(
            priority=chosen.priority, paused=chosen.paused, tag=chosen.worker_tag,
            allow_cpu=chosen.allow_cpu, holds=chosen.holds, comment=chosen.comment,
            conditions=chosen_conditions(chosen.id_data),
        )  # fmt: skip
        wanted = {name: getattr(self, name) for name in ("changed", "draft", "missing_ok")} | {
            "paths": [*map(str, paths)],
            "job": job.body(submitter()),
            "scene_output": self.output == "SCENE",
            "blender_path": artists_blender(bpy.app.binary_path),
            "copied_addons": getattr(preferences(), "copied_addons", "").split(),
            "profile": current_profile() | {"addons": []},
        }

        def submit(reporter):
            current.watch.refresh()
            done = submit_files(current.client, wanted, reporter)
            last_job, current.files_summary, current.file_problems = done
            return last_job

        current.submits_image = False
        current.start_submission(folder.name, submit)

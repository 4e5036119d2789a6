"""The options for a scene's jobs, stored in the .blend.

Choices from menus are stored as names and ids, since the lists of job types and tags may change.
"""

from contextlib import contextmanager
from datetime import datetime

import bpy
from bpy.props import BoolProperty, EnumProperty, IntProperty, StringProperty

from flamenco_p2p.common.jobs.new_job import DEFAULT_JOB_TYPE, holds_by_default
from flamenco_p2p.in_blender.submission.frame_order import WHOLE_SHOT_FIRST

from ..core.submission import job_conditions
from . import job_settings
from .job_settings import FRAMES, LINK, OUTPUT_ROOT
from .session import preferences, session

# The menu item for "any tag" needs an id, as Blender shows an item without one as a heading.
ANY = "ANY"

OUTPUTS = (
    ("SCENE", "Scene Output", "Save the frames where Render Animation does"),
    ("NEW", "New Folder", "Save each job's frames in a folder of its own"),
)
DEFAULT_OUTPUTS = ("/tmp", "C:\\tmp")  # noqa: S108 -- only compared

NO_JOB = "NONE"


def _menu(stored_in, known, missing_label=""):
    """Return the arguments of an `EnumProperty` that stores its choice in a text property.

    `stored_in` names the text property, and `known(view)` returns the menu's items. A stored choice
    that is no longer among them is shown with `missing_label`. Without that label, the menu shows
    its first item.
    """
    # This list keeps the items' strings alive, since Blender holds no references to them.
    items = []

    def update_items(self, _context):
        found, chosen = known(session().watch.view), getattr(self, stored_in)
        if missing_label and chosen and all(one[0] != chosen for one in found):
            found.append((chosen, missing_label.format(chosen), "It does not exist on this farm"))
        items[:] = [(*one, number) for number, one in enumerate(found)]
        return items

    def get_index(self):
        chosen = getattr(self, stored_in)
        return next((item[3] for item in update_items(self, None) if item[0] == chosen), 0)

    def set_index(self, number):
        setattr(self, stored_in, "" if items[number][0] == ANY else items[number][0])

    return {"items": update_items, "get": get_index, "set": set_index}


def _job_types(view):
    return [(one.name, one.label, one.description) for one in view.job_types]


def _tags(view):
    return [(ANY, "All", "Any machine")] + [(t.id, t.name, t.description) for t in view.tags]


def _jobs(view):
    return [(NO_JOB, "No Job", "Do not wait for another job")] + [
        (job.id, job.title, f"Wait until this job is completed; it is {job.state}")
        for job in view.jobs
        if job.status != "completed" and not job.members
    ]


def _job_type_changed(self, _context):
    job_settings.apply_job_type(self.id_data)


def _name(self):
    return self.own_name or job_settings.file_name()


def _set_name(self, name):
    name = " ".join(name.split())
    self.own_name = "" if name == job_settings.file_name() else name


def _chosen_output(self, unless_chosen=""):
    # A file from before this option existed means "New Folder" if it names an output root.
    settings = getattr(self.id_data, job_settings.NAME, None)
    by_root = "NEW" if getattr(settings, OUTPUT_ROOT, "") else ""
    remembered = getattr(preferences(), "output", "")
    return self.own_output or by_root or unless_chosen or remembered or "SCENE"


def _output_index(self):
    # Blender's default output is the temporary folder, where all scenes replace each other's frames
    # and a restart may clear them. So such a scene gets a new folder, unless the artist chooses.
    is_default = self.id_data.render.filepath.rstrip("/\\") in DEFAULT_OUTPUTS
    return [one[0] for one in OUTPUTS].index(_chosen_output(self, "NEW" if is_default else ""))


@contextmanager
def output_for_scripts(scene):
    """Within a `with` block, use the scene's output even if it is Blender's default folder.

    The panel would propose a new folder in that case, but a script that submits the scene would not
    know where to find its frames.
    """
    chosen = scene.flamenco_p2p
    before, chosen.own_output = chosen.own_output, _chosen_output(chosen)
    try:
        yield
    finally:
        chosen.own_output = before


def _set_output(self, number):
    self.own_output = OUTPUTS[number][0]
    if (stored := preferences()) is not None:
        stored.output = self.own_output
        # This makes Blender save the preferences when it quits.
        bpy.context.preferences.is_dirty = True
    # The panel's texts are updated at once, as Blender redraws a popover only once after a click.
    job_settings.update_shown(self.id_data)


def _typed_frames(self):
    settings = getattr(self.id_data, job_settings.NAME, None)
    return "" if getattr(settings, LINK + FRAMES, False) else getattr(settings, FRAMES, "")


def _type_frames(self, text):
    settings = getattr(self.id_data, job_settings.NAME)
    setattr(settings, FRAMES, text.strip())
    if hasattr(settings, LINK + FRAMES):
        setattr(settings, LINK + FRAMES, not text.strip())
    job_settings.update_shown(self.id_data)


def _set_whole_shot_first(self, value):
    self.id_data[WHOLE_SHOT_FIRST] = value


class FlamencoP2PScene(bpy.types.PropertyGroup):
    """The options for all job types."""

    job_type: StringProperty(name="Job Type", default=DEFAULT_JOB_TYPE, update=_job_type_changed)
    job_type_menu: EnumProperty(
        name="Job Type",
        description="The kind of job to submit",
        **_menu("job_type", _job_types, "{} (missing)"),
    )
    own_output: StringProperty()
    output: EnumProperty(
        name="Output",
        description="Where the frames are saved",
        items=OUTPUTS,
        get=_output_index,
        set=_set_output,
    )
    frames: StringProperty(
        name="Frames",
        description="Such as 1-10, 20, 30-60x3. Leave it empty for the frames of the scene",
        get=_typed_frames,
        set=_type_frames,
    )
    own_name: StringProperty()
    job_name: StringProperty(
        name="Name",
        description="Name of the job and of its output folder; by default, the file's name",
        get=_name,
        set=_set_name,
    )
    priority: IntProperty(
        name="Priority",
        description="Jobs with a higher priority are rendered first",
        default=50,
        min=0,
        max=100,
    )
    paused: BoolProperty(name="Submit as Paused", description="The job starts when you resume it")
    whole_shot_first: BoolProperty(
        name="Whole Shot First",
        description="Render every 16th frame first, then every 8th, and so on, so that the farm's "
        "page soon plays the whole shot",
        get=lambda self: bool(self.id_data.get(WHOLE_SHOT_FIRST)),
        set=_set_whole_shot_first,
        options=set(),
    )
    holds: BoolProperty(
        name="Render Holds Once",
        description="A picture that provably stays for several frames is rendered once, and copied",
        default=holds_by_default(),
    )
    allow_cpu: BoolProperty(
        name="Also Render on CPUs",
        description="Machines without a suitable graphics card use their processor. Otherwise the "
        "job waits for a graphics card, unless no machine of the farm has one",
    )
    comment: StringProperty(name="Comment", description="Comment shown with the job")
    whole_folders: StringProperty()  # This text has one folder per line.
    also_copy: StringProperty(
        name="Also Copy",
        description="A folder to copy with everything in it, for files that scripts look for",
        subtype="DIR_PATH",
        options={"PATH_SUPPORTS_BLEND_RELATIVE"} if bpy.app.version >= (4, 5) else set(),
    )
    worker_tag: StringProperty()
    worker_tag_menu: EnumProperty(
        name="Machines",
        description="Only machines with this tag render the job",
        **_menu("worker_tag", _tags, "Missing tag"),
    )
    test_percentage: IntProperty(
        name="Test Size",
        description="Resolution of test frames. At 100 %, they are not rendered again",
        default=25,
        min=1,
        max=100,
        subtype="PERCENTAGE",
    )


class FlamencoP2PConditions(bpy.types.PropertyGroup):
    """When and where a scene's next job may run."""

    after: StringProperty()
    after_menu: EnumProperty(
        name="After",
        description="The job starts when this one of yours is completed",
        **_menu("after", _jobs),
    )
    by_frame: BoolProperty(
        name="Frame by Frame", description="Each frame only waits for the same frame of that job"
    )
    not_before: StringProperty(
        name="Not Before", description="The job does not start before this time, such as 20:00"
    )
    done_by: StringProperty(
        name="Done By",
        description="A deadline for the next job, such as 8:00 or tomorrow 9am. If the job would "
        "be late, the farm offers fewer samples, and you choose",
        options={"TEXTEDIT_UPDATE"},
    )
    max_machines: IntProperty(
        name="Machines at Most",
        description="How many machines may render the job at a time; 0: all",
        min=0,
        max=1_000_000,
    )
    limits: StringProperty(
        name="Shared Limits",
        description="Names of limits in the farm's settings, such as for the licences of an add-on",
    )


def awaited_job(scene):
    """Return the id of the job that the scene's next job should wait for, or "".

    It is read from the menu, since the stored id may name a job that was completed long ago.
    """
    chosen = scene.flamenco_p2p_conditions
    return "" if chosen.after_menu == NO_JOB else chosen.after_menu


def chosen_conditions(scene):
    """Return the scene's conditions for its next job in the API's format. Raises `FarmError`."""
    chosen = scene.flamenco_p2p_conditions
    return job_conditions(
        after=awaited_job(scene),
        by_frame=chosen.by_frame,
        not_before=chosen.not_before,
        done_by=chosen.done_by,
        max_machines=chosen.max_machines,
        limits=chosen.limits,
        now=datetime.now(),  # noqa: DTZ005, TID251 -- people type local times
    )


def draw_conditions(layout, scene):
    chosen = scene.flamenco_p2p_conditions
    layout.prop(chosen, "after_menu")
    if awaited_job(scene):
        layout.prop(chosen, "by_frame")
    for name in ("not_before", "max_machines", "limits"):
        layout.prop(chosen, name)

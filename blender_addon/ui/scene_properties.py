"""The options for a scene's jobs, stored in the .blend.

They are stored as names and ids, since lists of job types and tags may change.
"""

from contextlib import contextmanager

import bpy
from bpy.props import BoolProperty, EnumProperty, IntProperty, PointerProperty, StringProperty

from . import setting_properties, values
from .scene_output import OUTPUT_ROOT
from .session import preferences, session

DEFAULT_TYPE = "simple-blender-render"
ANY = "ANY"  # in Blender, an item without an id is a heading
_items: dict = {}  # Blender does not keep references to a menu's texts


def _menu_items(kind, known, chosen, missing_label):
    """Return the items of a menu, with the chosen one even if it does not exist any more."""
    found = [(one[0], one[1], one[2], number) for number, one in enumerate(known)]
    if chosen not in [one[0] for one in known]:
        found.append((chosen, missing_label, "It does not exist on this farm", len(found)))
    _items[kind] = found
    return found


def _job_types(self, _context):
    types = [(one.name, one.label, one.description) for one in session().watch.view.job_types]
    return _menu_items("types", types, self.job_type, f"{self.job_type} (missing)")


def _tags(self, _context):
    tags = [(ANY, "All", "Any machine")]
    tags += [(one.id, one.name, one.description) for one in session().watch.view.tags]
    return _menu_items("tags", tags, self.worker_tag or ANY, "Missing tag")


def _index_of(items, chosen):
    return next((item[3] for item in items if item[0] == chosen), 0)


def _type_index(self):
    return _index_of(_job_types(self, None), self.job_type)


def _set_type(self, number):
    self.job_type = _items["types"][number][0]


def _tag_index(self):
    return _index_of(_tags(self, None), self.worker_tag or ANY)


def _set_tag(self, number):
    chosen = _items["tags"][number][0]
    self.worker_tag = "" if chosen == ANY else chosen


def _job_type_changed(self, _context):
    setting_properties.apply_job_type(self.id_data)


def _name(self):
    return self.own_name or values.file_name()


def _set_name(self, name):
    name = " ".join(name.split())
    self.own_name = "" if name == values.file_name() else name


OUTPUTS = (
    ("SCENE", "Scene Output", "Save the frames where Render Animation does"),
    ("NEW", "New Folder", "Save each job's frames in a folder of its own"),
)
DEFAULT_OUTPUTS = ("/tmp", "C:\\tmp")  # noqa: S108 -- only compared


def _chosen_output(self, unless_chosen=""):
    # Before there was a choice, people chose a folder for new folders.
    settings = getattr(self.id_data, setting_properties.NAME, None)
    by_root = "NEW" if getattr(settings, OUTPUT_ROOT, "") else ""
    remembered = getattr(preferences(), "output", "")
    return self.own_output or by_root or unless_chosen or remembered or "SCENE"


def _output_index(self):
    # In Blender's default folder, all scenes replace each other's frames until a restart clears it.
    is_default = self.id_data.render.filepath.rstrip("/\\") in DEFAULT_OUTPUTS
    return [one[0] for one in OUTPUTS].index(_chosen_output(self, "NEW" if is_default else ""))


@contextmanager
def output_for_scripts(scene):
    """Treat Blender's default output like any other: no panel tells a script of another folder."""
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
        bpy.context.preferences.is_dirty = True  # Blender saves them when it quits
    values.mark_stale()


class FlamencoP2PScene(bpy.types.PropertyGroup):
    """The options for all job types."""

    job_type: StringProperty(name="Job Type", default=DEFAULT_TYPE, update=_job_type_changed)
    job_type_menu: EnumProperty(
        name="Job Type",
        description="The kind of job to submit",
        items=_job_types,
        get=_type_index,
        set=_set_type,
    )
    own_output: StringProperty()
    output: EnumProperty(
        name="Output",
        description="Where the frames are saved",
        items=OUTPUTS,
        get=_output_index,
        set=_set_output,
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
    allow_cpu: BoolProperty(
        name="Also Render on CPUs",
        description="Machines without a suitable graphics card use their processor. Otherwise the "
        "job waits for a graphics card, unless no machine of the farm has one",
    )
    comment: StringProperty(name="Comment", description="Comment shown with the job")
    whole_folders: StringProperty()  # one per line
    worker_tag: StringProperty()
    worker_tag_menu: EnumProperty(
        name="Machines",
        description="Only machines with this tag render the job",
        items=_tags,
        get=_tag_index,
        set=_set_tag,
    )
    test_percentage: IntProperty(
        name="Test Size",
        description="Resolution of test frames. At 100 %, they are not rendered again",
        default=25,
        min=1,
        max=100,
        subtype="PERCENTAGE",
    )


def register():
    """Add the options to all scenes."""
    bpy.utils.register_class(FlamencoP2PScene)
    bpy.types.Scene.flamenco_p2p = PointerProperty(type=FlamencoP2PScene)
    # For scripts: the job that they have submitted.
    bpy.types.WindowManager.flamenco_p2p_job = StringProperty(
        name="Newest Job", description="ID of the last submitted job"
    )


def unregister():
    """Remove the options; their values stay in the files."""
    del bpy.types.WindowManager.flamenco_p2p_job
    del bpy.types.Scene.flamenco_p2p
    bpy.utils.unregister_class(FlamencoP2PScene)

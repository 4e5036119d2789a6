"""The options that say when and where a scene's next job may run."""

from datetime import datetime

import bpy
from bpy.props import BoolProperty, EnumProperty, IntProperty, PointerProperty, StringProperty

from ..core.conditions import job_conditions
from .session import session

NO_JOB = "NONE"
_items: list = []  # Blender does not keep references to a menu's texts


def _jobs(self, _context):
    jobs = session().watch.view.jobs
    known = [(NO_JOB, "No Job", "Do not wait for another job")]
    known += [
        (job.id, job.title, f"Wait until this job is completed; it is {job.state}")
        for job in jobs
        if job.status != "completed"
    ]
    _items[:] = [(*one, number) for number, one in enumerate(known)]
    return _items


def _job_index(self):
    return next((item[3] for item in _jobs(self, None) if item[0] == self.after), 0)


def _set_job(self, number):
    self.after = _items[number][0]


class FlamencoP2PConditions(bpy.types.PropertyGroup):
    """The conditions of a scene's jobs."""

    after: StringProperty()
    after_menu: EnumProperty(
        name="After",
        description="The job starts when this one of yours is completed",
        items=_jobs,
        get=_job_index,
        set=_set_job,
    )
    by_frame: BoolProperty(
        name="Frame by Frame", description="Each frame only waits for the same frame of that job"
    )
    not_before: StringProperty(
        name="Not Before", description="The job does not start before this time, such as 20:00"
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
    """Return the id of the job that the menu shows; the file may name one that is long done."""
    chosen = scene.flamenco_p2p_conditions
    return "" if chosen.after_menu == NO_JOB else chosen.after_menu


def chosen_conditions(scene):
    """Return the conditions as the farm takes them. Raises `FarmError`."""
    chosen = scene.flamenco_p2p_conditions
    return job_conditions(
        after=awaited_job(scene),
        by_frame=chosen.by_frame,
        not_before=chosen.not_before,
        max_machines=chosen.max_machines,
        limits=chosen.limits,
        now=datetime.now(),  # noqa: DTZ005, TID251 -- people type local times
    )


def draw(layout, scene):
    """Draw the options."""
    chosen = scene.flamenco_p2p_conditions
    layout.prop(chosen, "after_menu")
    if awaited_job(scene):
        layout.prop(chosen, "by_frame")
    for name in ("not_before", "max_machines", "limits"):
        layout.prop(chosen, name)


def register():
    """Add the options to all scenes."""
    bpy.utils.register_class(FlamencoP2PConditions)
    bpy.types.Scene.flamenco_p2p_conditions = PointerProperty(type=FlamencoP2PConditions)


def unregister():
    """Remove the options; their values stay in the files."""
    del bpy.types.Scene.flamenco_p2p_conditions
    bpy.utils.unregister_class(FlamencoP2PConditions)

"""The everyday calls of a script, which has already imported the library."""

from tests.bench.everyday.project import LATER, RENDERED, Project
from tests.bench.everyday.stopwatch import Timed


def measure(project: Project, timed: Timed) -> None:
    with timed("look at the farm"):
        farm = project.farm()
        farm.status()
        farm.workers()
    with timed("list the jobs"):
        farm.jobs()
    with timed("look at a job"):
        rendered = farm.job(RENDERED)
    with timed("list a job's tasks"):
        rendered.tasks()
    with timed("wait for a finished job"):
        rendered.wait()
    with timed("download the frames"):
        rendered.fetch(project.folder / "fetched by a script")
    with timed("submit what is out of date"):
        submitted = farm.submit_files(project.shots, changed=True, paused=True)
    assert len(submitted.jobs) == 1
    project.edit_one_shot()
    with timed("submit a shot"):
        job = farm.submit(project.long_shot, name="from a script", not_before=LATER)
    for act in (job.pause, job.resume, job.cancel, job.requeue, rendered.delete, rendered.restore):
        with timed(act.__name__):
            act()
    with timed("re-render a frame, and follow it"):
        rendered.render_frames(2).wait()
    job.delete()

"""The everyday commands, each as a new process."""

from tests.bench.everyday.project import LATER, RENDERED, Project
from tests.bench.everyday.stopwatch import Timed

JOB = "from a command"


def measure(project: Project, timed: Timed) -> None:
    def run(action: str, *arguments: str) -> None:
        with timed(action):
            project.terminal.run_apart(*arguments)

    run("look at the farm", "status")
    run("list the jobs", "jobs")
    run("list the machines", "workers")
    run("look at a job", "jobs", RENDERED)
    run("list a job's tasks", "tasks", RENDERED)
    run("list a job's files", "files", RENDERED)
    run("list a job's errors", "errors", RENDERED)
    run("read a job's log", "log", RENDERED)
    run("download the frames", "fetch", RENDERED, "fetched by a command")
    run("download them again", "fetch", RENDERED, "fetched by a command")
    run("check a scene", "submit", "long.blend", "--check")
    run("see what is out of date", "submit", "shots", "--changed", "--check")
    run("submit what is out of date", "submit", "shots", "--changed", "--paused")
    project.edit_one_shot()
    run("submit a shot", "submit", "long.blend", "--name", JOB, "--not-before", LATER)
    run("ask why a job waits", "why", JOB)
    run("change the priority", "priority", JOB, "70")
    for action in ("pause", "resume", "cancel", "requeue"):
        run(action, action, JOB)
    run("delete", "delete", RENDERED)
    run("restore", "restore", RENDERED)
    run("re-render a frame", "frames", RENDERED, "1")
    project.farm().job(RENDERED).wait()
    project.terminal.run_apart("delete", JOB)

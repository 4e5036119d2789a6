"""The names of all commands, with the module and the first sentence of the help of each.

So the list of commands is shown without importing them.
"""

from __future__ import annotations

from typing import Final, NamedTuple


class ListedCommand(NamedTuple):
    """A command: its module in this package, and what it does."""

    module: str
    summary: str


GROUPS: Final = {
    "Everyday commands": (
        ("submit", "submission.command", "Submit FILE, a .blend, to the farm."),
        ("status", "status", "Show the farm's manager, nodes, jobs, machines and problems."),
        ("jobs", "jobs.listing", "List all jobs, newest last; or show the details of JOB."),
        ("cancel", "jobs.control", "Cancel JOB at once; rendered frames stay."),
        ("doctor", "doctor.command",
         "Find out why machines do not find each other, with remedies."),
    ),
    "Setting up": (
        ("addon", "addon", "Install or remove the Blender add-on, or write it to a file."),
        ("autostart", "node.autostart", "Start this machine's node when you log in."),
        ("selftest", "selftest.command",
         "Test whether this machine can render, and write a report."),
        ("demo", "demo.command", "Render an example scene on a local farm, and kill its manager."),
        ("versions", "versions",
         "List each machine's version of this program, and what it has copied from others."),
        ("update", "versions", "Update all machines to the newest version that one of them has."),
        ("stop", "node.decommissioning",
         "Stop this machine's node; its running frames are requeued."),
        ("uninstall", "node.decommissioning",
         "Remove flamenco-p2p and its Blender add-on from this machine."),
    ),
    "Looking at jobs": (
        ("why", "jobs.reports", "Explain why a job waits, with a reason for each machine."),
        ("errors", "jobs.reports", "List the errors of JOB, causes first."),
        ("log", "jobs.task_log", "Show the log of a job."),
        ("running", "jobs.reports", "List what each machine works on, what seems stuck first."),
        ("tasks", "jobs.tasks", "List the tasks of JOB."),
        ("attempts", "jobs.reports", "List all attempts at TASK, with machine, time and outcome."),
        ("files", "jobs.files", "Show where JOB's files are, or which files this machine keeps."),
        ("fetch", "jobs.files", "Download the results of JOB to FOLDER."),
        ("journal", "journal", "Show who did what in the farm, newest first; or only in JOB."),
        ("job-types", "jobs.job_types",
         "List the job types, or the settings of the job type NAME."),
    ),
    "Changing jobs": (
        ("pause", "jobs.control", "Pause JOB: running tasks finish, no others start."),
        ("resume", "jobs.control", "Resume a paused JOB."),
        ("priority", "jobs.control", "Set the priority of JOB to N, 0 to 100."),
        ("frames", "jobs.rerendering", "Re-render or add frames of a job."),
        ("requeue", "jobs.control", "Requeue JOB, to render it again."),
        ("repair", "jobs.repairs", "Remove why JOB failed, and render what is missing."),
        ("dismiss", "jobs.repairs", "Let the failure of JOB need no attention any more."),
        ("override", "jobs.overrides",
         "Render what is left of JOB with other values than its file has."),
        ("conditions", "jobs.conditions",
         "Show or change what JOB waits for, and how many machines it may use."),
        ("continue-anyway", "jobs.conditions", "Let JOB start without what it waits for."),
        ("tag", "jobs.worker_selection", "Assign JOB to the machines with TAG."),
        ("allow-cpu", "jobs.worker_selection",
         "Let machines without a suitable graphics card render JOB with their processor."),
        ("blocklist", "jobs.worker_selection",
         "List the machines that are blocked from JOB after failures."),
        ("delete", "jobs.control", "Delete JOB; rendered frames stay, and are still delivered."),
        ("restore", "jobs.control", "Restore a deleted JOB."),
    ),
    "Machines": (
        ("workers", "workers.administration",
         "List all machines with their status, Blenders, graphics cards, tags and sleep."),
        ("worker", "workers.administration",
         "Send MACHINE to sleep, or wake, restart, stop or delete it."),
        ("use", "workers.use", "Show when MACHINE renders for others, or change it."),
        ("schedule", "workers.sleep_schedule", "Show when MACHINE sleeps, or change it."),
        ("tags", "workers.tags", "List, create, rename, delete or assign machine tags."),
        ("nodes", "cluster", "List the farm's nodes, and why one is offline."),
        ("forget", "cluster", "Remove the machine NODE, which no longer exists, from the farm."),
        ("accept", "cluster", "Merge the nearby farm FARM with this one."),
        ("home", "cluster", "Trust this node's networks: new machines there join the farm."),
        ("leave", "node.decommissioning", "Remove this machine's node from the farm."),
    ),
    "Locking the farm": (
        ("lock", "access", "Lock the farm: only its machines, and people with a link, can use it."),
        ("unlock", "access", "Unlock the farm: everybody on its network can use it again."),
        ("access", "access", "Show whether the farm is locked, who is let in, and who asks to be."),
        ("admit", "access", "Let in MACHINE, which asks to join the locked farm."),
        ("invite", "access", "Make a code with which one machine can join the locked farm."),
        ("join", "access", "Let this machine join a locked farm with CODE, from `invite`."),
        ("remove", "access", "Remove MACHINE from the locked farm, at once and for good."),
        ("links", "access", "List, add or revoke the links of the locked farm."),
    ),
    "Settings and other systems": (
        ("settings", "settings", "List the farm's settings; show KEY, or set it to VALUE."),
        ("variables", "settings", "List, set or remove variables such as {blender}."),
        ("hooks", "hooks", "List, add or delete hooks: commands or addresses for events."),
        ("provider", "provider", "Show or set who starts more machines when tasks wait."),
        ("import", "migration.importing",
         "Take over settings, tags and jobs from the FOLDER of Flamenco's manager."),
        ("export", "migration.exporting",
         "Write settings, tags and jobs to a new FOLDER for Flamenco's manager."),
    ),
}  # fmt: skip
"""In the order of the help."""

COMMANDS: Final = {
    name: ListedCommand(module, summary)
    for group in GROUPS.values()
    for name, module, summary in group
}

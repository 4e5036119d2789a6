"""Lists the commands, so that the help needs none of their modules, which take a second to import.

A command's function has the command's name, and its docstring begins with the summary.
"""

from typing import Final, NamedTuple

_SECTIONS: Final = {
    "Everyday commands": (
        ("submit", "cli.submission", "Submit FILE, a .blend, to the farm."),
        ("status", "cli.status", "Show the farm's jobs, machines and problems."),
        ("jobs", "cli.jobs.listing", "List all jobs, newest last; or show the details of JOB."),
        ("cancel", "cli.jobs.control", "Cancel JOB at once; finished frames are kept."),
        ("doctor", "cli.doctor", "Diagnose problems with this machine and its network."),
    ),
    "Setting up": (
        ("addon", "cli.addon", "Install or remove the Blender add-on, or write it to a file."),
        ("fetch-blender", "cli.blender",
         "Get the embedded Blender from the Internet, for a machine without its own."),
        ("autostart", "cli.node.autostart",
         "Start this machine's node automatically when you log in."),
        ("selftest", "cli.selftest", "Test whether this machine can render, and write a report."),
        ("demo", "cli.demo", "Render an example scene on a temporary farm that survives a crash."),
        ("versions", "features.software.commands",
         "List each machine's version of this program, and what it has copied from others."),
        ("update", "features.software.commands",
         "Update all machines to the newest version that one of them has."),
        ("start", "cli.node.start", "Start this machine's node in the background."),
        ("stop", "cli.node.decommissioning",
         "Stop this machine's node; its running frames are requeued."),
        ("leave", "cli.node.decommissioning", "Remove this machine's node from the farm."),
        ("uninstall", "cli.node.decommissioning",
         "Remove flamenco-p2p and its Blender add-on from this machine."),
    ),
    "Looking at jobs": (
        ("why", "cli.jobs.reports",
         "Explain why a job is waiting, or why a frame was rendered again."),
        ("errors", "cli.jobs.reports", "List the errors of JOB, causes first."),
        ("running", "cli.jobs.reports",
         "List what each machine is working on; stuck tasks come first."),
        ("attempts", "cli.jobs.reports",
         "List the attempts at TASK, with machine, time and outcome."),
        ("journal", "cli.jobs.reports", "Show who did what in the farm, or to JOB; newest first."),
        ("log", "cli.jobs.task_log", "Show the log of a job or a task."),
        ("files", "cli.jobs.files",
         "Show where JOB's files are, or which files this machine keeps."),
        ("fetch", "cli.jobs.files", "Download the results of JOB to FOLDER."),
        ("tasks", "cli.jobs.listing", "List the tasks of JOB."),
        ("job-types", "cli.jobs.listing",
         "List the job types, or the settings of the job type NAME."),
    ),
    "Changing jobs": (
        ("pause", "cli.jobs.control",
         "Pause JOB: running frames or chunks finish; no new ones start."),
        ("resume", "cli.jobs.control", "Resume a paused JOB, or approve its test frames."),
        ("priority", "cli.jobs.control", "Set the priority of JOB to N, from 0 to 100."),
        ("frames", "cli.jobs.control", "Re-render or add frames of a job."),
        ("final-video", "cli.jobs.control",
         "Make the final video of a finished JOB, without rendering."),
        ("requeue", "cli.jobs.control", "Requeue JOB, to render it again."),
        ("repair", "cli.jobs.control",
         "Fix the cause of JOB's failure, and render the missing frames."),
        ("dismiss", "cli.jobs.control", "Dismiss JOB's failure, or those of a set."),
        ("override", "cli.jobs.control",
         "Override scene settings, such as samples, for the rest of JOB."),
        ("note", "cli.jobs.control", "Show JOB's note, or replace it with TEXT."),
        ("tag", "cli.jobs.control", "Render JOB only on the machines with TAG."),
        ("allow-cpu", "cli.jobs.control",
         "Let machines without a suitable GPU render JOB on their CPU."),
        ("blocklist", "cli.jobs.control",
         "List the machines that are blocked from JOB after failures or wrong pictures."),
        ("delete", "cli.jobs.control", "Delete JOB; finished frames are kept and still delivered."),
        ("restore", "cli.jobs.control", "Restore a deleted JOB."),
        ("conditions", "cli.jobs.conditions",
         "Show or change what JOB waits for, and how many machines it may use."),
        ("continue-anyway", "cli.jobs.conditions", "Start JOB without waiting any longer."),
        ("done-by", "cli.jobs.deadlines", "Show or set JOB's deadline, or accept fewer samples."),
        ("revert", "cli.jobs.versions",
         "Go back to the version JOB: its results return to their folder."),
        ("save-scene", "cli.jobs.versions",
         "Save a copy of the .blend that JOB was submitted with."),
    ),
    "Machines": (
        ("workers", "cli.workers",
         "List all machines with their status, Blender versions, GPUs, tags and schedules."),
        ("worker", "cli.workers", "Put MACHINE to sleep, or wake, restart, stop or delete it."),
        ("tags", "cli.workers", "List, create, rename, delete or assign machine tags."),
        ("use", "cli.workers", "Show or change when MACHINE renders."),
        ("schedule", "cli.workers", "Show or change the sleep schedule of MACHINE."),
        ("when-done", "features.power.commands",
         "Let machines sleep or shut down when the queue is done."),
        ("nodes", "cli.cluster",
         "List the farm's nodes, with their roles and connection problems."),
        ("forget", "cli.cluster",
         "Remove the machine NODE, which no longer exists, from the farm."),
        ("accept", "cli.cluster", "Merge the nearby farm FARM with this one."),
        ("home", "cli.cluster",
         "Trust this machine's networks, so that everybody on them can use the farm."),
    ),
    "Locking the farm": (
        ("lock", "cli.lock",
         "Lock the farm: only its machines and people with an access link can use it."),
        ("unlock", "cli.lock", "Unlock the farm: everybody on its network can use it again."),
        ("access", "cli.lock",
         "Show whether the farm is locked, who has access, and who is asking for it."),
        ("admit", "cli.lock", "Approve MACHINE's request to join the locked farm."),
        ("invite", "cli.lock",
         "Create an invitation code with which one machine can join the locked farm."),
        ("join", "cli.lock", "Join a locked farm with a CODE from `invite`."),
        ("remove", "cli.lock", "Remove MACHINE from the locked farm, at once and permanently."),
        ("links", "cli.lock", "List, add or revoke access links to the locked farm."),
    ),
    "Settings and other systems": (
        ("settings", "cli.settings", "List the farm's settings; show KEY, or set it to VALUE."),
        ("variables", "cli.settings", "List, set or remove variables such as {blender}."),
        ("hooks", "features.hooks.commands",
         "List, add or delete hooks, which run a command or call a URL on events."),
        ("provider", "features.provider.commands",
         "Show or set how the farm starts extra machines when work is waiting."),
        ("import", "features.migration.commands",
         "Import settings, tags and jobs from the FOLDER of Flamenco's manager."),
        ("export", "features.migration.commands",
         "Export settings, tags and jobs to a new FOLDER for Flamenco's manager."),
    ),
}  # fmt: skip


class ListedCommand(NamedTuple):
    section: str
    module: str
    summary: str


COMMANDS: Final = {
    name: ListedCommand(section, f"flamenco_p2p.{module}", summary)
    for section, rows in _SECTIONS.items()
    for name, module, summary in rows
}
"""The commands by name, in the order of the help."""

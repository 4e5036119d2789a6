"""The names of all commands, with the module and the first sentence of the help of each.

So the list of commands is shown without importing them.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final, NamedTuple

import click


class ListedCommand(NamedTuple):
    """A command: its module in this package or in `features`, and what it does."""

    module: str
    summary: str


GROUPS: Final = {
    "Everyday commands": (
        ("submit", "submission.command", "Submit FILE, a .blend, to the farm."),
        ("status", "status", "Show the farm's manager, nodes, jobs, machines and problems."),
        ("jobs", "jobs.listing", "List all jobs, newest last; or show the details of JOB."),
        ("cancel", "jobs.control", "Cancel JOB at once; rendered frames stay."),
        ("doctor", "doctor",
         "Find out why machines do not find each other, with remedies."),
    ),
    "Setting up": (
        ("addon", "addon", "Install or remove the Blender add-on, or write it to a file."),
        ("autostart", "node.autostart", "Start this machine's node when you log in."),
        ("selftest", "selftest",
         "Test whether this machine can render, and write a report."),
        ("demo", "demo", "Render an example scene on a local farm, and kill its manager."),
        ("versions", "features.software.commands",
         "List each machine's version of this program, and what it has copied from others."),
        ("update", "features.software.commands",
         "Update all machines to the newest version that one of them has."),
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
        ("tasks", "jobs.listing", "List the tasks of JOB."),
        ("attempts", "jobs.reports", "List all attempts at TASK, with machine, time and outcome."),
        ("files", "jobs.files", "Show where JOB's files are, or which files this machine keeps."),
        ("fetch", "jobs.files", "Download the results of JOB to FOLDER."),
        ("journal", "jobs.reports", "Show who did what in the farm, newest first; or only in JOB."),
        ("job-types", "jobs.listing",
         "List the job types, or the settings of the job type NAME."),
    ),
    "Changing jobs": (
        ("pause", "jobs.control", "Pause JOB: running tasks finish, no others start."),
        ("resume", "jobs.control", "Resume a paused JOB."),
        ("priority", "jobs.control", "Set the priority of JOB to N, 0 to 100."),
        ("frames", "jobs.control", "Re-render or add frames of a job."),
        ("requeue", "jobs.control", "Requeue JOB, to render it again."),
        ("repair", "jobs.control", "Remove why JOB failed, and render what is missing."),
        ("dismiss", "jobs.control", "Let the failure of JOB need no attention any more."),
        ("override", "jobs.control",
         "Render what is left of JOB with other values than its file has."),
        ("conditions", "jobs.conditions",
         "Show or change what JOB waits for, and how many machines it may use."),
        ("continue-anyway", "jobs.conditions", "Let JOB start without what it waits for."),
        ("tag", "jobs.control", "Assign JOB to the machines with TAG."),
        ("allow-cpu", "jobs.control",
         "Let machines without a suitable graphics card render JOB with their processor."),
        ("blocklist", "jobs.control",
         "List the machines that are blocked from JOB after failures."),
        ("delete", "jobs.control", "Delete JOB; rendered frames stay, and are still delivered."),
        ("restore", "jobs.control", "Restore a deleted JOB."),
    ),
    "Machines": (
        ("workers", "workers",
         "List all machines with their status, Blenders, graphics cards, tags and sleep."),
        ("worker", "workers",
         "Send MACHINE to sleep, or wake, restart, stop or delete it."),
        ("use", "workers", "Show when MACHINE renders for others, or change it."),
        ("schedule", "workers", "Show when MACHINE sleeps, or change it."),
        ("tags", "workers", "List, create, rename, delete or assign machine tags."),
        ("nodes", "cluster", "List the farm's nodes, and why one is offline."),
        ("forget", "cluster", "Remove the machine NODE, which no longer exists, from the farm."),
        ("accept", "cluster", "Merge the nearby farm FARM with this one."),
        ("home", "cluster", "Trust this node's networks: new machines there join the farm."),
        ("leave", "node.decommissioning", "Remove this machine's node from the farm."),
    ),
    "Locking the farm": (
        ("lock", "features.lock.commands",
         "Lock the farm: only its machines, and people with a link, can use it."),
        ("unlock", "features.lock.commands",
         "Unlock the farm: everybody on its network can use it again."),
        ("access", "features.lock.commands",
         "Show whether the farm is locked, who is let in, and who asks to be."),
        ("admit", "features.lock.commands", "Let in MACHINE, which asks to join the locked farm."),
        ("invite", "features.lock.commands",
         "Make a code with which one machine can join the locked farm."),
        ("join", "features.lock.commands",
         "Let this machine join a locked farm with CODE, from `invite`."),
        ("remove", "features.lock.commands",
         "Remove MACHINE from the locked farm, at once and for good."),
        ("links", "features.lock.commands", "List, add or revoke the links of the locked farm."),
    ),
    "Settings and other systems": (
        ("settings", "settings", "List the farm's settings; show KEY, or set it to VALUE."),
        ("variables", "settings", "List, set or remove variables such as {blender}."),
        ("hooks", "features.hooks.commands",
         "List, add or delete hooks: commands or addresses for events."),
        ("provider", "features.provider.commands",
         "Show or set who starts more machines when tasks wait."),
        ("import", "features.migration.commands",
         "Take over settings, tags and jobs from the FOLDER of Flamenco's manager."),
        ("export", "features.migration.commands",
         "Write settings, tags and jobs to a new FOLDER for Flamenco's manager."),
    ),
}  # fmt: skip
"""In the order of the help."""

COMMANDS: Final = {
    name: ListedCommand(module, summary)
    for group in GROUPS.values()
    for name, module, summary in group
}

# --- Lays out long help texts in named groups.

_OPTION_WIDTH: Final = 24


class OptionGroupsCommand(click.Command):
    """`headings`: the heading of each group of options, by its first option."""

    def __init__(self, *args: Any, headings: Mapping[str, str], **more: Any) -> None:
        super().__init__(*args, **more)
        self._headings = headings

    def format_options(self, context: click.Context, formatter: click.HelpFormatter) -> None:
        """Write the options as one section, in which programs that read the help look for them."""
        with formatter.section("Options"):
            for option in self.get_params(context):
                if heading := self._headings.get(option.opts[0]):
                    formatter.write(f" {heading} ".ljust(formatter.width, "-") + "\n")
                if isinstance(option, click.Option) and (row := option.get_help_record(context)):
                    formatter.write_dl([(row[0].ljust(_OPTION_WIDTH), row[1])], _OPTION_WIDTH)

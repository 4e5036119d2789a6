"""Finds all commands in the source text of their modules, as importing these would take a second.

A command is a top-level function under `@click.command` or `@click.group`. The first line of its
docstring is its summary. Wheels, downloads and updates all contain the source files.
"""

import re
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final, NamedTuple

import click

SECTIONS: Final = {
    "Everyday commands": ("cli.submission", "cli.status", "cli.doctor"),
    "Setting up": (
        "cli.addon", "cli.blender", "cli.node.autostart", "cli.selftest", "cli.demo",
        "features.software.commands", "cli.node.start", "cli.node.decommissioning",
    ),
    "Looking at jobs": (
        "cli.jobs.reports", "cli.jobs.task_log", "cli.jobs.files", "cli.jobs.listing",
    ),
    "Changing jobs": (
        "cli.jobs.control", "cli.jobs.conditions", "cli.jobs.deadlines", "cli.jobs.versions",
    ),
    "Machines": ("cli.workers", "features.power.commands", "cli.cluster"),
    "Locking the farm": ("cli.lock",),
    "Settings and other systems": (
        "cli.settings", "features.hooks.commands", "features.provider.commands",
        "features.migration.commands",
    ),
}  # fmt: skip
"""The modules that have commands, in the order of the help."""
_EVERYDAY: Final = ("submit", "status", "jobs", "cancel", "doctor")  # whatever their modules
_COMMAND: Final = r'(?s)\n@click\.(?:command|group)\(.*?\ndef (\w+)\(.*?"""(.*?)(?:"""|\n)'
_OPTION_WIDTH: Final = 24


class ListedCommand(NamedTuple):
    section: str
    module: str
    function: str
    summary: str


def find_commands(package: Path) -> dict[str, ListedCommand]:
    found = {}
    for section, modules in SECTIONS.items():
        for module in modules:
            path = package / f"{module.replace('.', '/')}.py"
            for function, summary in re.findall(_COMMAND, path.read_text("utf-8")):
                name = function.rstrip("_").replace("_", "-")
                found[name] = ListedCommand(section, f"flamenco_p2p.{module}", function, summary)
    first = {name: found.pop(name)._replace(section="Everyday commands") for name in _EVERYDAY}
    return first | found


COMMANDS: Final = find_commands(Path(__file__).parents[1])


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

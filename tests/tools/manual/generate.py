"""`python -m tests.tools.manual.generate`: write the manual's chapters on commands and settings.

They are files, so that they can be read in the repository and a node need not import the commands.
"""

import inspect
import re
from collections.abc import Iterator
from itertools import groupby

import click

from flamenco_p2p import config
from flamenco_p2p.api.pages.documents import MANUAL
from flamenco_p2p.cli.command_list import COMMANDS
from flamenco_p2p.cli.program import import_command, program
from flamenco_p2p.rules.settings.farm_settings import SETTINGS, FarmSettings, setting_value

NOTE = "*Generated from the code by `python -m tests.tools.manual.generate`.*"
EVERYWHERE = {"--help", "--json", "--data-dir", "--manager"}

COMMANDS_INTRODUCTION = """\
# Commands

Each command begins with `flamenco-p2p`, and has `--help`. A JOB is a name, the beginning of an id,
or `last`. `--data-dir` or `--manager` chooses another node than this machine's, as do
`FLAMENCO_P2P_DATA_DIR` and `FLAMENCO_P2P_MANAGER`. Commands that show something have `--json`.

| Exit status | Meaning |
| --- | --- |
| 0 | success |
| 1 | the job did not complete, or a check found a problem |
| 2 | the request was wrong, was refused, or reached no farm |
| 70 | an internal error |

For completion with the Tab key: `eval "$(_FLAMENCO_P2P_COMPLETE=bash_source flamenco-p2p)"`, or
`zsh_source`, `fish_source`."""

SETTINGS_INTRODUCTION = """\
# Settings

All settings are optional. Durations are written like `1h30m`, `90s` or `0s`.

## Settings of the farm

Change them on any machine, under **Settings** on the page or with `flamenco-p2p settings KEY
VALUE`. They take effect at once. The keys are Flamenco's; those with a star are additions.

| Setting | Default | What it does |
| --- | --- | --- |"""

MACHINE_INTRODUCTION = """\
## Settings of one machine

Name, disk limit and use are on the machine's page. All are in `flamenco-p2p.toml` in its
[data folder](../installing.md#the-data-folder); restart the node after editing that. Flags override
environment variables, and these override the file."""


def markdown(text: str) -> str:
    """Return a help text in which only code is markup."""
    parts = re.split(r"(`[^`]*`)", " ".join(text.replace("\b", "").split()))
    parts[::2] = (re.sub(r"([*_<\[\\])", r"\\\1", part) for part in parts[::2])
    return "".join(parts)


def describe(command: click.Command, name: str) -> Iterator[str]:
    context = click.Context(command, info_name=name)
    usage = (piece for piece in command.collect_usage_pieces(context) if piece != "[OPTIONS]")
    yield f"`{' '.join((name, *usage))}`"
    yield from map(markdown, inspect.cleandoc(command.help or "").split("\n\n"))
    shown = (one for one in command.params if isinstance(one, click.Option))
    rows = (one.get_help_record(context) for one in shown if EVERYWHERE.isdisjoint(one.opts))
    yield "\n".join(f"- `{row[0]}`: {markdown(row[1])}" for row in rows if row)
    for word, subcommand in getattr(command, "commands", {}).items():
        yield from describe(subcommand, f"{name} {word}")


def commands() -> Iterator[str]:
    yield COMMANDS_INTRODUCTION
    for section, names in groupby(COMMANDS, lambda name: COMMANDS[name].section):
        yield f"## {section}"
        for name in names:
            yield f"### {name}"
            yield from describe(import_command(name), f"flamenco-p2p {name}")
    yield "## Running a node"
    yield from describe(program, "flamenco-p2p")


def settings() -> Iterator[str]:
    rows = [SETTINGS_INTRODUCTION]
    for key, setting in SETTINGS.items():
        value = setting_value(FarmSettings(), key)
        default = "none" if value in ("", []) else f"`{str(value).lower()}`"
        star = " *" if setting.is_extension else ""
        rows.append(f"| `{key}`{star} | {default} | {markdown(setting.description)} |")
    yield "\n".join(rows)
    yield MACHINE_INTRODUCTION
    yield f"```toml\n{config.TEMPLATE}```"


def chapters() -> dict[str, str]:
    """Return the text of each chapter by its file's name."""
    parts = {"commands.md": commands(), "settings.md": settings()}
    return {name: "\n\n".join(filter(None, (*one, NOTE))) + "\n" for name, one in parts.items()}


if __name__ == "__main__":
    for file, content in chapters().items():
        (MANUAL / "generated" / file).write_text(content, "utf-8", newline="\n")

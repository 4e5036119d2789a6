"""The options of the program itself, and the group of all its commands."""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from importlib import import_module
from itertools import groupby
from keyword import iskeyword
from typing import Any

import click

from flamenco_p2p import __version__
from flamenco_p2p.cli.command_list import COMMANDS
from flamenco_p2p.cli.errors import ErrorReportingGroup
from flamenco_p2p.cli.interrupts import exit_on_interrupt
from flamenco_p2p.cli.target import data_dir_option, manager_option, target_node

_CERTIFICATES = "SSL_CERT_FILE"
_EPILOG = """
Most options can also be set as FLAMENCO_P2P_* variables, or in the file flamenco-p2p.toml in the
data folder.

\b
To complete commands and names with the Tab key, add a line to your shell's settings:
  bash   eval "$(_FLAMENCO_P2P_COMPLETE=bash_source flamenco-p2p)"   in ~/.bashrc
  zsh    eval "$(_FLAMENCO_P2P_COMPLETE=zsh_source flamenco-p2p)"    in ~/.zshrc
  fish   _FLAMENCO_P2P_COMPLETE=fish_source flamenco-p2p | source    in config.fish
"""


class LazyCommandGroup(ErrorReportingGroup):
    """Imports the module of a command only when it is called, so that commands start fast."""

    def list_commands(self, _context: click.Context) -> list[str]:
        return list(COMMANDS)

    def get_command(self, _context: click.Context, name: str) -> click.Command | None:
        """Return a placeholder with the summary; `resolve_command` imports the real one."""
        listed = COMMANDS.get(name)
        return None if listed is None else click.Command(name, help=listed.summary)

    def format_options(self, context: click.Context, formatter: click.HelpFormatter) -> None:
        """Write the commands in groups, and then the options, which fewer people need."""
        width = max(map(len, COMMANDS))
        for heading, group in groupby(COMMANDS.items(), lambda item: item[1].section):
            with formatter.section(heading):
                formatter.write_dl([(name.ljust(width), one.summary) for name, one in group])
        click.Command.format_options(self, context, formatter)

    def resolve_command(
        self, context: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        name, command, rest = super().resolve_command(context, args)
        return name, command and import_command(command.name or ""), rest


@contextmanager
def without_certificates() -> Iterator[None]:
    """At its import, aiohttp reads the system's certificates twice. Our sessions use neither."""
    before = os.environ.get(_CERTIFICATES)
    os.environ[_CERTIFICATES] = os.devnull
    try:
        yield
    finally:
        del os.environ[_CERTIFICATES]
        os.environ.update({} if before is None else {_CERTIFICATES: before})


def import_command(name: str) -> click.Command:
    with without_certificates():
        module = import_module(COMMANDS[name].module)
    function = f"{name}_" if iskeyword(name) else name.replace("-", "_")
    command: click.Command = getattr(module, function)
    return command


def _check_hosts(
    _context: click.Context, _parameter: click.Parameter, hosts: tuple[str, ...]
) -> tuple[str, ...]:
    for host in hosts:
        from flamenco_p2p.config import parse_host  # commands start without it

        try:
            parse_host(host)
        except ValueError as error:
            raise click.BadParameter(f"{error}.") from None
    return hosts


@click.group(
    cls=LazyCommandGroup,
    invoke_without_command=True,
    epilog=_EPILOG,
    context_settings={"help_option_names": ["-h", "--help"], "max_content_width": 100},
)
@data_dir_option(envvar="FLAMENCO_P2P_DATA_DIR")
@manager_option(envvar="FLAMENCO_P2P_MANAGER")
@click.option(
    "--host",
    metavar="ADDRESS",
    help="Address to listen on; 127.0.0.1 admits this machine only. Default: all addresses.",
)
@click.option(
    "--port",
    type=click.IntRange(0, 65535),
    help="Port to listen on; if it is taken, the next free one. Default: 8080.",
)
@click.option("--name", help="Name of this machine in the farm. Default: its host name.")
@click.option("--farm", help="Name of the farm, if this node creates one. Default: Flamenco.")
@click.option(
    "--join",
    multiple=True,
    metavar="HOST[:PORT]",
    callback=_check_hosts,
    help="Node to join, if discovery finds none; may be repeated.",
)
@click.option("--solo", is_flag=True, help="Create a farm at once; do not look for other nodes.")
@click.option(
    "--no-discovery",
    is_flag=True,
    help="Find other nodes only by --join; do not announce this one.",
)
@click.option("--no-worker", is_flag=True, help="Do not render on this machine.")
@click.option("--once", is_flag=True, help="Do one task, if there is one, then stop.")
@click.option(
    "--temporary", is_flag=True, help="Only help to render, and leave when there is no work."
)
@click.option(
    "--leave-after",
    metavar="TIME",
    help="With --temporary: leave after this long without work. Default: 3m.",
)
@click.option(
    "--warning-url",
    metavar="ADDRESS",
    help="With --temporary: leave when this address announces that the machine will shut down.",
)
@click.option("--open", "open_page", is_flag=True, help="Open the farm's page in the browser.")
@click.option("--autostarted", is_flag=True, hidden=True, help="The system starts the node.")
@click.option("--until-input-ends", is_flag=True, hidden=True, help="Exit with the caller.")
@click.option("--debug", is_flag=True, help="Log more, and show the traceback of an error.")
@click.version_option(__version__, message="flamenco-p2p %(version)s")
@click.pass_context
def program(
    context: click.Context,
    /,
    *,
    debug: bool,
    open_page: bool,
    autostarted: bool,
    until_input_ends: bool,
    **flags: Any,
) -> None:
    """Run this machine's node of a render farm, or control the farm.

    Without a command, the node runs until Ctrl+C. `flamenco-p2p COMMAND --help` explains a command.
    """
    if context.invoked_subcommand is None:
        with exit_on_interrupt(), without_certificates():
            from flamenco_p2p.cli.node.run import as_settings, run
            from flamenco_p2p.cli.node.signals import end_with_input

        if until_input_ends:
            end_with_input()
        flags = as_settings(flags) | {"log_level": "debug" if debug else None}
        folder = target_node().data_dir
        context.exit(run(folder, flags, open_page=open_page, autostarted=autostarted))

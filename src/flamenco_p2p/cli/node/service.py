"""Root's commands for the service: install it, and pass all others on to its user."""

import os
import re
import signal
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Final, NoReturn

import click

from flamenco_p2p.autostart import linux, switch
from flamenco_p2p.bundled_files import standalone_folder
from flamenco_p2p.cli.errors import EXIT_WRONG_INPUT
from flamenco_p2p.cli.hints import data_dir_in
from flamenco_p2p.cli.output import print_line, print_note
from flamenco_p2p.common.errors import Conflict, FarmError, Refused
from flamenco_p2p.common.machine.program_folder import LINUX_START, python_in
from flamenco_p2p.common.text import join_names
from flamenco_p2p.data_folder import NODE_FILE, default_folder
from flamenco_p2p.distribution import service
from flamenco_p2p.distribution.installer import NewerInstalled, install
from flamenco_p2p.distribution.service import HOME, PROGRAM, USER
from flamenco_p2p.system.errors import file_error_text
from flamenco_p2p.system.tools import output_of, user_id

EXIT_ROOT_HAS_NODE: Final = 3
_READABLE_FOR_ALL: Final = 0o022  # as a umask
_COMPILE_LIMIT_S: Final = 300.0
_PASSED_VARIABLES: Final = re.compile(  # the others may be root's secrets, or name its folders
    r"PATH|LANG|LC_\w+|TZ|TERM|COLORTERM|NO_COLOR|COLUMNS|COMP_\w+|_?FLAMENCO_P2P_\w+"
)


@click.command(context_settings={"ignore_unknown_options": True})
@click.option("--blender", type=click.Path(exists=True, dir_okay=False, path_type=Path))
@click.argument("options", nargs=-1, type=click.UNPROCESSED)
def install_service(options: tuple[str, ...], blender: Path | None) -> None:
    """Install this download as a service with a user of its own, and `start` it with OPTIONS.

    Exits with 3, and changes nothing, if root has a node of its own, or names a folder for one.
    """
    has_node = (default_folder() / NODE_FILE).exists() and not service.START.exists()
    if has_node or data_dir_in(options) or linux.has_unit_of_root():
        sys.exit(EXIT_ROOT_HAS_NODE)
    try:
        groups, command = _install()
        if blender is not None:
            _require_usable(blender.absolute())
            options = (*options, f"--blender={blender.absolute()}")
        if status := _run_as_user((service.START, "start", *options)):
            sys.exit(status)
        if status := subprocess.call(  # noqa: S603 -- this program
            (service.START, "autostart", "on", "--boot"), stderr=subprocess.STDOUT
        ):
            sys.exit(status)
    except (FarmError, OSError) as error:
        _fail(error)
    print_line(
        f"The node and its jobs run as the user {USER}. Blender and shared folders must be open to "
        f"this user, so not in {Path.home()}."
    )
    print_line(f"Its groups for graphics cards: {join_names(groups) or 'none'}.")
    print_line(f"The program is in {PROGRAM}, and its data in {HOME}.")
    click.echo(f"To see the farm: sudo {command} status. To remove all: sudo {command} uninstall")


def _install() -> tuple[list[str], Path]:
    """Return the user's groups for graphics cards, and the command. Raises `FarmError`."""
    if user_id() != 0 or (unpacked := standalone_folder()) is None:
        raise Refused("Only root can install a service, from the download for Linux.")
    os.umask(_READABLE_FOR_ALL)
    groups = service.create_user()
    try:
        install(unpacked, PROGRAM)
    except NewerInstalled as newer:
        print_note(f"{newer.problem} It stays.")
    # The user cannot save bytecode there, and would compile all modules at each start.
    python = python_in(PROGRAM)
    output_of(str(python), "-I", "-m", "compileall", "-q", str(PROGRAM), limit_s=_COMPILE_LIMIT_S)
    return groups, service.link_command()


def _require_usable(blender: Path) -> None:
    if _run_as_user(("/bin/sh", "-c", 'test -x "$0"', blender)) != 0:
        raise Refused(
            f"The service's user {USER} may not run {blender}.",
            remedy="Move Blender's folder to /opt, and paste the line again with its new path.",
        )


def run_for_root(arguments: Sequence[str]) -> NoReturn:
    """Run a command of the service's program. Root itself only changes the unit, and removes."""
    if arguments[:1] == ["autostart"]:
        from flamenco_p2p.cli.program import program

        program(prog_name="flamenco-p2p")
    start = (standalone_folder() or PROGRAM) / LINUX_START
    removes = arguments[:1] == ["uninstall"] and {"-h", "--help"}.isdisjoint(arguments)
    try:
        if removes and data_dir_in(arguments) is None:
            sys.exit(_uninstall((start, *arguments)))
        sys.exit(_run_as_user((start, *arguments)))
    except (FarmError, OSError) as error:
        _fail(error)


def _uninstall(command: Sequence[str | Path]) -> int:
    """The user asks, leaves the farm and deletes its data. Then root removes the rest."""
    has_user = service.find_account() is not None  # unless an earlier removal was interrupted
    if has_user and (status := _run_as_user(command, {service.REMOVAL_VARIABLE: "1"})):
        return status
    switch.switch_off()
    if not service.remove_user():
        print_line(f"The user {USER} stays, as it still has processes, or files in {HOME}.")
    print_line("The service and its program are removed from this machine.")
    service.remove_program()  # last, as nothing can be imported afterwards
    return 0


def _run_as_user(command: Sequence[str | Path], more: dict[str, str] | None = None) -> int:
    """Return the exit status. In a session of its own, it cannot type into root's terminal."""
    if (account := service.find_account()) is None:
        raise Conflict(
            f"The service's user {USER} does not exist.",
            remedy="Paste the line from the farm's page /get again.",
        )
    variables = {name: one for name, one in os.environ.items() if _PASSED_VARIABLES.fullmatch(name)}
    variables |= {"HOME": str(HOME), "USER": USER, "LOGNAME": USER} | (more or {})
    with subprocess.Popen(  # noqa: S603 -- this program
        command,
        env=variables,
        user=account.user,
        group=account.group,
        extra_groups=account.groups,
        start_new_session=True,
    ) as child:
        if sys.platform != "win32":
            for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
                signal.signal(number, lambda received, _: child.send_signal(received))
        status = child.wait()
    return status if status >= 0 else 128 - status


def _fail(error: FarmError | OSError) -> NoReturn:
    if isinstance(error, OSError):
        print_note(f"{error.filename} cannot be used: {file_error_text(error)}.")
    else:
        print_note(str(error))
    sys.exit(EXIT_WRONG_INPUT)

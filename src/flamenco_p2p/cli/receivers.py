"""The options and arguments with which `hooks` and `provider` name an address or a command."""

import math
import secrets
from pathlib import Path
from typing import TypedDict

import click
from msgspec.structs import replace

from flamenco_p2p.cli.farm_requests import call_farm, find_node
from flamenco_p2p.cli.target import TargetNode, local_node_token, target_node
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.units import parse_duration
from flamenco_p2p.data_folder import read_node_id
from flamenco_p2p.farm.hooks import Hook
from flamenco_p2p.integrations import executables
from flamenco_p2p.rules.hooks import check_hook

timeout_option = click.option(
    "--timeout",
    metavar="TIME",
    help="An attempt fails after this time. Default: 30s for an address, 10m for a command.",
)
header_option = click.option(
    "--header", "headers", multiple=True, metavar="'NAME: VALUE'", help="Send this header, too."
)


class ReceiverOptions(TypedDict):
    receiver: tuple[str, ...]
    machine: str | None
    headers: tuple[str, ...]
    timeout: str | None


def hook_for(name: str, options: ReceiverOptions) -> Hook:
    """Return the hook for an address, or for a command, which this stores. Raises `Refused`."""
    receiver, machine = options["receiver"], options["machine"]
    node = "" if machine is None else call_farm(find_node, machine).id
    headers = dict(map(_header, options["headers"]))
    hook = Hook(node=node, headers=headers, timeout_s=_seconds(options["timeout"]))
    if len(receiver) == 1 and "://" in receiver[0] and " " not in receiver[0]:
        return check_hook(replace(hook, address=receiver[0]))
    return _with_command(hook, name, receiver, target_node())


def _with_command(hook: Hook, name: str, argv: tuple[str, ...], target: TargetNode) -> Hook:
    """Store a command on this machine; return the hook that refers to it."""
    own = read_node_id(target.data_dir) if local_node_token(target) else ""
    if not own or hook.node not in ("", own):
        raise Refused(
            "A command can only be added on the machine that runs it.",
            remedy="Start a node there, and add the command as its user.",
        )
    if hook.headers:
        raise Refused("Headers are only for addresses.", remedy="Leave out --header.")
    program = executables.find_program(argv[0])
    executables.check_interpreted_script(argv)
    # A replaced command keeps its id, so the hook is never without one.
    known = executables.load_command(target.data_dir, name)
    id_ = secrets.token_hex(16) if known is None else known.id
    hook = check_hook(replace(hook, node=own, command_id=id_))
    try:
        command = executables.HookCommand(id_, (program, *argv[1:]), str(Path.cwd()))
        executables.save_command(target.data_dir, name, command)
    except (OSError, UnicodeError) as error:
        raise Refused(f"The command cannot be stored in {target.data_dir}: {error}.") from None
    return hook


def _header(text: str) -> tuple[str, str]:
    name, colon, value = text.partition(":")
    if not colon:
        raise Refused("A header lacks its value.", remedy="Write --header 'Name: value'.")
    return name.strip(), value.strip()


def _seconds(text: str | None) -> int:
    try:
        return 0 if text is None else math.ceil(parse_duration(text) / 1000)
    except ValueError as error:
        raise Refused(f"--timeout: {error}.", remedy="Write 10m, for example.") from None

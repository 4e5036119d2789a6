"""`flamenco-p2p hooks`: lists, adds and deletes the commands and addresses that get events."""

from __future__ import annotations

import math
import secrets
from pathlib import Path
from typing import TypedDict, Unpack

import click
import msgspec
from msgspec.structs import replace

from flamenco_p2p.cli.farm_requests import call_farm, find_node
from flamenco_p2p.cli.options import farm_options
from flamenco_p2p.cli.output import exit_if_json, print_line, print_result
from flamenco_p2p.cli.tables import print_table
from flamenco_p2p.cli.target import TargetNode, local_node_token, node_options, target_node
from flamenco_p2p.client.base_client import as_record
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.data_folder import read_node_id
from flamenco_p2p.farm.errors import Refused
from flamenco_p2p.features.hooks import executables
from flamenco_p2p.features.hooks.records import DEFAULT_EVENTS, Hook, HookEvent
from flamenco_p2p.features.hooks.rules import check_hook, check_name
from flamenco_p2p.features.hooks.wire import ShownHook
from flamenco_p2p.rules.units import parse_duration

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


@click.group(invoke_without_command=True)
@farm_options
@click.pass_context
def hooks(context: click.Context, /) -> None:
    """List, add or delete hooks, which run a command or call a URL on events.

    A hook gets each event as JSON, and is retried until it succeeds.
    """
    if context.invoked_subcommand is not None:
        return
    listed = call_farm(FarmClient.hooks)
    exit_if_json({"hooks": listed})
    shown = as_record(listed, list[ShownHook])
    rows = [
        (one.name, one.host or "a command", one.machine or "the manager",
         ", ".join(one.events), str(one.waiting))
        for one in shown
    ]  # fmt: skip
    no_hooks = "There are no hooks. Add one: flamenco-p2p hooks add NAME ADDRESS"
    print_table(("hook", "to", "on", "events", "waiting"), rows, no_hooks)
    for one in shown:
        if one.trouble:
            print_line(f"{one.name}: {one.trouble}")


@hooks.command()
@click.argument("name")
@click.argument("receiver", nargs=-1, required=True, metavar="ADDRESS | -- COMMAND…")
@click.option(
    "--event",
    "events",
    multiple=True,
    type=click.Choice([event.value for event in HookEvent]),
    help=f"An event to send; may be repeated. Default: {', '.join(DEFAULT_EVENTS)}.",
)
@click.option(
    "--on", "machine", metavar="MACHINE", help="Send from this machine. Default: the manager."
)
@header_option
@timeout_option
@farm_options
def add(*, name: str, events: tuple[str, ...], **options: Unpack[ReceiverOptions]) -> None:
    """Send events to ADDRESS, or run COMMAND for them on this machine.

    ADDRESS gets a POST with JSON. COMMAND gets the JSON as its input, and runs in the current
    folder. A hook with the same NAME is replaced, and its waiting events go to the new one.
    """
    chosen = tuple(dict.fromkeys(map(HookEvent, events))) or DEFAULT_EVENTS
    hook = replace(hook_for(check_name(name), options), events=chosen)
    call_farm(FarmClient.save_hook, name, msgspec.to_builtins(hook))
    listed = call_farm(FarmClient.hooks)
    saved = next((one for one in listed if as_record(one, ShownHook).name == name), {})
    place = as_record(saved, ShownHook).machine or "whichever machine is the manager"
    print_result(saved, f"The hook “{name}” gets {', '.join(hook.events)}, on {place}.")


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


@hooks.command()
@click.argument("name")
@node_options
def delete(*, name: str) -> None:
    """Delete the hook NAME; its waiting events are not sent."""
    call_farm(FarmClient.delete_hook, name)
    print_line(f"The hook “{name}” is deleted.")


@hooks.command()
@click.argument("name")
@node_options
def skip(*, name: str) -> None:
    """Skip the failing events of the hook NAME.

    Later events are then delivered.
    """
    call_farm(FarmClient.skip_hook_events, name)
    print_line(f"The hook “{name}” goes on with the next events.")

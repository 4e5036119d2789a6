"""`flamenco-p2p hooks`: lists, adds and deletes the commands and addresses that get events."""

from typing import Unpack

import click
from msgspec.structs import replace

from flamenco_p2p import routes
from flamenco_p2p.cli.farm_requests import call, call_for_result
from flamenco_p2p.cli.options import farm_options
from flamenco_p2p.cli.output import print_line, print_lines, print_result
from flamenco_p2p.cli.receivers import ReceiverOptions, header_option, hook_for, timeout_option
from flamenco_p2p.cli.tables import print_table
from flamenco_p2p.cli.target import node_options
from flamenco_p2p.farm.hooks import DEFAULT_EVENTS, HookEvent
from flamenco_p2p.rules.hooks import check_name


@click.group(invoke_without_command=True)
@farm_options
@click.pass_context
def hooks(context: click.Context, /) -> None:
    """List, add or delete hooks, which run a command or call a URL on events.

    A hook gets each event as JSON, and is retried until it succeeds.
    """
    if context.invoked_subcommand is not None:
        return
    shown = call_for_result(routes.FETCH_HOOKS).hooks
    rows = [
        (one.name, one.host or "a command", one.machine or "the manager",
         ", ".join(one.events), str(one.waiting))
        for one in shown
    ]  # fmt: skip
    no_hooks = "There are no hooks. Add one: flamenco-p2p hooks add NAME ADDRESS"
    print_table(("hook", "to", "on", "events", "waiting"), rows, no_hooks)
    print_lines(*(f"{one.name}: {one.trouble}" for one in shown if one.trouble))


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
    call(routes.SAVE_HOOK, name, body=hook)
    saved = next((one for one in call(routes.FETCH_HOOKS).hooks if one.name == name), None)
    place = (saved and saved.machine) or "whichever machine is the manager"
    print_result(saved or {}, f"The hook “{name}” gets {', '.join(hook.events)}, on {place}.")


@hooks.command()
@click.argument("name")
@node_options
def delete(*, name: str) -> None:
    """Delete the hook NAME; its waiting events are not sent."""
    call(routes.DELETE_HOOK, name)
    print_line(f"The hook “{name}” is deleted.")


@hooks.command()
@click.argument("name")
@node_options
def skip(*, name: str) -> None:
    """Skip the failing events of the hook NAME.

    Later events are then delivered.
    """
    call(routes.SKIP_HOOK_EVENTS, name)
    print_line(f"The hook “{name}” goes on with the next events.")

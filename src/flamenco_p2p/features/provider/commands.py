"""`flamenco-p2p provider`: shows and sets the command or address that is asked for machines."""

import shlex
from datetime import datetime
from typing import Unpack

import click
from msgspec import structs

from flamenco_p2p import clock, routes
from flamenco_p2p.cli import receivers
from flamenco_p2p.cli.farm_requests import call, call_farm, call_for_result, given
from flamenco_p2p.cli.options import farm_options
from flamenco_p2p.cli.output import age_text, print_line, print_note
from flamenco_p2p.cli.tables import print_table
from flamenco_p2p.cli.target import local_node_token, node_options, target_node
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.data_folder import read_node_id
from flamenco_p2p.farm.hooks import PROVIDER
from flamenco_p2p.features.provider.rules import DEFAULT_HOURS, rough_duration
from flamenco_p2p.integrations.executables import HookCommand, load_command
from flamenco_p2p.rules.settings.farm_settings import PROVIDER_HOURS
from flamenco_p2p.rules.settings.validation import MAX_COUNT
from flamenco_p2p.wire.provider import ProviderStatus


@click.group(invoke_without_command=True)
@farm_options
@click.pass_context
def provider(context: click.Context, /) -> None:
    """Show or set how the farm starts extra machines when work is waiting.

    The machines run `flamenco-p2p --temporary`, and leave by themselves. The settings that begin
    with “provider.” limit the requests.
    """
    if context.invoked_subcommand is None:
        _show()


def _show() -> None:
    status = call_for_result(routes.FETCH_PROVIDER)
    if status.is_set:
        print_line(f"Provider: {status.host or 'a command'}, from {status.machine or '?'}.")
        if (command := _own_command(status)) is not None:
            print_line(f"  command  {shlex.join(command.argv)}")
            print_line(f"  folder   {command.folder}")
    else:
        print_line("No provider is set. Set one: flamenco-p2p provider set ADDRESS | -- COMMAND…")
    print_line(f"Temporary machines: {status.running} of at most {status.max_machines}.")
    limit = f" of at most {most}" if (most := status.hours_per_day) else ", without a limit"
    print_line(f"Machine hours today: {status.hours_today:g}{limit}.")
    for line in (status.summary, *status.trouble.splitlines()):
        print_line(line)
    rows = [
        (age_text((clock.local_now() - datetime.fromisoformat(one.time)).total_seconds()),
         str(one.machines), rough_duration(one.duration_s), one.reason, one.outcome)
        for one in status.requests
    ]  # fmt: skip
    if rows:
        print_table(("requested", "machines", "for", "why", "outcome"), rows, "")


def _own_command(status: ProviderStatus) -> HookCommand | None:
    """Return the provider's command, if this machine runs it; no other one knows it."""
    target = target_node()
    if status.host or not local_node_token(target):
        return None
    is_here = read_node_id(target.data_dir) == status.node
    return load_command(target.data_dir, PROVIDER) if is_here else None


@provider.command("set")
@click.argument("receiver", nargs=-1, required=True, metavar="ADDRESS | -- COMMAND…")
@click.option(
    "--max",
    "most",
    type=click.IntRange(0, MAX_COUNT),
    metavar="N",
    help="Run at most N temporary machines at once. Default: unchanged, initially 10.",
)
@click.option(
    "--hours-per-day",
    "hours",
    type=click.IntRange(0, MAX_COUNT),
    metavar="N",
    help="Limit all of them together to N machine hours a day; 0: no limit. "
    f"Default: unchanged, initially {DEFAULT_HOURS}.",
)
@click.option(
    "--on", "machine", metavar="MACHINE", help="Call ADDRESS from this machine. Default: this one."
)
@receivers.header_option
@receivers.timeout_option
@farm_options
def set_(
    *, most: int | None, hours: int | None, **options: Unpack[receivers.ReceiverOptions]
) -> None:
    """Ask ADDRESS for machines, or run COMMAND here to start them.

    ADDRESS gets a POST with JSON. COMMAND gets the JSON as its input, and the number of machines in
    FLAMENCO_MACHINES. No request is sent twice.
    """
    hook = receivers.hook_for(PROVIDER, options)
    node = hook.node or call_farm(FarmClient.needed_files, []).node
    if limits := given({"provider.max_machines": most, PROVIDER_HOURS: hours}):
        call(routes.CHANGE_SETTINGS, body=limits)  # first, so that no request exceeds them
    call(routes.SET_PROVIDER, body=structs.replace(hook, node=node))
    _show()
    for option, value in (("--max", most), ("--hours-per-day", hours)):
        if value is None and any(word.partition("=")[0] == option for word in options["receiver"]):
            print_note(
                f"Note: {option} goes to your command, and leaves the limit as it is. To set the "
                f"limit, write it before the two dashes: flamenco-p2p provider set {option} N -- "
                "COMMAND…"
            )


@provider.command()
@node_options
def off() -> None:
    """Stop requesting machines; running ones leave when idle."""
    call(routes.DELETE_PROVIDER)
    print_line("No more machines are requested. Those that run leave when they are idle.")


@provider.command()
@farm_options
def resume() -> None:
    """Resume requests after failures.

    The farm forgets the machines that are missing or not responding, so first make sure that none
    of them is still running.
    """
    call(routes.RESUME_PROVIDER)
    _show()

"""`lock`, `unlock`, `access`, `admit`, `invite`, `join`, `remove` and `links`: a locked farm."""

import time
from collections.abc import Sequence
from typing import Final

import click

from flamenco_p2p import clock, routes
from flamenco_p2p.cli import output
from flamenco_p2p.cli.farm_requests import call, call_for_result
from flamenco_p2p.cli.options import farm_options, yes_option
from flamenco_p2p.cli.output import confirm, print_line, print_note
from flamenco_p2p.cli.tables import print_table
from flamenco_p2p.cli.target import node_options
from flamenco_p2p.client.errors import FarmSaid
from flamenco_p2p.common.errors import FarmError, Refused, TemporarilyUnavailable
from flamenco_p2p.common.text import normalize_name
from flamenco_p2p.farm.ids import short_id
from flamenco_p2p.farm.lock import LinkRole
from flamenco_p2p.rules import lock as rules
from flamenco_p2p.wire import lock as wire

_JOIN_WAIT_S: Final = 60.0
_POLL_S: Final = 0.25
_PLAIN_LINK: Final = "Whoever has it, or records the traffic of this network, can use it."

_Entry = wire.ShownMachine | wire.ShownWorker | wire.JoinRequest | wire.ShownLink


@click.command()
@yes_option
@node_options
def lock(*, yes: bool) -> None:
    """Lock the farm: only its machines and people with an access link can use it.

    This first lists the machines that keep their access. Add new ones with `admit` or `invite`.
    """
    state = _access()
    if state.locked:
        print_line("The farm is locked already. `flamenco-p2p access` shows who is let in.")
        return
    _print_machines(state)
    for effect in state.effects:
        print_line(effect)
    if not yes:
        confirm("Lock the farm?")
    seen = None if yes else tuple(one.id for one in state.machines)
    link = call(routes.LOCK_FARM, body=wire.Locking(machines=seen)).link
    print_line("The farm is locked.")
    if link is not None:
        print_line(f"This computer is not one of its machines. Its link: --manager {link.url}")


@click.command()
@yes_option
@node_options
def unlock(*, yes: bool) -> None:
    """Unlock the farm: everybody on its network can use it again."""
    if not _access().locked:
        print_line("The farm is not locked.")
        return
    confirm("Let everybody on the network run programs on all machines? All links end.", yes=yes)
    call(routes.UNLOCK_FARM)
    print_line("The farm is unlocked.")


@click.command()
@farm_options
def access() -> None:
    """Show whether the farm is locked, who has access, and who is asking for it."""
    state = call_for_result(routes.FETCH_ACCESS)
    if not state.locked:
        print_line("The farm is open to all on its trusted networks. Lock it: flamenco-p2p lock")
    elif state.role != "everything":
        print_line(f"The farm is locked. This link has the role “{state.role}”.")
    else:
        print_line("The farm is locked.")
        _print_machines(state)
        _print_links(state)
        for one in state.requests:
            print_line(f"{_label(one)} asks to join: flamenco-p2p admit {short_id(one.id)}")


@click.command()
@click.argument("machine", metavar="[MACHINE]", required=False)
@click.option("--decline", is_flag=True, help="Decline its request instead.")
@yes_option
@node_options
def admit(*, machine: str | None, decline: bool, yes: bool) -> None:
    """Approve MACHINE's request to join the locked farm.

    MACHINE is its name or fingerprint. It can be left out if there is only one request.
    """
    state = _locked_access()
    while state.more_requests and not _matches(machine, state.requests):
        time.sleep(_POLL_S)
        state = _locked_access()
    if not state.requests:
        raise Refused(
            "No machine asks to join.",
            remedy="Start flamenco-p2p there, or get a code for it: `flamenco-p2p invite`.",
        )
    one = _find(machine, state.requests, "machine that asks to join")
    if decline:
        call(routes.DECLINE_APPLICANT, one.id)
        print_line(f"“{one.name}” stays out.")
        return
    for old in state.machines:
        if old.name == one.name:
            print_line(
                f"{_label(old)} is let in already. If the new one replaces it, remove the old "
                f"key: flamenco-p2p remove {short_id(old.id)}"
            )
    confirm(f"Admit {_label(one)}?", yes=yes)
    call(routes.ADMIT_APPLICANT, one.id)
    print_line(f"“{one.name}” is admitted.")


@click.command()
@click.option(
    "--outside", is_flag=True, help="For a remote machine, as over a VPN; it never votes."
)
@farm_options
def invite(*, outside: bool) -> None:
    """Create an invitation code with which one machine can join the locked farm."""
    code = call_for_result(routes.CREATE_CODE, body=wire.CodeWanted(outside=outside))
    print_line(f"The code {code.code} lets one machine in, within {code.valid_s // 60} minutes.")
    print_line("Start flamenco-p2p there, and enter the code on its page, or run:")
    print_line(f"  flamenco-p2p join {code.code} {code.address}", is_for_other_machine=True)
    if outside:
        print_line(
            f"{code.address} is the address on the farm's network. Replace it with the one that "
            "the machine can reach: in the VPN, or the public one with the forwarded port."
        )
    elif not code.nearby:
        print_line("The address is needed: nobody finds this node (--solo, --no-discovery).")


@click.command()
@click.argument("code", metavar="CODE")
@click.argument("address", metavar="[HOST[:PORT]]", default="")
@node_options
def join(*, code: str, address: str) -> None:
    """Join a locked farm with a CODE from `invite`.

    This machine's node must be running. HOST is any machine of the farm; it is only needed from
    another network.
    """
    name, until_s = _send_code(code, address), clock.steady_s() + _JOIN_WAIT_S
    while clock.steady_s() < until_s:
        if _has_joined():
            print_line(f"This machine has joined the farm “{name}”.")
            print_note("Its jobs have come along. The settings and hooks are now the farm's.")
            return
        time.sleep(_POLL_S)
    raise TemporarilyUnavailable(
        f"The farm “{name}” has admitted this machine, but its data has not arrived yet.",
        remedy="The node keeps trying. `flamenco-p2p doctor` shows which machines it cannot reach.",
    )


def _send_code(code: str, address: str) -> str:
    """Return the farm's name. A machine that was removed first restarts with a new key."""
    until_s: float | None = None
    while True:
        try:
            return call(routes.JOIN_FARM, body=wire.Joining(code=code, address=address)).name
        except FarmError as error:
            if isinstance(error, FarmSaid):
                if error.answered != TemporarilyUnavailable.status:
                    raise
                if until_s is None:
                    print_note("This machine was removed from the farm, and gets a new key.")
                    until_s = clock.steady_s() + _JOIN_WAIT_S
            if until_s is None or clock.steady_s() > until_s:
                raise
        time.sleep(4 * _POLL_S)


def _has_joined() -> bool:
    try:
        cluster = call(routes.GET_CLUSTER)
        admitted = call(routes.FETCH_ACCESS).machines
    except FarmError:
        return False
    # A guest with a reason, such as its version, stays one.
    roles = [n.role for n in cluster.nodes if n.online and not (n.role == "guest" and n.why)]
    is_one_farm = len(admitted) > 1 and len(roles) > 1
    return cluster.manager is not None and is_one_farm and "guest" not in roles


@click.command()
@click.argument("machine", metavar="MACHINE")
@yes_option
@node_options
def remove(*, machine: str, yes: bool) -> None:
    """Remove MACHINE from the locked farm, at once and permanently.

    MACHINE is its name or fingerprint, or one of Flamenco's workers. Its frames are requeued.
    """
    state = _locked_access()
    admitted: list[_Entry] = [*state.machines, *state.workers]
    one = _find(machine, admitted, "admitted machine")
    confirm(f"Remove {_label(one)} for good?", yes=yes)
    if not isinstance(one, wire.ShownMachine):
        call(routes.DELETE_WORKER, one.id)
        print_line(f"“{one.name}” is removed. If it has a link, revoke that, too.")
        return
    call(routes.REMOVE_MACHINE, one.id)
    print_line(f"“{one.name}” is removed.")
    print_line("It keeps what it has seen. Change the passwords for mail, chat and MQTT, if any.")


@click.group(invoke_without_command=True)
@farm_options
@click.pass_context
def links(context: click.Context) -> None:
    """List, add or revoke access links to the locked farm."""
    if context.invoked_subcommand is None:
        state = _locked_access()
        output.exit_if_json(state.links)
        _print_links(state)


@links.command()
@click.argument("name", metavar="NAME")
@click.option(
    "--role", type=click.Choice(["look", "submit", "everything"]), default="look",
    help="What it allows. Default: look.",
)  # fmt: skip
@farm_options
def add(*, name: str, role: LinkRole) -> None:
    """Create an access link for the person or program NAME.

    Use it as the farm's address in a browser, with --manager, in scripts and in Blender's add-ons.
    """
    before = call(routes.FETCH_ACCESS).links
    link = call_for_result(routes.ADD_LINK, body=wire.LinkWanted(name=name, role=role))
    print_line(link.url)
    print_note(f"This link has the role “{role}”, and is shown only now. {_PLAIN_LINK}")
    for old in before:
        if old.name == normalize_name(name):
            print_note(
                f"An older link “{old.name}” still works, with the role “{old.role}”. "
                f"To end it: flamenco-p2p links revoke {short_id(old.id)}"
            )


@links.command()
@click.argument("name", metavar="NAME")
@node_options
def revoke(*, name: str) -> None:
    """Revoke the access link with this NAME or id, at once."""
    link = _find(name, _locked_access().links, "link")
    call(routes.REVOKE_LINK, link.id)
    print_line(f"The link “{link.name}” is revoked.")


def _access() -> wire.FarmAccess:
    """Raises `Refused` unless the caller may change who has access."""
    state = call(routes.FETCH_ACCESS)
    if state.role != "everything":
        raise Refused(
            f"That needs the role “everything”, not “{state.role}”.",
            remedy="Run the command on a machine of the farm.",
        )
    return state


def _locked_access() -> wire.FarmAccess:
    state = _access()
    if not state.locked:
        raise Refused(rules.NOT_LOCKED, remedy=rules.HOW_TO_LOCK)
    return state


def _find[Named: _Entry](text: str | None, candidates: Sequence[Named], noun: str) -> Named:
    """Return the one with this name, fingerprint or beginning of an id. Raises `Refused`."""
    matches = _matches(text, candidates)
    if len(matches) == 1:
        return matches[0]
    if not matches:
        raise Refused(f"There is no {noun} “{text}”.", remedy="See `flamenco-p2p access`.")
    listed = ", ".join(f"{short_id(one.id)}: {_label(one)}" for one in matches)
    raise Refused(f"There are several: {listed}.", remedy="Give the id of one.")


def _matches[Named: _Entry](text: str | None, candidates: Sequence[Named]) -> list[Named]:
    if text is None:
        return [*candidates]
    names = {normalize_name(text), text.upper()}
    named = [one for one in candidates if names & {one.name, _fingerprint(one) or None}]
    return named or [one for one in candidates if len(text) > 3 and one.id.startswith(text)]


def _label(one: _Entry) -> str:
    if isinstance(one, wire.ShownLink):
        return f"“{one.name}”"
    where = _state_of(one) if isinstance(one, wire.ShownMachine) else one.address
    is_worker = not isinstance(one, wire.ShownMachine) and not _fingerprint(one)
    details = ("Flamenco's worker" if is_worker else _fingerprint(one), where)
    return f"“{one.name}” ({', '.join(filter(None, details))})"


def _fingerprint(one: _Entry) -> str:
    return one.fingerprint if isinstance(one, wire.ShownMachine | wire.JoinRequest) else ""


def _state_of(one: wire.ShownMachine) -> str:
    if one.replaced:
        return "not connected, replaced: the next lock leaves it out"
    kinds = ["outside"] * one.outside + ["temporary"] * one.temporary
    return ", ".join(("on" if one.online else "not connected", *kinds))


def _print_machines(state: wire.FarmAccess) -> None:
    rows = [(one.name, one.fingerprint, _state_of(one)) for one in state.machines]
    rows += [(one.name, "", f"Flamenco's worker, {one.address}") for one in state.workers]
    print_table(("machine", "fingerprint", "state"), rows, "The farm has no machines yet.")


def _print_links(state: wire.FarmAccess) -> None:
    rows = [
        (
            short_id(one.id), one.name, one.role, output.ago(one.created),
            output.ago(one.used) if one.used else "never",
        )
        for one in state.links
    ]  # fmt: skip
    empty = "There are no links. Make one: flamenco-p2p links add NAME --role submit"
    print_table(("id", "link", "role", "made", "last used"), rows, empty)

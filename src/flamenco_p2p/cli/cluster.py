"""`nodes`, `forget`, `accept` and `home`: the farm's nodes, and which machines may join."""

from collections.abc import Iterable
from types import SimpleNamespace
from typing import Final

import click
from rich.text import Text

from flamenco_p2p import routes
from flamenco_p2p.cli.farm_requests import call, call_farm, call_for_result, find_node
from flamenco_p2p.cli.options import farm_options, yes_option
from flamenco_p2p.cli.output import age_text, confirm, exit_if_json, print_line, print_lines
from flamenco_p2p.cli.summary import label
from flamenco_p2p.cli.tables import coloured, print_table
from flamenco_p2p.cli.target import node_options
from flamenco_p2p.client.errors import FarmSaid
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.text import join_names
from flamenco_p2p.library.lookup import NoMatch, match_one
from flamenco_p2p.rules.network_obstacles import adapter_word
from flamenco_p2p.wire.farm_info import (
    Cluster,
    ClusterNode,
    FarmAcceptance,
    HomeNetworks,
    Network,
    Networks,
    StrangeFarm,
)

ROLE_LABELS: Final = {
    "voter": "voter: keeps a copy and votes",
    "standby": "standby: keeps a copy, replaces a lost voter",
    "observer": "observer: keeps a copy",
    "guest": "client node: keeps no copy",
}


@click.command()
@farm_options
def nodes() -> None:
    """List the farm's nodes, with their roles and connection problems."""
    cluster = call_for_result(routes.GET_CLUSTER)
    print_lines(cluster.disconnected)
    rows = [
        (
            node.name,
            role_label(node, cluster),
            node.url,
            _presence(node),
            str(node.lag) if node.online and node.role != "guest" else "",
            node.version,
            node.why,
        )
        for node in cluster.nodes
    ]
    columns = ("node", "role", "address", "seen", "behind", "version", "why")
    print_table(columns, rows, "The farm has no nodes.")
    for note in cluster.notes:
        print_line(note, is_for_other_machine=note in cluster.refusals)


def role_label(node: ClusterNode, cluster: Cluster) -> str:
    if cluster.manager and node.id == cluster.manager.id:
        return "manager"
    if node.temporary:
        return "temporary: leaves when it is idle"
    # A former leader is shown as a voter until its new role is known.
    role = "voter" if node.role == "leader" else node.role
    return ROLE_LABELS.get(role, role)


def _presence(node: ClusterNode) -> Text:
    if node.online:
        return coloured("online")
    return Text("offline" if node.seen_s is None else age_text(node.seen_s), "dim")


@click.command()
@click.argument("node", metavar="NODE")
@yes_option
@click.option("--lose-results", is_flag=True, help="Even if it has undelivered results.")
@node_options
def forget(*, node: str, yes: bool, lose_results: bool) -> None:
    """Remove the machine NODE, which no longer exists, from the farm.

    If it does come back, it joins again; in a locked farm it then needs an invitation. A machine
    that leaves the farm or is reinstalled is removed automatically.
    """
    gone = call_farm(find_node, node)
    confirm(f"Remove {label(gone)} from the farm?", yes=yes)
    try:
        call(routes.FORGET_MACHINE, gone.id, query={"lose_results": lose_results})
    except FarmSaid as error:
        if error.answered != 409 or gone.online or lose_results:
            raise
        raise Refused(error.message, remedy="To remove it anyway, add --lose-results.") from error
    print_line(f"{label(gone)} is removed.")


@click.command()
@click.argument("farm", metavar="FARM")
@node_options
def accept(*, farm: str) -> None:
    """Merge the nearby farm FARM with this one.

    FARM is its name, its id or the beginning of the id, as `status` shows them. Accepting on one
    side is enough; after `leave`, accept on the machine that left. All jobs of both farms stay.
    """
    cluster = call(routes.GET_CLUSTER)
    other, own = find_other_farm(farm, cluster.strangers), cluster.farm
    call(routes.ACCEPT_FARM, body=FarmAcceptance(farm=other.farm, name=other.name))
    print_line(f"“{other.name}” and “{own}” become one farm as soon as their nodes connect.")


def find_other_farm(text: str, strangers: Iterable[StrangeFarm]) -> StrangeFarm:
    farms = {one.farm: one for one in strangers}
    try:
        named = [SimpleNamespace(id=one.farm, name=one.name) for one in farms.values()]
        return farms[match_one(text, "farm", named).id]
    except NoMatch:
        raise Refused(
            f"No other farm “{text}” was found nearby.",
            remedy="List them with `flamenco-p2p status`. For a farm on another network, start a "
            "node with --join HOST. A locked farm lets machines in with `admit` or `join CODE`.",
        ) from None


@click.command()
@click.argument("adapter", required=False)
@click.option("--undo", is_flag=True, help="Stop trusting them.")
@farm_options
def home(*, adapter: str | None, undo: bool) -> None:
    """Trust this machine's networks, so that everybody on them can use the farm.

    On other networks, an open farm is closed to all but its own machines, and no new machine joins.
    A desktop trusts its first wired network by itself. Never trust a public Wi-Fi.

    ADAPTER chooses one network, such as eth0 or Wi-Fi. A VPN or a public subnet is trusted only if
    you name its adapter.
    """
    found = call(routes.FETCH_NETWORKS)
    chosen = _chosen_networks(found, adapter, undo=undo)
    route = routes.DISTRUST_NETWORKS if undo else routes.ADD_TRUSTED_NETWORKS
    fingerprints = tuple(sorted({network.fingerprint for network in chosen}))
    call(route, body=HomeNetworks(fingerprints=fingerprints))
    exit_if_json({"networks": chosen})
    change = "no longer join" if undo else "join"
    for network in chosen:
        print_line(f"New machines can {change} on {network.network} ({network.interface}).")
    if undo:
        print_line("The farm is closed to strangers there.")
        now = call(routes.FETCH_NETWORKS)
        if names := {each.name for one in (*now.networks, *now.vpns) for each in one.joined}:
            print_line(
                f"These were first met there, and stay in the farm: {join_names(sorted(names))}. "
                "Remove those that are not yours under Settings on this machine's page."
            )
        return
    print_line("Unless the farm is locked, everybody there can use it.")
    if any(one.is_public for one in chosen):
        print_line("These addresses are public, so that includes strangers. Lock the farm.")
    for vpn in (one for one in found.vpns if not (adapter or one.is_trusted)):
        print_line(f"The VPN {vpn.interface} stays closed to strangers.")


def _chosen_networks(found: Networks, adapter: str | None, *, undo: bool) -> list[Network]:
    everything = [*found.networks, *found.vpns]
    if not everything:
        raise Refused("This node has no network.", remedy="Connect it to one, then try again.")
    private = [one for one in found.networks if not one.is_public]
    chosen = everything if undo else private
    if adapter is not None:
        chosen = [one for one in everything if one.interface.casefold() == adapter.casefold()]
    elif not chosen and found.networks:
        public = found.networks[0]
        raise Refused(
            f"Nothing was changed: {public.network} is a public subnet, in which strangers could "
            "run programs on your machines.",
            remedy="To add machines there, lock the farm and give them a code. To trust it anyway, "
            f"run `flamenco-p2p home {adapter_word(public.interface)}`.",
        )
    if not chosen:
        names = ", ".join(dict.fromkeys(one.interface for one in everything))
        missing = f"no adapter “{adapter}”" if adapter else "no network but a VPN"
        raise Refused(f"This machine has {missing}.", remedy=f"Name one of these: {names}.")
    return chosen

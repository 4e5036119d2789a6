"""`when-done`: let machines sleep or shut down when the queue is done."""

import click
import msgspec

from flamenco_p2p import routes
from flamenco_p2p.cli.farm_requests import call
from flamenco_p2p.cli.options import complete_worker, farm_options
from flamenco_p2p.cli.output import print_json, print_line, wants_json
from flamenco_p2p.client.errors import FarmSaid
from flamenco_p2p.common.errors import OtherVersion, Refused
from flamenco_p2p.farm.power import PowerChange, PowerState, WhenDone
from flamenco_p2p.features.power.rules import VERBS
from flamenco_p2p.wire.farm_info import ClusterNode


@click.command("when-done")
@click.argument("action", required=False, type=click.Choice([one.value for one in WhenDone]))
@click.argument("names", metavar="[MACHINE]...", nargs=-1, shell_complete=complete_worker)
@click.option("--all", "for_all", is_flag=True, help="Choose all machines that are on.")
@click.option("--always", is_flag=True, help="After every queue: save it as their setting.")
@click.option(
    "--cancel", is_flag=True, help="Keep all machines on this time. For one: stay-on MACHINE."
)
@farm_options
def when_done(
    *, action: str | None, names: tuple[str, ...], for_all: bool, always: bool, cancel: bool
) -> None:
    """Let machines sleep or shut down when the queue is done.

    The choice holds once, unless you add --always. Without a choice, this shows what each machine
    will do. auto: follow the setting; as a setting: sleep only after the farm has woken it.
    """
    if (cancel and action) or (always and not action):
        raise click.UsageError("Give either a choice, such as “sleep”, or --cancel.")
    nodes = [one for one in call(routes.GET_CLUSTER).nodes if not one.temporary]
    if action and bool(names) == for_all and (names or len(nodes) > 1):
        raise click.UsageError("Either name the machines, or use --all.")
    nodes = [_find(nodes, name) for name in names] or sorted(nodes, key=lambda one: one.name)
    choice, rows, problems = WhenDone(action or WhenDone.STAY_ON), [], []
    change = PowerChange(setting=choice) if always else PowerChange(once=choice)
    has_warning = any(one.online and one.power.state is PowerState.WARNING for one in nodes)
    for node in nodes:
        plan = node.power
        # Cancelling a warning must not keep the machines on that wait for the next queue.
        is_cancelled = cancel and (plan.is_due if has_warning else plan.text)
        if (action or is_cancelled) and (names or node.online):
            try:
                plan = call(routes.CHANGE_WHEN_DONE, node.id, body=change)
            except (FarmSaid, OtherVersion) as error:
                problems.append(f"“{node.name}”: {error}")
                continue
        rows.append({"node": node.id, "name": node.name, **msgspec.to_builtins(plan)})
        text = plan.text or VERBS[plan.action]
        if not (node.online or plan.is_down):
            text = "is not connected" + (", so its choice stays" if action or cancel else "")
        once = "" if plan.once is WhenDone.AUTO else f"this time: {plan.once}; "
        if not wants_json():
            print_line(f"{node.name} {text} ({once}setting: {plan.setting}).")
    if problems:
        raise Refused("\n".join(problems))
    if wants_json():
        print_json(rows)


def _find(nodes: list[ClusterNode], text: str) -> ClusterNode:
    found = [one for one in nodes if text.casefold() in (one.name.casefold(), one.id)]
    if len(found) != 1:
        raise Refused(
            f"{'Several machines are' if found else 'No machine is'} called “{text}”.",
            remedy="`flamenco-p2p when-done` lists their names, and with --json their ids.",
        )
    return found[0]

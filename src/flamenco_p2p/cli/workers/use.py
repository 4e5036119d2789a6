"""`flamenco-p2p use`: shows or changes when a machine renders the jobs of others."""

from __future__ import annotations

from typing import Any

import click

from flamenco_p2p.cli.farm_requests import call_farm, farm_options
from flamenco_p2p.cli.lookup import find_worker, label
from flamenco_p2p.cli.output import print_json, print_line
from flamenco_p2p.cli.shell_completion import complete_worker
from flamenco_p2p.farm.errors import Refused
from flamenco_p2p.farm.workers import UseSetting

SENTENCES = {
    UseSetting.AUTO: "renders for others while nobody uses it, and at once when it is started",
    UseSetting.IDLE: "renders for others while nobody uses it",
    UseSetting.ALWAYS: "always renders for others",
    UseSetting.NEVER: "never renders",
}


@click.command()
@click.argument("worker", metavar="MACHINE", shell_complete=complete_worker)
@click.argument("when", type=click.Choice([one.value for one in UseSetting]), required=False)
@click.option(
    "--away-after", metavar="TIME", help="How long nobody has to touch the machine, such as 10m."
)
@click.option(
    "--battery/--no-battery",
    "render_on_battery",
    default=None,
    help="Whether it also renders while it is not plugged in.",
)
@farm_options
def use(*, worker: str, when: str | None, as_json: bool, **changes: Any) -> None:
    """Show when MACHINE renders for others, or change it.

    idle: when nobody uses it; until then it renders only its own person's jobs. auto: the same, but
    at once after somebody has started the program. The machine keeps this in its settings file.
    """
    values = {key: value for key, value in {"use": when, **changes}.items() if value is not None}
    details = call_farm(find_worker, worker)
    if (node := details.get("node")) is None:
        raise Refused(
            f"{label(details)} does not belong to a node.",
            remedy="Run flamenco-p2p on its machine.",
        )
    settings = call_farm(
        lambda farm: farm.change_machine_use(node, values) if values else farm.machine_use(node)
    )
    if as_json:
        print_json({"worker": details["id"], **settings})
        return
    name = label(details)
    print_line(f"{name} {SENTENCES[UseSetting(settings['use'])]}.")
    if settings["use"] in (UseSetting.AUTO, UseSetting.IDLE):
        print_line(f"Nobody uses it after {settings['away_after']} without a touch.")
    if settings["render_on_battery"]:
        print_line("It also renders on battery.")
    if (
        not values
        and settings["use"] != UseSetting.NEVER
        and (reason := details.get("availability", {}).get("reason"))
    ):
        print_line(f"Now it is {reason}.")

"""A machine's plan for when the queue is done, as the farm stores and shows it."""

from collections.abc import Mapping
from contextlib import suppress
from enum import StrEnum
from typing import Final

from msgspec import Struct, json

from flamenco_p2p.farm.ids import NodeId

PLAN_PREFIX: Final = "power."
WAKE_CALL_PREFIX: Final = "wake-call."  # when the manager last tried to wake a machine
"""Keys among the farm's settings; the node's id follows."""


class WhenDone(StrEnum):
    """What a machine does when the queue is done. `auto`: it sleeps only if the farm woke it."""

    AUTO = "auto"
    STAY_ON = "stay-on"
    SLEEP = "sleep"
    SHUT_DOWN = "shut-down"


class PowerState(StrEnum):
    """`warning`: a machine's last minute. `refused`: its system has not turned it off."""

    ON = "on"
    WARNING = "warning"
    DOWN = "down"
    REFUSED = "refused"


class PowerPlan(Struct, frozen=True, kw_only=True):
    """What a machine does when the queue is done.

    `once`: replaces its `setting` for the present queue, unless it is `auto`. `action`: what
    follows from both. `text`: follows the machine's name, and says what it waits for.
    `is_due`: it turns off after the present or the last queue, and does not wait for another.
    """

    setting: WhenDone = WhenDone.AUTO
    once: WhenDone = WhenDone.AUTO
    action: WhenDone = WhenDone.STAY_ON
    state: PowerState = PowerState.ON
    text: str = ""
    is_due: bool = False

    @property
    def is_down(self) -> bool:
        return self.state is PowerState.DOWN

    @property
    def is_leaving(self) -> bool:
        return self.state in (PowerState.WARNING, PowerState.DOWN)


class PowerChange(Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A machine's new `setting`, or its choice for `once`; there, `stay-on` cancels a warning."""

    setting: WhenDone | None = None
    once: WhenDone | None = None


NO_PLAN: Final = PowerPlan()


def parse_plans(texts: Mapping[str, str]) -> dict[NodeId | None, PowerPlan]:
    plans: dict[NodeId | None, PowerPlan] = {}
    for node, text in texts.items():
        with suppress(ValueError):  # people can set any text
            plans[NodeId(bytes.fromhex(node))] = json.decode(text, type=PowerPlan)
    return plans


def down_text(action: WhenDone) -> str:
    return f"{'asleep' if action is WhenDone.SLEEP else 'turned off'} since the queue was done"

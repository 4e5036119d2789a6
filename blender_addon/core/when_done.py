"""Reads and changes whether machines sleep, shut down or stay on when the queue is done."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from .errors import FarmError
from .farm_client import FarmClient


class Plan(NamedTuple):
    node: str
    name: str
    setting: str
    once: str
    state: str
    text: str
    is_due: bool


def read_plans(cluster: Mapping[str, Any]) -> tuple[Plan, ...]:
    """Return what each running machine will do when the queue is done."""
    return tuple(
        Plan(one["id"], one["name"], *(one["power"][key] for key in Plan._fields[2:]))
        for one in cluster.get("nodes") or ()
        if one.get("online") and not one.get("temporary")
    )


def choose(client: FarmClient, plans: Sequence[Plan], change: Mapping[str, str]) -> None:
    """Send a new choice of what to do when the queue is done to each machine in `plans`.

    All machines are tried. Afterwards, one `FarmError` names those that have not accepted it.
    """
    if change == {"once": "stay-on"} and any(one.state == "warning" for one in plans):
        # The choice is sent only to machines that are about to turn off. The others would save it
        # for the next time that the queue is done, and then stay on all night.
        plans = [one for one in plans if one.is_due]
    problems = []
    for plan in plans:
        try:
            client.change_when_done(plan.node, change)
        except FarmError as error:  # noqa: PERF203 -- a request takes far longer
            problems.append(f"{plan.name}: {error}")
    if problems:
        raise FarmError(" ".join(problems))

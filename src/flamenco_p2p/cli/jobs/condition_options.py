"""The options with which `submit` and `conditions` say when and where a job may run."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import fields
from functools import wraps
from typing import Any, Final

import click

from flamenco_p2p.library.lookup import TypedConditions

_OPTIONS: Final = (
    click.option(
        "--after",
        multiple=True,
        metavar="JOB",
        help="Wait until JOB (a name, an id or “last”) is completed; may be repeated.",
    ),
    click.option(
        "--by-frame", is_flag=True, help="With --after: each frame only waits for the same frame."
    ),
    click.option(
        "--not-before",
        metavar="TIME",
        help='Do not start before: 20:00, 8pm, "tomorrow 8:00", "2030-12-24 20:00", or in 2h30m.',
    ),
    click.option(
        "--max-machines",
        type=click.IntRange(0, 1_000_000),
        metavar="N",
        help="Use at most N machines at a time; 0: no limit.",
    ),
    click.option(
        "--limit",
        "limits",
        multiple=True,
        metavar="NAME",
        help="Count the job against this limit from the setting `limits`; may be repeated.",
    ),
)


def condition_options(command: Callable[..., None]) -> Callable[..., None]:
    """Add the options to a command, which gets them as `conditions`."""

    @wraps(command)
    def with_conditions(**values: Any) -> None:
        typed = {one.name: values.pop(one.name) for one in fields(TypedConditions)}
        command(conditions=TypedConditions(**typed), **values)

    decorated: Callable[..., None] = with_conditions
    for option in reversed(_OPTIONS):
        decorated = option(decorated)
    return decorated

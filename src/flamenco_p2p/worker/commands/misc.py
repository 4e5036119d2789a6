"""The commands `exec`, `echo` and `sleep`."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from typing import Any

from flamenco_p2p.rules.units import format_duration
from flamenco_p2p.worker.commands.context import (
    CommandContext,
    CommandFailed,
    Parameters,
    exit_status_text,
    format_value,
    quote,
    run_logged,
)


async def execute(values: Mapping[str, Any], context: CommandContext) -> None:
    """Run any program, without a shell."""
    parameters = Parameters("exec", values)
    argv = [parameters.text("exe"), *parameters.text_list("args")]
    context.stopwatch.is_complete = False  # the program may render
    status = await run_logged(argv, context)
    if status != 0:
        raise CommandFailed(exit_status_text(status))


async def echo(values: Mapping[str, Any], context: CommandContext) -> None:
    """Write a message into the task's log."""
    message = Parameters("echo", values).value("message")
    await context.log(f"echo: {quote(format_value(message))}")


async def sleep(values: Mapping[str, Any], context: CommandContext) -> None:
    """Wait for a number of whole seconds; fractions are cut off."""
    parameters = Parameters("sleep", values)
    seconds = int(parameters.number("duration_in_seconds"))
    if seconds < 0:
        raise parameters.invalid("duration_in_seconds", "cannot be negative")
    await asyncio.sleep(seconds)
    await context.log(f"slept {format_duration(seconds * 1000)}")

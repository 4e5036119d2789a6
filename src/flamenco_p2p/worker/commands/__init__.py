"""The eight commands of which tasks consist, by the names that job types use.

A command is `async (parameters, context) -> None`. It works through its `CommandContext` and raises
`CommandFailed` if it fails. Cancelling it ends the programs that it started. Names, parameters, log
lines and error texts are those of Flamenco 3, because its managers, job types and people's scripts
know them.
"""

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from typing import Any, Final

from flamenco_p2p.common.units import format_duration
from flamenco_p2p.worker.commands import blender, ffmpeg, file_management
from flamenco_p2p.worker.commands.context import (
    CommandContext,
    CommandFailed,
    Parameters,
    exit_code,
    format_value,
    quote,
    run_logged,
)

__all__ = ["COMMANDS", "CommandContext", "CommandFailed", "run_command"]


async def execute(values: Mapping[str, Any], context: CommandContext) -> None:
    """Run any program, without a shell."""
    parameters = Parameters("exec", values)
    argv = [parameters.text("exe"), *parameters.text_list("args")]
    context.stopwatch.is_complete = False  # The program may render frames that nothing times.
    status = await run_logged(argv, context)
    if status != 0:
        raise CommandFailed(f"command exited abnormally with code {exit_code(status)}")


async def echo(values: Mapping[str, Any], context: CommandContext) -> None:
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


COMMANDS: Final[Mapping[str, Callable[[Mapping[str, Any], CommandContext], Awaitable[None]]]] = {
    "blender-render": blender.blender_render,
    "frames-to-video": ffmpeg.frames_to_video,
    "exec": execute,
    "echo": echo,
    "sleep": sleep,
    "make-directory": file_management.make_directory,
    "move-directory": file_management.move_directory,
    "copy-file": file_management.copy_file,
}


async def run_command(name: str, parameters: Mapping[str, Any], context: CommandContext) -> None:
    """Run a command of a task. Raises `CommandFailed`, also for an unknown name."""
    if (command := COMMANDS.get(name)) is None:
        raise CommandFailed(f'unknown command: "{name}"')
    await command(parameters, context)

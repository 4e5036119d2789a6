"""Run a program for a task, with its command line and output in the task's log."""

from __future__ import annotations

import asyncio
import os
import shutil
from collections.abc import Awaitable, Callable, Mapping, Sequence
from types import MappingProxyType

from flamenco_p2p.rules import shell_words
from flamenco_p2p.worker import oom_score, process
from flamenco_p2p.worker.commands.context import CommandContext, CommandFailed


async def run_logged(
    argv: Sequence[str],
    context: CommandContext,
    *,
    on_output: Callable[[str], Awaitable[None]] | None = None,
    on_begin: Callable[[], None] = lambda: None,
    variables: Mapping[str, str] = MappingProxyType({}),
) -> int:
    """Run `argv` and log its output; return its exit status as `process.run` does.

    `on_output` gets each line before it is logged; if it raises, the program is ended. `on_begin`
    is called once the programs of the task before have ended. `variables`: additional environment
    variables. Raises `CommandFailed` if the program cannot be started.
    """
    pid = 0

    def on_start(started: int) -> None:
        nonlocal pid
        pid = started
        context.on_start(started)

    async def on_line(line: str) -> None:
        try:
            if on_output is not None:
                await on_output(line)
        finally:
            await context.log(f"pid={pid} > {line}")

    await log_command_line(argv, context)
    started = await start_arguments(argv, context)
    async with context.resident_blender.lock:
        await context.resident_blender.close()  # this program may need the memory
        on_begin()
        try:
            return await process.run(
                started, on_line=on_line, on_start=on_start, on_end=context.on_end,
                env=os.environ | variables,
            )  # fmt: skip
        except process.CannotStart as error:
            raise CommandFailed(str(error)) from error


async def log_command_line(argv: Sequence[str], context: CommandContext) -> None:
    """Add a command line to the task's log."""
    for line in ("going to run:", "", f"    {shell_words.join(argv)}", ""):
        await context.log(line)


async def start_arguments(argv: Sequence[str], context: CommandContext) -> Sequence[str]:
    """Return the arguments that start `argv` with the rights and the memory score of tasks."""
    begin = () if context.folders is None else context.folders.programs_begin
    return await with_task_rights(argv, begin, context.oom_score_adjust)


async def with_task_rights(
    argv: Sequence[str], programs_begin: Sequence[str], oom_score_adjust: int | None
) -> Sequence[str]:
    """Return the arguments that start `argv`; see `TaskFolders` and `CommandContext`."""
    limited = oom_score.with_oom_score((*programs_begin, *argv), oom_score_adjust)
    # A program that does not exist is started as it is, for a clear error.
    if len(limited) == len(argv) or await asyncio.to_thread(shutil.which, argv[0]) is None:
        return argv
    return limited


def exit_status_text(status: int) -> str:
    """Return the text that job types and people search for. Every signal is -1."""
    return f"command exited abnormally with code {max(status, -1)}"

"""Run this program's commands for the page, so that a button does just what its command does."""

from collections.abc import Callable

from flamenco_p2p.api.request_context import Farm
from flamenco_p2p.common.errors import InternalError
from flamenco_p2p.distribution.installation import program_command


async def run_command(
    farm: Farm, *arguments: str, on_line: Callable[[str], None] = lambda _: None
) -> tuple[int, list[str]]:
    """Run a command of this program as the node's user; return its exit status and output lines.

    Raises `InternalError` if it cannot start.
    """
    # This import is slow. Doing it only here lets a starting node load the module in a thread.
    from flamenco_p2p.worker import process

    folder = farm.files.root.parent
    output: list[str] = []

    async def append_line(line: str) -> None:
        output.append(line)
        on_line(line)

    argv = (*program_command(), "--data-dir", str(folder), *arguments)
    try:
        return await process.run(argv, on_line=append_line), output
    except process.CannotStart as error:
        raise InternalError(str(error), remedy="Start this machine's node again.") from error

"""The command line: `flamenco-p2p` runs this machine's node; its commands are clients of a node.

Commands know the farm only through the node's API. Results go to stdout, notes to stderr. The exit
status is 0 for success, 1 if the job failed or the doctor found a problem, 2 for wrong input.
"""

from __future__ import annotations

import os
import signal
import sys
from collections.abc import Iterator
from contextlib import contextmanager

EXIT_INTERRUPTED = 130
STOP_SIGNALS = (signal.SIGINT, signal.SIGTERM)


@contextmanager
def exit_on_interrupt() -> Iterator[None]:
    """Let Ctrl+C end the process at once: an import may swallow a `KeyboardInterrupt`."""
    before = signal.getsignal(signal.SIGINT)
    if before is signal.default_int_handler:
        signal.signal(signal.SIGINT, lambda *_: os._exit(EXIT_INTERRUPTED))
    try:
        yield
    finally:
        signal.signal(signal.SIGINT, before)


def main(prog_name: str | None = None) -> None:
    """Run the program, or the newer version that its node has got from another machine."""
    try:
        with exit_on_interrupt():
            if os.getpid() == 1:  # a container's first process gets only signals that it handles
                signal.signal(signal.SIGTERM, lambda number, _: os._exit(128 + number))
            if sys.platform != "win32":  # see `hand_over`
                signal.pthread_sigmask(signal.SIG_UNBLOCK, STOP_SIGNALS)
            from flamenco_p2p.cli.early_announcement import announce_early, data_dir_in
            from flamenco_p2p.presence.person import give_home

            give_home()
            arguments = sys.argv[1:]
            data_dir = data_dir_in(arguments)
            announce_early(arguments, data_dir)  # Blender starts during the other imports
            from flamenco_p2p.cli.hand_over import run_current_version

            run_current_version(arguments, data_dir)
            from flamenco_p2p.cli.program import program

        program(prog_name=prog_name)
    except KeyboardInterrupt:
        sys.exit(EXIT_INTERRUPTED)

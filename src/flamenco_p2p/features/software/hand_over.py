"""Let the version that the node has got from another machine run in place of the installed one."""

import os
import signal
import socket
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from urllib.parse import urlsplit

from flamenco_p2p.cli.hints import data_dir_in, started_as
from flamenco_p2p.cli.interrupts import STOP_SIGNALS
from flamenco_p2p.common.machine.node_search import data_folder_in, read_address
from flamenco_p2p.data_folder import default_folder


def run_current_version(arguments: Sequence[str]) -> None:
    """Run the command with the node's current version and exit; return if this is that version.

    The arguments are not parsed yet, as that version may have other commands and options.
    """
    if "uninstall" in arguments:  # it deletes that version
        return
    named = data_dir_in(arguments)
    data_dir = default_folder() if named is None else data_folder_in(named)
    if not (data_dir / "updates").is_dir():
        return
    from flamenco_p2p.features.software import updates  # few machines need it

    if updates.INSTALLED_VARIABLE in os.environ:
        return
    state = updates.read_state(data_dir)
    # A canary accepts only its own commands. But the former version must start it, to roll back.
    canary = state.canary if state.canary and _is_node_running(data_dir) else None
    if (current := canary.order.build if canary else state.current) is None:
        return
    folder = updates.build_folder(data_dir, current)
    argv, variables = updates.command_for(data_dir, folder, arguments)
    variables |= started_as()
    if sys.platform == "win32":  # a process cannot become another program there
        signal.signal(signal.SIGINT, lambda *_: None)  # the other program gets Ctrl+C, too
        sys.exit(subprocess.call(argv, env=variables))  # noqa: S603 -- this program
    else:
        signal.pthread_sigmask(signal.SIG_BLOCK, STOP_SIGNALS)  # until that version's `main`
        os.execve(argv[0], argv, variables)  # noqa: S606 -- this program


def _is_node_running(data_dir: Path) -> bool:
    if (url := read_address(data_dir)) is None:
        return False
    address = urlsplit(url)
    try:
        socket.create_connection((address.hostname, address.port or 80), timeout=5).close()
    except OSError:
        return False
    return True

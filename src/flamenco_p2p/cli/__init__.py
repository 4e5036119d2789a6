"""The command line: `flamenco-p2p` runs this machine's node; its commands are clients of a node.

Commands know the farm only through the node's API. Results go to stdout, notes to stderr. The exit
status is 0 for success, 1 if the job failed or the doctor found a problem, 2 for wrong input.
"""

import atexit
import gc
import os
import signal
import sys

from flamenco_p2p.cli.interrupts import EXIT_INTERRUPTED, STOP_SIGNALS, exit_on_interrupt


def main(prog_name: str | None = None) -> None:
    """Run the program, or the newer version that its node has got from another machine."""
    gc.set_threshold(50_000, 20, 50)  # imports make many objects, and no garbage
    atexit.register(gc.freeze)  # else Python looks at them all before it ends
    try:
        with exit_on_interrupt():
            if os.getpid() == 1:  # a container's first process gets only signals that it handles
                signal.signal(signal.SIGTERM, lambda number, _: os._exit(128 + number))
            if sys.platform != "win32":  # see `hand_over`
                signal.pthread_sigmask(signal.SIG_UNBLOCK, STOP_SIGNALS)
            from flamenco_p2p.system.tools import give_home, user_id

            give_home()
            from flamenco_p2p.cli.early_announcement import announce_early
            from flamenco_p2p.cli.hints import data_dir_in
            from flamenco_p2p.common.machine.program_folder import INSTALL_COMMAND
            from flamenco_p2p.distribution import service
            from flamenco_p2p.features.software.hand_over import run_current_version

            if sys.argv[1:2] == [INSTALL_COMMAND]:  # this very version installs itself
                from flamenco_p2p.cli.install_unpacked import install_unpacked

                install_unpacked(sys.argv[2:], f"flamenco-p2p {INSTALL_COMMAND}")
            if sys.argv[1:2] == [service.INSTALL_COMMAND]:
                from flamenco_p2p.cli.node.service import install_service

                install_service(sys.argv[2:], f"flamenco-p2p {service.INSTALL_COMMAND}")
            if user_id() == 0 and service.is_this_process():  # before an update could run as root
                from flamenco_p2p.cli.node.service import run_for_root

                run_for_root(sys.argv[1:])
            announce_early(sys.argv[1:], data_dir_in(sys.argv[1:]))
            run_current_version(sys.argv[1:])
            from flamenco_p2p.cli.program import program

        program(prog_name=prog_name)
    except KeyboardInterrupt:
        sys.exit(EXIT_INTERRUPTED)

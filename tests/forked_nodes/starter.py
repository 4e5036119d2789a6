"""Imports the program, and forks for each client until stdin ends. The argument is the socket."""

from __future__ import annotations

import atexit
import gc
import json
import os
import runpy
import select
import signal
import socket
import sys
from contextlib import suppress
from importlib import import_module
from pathlib import Path
from pkgutil import walk_packages

from PIL import Image

from flamenco_p2p import api, cli
from flamenco_p2p.worker import programs
from tests.forked_nodes import EMBEDDED_SCRIPT

PARTS = ("node", "worker.service", "presence.linux")
LIBRARIES = ("nacl.signing", "nacl.secret", "rich.live", "rich.progress")
NOT_IMPORTED = ("__main__", "addon_in_blender")


def import_program() -> None:
    names = [*(f"flamenco_p2p.{part}" for part in PARTS), *LIBRARIES]
    for package in (api, cli):
        names += (one.name for one in walk_packages(package.__path__, f"{package.__name__}."))
    gc.disable()
    for name in names:
        if not name.endswith(NOT_IMPORTED):
            import_module(name)
    Image.init()
    gc.freeze()  # a collection would copy the memory of each fork
    gc.enable()


def serve(address: str) -> tuple[bytes, list[int]]:
    """Return only in a fork, with its request and its streams."""
    listener = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    listener.bind(address)
    listener.listen()
    os.write(1, b"ready\n")
    forks: dict[int, tuple[int, socket.socket]] = {}  # by a descriptor that shows their end
    while True:
        clients = [client for _, client in forks.values()]
        ready = select.select([0, listener, *forks, *clients], [], [])[0]
        for descriptor, (pid, client) in list(forks.items()):
            if descriptor in ready or client in ready or 0 in ready:
                end(pid, client)
                os.close(descriptor)
                del forks[descriptor]
        if 0 in ready:
            os._exit(0)
        if listener in ready:
            client = listener.accept()[0]
            request, streams, *_ = socket.recv_fds(client, 200_000, 3)
            if not (pid := os.fork()):
                for one in (listener, client, *clients):
                    one.close()
                for descriptor in forks:
                    os.close(descriptor)
                return request, streams
            for stream in streams:
                os.close(stream)
            forks[os.pidfd_open(pid)] = pid, client
            with suppress(OSError):
                client.send(b"%d" % pid)


def end(pid: int, client: socket.socket) -> None:
    """End a fork if it still runs, and tell its client the status."""
    os.kill(pid, signal.SIGKILL)
    status = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
    with client, suppress(OSError):
        client.send(b"%d" % status)


def main() -> None:
    """Serve; in a fork, run the requested module."""
    statuses: list[int] = []

    @atexit.register  # the first handler is called last
    def end_at_once() -> None:
        """Spare Python from freeing all modules, which takes longer than most commands."""
        if statuses:
            sys.stdout.flush()
            sys.stderr.flush()
            os._exit(statuses[0])

    import_program()
    request, streams = serve(sys.argv[1])
    sys.argv[:], folder, variables = json.loads(request)
    for number, stream in enumerate(streams):
        os.dup2(stream, number)
        os.close(stream)
    # The former object remembers whether the starter's stream can seek.
    sys.stderr = open(2, "w", 1, sys.stderr.encoding, sys.stderr.errors, closefd=False)  # noqa: SIM115
    os.chdir(folder)
    os.environ.clear()
    os.environ.update(variables)
    programs.EMBEDDED_SCRIPT = Path(variables.get(EMBEDDED_SCRIPT, programs.EMBEDDED_SCRIPT))
    try:
        runpy.run_module(sys.argv[0], run_name="__main__", alter_sys=True)
    except SystemExit as ended:
        if isinstance(ended.code, int):
            statuses.append(ended.code)
        raise
    statuses.append(0)


if __name__ == "__main__":
    main()

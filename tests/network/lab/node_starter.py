"""Starts nodes as copies of this process, which has imported the program once for all of them.

Importing takes most of the time of a start. Each line of the input is a request in JSON: a node to
start, answered by its process id, or a process id, answered by its exit status or null.
"""

from __future__ import annotations

import gc
import json
import os
import sys
from importlib import import_module
from pathlib import Path
from pkgutil import walk_packages
from typing import Any

from PIL import Image

from flamenco_p2p import api, cli
from tests.network.lab.enter import enter
from tests.network.lab.lapsed_clock import LapsedClock

PARTS = ("cli.node.run", "node", "cluster.discovery.mdns", "worker.service", "presence.linux")
LIBRARIES = ("nacl.signing", "nacl.secret")


def serve() -> dict[str, Any]:
    """Answer requests until the input ends. Returns only in a new process, with its request."""
    for line in sys.stdin:
        request = json.loads(line)
        if isinstance(request, int):
            ended, status = os.waitpid(request, os.WNOHANG)
            answer = os.waitstatus_to_exitcode(status) if ended else None
        elif not (answer := os.fork()):
            return dict(request)
        os.write(1, f"{json.dumps(answer)}\n".encode())
    sys.exit()


def main() -> None:
    """Import the program and serve; in a new process, run the node."""
    handlers = (one.name for one in walk_packages(api.__path__, f"{api.__name__}."))
    for name in (*(f"flamenco_p2p.{part}" for part in PARTS), *handlers, *LIBRARIES):
        import_module(name)
    Image.init()
    gc.freeze()
    node = serve()
    log = os.open(node["log"], os.O_WRONLY | os.O_APPEND | os.O_CREAT)
    for number, file in enumerate((os.open(os.devnull, os.O_RDONLY), log, log)):
        os.dup2(file, number)
    os.chdir(Path(node["log"]).parent)
    os.environ.clear()
    os.environ.update(node["environ"])
    enter(*node["where"])
    LapsedClock(Path(node["clock"])).install()
    sys.argv[1:] = node["words"]
    cli.main(prog_name="flamenco-p2p")


if __name__ == "__main__":
    main()

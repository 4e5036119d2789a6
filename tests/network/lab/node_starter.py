"""Starts nodes and commands as copies of this process, which has imported the program once.

Importing takes most of the time of a start. Each line of the input is a request in JSON: a run to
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

from aiohttp import web
from PIL import Image

from flamenco_p2p import api, cli
from flamenco_p2p.api.operations.table import OPERATIONS
from tests.network.lab.enter import enter
from tests.network.lab.lapsed_clock import LapsedClock

PARTS = (
    "cli.program", "cli.node.run", "cli.farm_requests", "node", "cluster.discovery.mdns",
    "worker.service", "presence.linux", "cli.hand_over", "cli.early_announcement", "cli.cluster",
    "library.own_node",
)  # fmt: skip
LIBRARIES = ("nacl.signing", "nacl.secret", "encodings.idna", "encodings.ascii")


def serve() -> dict[str, Any]:
    """Answer requests until the input ends. Returns only in a new process, with its request."""
    for line in sys.stdin:
        request = json.loads(line)
        if isinstance(request, int):
            ended, status = os.waitpid(request, os.WNOHANG)
            answer = os.waitstatus_to_exitcode(status) if ended else None
        else:
            output = os.open(request["output"], os.O_WRONLY | os.O_APPEND)
            if not (answer := os.fork()):
                return request | {"output": output}
            os.close(output)
        os.write(1, f"{json.dumps(answer)}\n".encode())
    sys.exit()


def main() -> None:
    """Import the program and serve; in a new process, run the node."""
    handlers = (one.name for one in walk_packages(api.__path__, f"{api.__name__}."))
    for name in (*(f"flamenco_p2p.{part}" for part in PARTS), *handlers, *LIBRARIES):
        import_module(name)
    Image.init()
    for operation in OPERATIONS:
        web.UrlDispatcher().add_resource(operation.path)  # `re` keeps the compiled pattern
    gc.freeze()
    node = serve()
    for number, file in enumerate((os.open(os.devnull, os.O_RDONLY), *[node["output"]] * 2)):
        os.dup2(file, number)
    os.chdir(node["folder"])
    os.environ.clear()
    os.environ.update(node["environ"])
    enter(*node["where"])
    if node["clock"]:
        LapsedClock(Path(node["clock"])).install()
    sys.argv[1:] = node["words"]
    cli.main(prog_name="flamenco-p2p")


if __name__ == "__main__":
    main()

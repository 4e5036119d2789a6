"""Imports the program, and runs a module in each fork."""

import os
import runpy
from importlib import import_module
from pathlib import Path
from pkgutil import walk_packages

from aiohttp import web
from PIL import Image

from flamenco_p2p import api, cli
from flamenco_p2p.api.app import route_of
from flamenco_p2p.cluster.persistence import disk_reserve
from flamenco_p2p.routes import ROUTES
from flamenco_p2p.worker import capacity, programs
from tests.support.forked_children import fork_children
from tests.support.forked_nodes import EMBEDDED_SCRIPT
from tests.support.forks.serving import serve_python

PARTS = (
    "node", "worker.service", "presence.linux", "cluster.network.discovery",
)  # fmt: skip
LIBRARIES = (
    "nacl.signing", "nacl.secret", "rich.live", "rich.progress", "encodings.idna",
    "encodings.ascii", "cProfile", "mmap",
)  # fmt: skip


def prepare() -> None:
    names = [*(f"flamenco_p2p.{part}" for part in PARTS), *LIBRARIES]
    for package in (api, cli):
        names += (one.name for one in walk_packages(package.__path__, f"{package.__name__}."))
    for name in names:
        if not name.endswith("__main__"):
            import_module(name)
    Image.init()
    compile_patterns()
    fork_children()
    # As for nodes in a test's own process; the files `conftest.py` have the reasons.
    disk_reserve.SIZE_BYTES //= 8
    capacity._LAUNCHER_BYTES = 0


def compile_patterns() -> None:
    """Compile the regular expressions that each fork would compile with their first use."""
    for operation in ROUTES:
        web.UrlDispatcher().add_resource(
            route_of(operation.path)
        )  # `re` keeps the compiled pattern


def run(module: str) -> None:
    programs.EMBEDDED_SCRIPT = Path(os.environ.get(EMBEDDED_SCRIPT, programs.EMBEDDED_SCRIPT))
    runpy.run_module(module, run_name="__main__", alter_sys=True)


if __name__ == "__main__":
    serve_python(prepare, run)

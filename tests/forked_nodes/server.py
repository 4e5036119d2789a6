"""Imports the program, and runs a module in each fork."""

from __future__ import annotations

import os
import runpy
from importlib import import_module
from pathlib import Path
from pkgutil import walk_packages

from aiohttp import web
from PIL import Image

from flamenco_p2p import api, cli
from flamenco_p2p.api.operations.table import OPERATIONS
from flamenco_p2p.worker import programs
from tests.forked_children import fork_children
from tests.forked_nodes import EMBEDDED_SCRIPT
from tests.forks.serving import serve_python

PARTS = (
    "node", "worker.service", "presence.linux", "cluster.discovery.mdns", "library.own_node",
)  # fmt: skip
LIBRARIES = (
    "nacl.signing", "nacl.secret", "rich.live", "rich.progress", "encodings.idna",
    "encodings.ascii",
)  # fmt: skip
NOT_IMPORTED = ("__main__", "addon_in_blender")


def prepare() -> None:
    names = [*(f"flamenco_p2p.{part}" for part in PARTS), *LIBRARIES]
    for package in (api, cli):
        names += (one.name for one in walk_packages(package.__path__, f"{package.__name__}."))
    for name in names:
        if not name.endswith(NOT_IMPORTED):
            import_module(name)
    Image.init()
    for operation in OPERATIONS:
        web.UrlDispatcher().add_resource(operation.path)  # `re` keeps the compiled pattern
    fork_children()


def run(module: str) -> None:
    programs.EMBEDDED_SCRIPT = Path(os.environ.get(EMBEDDED_SCRIPT, programs.EMBEDDED_SCRIPT))
    runpy.run_module(module, run_name="__main__", alter_sys=True)


if __name__ == "__main__":
    serve_python(prepare, run)

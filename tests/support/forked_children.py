"""The children for the compiler, scans and inventories as forks, here and in forked nodes.

`tests.support.forks` names the differences. With the fixture `new_children`, the compiler and scans
start as usual, for tests of their starts and limits.
"""

import asyncio
import os
import sys
import tempfile
import threading
from asyncio.base_subprocess import BaseSubprocessTransport
from asyncio.subprocess import Process, SubprocessStreamProtocol, create_subprocess_exec
from collections.abc import Sequence
from contextlib import suppress
from importlib import import_module
from typing import Any, Final

from flamenco_p2p.submit import inventories
from tests.support.forks import CLIENT, ROOT, Fork, python_server
from tests.support.forks.serving import serve_python

SERVER: Final = "TESTS_FORKED_CHILDREN"
"""The variable with the server's address. Without it, no child is forked."""
COMPILER: Final = "flamenco_p2p.compiler.script_runner"
SCAN: Final = "flamenco_p2p.submit.blend.scan_child"
INVENTORY: Final = "flamenco_p2p.submit.blend.inventory_child"
_NEW_INVENTORY_CHILD: Final = inventories._COMMAND


def start_server() -> None:
    """Start the server for this process, and for those that it starts."""
    if sys.platform == "linux":
        os.environ[SERVER] = python_server(__name__)


def fork_children(modules: Sequence[str] = (COMPILER, SCAN, INVENTORY)) -> None:
    """Fork these children from now on, and no others."""
    inventories._COMMAND = _NEW_INVENTORY_CHILD
    if INVENTORY in modules and SERVER in os.environ:  # commands start this child without `asyncio`
        inventories._COMMAND = sys.executable, "-IS", str(CLIENT), os.environ[SERVER], INVENTORY
    known = {(sys.executable, "-m", module) for module in modules}

    async def start(*argv: str, **options: Any) -> Process:
        is_forked = argv[:3] in known and SERVER in os.environ
        return await (_fork if is_forked else create_subprocess_exec)(*argv, **options)

    asyncio.create_subprocess_exec = start


async def _fork(*argv: str, limit: int = 2**16, **options: Any) -> Process:
    """Do what `create_subprocess_exec` does."""
    loop = asyncio.get_running_loop()
    protocol, connected = SubprocessStreamProtocol(limit, loop), loop.create_future()
    options = {"shell": False, "stderr": None, "bufsize": 0, "waiter": connected} | options
    transport = _Transport(loop, protocol, argv, **options)
    try:
        await connected
    except BaseException:
        transport.close()
        await transport._wait()
        raise
    return Process(transport, protocol, loop)


class _Transport(BaseSubprocessTransport):
    """A thread waits for the fork's end. It also shows a child that a test has left behind."""

    def _start(self, args: Sequence[str], **options: Any) -> None:
        self._proc = Fork(os.environ[SERVER], args, **options)
        waiting = threading.Thread(target=self._report_end, args=(self._proc, self._loop))
        waiting.name, waiting.daemon = f"of {args[2]}", True
        waiting.start()

    def _report_end(self, fork: Fork, loop: asyncio.AbstractEventLoop) -> None:
        status = fork.wait()
        with suppress(RuntimeError):  # the loop is closed
            loop.call_soon_threadsafe(self._process_exited, status)


def _prepare() -> None:
    """Import all, and read a scene: forks then know the structures of the installed Blender."""
    from flamenco_p2p.submit.blend.data_blocks import Blend

    for module in (COMPILER, SCAN, INVENTORY):
        import_module(module)
    with Blend(ROOT / "examples" / "orrery.blend"):
        tempfile.tempdir = None  # each scan has its own


if __name__ == "__main__":
    serve_python(_prepare, run=lambda module: import_module(module).main())

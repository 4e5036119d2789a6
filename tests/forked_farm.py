"""Forked nodes with forked Blenders, for tests whose subject is a client of the farm."""

from __future__ import annotations

import asyncio
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager

import pytest

from flamenco_p2p.worker.blender.devices import ask_for_devices
from flamenco_p2p.worker.programs import find_blenders
from tests.forked_blender import forking_in_path, stand_ins_for_embedded, using_embedded
from tests.forked_nodes import STARTER, starter


@contextmanager
def forking_farms() -> Iterator[None]:
    """Fork the nodes that start meanwhile, and both of their Blenders."""
    with ExitStack() as stack:
        stack.enter_context(forking_in_path())
        # Asked here, it is remembered. Otherwise each node would ask. Playwright's event loop may
        # run in this thread.
        with ThreadPoolExecutor(1) as pool:
            pool.submit(lambda: asyncio.run(ask_for_devices(asyncio.run(find_blenders())))).result()
        stack.enter_context(using_embedded(stack.enter_context(stand_ins_for_embedded())))
        if sys.platform == "linux":
            patch = stack.enter_context(pytest.MonkeyPatch.context())
            patch.setenv(STARTER, stack.enter_context(starter()))
        yield

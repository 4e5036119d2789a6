"""Forked nodes with forked Blenders, for tests whose subject is a client of the farm."""

import asyncio
import shlex
import shutil
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from functools import cache
from pathlib import Path

import pytest

from flamenco_p2p.worker.blender.devices import ask_for_devices
from flamenco_p2p.worker.programs import find_blenders
from tests.support.forked_blender import (
    forking_in_path,
    stand_ins_for_embedded,
    using_embedded,
    using_installed,
)
from tests.support.forked_nodes import STARTER, starter
from tests.support.forks import lasting_folder

ONE_SAMPLE = """#!/bin/bash
[[ $4 = */flamenco-test-* ]] &&
  set -- "$1" "$2" --python-expr "import bpy; bpy.context.scene.cycles.samples = 1" "${@:3}"
"""


@cache
def _with_a_coarse_test_frame() -> Path | None:
    """Return a folder with a `blender` whose test frame does not take five seconds."""
    if sys.platform != "linux" or (blender := shutil.which("blender")) is None:
        return None
    program = lasting_folder() / "blender"
    program.write_text(f'{ONE_SAMPLE}exec {shlex.quote(blender)} "$@"\n', encoding="utf-8")
    program.chmod(0o755)
    return program.parent


@contextmanager
def forking_farms() -> Iterator[None]:
    """Fork the nodes that start meanwhile, and both of their Blenders."""
    with ExitStack() as stack:
        stack.enter_context(forking_in_path())
        stack.enter_context(using_installed(_with_a_coarse_test_frame()))
        # Asked here, it is remembered. Otherwise each node would ask. Playwright's event loop may
        # run in this thread.
        with ThreadPoolExecutor(1) as pool:
            pool.submit(lambda: asyncio.run(ask_for_devices(asyncio.run(find_blenders())))).result()
        stack.enter_context(using_embedded(stack.enter_context(stand_ins_for_embedded())))
        if sys.platform == "linux":
            patch = stack.enter_context(pytest.MonkeyPatch.context())
            patch.setenv(STARTER, stack.enter_context(starter()))
        yield

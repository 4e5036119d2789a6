"""A node starts although its disk is full."""

from __future__ import annotations

import signal
from pathlib import Path

import pytest

from tests.integration.terminal import Farm
from tests.small_disk import small_disk

pytestmark = pytest.mark.usefixtures("forked_nodes")


def test_a_node_starts_on_a_full_disk(tmp_path: Path) -> None:
    with small_disk(tmp_path / "disk", 64) as disk:
        if not disk.is_mounted:
            pytest.skip("Only root can mount a small disk")
        farm = Farm(disk.folder)
        farm.start("--no-worker")
        farm.stop()
        disk.fill()
        for _ in range(2):
            farm.start("--no-worker")
            assert farm.stop()[0] == 0


def test_a_node_that_was_killed_starts_on_a_full_disk(tmp_path: Path) -> None:
    with small_disk(tmp_path / "disk", 64) as disk:
        if not disk.is_mounted:
            pytest.skip("Only root can mount a small disk")
        farm = Farm(disk.folder)
        farm.start("--no-worker")
        farm.stop(
            signal.SIGKILL
        )  # its databases keep their side files, and open without more space
        disk.fill()
        farm.start("--no-worker")
        assert farm.stop()[0] == 0

"""Acknowledged changes survive `kill -9` at any moment: a short run of tests/trials/restarts."""

import re

import pytest

from tests.integration.farm.running import run_module

pytestmark = pytest.mark.usefixtures("forked_nodes")


def test_every_acknowledged_change_survives_forty_kills() -> None:
    output = run_module("tests.trials.restarts", "--count", "40", "--seed", "1")
    assert re.search(r"40 runs .* acknowledgements, every one present", output)


def test_state_lost_in_a_power_cut_is_restored_from_the_log() -> None:
    output = run_module(
        "tests.trials.restarts", "--count", "12", "--seed", "2", "--power-cuts", "1"
    )
    assert "12 of all with a power cut" in output


def test_killing_a_node_during_work_loses_no_task_and_blocks_none() -> None:
    output = run_module("tests.trials.restarts", "--daemon", "--count", "4", "--seed", "1")
    assert "every one present and completed, none assigned again" in output

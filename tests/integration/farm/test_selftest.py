"""The self-test on a machine that works, and on one without Blender.

The doctor would contact all machines of the network, so its facts are faked here.
"""

import signal
from collections.abc import Iterator
from pathlib import Path

import pytest

from flamenco_p2p.cli import selftest
from flamenco_p2p.cli.selftest_report import STEPS
from flamenco_p2p.common.machine.node_search import DATA_MARK
from flamenco_p2p.rules.cluster.network_interfaces import Interface
from flamenco_p2p.rules.doctor import DoctorFacts
from flamenco_p2p.worker.programs import Programs
from tests.integration.farm.terminal import Farm

pytestmark = pytest.mark.usefixtures("forked_blender")

LAN = Interface("eth0", "10.0.0.7", 24)


@pytest.fixture(autouse=True)
def _on_a_network(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    facts = DoctorFacts(all_interfaces=(LAN,), farm_interfaces=(LAN,), default_interface="eth0")
    monkeypatch.setattr(selftest, "inspect_machine", lambda *_: (facts, frozenset()))
    before = {each: signal.getsignal(each) for each in (signal.SIGINT, signal.SIGTERM)}
    yield
    for each, handler in before.items():
        signal.signal(each, handler)


@pytest.mark.blender
def test_a_working_machine_passes_all_steps(
    stopped: Farm, small_scene: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(selftest, "example_scene", lambda: small_scene)
    monkeypatch.setattr(selftest, "PICTURE_SIZE", (44, 25))
    done = stopped.run("selftest")
    (file,) = stopped.folder.iterdir()
    report = file.read_text("utf-8")
    assert str(file) in done.stdout
    assert report.count("- passed: ") == len(STEPS)
    assert "The job is completed." in report
    assert LAN.address not in report


@pytest.mark.usefixtures("forked_own_nodes")
def test_without_blender_the_report_has_a_remedy_and_the_steps_not_run(
    stopped: Farm, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def nothing(_: object) -> Programs:
        return Programs()

    monkeypatch.setattr(selftest, "find_programs", nothing)
    stopped.run("selftest", "--report", "report.txt", expect=1)
    report = (stopped.folder / "report.txt").read_text("utf-8")
    assert f"- failed: {STEPS['machine']}" in report
    assert "Install one from blender.org" in report
    assert f"- passed: {STEPS['start']}" in report
    assert f"- not run: {STEPS['render']}" in report


@pytest.mark.usefixtures("forked_own_nodes")
def test_the_report_of_a_problem_says_why_the_own_node_does_not_run(
    stopped: Farm, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def nothing(_: object) -> Programs:
        return Programs()

    monkeypatch.setattr(selftest, "find_programs", nothing)
    (stopped.data_dir / "logs").mkdir(parents=True)
    (stopped.data_dir / DATA_MARK).touch()
    (stopped.data_dir / "flamenco-p2p.toml").write_text("discovery = false")
    (stopped.data_dir / "logs" / "node.log").write_bytes(b"ERROR cannot bind 10.1.2.3 \xff\n")
    stopped.run("selftest", "--with-node", "--report", "report.txt", expect=1)
    report = (stopped.folder / "report.txt").read_text("utf-8")
    assert "ERROR cannot bind (address)" in report
    assert "warning: node: flamenco-p2p is not running here" in report

"""The doctor only warns that Blender is missing on a machine that renders."""

from unittest.mock import AsyncMock, Mock

import pytest

from flamenco_p2p.cli import doctor
from flamenco_p2p.rules.doctor import _check_rendering
from flamenco_p2p.worker.programs import Programs
from tests.integration.farm.terminal import Farm

pytestmark = pytest.mark.usefixtures("forked_nodes")


@pytest.mark.parametrize(("options", "verdict"), [((), "warning"), (("--no-worker",), "ok")])
def test_a_node_without_a_worker_needs_blender_only_to_submit(
    stopped: Farm, monkeypatch: pytest.MonkeyPatch, options: tuple[str, ...], verdict: str
) -> None:
    stopped.start(*options)
    none = Programs(fetchable=Mock(offer="Blender 5.2"))
    monkeypatch.setattr(doctor, "find_programs", AsyncMock(return_value=none))
    monkeypatch.setattr(doctor, "run_checks", lambda facts: (*_check_rendering(facts),))
    findings = stopped.answer("doctor", "--farm-only")["findings"]
    assert [one["verdict"] for one in findings if one["name"] == "blender"] == [verdict]

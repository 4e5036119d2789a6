"""The doctor knows which cards are kept out of the farm, and what that does to EEVEE."""

import json
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from flamenco_p2p.cli import doctor
from flamenco_p2p.common.protocol.lines import DEVICES
from flamenco_p2p.config import FILE_NAME
from flamenco_p2p.library.target import TargetNode
from flamenco_p2p.rules.doctor import run_checks
from flamenco_p2p.worker.blender.devices import ask_for_devices
from tests.unit.rules.doctor.test_checks import WELL
from tests.unit.worker.blender.test_devices import answer, machine  # noqa: F401 -- a fixture
from tests.unit.worker.blender.test_drawing import LARGE, SMALL, blender_with_preferences


@pytest.mark.linux
@pytest.mark.parametrize(("backend", "warns"), [("opengl", True), ("vulkan", False)])
async def test_a_card_that_is_kept_out_is_no_fault_of_its_driver(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, backend: str, *, warns: bool
) -> None:
    renderer = f"echo '{DEVICES}{json.dumps({'renderer': SMALL.name})}'"
    programs = blender_with_preferences(tmp_path, backend, *answer([]), renderer)
    cards = [
        {"id": one.id, "name": one.name, "is_software": False, "is_default": one is SMALL}
        for one in ((SMALL, LARGE) if backend == "vulkan" else ())
    ]
    facts = {"backend": backend, "preferences": "unsaved", "vulkan_cards": cards}
    (tmp_path / "userpref.blend").write_text(f"{DEVICES}{json.dumps(facts)}\n")
    await ask_for_devices(programs)  # as the node does
    (tmp_path / FILE_NAME).write_text(f'unused_cards = ["{SMALL.name}"]')
    monkeypatch.setattr(doctor, "find_programs", AsyncMock(return_value=programs))

    findings = run_checks(await doctor._with_blenders(WELL, TargetNode(tmp_path)))

    said = " ".join(f"{one.finding} {one.remedy}" for one in findings if one.name == "rendering")
    assert "driver" not in said
    assert (f"{SMALL.name}, which is kept out" in said) == ("tick “Render with”" in said) == warns

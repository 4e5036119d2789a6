"""From a graphics card to a frame: only the list of cards is a stand-in, all else is real."""

import asyncio
import json
import shutil
from pathlib import Path
from typing import Final

import pytest
from msgspec import structs

from flamenco_p2p.common.protocol.lines import DEVICES
from flamenco_p2p.system.hardware import GraphicsDrivers
from flamenco_p2p.worker.blender import devices
from flamenco_p2p.worker.programs import DeviceAnswer, find_blenders
from tests.integration.farm.studio import (
    copy_known_blenders,
    patiently,
    run_command,
    save_scene,
    studio_in,
)

pytestmark = pytest.mark.usefixtures("forked_blender")

CARD: Final = {"type": "CUDA", "name": "Test Card", "id": "CUDA_Test Card_0000:01:00"}
WRAPPER: Final = """#!/bin/sh
case "$*" in
  *list_devices*) echo '{answer}'; echo '{drawing}';;
  *) exec '{blender}' --python '{cards}' "$@";;
esac
"""
CARDS: Final = """
import _cycles
real = _cycles.available_devices
_cycles.available_devices = lambda kind: (("Test Card", "CUDA", "CUDA_Test Card"),) * (
    kind == "CUDA") + tuple(one for one in real(kind))
"""


@pytest.fixture
def blender(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return a Blender that lists a graphics card, on a machine that may have one."""
    others = asyncio.run(devices.ask_for_devices(asyncio.run(find_blenders()))).blenders
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    copy_known_blenders(tmp_path / "cache")
    drivers = GraphicsDrivers(may_render=True, identity="test")
    monkeypatch.setattr(devices, "graphics_drivers", lambda: drivers)
    for other in others:  # with new drivers they would be asked again, which takes seconds
        devices._cache_answer(
            other, drivers, DeviceAnswer(structs.replace(other.devices, cards=()))
        )
    (tmp_path / "cards.py").write_text(CARDS)
    path = tmp_path / "blender"
    path.write_text(
        WRAPPER.format(
            answer=f"{DEVICES}{json.dumps({'cards': [CARD]})}",
            drawing=f'{DEVICES}{{"eevee": "gpu"}}',
            blender=shutil.which("blender"),
            cards=tmp_path / "cards.py",
        )
    )
    path.chmod(0o755)
    return path


@pytest.mark.blender
def test_a_scene_for_gpus_is_rendered_by_the_card_that_blender_has_listed(
    blender: Path, tmp_path: Path
) -> None:
    scene = tmp_path / "shot.blend"
    save_scene(scene, 'scene.cycles.device = "GPU"')
    with studio_in(tmp_path / "node", worker=True, blenders=(str(blender),)) as farm:
        done = run_command(farm.data_dir, "submit", scene, "--frames", "1", "--wait", "--json")
        job = json.loads(done.stdout)
        assert job["device"] == {"gpu": True, "features": ["CYCLES"]}
        task = farm.tasks(job["id"])[0]["id"]
        log = farm.ask("GET", farm.get(f"/tasks/{task}/log")["url"]).says(200).body
        assert b"Cycles renders with CUDA: Test Card" in log

        def cards() -> list[str]:
            (worker,) = farm.get("/worker-mgt/workers")["workers"]
            blenders = farm.get(f"/worker-mgt/workers/{worker['id']}")["blenders"]
            known = [one.get("devices", {}) for one in blenders]
            return [card["name"] for one in known for card in one.get("cards", ())]

        patiently(lambda: cards() == ["Test Card"])

        (node,) = farm.own("/cluster")["nodes"]
        settings = f"/api/p2p/v1/nodes/{node['id']}/settings"
        saved = farm.ask("PUT", settings, {"unused_cards": ["Test Card"]}).says(200)
        assert json.loads(saved.body)["cards"] == ["Test Card"]
        patiently(lambda: cards() == [])

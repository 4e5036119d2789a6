"""The README's first command: three real nodes render a scene, and lose their manager."""

import signal
from pathlib import Path

import pytest

from flamenco_p2p.cli import demo
from tests.integration.farm.terminal import Farm, smaller_scene
from tests.support.embedded import EMBEDDED_BLENDER

pytestmark = [pytest.mark.in_quick, pytest.mark.usefixtures("forked_bpy", "forked_nodes")]


@pytest.mark.usefixtures("forked_own_nodes")
def test_the_demo_finishes_without_its_manager_and_keeps_only_its_results(
    stopped: Farm, tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    scene = smaller_scene(tmp_path_factory.mktemp("small"), percent=10, blender=EMBEDDED_BLENDER)
    monkeypatch.setattr(demo, "example_scene", lambda: scene)
    keep = stopped.folder / "kept"
    handlers = {one: signal.getsignal(one) for one in (signal.SIGINT, signal.SIGTERM)}
    try:
        result = stopped.answer("demo", "--frames", "1-2", "--keep", str(keep))
    finally:
        for one, handler in handlers.items():
            signal.signal(one, handler)
    assert result["status"] == "completed"
    assert result["takeover"]["manager"] != result["takeover"]["killed"]
    assert [Path(frame).name for frame in result["frames"]] == ["000001.png", "000002.png"]
    assert Path(result["video"]).stat().st_size > 0
    assert keep in Path(result["video"]).parents
    assert list(stopped.folder.iterdir()) == [keep]

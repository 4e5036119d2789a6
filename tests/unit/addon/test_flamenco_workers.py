"""Without a node on its machine, the add-on itself protects files from Flamenco's workers."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from blender_addon.core import answers
from blender_addon.core.background import ProgressReporter
from blender_addon.core.farm_client import FarmClient
from blender_addon.core.find_node import Node
from blender_addon.core.submission import JobRequest, submit_scene
from flamenco_p2p.in_blender.submission.scene_output import SceneOutput

pytestmark = pytest.mark.on_windows


@pytest.mark.parametrize(
    ("software", "backups"), [("flamenco-p2p 0.6.0", []), ("3.8.5", ["0002.png.old"])]
)
def test_a_retouch_is_copied_if_a_worker_would_overwrite_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, software: str, backups: list[str]
) -> None:
    monkeypatch.setattr(FarmClient, "shared_folders", lambda *_: [str(tmp_path)])
    monkeypatch.setattr(FarmClient, "worker_versions", lambda _: [software])
    monkeypatch.setattr(FarmClient, "submit", lambda *_: SimpleNamespace(id="j"))
    (tmp_path / "0002.png").write_text("painted")
    output = SceneOutput(str(tmp_path), f"{tmp_path}/####", ".png")
    request = JobRequest(
        blendfile=f"{tmp_path}/shot.blend", saved_by=(3, 4), name="shot", job_type="", etag="",
        settings=output.settings | {"frames": "1-2", "format": "PNG"}, output=output, replace=True,
    )  # fmt: skip
    client = FarmClient(Node("http://127.0.0.1:1"))  # no request is sent
    submit_scene(client, request, ProgressReporter(answers.Submission()))
    assert [path.name for path in tmp_path.glob("*.old")] == backups

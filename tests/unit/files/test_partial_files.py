"""Files that are still being written are neither hidden, nor left behind, nor taken for frames."""

import hashlib
import os
from pathlib import Path

import pytest

from flamenco_p2p.common.results.staging import new_staging_name, put_staged_in_place
from flamenco_p2p.files.partial_files import partial_path
from flamenco_p2p.worker.video.frames import find_frames
from tests.unit.files.blobs.test_store import blob_of
from tests.unit.files.test_output_folder import JOB, OutputFolder, home

pytestmark = pytest.mark.on_windows

__all__ = ["home"]


@pytest.fixture
def former_names(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Return the names that files had before they got their final one."""
    names: list[str] = []
    for function in ("link", "rename", "replace"):

        def record(source: str, target: str, real=getattr(os, function), **options: bool) -> None:  # noqa: B008
            names.append(Path(source).name)
            real(source, target, **options)

        monkeypatch.setattr(os, function, record)
    return names


def test_a_result_never_has_a_name_that_samba_would_hide(
    home: OutputFolder, former_names: list[str]
) -> None:
    home.put("0001.png", "frame")
    (staging := home.folder / new_staging_name("task")).mkdir(parents=True)
    (staging / "shot.mp4").write_text("video")
    assert [*put_staged_in_place(staging)] == []
    assert len(former_names) >= 2
    assert [name for name in former_names if name.startswith(".")] == []


def test_the_hidden_leftovers_of_an_older_node_are_deleted(
    home: OutputFolder,
) -> None:
    purpose = f"{home.homes.deliveries_of(JOB).owner} {blob_of(b'frame').sha} 0001.png"
    home.folder.mkdir()
    for name in (hashlib.sha256(purpose.encode()).hexdigest()[:16], "shot.mp4"):
        (home.folder / f".{name}.part").write_text("half")
    home.put("0001.png", "frame")
    partial_path(home.folder / "shot.mp4")
    assert home.files() == {"0001.png": "frame"}


def test_a_video_does_not_get_a_half_written_frame(tmp_path: Path) -> None:
    (whole := tmp_path / "0001").write_text("frame")
    partial_path(tmp_path / "0002").write_text("half")
    assert [frame.path for frame in find_frames(str(tmp_path / "*")).found] == [str(whole)]

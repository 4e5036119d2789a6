"""Paths of logs and pictures."""

from pathlib import Path

import pytest

from flamenco_p2p.farm.ids import JobId, NodeId, TaskKey, format_id, new_job_id
from flamenco_p2p.files.artifacts.store import ArtifactFolder
from flamenco_p2p.wire.files.artifacts import (
    ArtifactPart,
    PreviewName,
    StoredPart,
    log_part,
    manager_period_name,
    preview_part,
    render_last_rendered,
    render_task_log_info,
)

pytestmark = pytest.mark.on_windows

JOB = JobId(new_job_id(1_700_000_000_000, bytes(range(10))))


def test_paths_match_the_urls_of_the_api() -> None:
    files = ArtifactFolder(Path("/data/job-files"))
    info = render_task_log_info(TaskKey(JOB, 7), 1)
    assert files.part(log_part(TaskKey(JOB, 7), "")).as_posix() == f"/data{info.url}"
    assert files.folder(JOB).as_posix() == f"/data{render_last_rendered(JOB).base}"
    assert format_id(JOB) in info.url


def put(files: ArtifactFolder, part: ArtifactPart, data: bytes) -> StoredPart:
    path = files.part(part)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(data)
    return StoredPart(part, len(data))


def test_only_parts_are_listed(tmp_path: Path) -> None:
    files = ArtifactFolder(tmp_path)
    task = TaskKey(JOB, 1)
    held = {
        put(files, log_part(task, ""), b"1"),
        put(files, log_part(task, manager_period_name(5, NodeId(bytes(16)))), b"22"),
        put(files, preview_part(JOB, PreviewName("last-rendered-tiny.jpg", 7, 3)), b"333"),
    }
    put(files, ArtifactPart(JOB, "notes.txt"), b"x")
    put(files, ArtifactPart(JOB, "previews/last-rendered.part"), b"x")
    (tmp_path / "job-gone" / f"{format_id(JOB)}.deleted").mkdir(parents=True)
    assert set(files.all_parts(JOB)) == held
    assert files.jobs() == [JOB]
    assert [size for _, size in files.log_parts(task)] == [1, 2]


def test_the_newest_picture_is_the_last_complete_one(tmp_path: Path) -> None:
    files = ArtifactFolder(tmp_path)
    for stamp, size in ((3, 3), (20, 3), (100, 4)):
        put(files, preview_part(JOB, PreviewName("last-rendered.jpg", stamp, size)), b"333")
    assert {name: stamp for name, (stamp, _) in files.newest_pictures(JOB).items()} == {
        "last-rendered.jpg": 20
    }


def test_a_job_without_files_has_no_parts(tmp_path: Path) -> None:
    files = ArtifactFolder(tmp_path / "missing")
    assert (files.jobs(), list(files.all_parts(JOB)), files.log_paths(TaskKey(JOB, 1))) == (
        [],
        [],
        [],
    )

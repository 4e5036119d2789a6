"""Searching the logs of a job on a real disk."""

from pathlib import Path

import pytest

from flamenco_p2p.farm.ids import JobId, NodeId, TaskKey, new_job_id
from flamenco_p2p.files.artifacts import task_logs
from flamenco_p2p.files.artifacts.store import ArtifactFolder
from flamenco_p2p.files.artifacts.task_logs import search_logs
from flamenco_p2p.wire.files.artifacts import log_part, manager_period_name

pytestmark = pytest.mark.on_windows

JOB = JobId(new_job_id(1_700_000_000_000, bytes(10)))
LATER = manager_period_name(5, NodeId(bytes(16)))


def write(files: ArtifactFolder, no: int, text: str, period: str = "") -> None:
    path = files.part(log_part(TaskKey(JOB, no), period))
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(text.encode())


def test_each_match_has_its_first_line_and_offset(tmp_path: Path) -> None:
    files = ArtifactFolder(tmp_path)
    write(files, 1, "all is well\n")
    write(files, 2, "hello\nCUDA Error 700\n")
    write(files, 2, "again\ncuda error, and a cuda error\nbye", LATER)
    write(files, 30, "cuda error")
    result = search_logs(files, JOB, "CUDA error")
    assert [(one.no, one.count, one.at, one.line) for one in result.tasks] == [
        (2, 2, 6, "CUDA Error 700"),
        (30, 1, 0, "cuda error"),
    ]
    assert (result.logs, bool(result.next)) == (3, False)


def test_matches_are_whole_lines_whatever_the_size_of_pieces(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(task_logs, "PIECE_BYTES", 5)
    files = ArtifactFolder(tmp_path)
    write(files, 1, "a long line before\nthis one broke\nand the last broke")
    (match,) = search_logs(files, JOB, "broke").tasks
    assert (match.count, match.at, match.line) == (2, 19, "this one broke")


def test_a_limited_search_can_be_continued(tmp_path: Path) -> None:
    files = ArtifactFolder(tmp_path)
    for no in (1, 2, 3):
        write(files, no, "broke\n")
    first = search_logs(files, JOB, "broke", most_bytes=1)
    assert ([one.no for one in first.tasks], first.logs, first.next) == ([1], 1, "1")
    rest = search_logs(files, JOB, "broke", after=1)
    assert [one.no for one in rest.tasks] == [2, 3]
    assert not rest.next


def test_a_job_without_logs_has_no_matches(tmp_path: Path) -> None:
    assert search_logs(ArtifactFolder(tmp_path), JOB, "broke").tasks == []

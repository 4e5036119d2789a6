"""Names of artifact parts among nodes."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from flamenco_p2p.farm.ids import JobId, NodeId, TaskKey, format_id, format_task_id, new_job_id
from flamenco_p2p.wire.files.artifacts import (
    PREVIEWS,
    PreviewName,
    StoredPart,
    format_part_line,
    format_part_path,
    log_part,
    manager_period_name,
    parse_part_line,
    parse_part_path,
    parse_preview_name,
    preview_part,
)

JOB = JobId(new_job_id(1_700_000_000_000, bytes(10)))
STAMPS = st.integers(0, 2**63 - 1)


@given(no=st.integers(1, 2**24 - 1), stamp=STAMPS, node=st.binary(min_size=16, max_size=16))
def test_the_name_of_a_log_part_is_read_as_it_was_written(no: int, stamp: int, node: bytes) -> None:
    for period in ("", manager_period_name(stamp, NodeId(node))):
        part = log_part(TaskKey(JOB, no), period)
        assert parse_part_path(format_part_path(part)) == part
        assert parse_preview_name(part) is None


@given(
    name=st.sampled_from(PREVIEWS), ms=st.integers(0, 10**14 - 1), size=st.integers(1, 10**9 - 1)
)
def test_the_name_of_a_picture_is_read_as_it_was_written(name: str, ms: int, size: int) -> None:
    part = preview_part(JOB, PreviewName(name, ms, size))
    assert parse_part_path(format_part_path(part)) == part
    assert parse_preview_name(part) == PreviewName(name, ms, size)
    assert parse_part_line(format_part_line(StoredPart(part, 7))) == StoredPart(part, 7)


@given(st.lists(STAMPS, min_size=2, max_size=2))
def test_later_manager_periods_have_later_names(stamps: list[int]) -> None:
    early, late = (manager_period_name(stamp, NodeId(bytes(16))) for stamp in sorted(stamps))
    assert early <= late


@pytest.mark.parametrize(
    "line",
    ["", "x 1", f"{format_id(JOB)}/task-{format_task_id(TaskKey(JOB, 1))}.txt",
     f"{format_id(JOB)}/task-{format_task_id(TaskKey(JOB, 1))}.txt -1",
     f"{format_id(JOB)}/../task-{format_task_id(TaskKey(JOB, 1))}.txt 1"],
)  # fmt: skip
def test_invalid_lines_are_ignored(line: str) -> None:
    assert parse_part_line(line) is None

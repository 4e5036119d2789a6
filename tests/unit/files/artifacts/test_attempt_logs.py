"""Finding the part of a log that belongs to an attempt."""

from pathlib import Path

import pytest

from flamenco_p2p.farm.ids import AttemptId
from flamenco_p2p.files.artifacts.task_logs import attempt_marker, find_attempt

pytestmark = pytest.mark.on_windows

FIRST, SECOND, OTHER = (AttemptId(bytes([no]) * 16) for no in (1, 2, 3))


def start_line(attempt: AttemptId) -> str:
    return f"2026-02-03T14:15:16+01:00 assigned to worker anna {attempt_marker(attempt)}\n"


def find_part(folder: Path, attempt: AttemptId, *texts: str) -> str | None:
    """Return the part of an attempt in a log whose parts have these texts."""
    paths = [folder / str(number) for number in range(len(texts))]
    for path, text in zip(paths, texts, strict=True):
        path.write_text(text, encoding="utf-8", newline="")
    sizes = [path.stat().st_size for path in paths]
    log = "".join(texts).encode()
    sections = find_attempt(paths, sizes, attempt)
    return "".join(log[start:stop].decode() for start, stop in sections) or None


def test_an_attempt_ends_at_the_next_marker(tmp_path: Path) -> None:
    text = "earlier\n" + start_line(FIRST) + "one\n" + start_line(SECOND) + "two\n"
    assert find_part(tmp_path, FIRST, text) == start_line(FIRST) + "one\n"
    assert find_part(tmp_path, SECOND, text) == start_line(SECOND) + "two\n"
    assert find_part(tmp_path, OTHER, text) is None


def test_an_attempt_continues_in_the_parts_of_later_managers(tmp_path: Path) -> None:
    texts = (start_line(FIRST) + "öne\n", "twö\n", "three\n" + start_line(SECOND), "four\n")
    assert find_part(tmp_path, FIRST, *texts) == start_line(FIRST) + "öne\ntwö\nthree\n"
    assert find_part(tmp_path, SECOND, *texts) == start_line(SECOND) + "four\n"


def test_a_repeated_marker_does_not_end_the_attempt(tmp_path: Path) -> None:
    text = start_line(FIRST) + "one\n" + start_line(FIRST) + "two\n"
    assert find_part(tmp_path, FIRST, text) == text


def test_similar_output_of_a_program_is_not_a_marker(tmp_path: Path) -> None:
    text = start_line(FIRST) + f"see {attempt_marker(SECOND)}\n" + start_line(SECOND)
    assert find_part(tmp_path, FIRST, text) == start_line(FIRST) + f"see {attempt_marker(SECOND)}\n"


def test_a_line_without_end_is_read_in_pieces(tmp_path: Path) -> None:
    text = start_line(FIRST) + "x" * 300_000 + "\n" + start_line(SECOND)
    assert find_part(tmp_path, FIRST, text) == text.removesuffix(start_line(SECOND))


def test_text_added_meanwhile_is_left_out(tmp_path: Path) -> None:
    path = tmp_path / "log"
    path.write_text(start_line(FIRST) + "one\n", encoding="utf-8", newline="")
    size = path.stat().st_size
    path.write_text(start_line(FIRST) + "one\ntwo\n", encoding="utf-8", newline="")
    assert find_attempt([path], [size], FIRST) == [(0, size)]

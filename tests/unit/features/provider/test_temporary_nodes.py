"""A temporary node leaves when it is idle, cut off or warned."""

import pytest

from flamenco_p2p.features.provider.rules import IdleWatch, is_warning


def test_the_idle_time_begins_with_the_end_of_the_last_task() -> None:
    watch = IdleWatch(180, now_s=0)
    assert not watch.reason_to_leave(1000, is_busy=True, has_manager=True)
    assert not watch.reason_to_leave(1179, is_busy=False, has_manager=True)
    assert "nothing to do for 3 minutes" in watch.reason_to_leave(
        1180, is_busy=False, has_manager=True
    )


def test_a_node_that_is_cut_off_leaves_even_with_a_task() -> None:
    watch = IdleWatch(5, now_s=0)
    assert not watch.reason_to_leave(59, is_busy=True, has_manager=False)
    assert "could not be reached" in watch.reason_to_leave(60, is_busy=True, has_manager=False)


@pytest.mark.parametrize(
    ("status", "body", "warns"),
    [(404, b"Not Found", False), (200, b"FALSE", False), (200, b"", False), (500, b"TRUE", False),
     (200, b"TRUE", True), (200, b'{"action": "terminate"}', True)],
)  # fmt: skip
def test_only_an_announcement_is_a_warning(status: int, body: bytes, *, warns: bool) -> None:
    assert is_warning(status, body) is warns

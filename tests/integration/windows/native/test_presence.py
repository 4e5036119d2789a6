"""The calls that tell whether somebody uses Windows."""

import ctypes

import pytest

from flamenco_p2p.presence import windows

pytestmark = pytest.mark.on_windows

BARE, WITH_TITLE = 0x80000000, 0x80C00000


def test_windows_answers_all_questions() -> None:
    assert windows.ask_windows().tick


@pytest.mark.not_in_wine("it makes no windows without a screen")
@pytest.mark.parametrize(
    ("style", "lacking", "fills"), [(BARE, 0, True), (BARE, 40, False), (WITH_TITLE, 0, False)]
)
def test_only_a_bare_window_of_the_screens_size_fills_it(
    style: int, lacking: int, fills: bool
) -> None:
    user = ctypes.WinDLL("user32")
    place = 0, 0, user.GetSystemMetrics(0), user.GetSystemMetrics(1) - lacking
    window = ctypes.c_void_p(user.CreateWindowExW(0, "Static", "", style, *place, *[None] * 4))
    assert window
    try:
        assert windows._fills_screen(user, window) is fills
    finally:
        user.DestroyWindow(window)

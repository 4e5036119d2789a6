"""Find out whether somebody uses a machine with Windows."""

import ctypes
from collections.abc import Collection
from typing import Any, Final, NamedTuple

from flamenco_p2p.rules.workers.machine_use import Presence, UnknownUse

_FULL_SCREEN: Final = (3, 4)  # a game, a presentation
_BUSY: Final = 2  # any window of the screen's size, also NVIDIA's overlay (never focused)
_DESKTOP_WINDOWS: Final = ("Progman", "WorkerW")
_STYLE: Final = -16
_TITLE_BAR: Final = 0xC00000
_REMOTE_SESSION: Final = 0x1000
_TICKS: Final = 1 << 32  # milliseconds, after which Windows counts from 0 again: 49.7 days


class WindowsState(NamedTuple):
    tick: int
    last_input_tick: int
    notifications: int  # whether Windows would show some now
    session: int  # of this program
    console: int  # the session that the screen shows
    is_remote: bool
    fills_screen: bool = False  # the window with the focus does


def presence(state: WindowsState) -> Presence:
    if state.session == 0:
        return Presence(idle_s=None, unknown=UnknownUse.SERVICE)
    if state.session != state.console and not state.is_remote:
        return Presence(idle_s=None, unknown=UnknownUse.OTHER_USER)
    idle_s = (state.tick - state.last_input_tick) % _TICKS / 1000
    is_covered = state.notifications == _BUSY and state.fills_screen
    is_full = state.notifications in _FULL_SCREEN or is_covered
    return Presence(idle_s=idle_s, occupied_by="a full-screen program" if is_full else "")


class WindowsPresence:
    """Asks Windows. It answers within microseconds."""

    async def look(self, _: Collection[int]) -> Presence:
        return presence(ask_windows())

    async def close(self) -> None:
        """Do nothing: there are no connections."""


class _LastInput(ctypes.Structure):
    _fields_ = (("size", ctypes.c_uint32), ("tick", ctypes.c_uint32))


def ask_windows() -> WindowsState:
    """Call the system. Raises `OSError` if it does not answer."""
    windows: Any = getattr(ctypes, "windll")  # noqa: B009 -- the type checker runs on Linux
    kernel, user = windows.kernel32, windows.user32
    user.GetForegroundWindow.restype = ctypes.c_void_p
    last = _LastInput(size=ctypes.sizeof(_LastInput))
    if not user.GetLastInputInfo(ctypes.byref(last)):
        raise OSError("Windows does not tell the time of the last input")
    session, notifications = ctypes.c_uint32(), ctypes.c_int()
    kernel.ProcessIdToSessionId(kernel.GetCurrentProcessId(), ctypes.byref(session))
    windows.shell32.SHQueryUserNotificationState(ctypes.byref(notifications))
    return WindowsState(
        tick=kernel.GetTickCount(),
        last_input_tick=last.tick,
        notifications=notifications.value,
        session=session.value,
        console=kernel.WTSGetActiveConsoleSessionId(),
        is_remote=bool(user.GetSystemMetrics(_REMOTE_SESSION)),
        fills_screen=_fills_screen(user, ctypes.c_void_p(user.GetForegroundWindow())),
    )


def _fills_screen(user: Any, window: ctypes.c_void_p) -> bool:
    """Return whether a program's window covers its screen, and is not just maximised."""
    kind = ctypes.create_unicode_buffer(32)
    user.GetClassNameW(window, kind, len(kind))
    has_title = user.GetWindowLongW(window, _STYLE) & _TITLE_BAR == _TITLE_BAR
    if has_title or kind.value in _DESKTOP_WINDOWS:
        return False
    user.MonitorFromWindow.restype = ctypes.c_void_p
    screen = ctypes.c_void_p(user.MonitorFromWindow(window, 0))
    edges = (ctypes.c_int32 * 4)()  # RECT
    info = (ctypes.c_int32 * 10)(40)  # MONITORINFO, which begins with its size
    if not (user.GetWindowRect(window, edges) and user.GetMonitorInfoW(screen, info)):
        return False
    left, top, right, bottom = info[1:5]
    return bool(edges[0] <= left and edges[1] <= top and edges[2] >= right and edges[3] >= bottom)

"""Read this machine's network interfaces again only if they may have changed.

Linux announces each change of an interface or an address on a netlink socket, so a look at that
socket replaces a hop to a thread. Other systems are asked each time.
"""

import asyncio
import math
import socket
import sys
from collections.abc import Callable
from contextlib import suppress
from typing import Final, Self

from flamenco_p2p import clock

MAX_AGE_S: Final = 60.0  # a sandbox may offer the socket, but announce nothing
_LINKS_AND_ADDRESSES: Final = 0x1 | 0x10 | 0x100  # RTMGRP_LINK, _IPV4_IFADDR and _IPV6_IFADDR


class InterfaceCache[T]:
    """Keeps the result of `read`, a blocking function of the interfaces; for `with`.

    It serves one task.
    """

    _value: T

    def __init__(self, read: Callable[[], T]) -> None:
        self._read = read
        self._announcements: socket.socket | None = None
        self._read_s = -math.inf

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_error: object) -> None:
        self._close()

    def forget(self) -> None:
        """Make the next `get` read."""
        self._read_s = -math.inf

    async def get(self) -> T:
        """Return what `read` would return now. Raises its errors."""
        began_s = clock.steady_s()
        if began_s - self._read_s >= MAX_AGE_S or self._may_have_changed():
            # A new socket has no old announcements, and gets those that come during the reading.
            self._close()
            self._announcements = _subscribe()
            self.forget()  # the reading may fail
            self._value = await asyncio.to_thread(self._read)
            self._read_s = began_s
        return self._value

    def _may_have_changed(self) -> bool:
        if self._announcements is None:
            return True
        try:
            self._announcements.recv(1)
        except OSError as error:  # also if announcements were dropped
            return not isinstance(error, BlockingIOError)
        return True

    def _close(self) -> None:
        if self._announcements is not None:
            self._announcements.close()
            self._announcements = None


def _subscribe() -> socket.socket | None:
    """Return a socket that gets the announcements of changes; None if the system has none."""
    if sys.platform == "linux":
        with suppress(OSError):
            kind = socket.SOCK_RAW | socket.SOCK_NONBLOCK
            announcements = socket.socket(socket.AF_NETLINK, kind, socket.NETLINK_ROUTE)
            try:
                announcements.bind((0, _LINKS_AND_ADDRESSES))
            except OSError:
                announcements.close()
                raise
            return announcements
    return None

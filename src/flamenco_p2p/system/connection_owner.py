"""Tells whose program has opened a local connection, also on Windows and macOS."""

from collections.abc import Iterator, Sequence
from contextlib import suppress

import psutil

from flamenco_p2p.system.tools import runs_on


def is_of_another_user(client: Sequence[object], server: Sequence[object]) -> bool:
    """Return whether none of this user's programs has the client's end of a connection.

    It asks each process, which is too slow for every request. Blocks.
    """
    if runs_on("linux"):  # its tables of sockets tell `api/access`, also for confined browsers
        return False
    ports = set(_own_connections())
    is_listed = (server[1], client[1]) in ports  # else this system does not tell
    return is_listed and (client[1], server[1]) not in ports


def _own_connections() -> Iterator[tuple[int, int]]:
    """Yield the local and the remote port of each connection of this user's programs."""
    user = psutil.Process().username()
    for process in psutil.process_iter():
        with suppress(psutil.Error, OSError):  # it has ended, or is another user's
            if process.username() == user:
                # psutil 6 has renamed this method.
                read = getattr(process, "net_connections", None) or process.connections
                connected = (one for one in read("tcp") if one.raddr)
                yield from ((one.laddr[1], one.raddr[1]) for one in connected)

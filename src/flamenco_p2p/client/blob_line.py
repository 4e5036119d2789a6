"""Download a blob with blocking HTTP in a thread of its own.

On the event loop, the same bytes need three times the processor time. The thread reuses its memory
and sleeps until many bytes have arrived, because each time it wakes it needs Python's lock.
"""

from collections.abc import Callable
from contextlib import closing, suppress
from http.client import HTTPConnection, HTTPException, HTTPResponse
from io import DEFAULT_BUFFER_SIZE
from socket import SHUT_RDWR, SO_RCVLOWAT, SOL_SOCKET, socket
from typing import Final
from urllib.parse import urlsplit

from flamenco_p2p import clock, routes
from flamenco_p2p.client.errors import FarmSaid, FarmUnreachable, StrangeAnswer, as_unreachable
from flamenco_p2p.client.lines import lines_of
from flamenco_p2p.client.node_key import SERVER_NAME, client_context, key_on
from flamenco_p2p.client.peer_session import CONNECT_S, SILENCE_S
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.ids import NodeId, format_id
from flamenco_p2p.wire.cluster.peer_protocol import NODE_HEADER
from flamenco_p2p.wire.lock import PROOF_HEADER

PIECE_BYTES: Final = 4 * 1024 * 1024
WAKING_EVERY_S: Final = 0.2  # but never for fewer or more bytes than these:
LEAST_BYTES: Final = 64 * 1024
MOST_BYTES: Final = 2 * 1024 * 1024

Take = Callable[[memoryview], None]
"""Receives the bytes in order. The memory is reused once the function has returned."""


class BlobLine:
    """A connection for one download. `url`: of the member that has the blob; `node`: our id.

    `key`: of the member, if the connection is to be encrypted.
    """

    def __init__(self, url: str, node: NodeId, key: bytes = b"") -> None:
        self._key = key
        self._url = url
        self._node = node
        self._socket: socket | None = None
        self._cancelled = False

    def give_up(self) -> None:
        """Make `read` end soon. Any thread may call this."""
        self._cancelled = True
        if self._socket is not None:
            with suppress(OSError):  # the connection has already ended
                socket.shutdown(self._socket, SHUT_RDWR)  # TLS's own would stop decrypting

    def read(self, blob: Blob, start: int, stop: int, take: Take) -> None:
        """Download a blob from `start` to `stop`, and no more than that. Blocks.

        Raises `FarmUnreachable`, `FarmSaid`, `StrangeAnswer`, and whatever `take` raises.
        """
        whole = (start, stop) == (0, blob.size)
        headers = {NODE_HEADER: format_id(self._node)}
        if not whole:
            headers["Range"] = f"bytes={start}-{stop - 1}"
        place = urlsplit(self._url)
        http = HTTPConnection(place.hostname or "", place.port, timeout=CONNECT_S)
        with as_unreachable(self._url, HTTPException), closing(http):
            http.connect()
            if self._key:
                http.sock.settimeout(SILENCE_S)
                http.sock = client_context().wrap_socket(http.sock, server_hostname=SERVER_NAME)
                if key_on(http.sock) != self._key:
                    raise FarmUnreachable(self._url, "another machine has this address")
                headers[PROOF_HEADER] = lines_of(self._node).own.proof_for(self._key)
            self._socket = http.sock
            if self._cancelled:  # while connecting; later calls of `give_up` close the socket
                raise FarmUnreachable(self._url, "the download was canceled")
            http.sock.settimeout(SILENCE_S)
            http.request("GET", routes.SERVE_BLOB.url(blob.sha, blob.size), headers=headers)
            with http.getresponse() as response:
                if response.status >= 300:
                    raise FarmSaid(response.status, f"Status {response.status} from {self._url}.")
                if response.status != (200 if whole else 206) or response.length != stop - start:
                    raise StrangeAnswer(self._url, "it sent other bytes than requested")
                self._read_body(response, http.sock, stop - start, take)

    def _read_body(self, response: HTTPResponse, connection: socket, left: int, take: Take) -> None:
        if not self._key:  # empty the response's buffer before the socket is read directly
            first_bytes = response.read1(DEFAULT_BUFFER_SIZE)
            take(memoryview(first_bytes))
            left -= len(first_bytes)
        memory = memoryview(bytearray(min(MOST_BYTES if self._key else PIECE_BYTES, left)))
        wake_bytes, now_s = LEAST_BYTES, clock.steady_s()
        while left:
            if self._key:  # a TLS socket returns only 16 KiB at a time
                count = response.readinto(memory[: min(wake_bytes, left)])
            else:
                with suppress(OSError):  # Windows wakes the thread for any bytes
                    connection.setsockopt(SOL_SOCKET, SO_RCVLOWAT, min(wake_bytes, left))
                count = connection.recv_into(memory[:left])
            before_s, now_s = now_s, clock.steady_s()
            bytes_per_s = count / max(now_s - before_s, 1e-6)
            wake_bytes = min(max(int(bytes_per_s * WAKING_EVERY_S), LEAST_BYTES), MOST_BYTES)
            if not count or self._cancelled:
                raise FarmUnreachable(self._url, "the connection was closed")
            take(memory[:count])
            left -= count

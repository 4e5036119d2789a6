"""Stands for a fork: gives it arguments and streams, and ends as it does.

Arguments: the server's socket, then those of the fork. It imports only what is built into Python,
as `json` and `socket` would double the time of its start.
"""

import _socket
import posix
import sys

STREAMS = b"".join(number.to_bytes(4, sys.byteorder) for number in range(3))

address, *words = sys.argv[1:]
server = _socket.socket(_socket.AF_UNIX, _socket.SOCK_SEQPACKET)
server.connect(address)
request = ascii([words, posix.getcwd(), posix.environ])
server.sendmsg([request.encode()], [(_socket.SOL_SOCKET, _socket.SCM_RIGHTS, STREAMS)])
*program, _pid = server.recv(10_000).split(b"\0")
if program:  # a fork cannot stand in for this start
    import os

    os.execvp(program[0], [*program, *words])  # noqa: S606
status = int(server.recv(16))
if status < 0:
    posix.kill(posix.getpid(), -status)
posix._exit(status)

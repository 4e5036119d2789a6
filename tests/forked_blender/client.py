"""Stands for a forked Blender: gives it arguments and streams, and ends as it does.

Arguments: the server's socket; as JSON, the program for other options than those of an installed
Blender's server, and these options; then Blender's arguments.
"""

import json
import os
import socket
import sys

READ_AT_START = {
    *("-b", "--background", "-y", "--enable-autoexec", "-Y", "--disable-autoexec", "-noaudio"),
    *("--factory-startup", "-t", "--threads", "-v", "--version"),
}

address, usual, *words = sys.argv[1:]
if installed := json.loads(usual):
    program, options = installed
    if READ_AT_START.intersection(words) != set(options):
        os.execvp(program[0], [*program, *words])  # noqa: S606
with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as server:
    server.connect(address)
    request = json.dumps([words, os.getcwd(), dict(os.environ)])  # noqa: PTH109 -- a slow import
    socket.send_fds(server, [request.encode()], [0, 1, 2])
    status = int(server.recv(16))
if status < 0:
    os.kill(os.getpid(), -status)
os._exit(status)

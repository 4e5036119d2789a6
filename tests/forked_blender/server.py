"""Runs inside Blender: fork for each client, until stdin ends. The last argument is the socket."""

import ctypes
import json
import os
import re
import runpy
import select
import signal
import socket
import sys
import time
from contextlib import suppress
from pathlib import Path

import bpy

LIBC = ctypes.CDLL(None)


def serve():
    """Return only in a fork, with its arguments."""
    listener = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    listener.bind(sys.argv[-1])
    listener.listen()
    read_colour_tables()
    end_threads_of_openexr()
    wait_for_other_threads()
    LIBC.fflush(None)
    os.write(1, b"ready\n")
    forks = {}  # process id and client, by a descriptor that is readable when the process has ended
    while True:
        clients = [client for _, client in forks.values()]
        ready = select.select([0, listener, *forks, *clients], [], [])[0]
        for descriptor, (pid, client) in list(forks.items()):
            if descriptor in ready or client in ready or 0 in ready:
                end(pid, client)
                os.close(descriptor)
                del forks[descriptor]
        if 0 in ready:
            with suppress(OSError):
                Path(bpy.app.tempdir).rmdir()
            os._exit(0)
        if listener in ready:
            client = listener.accept()[0]
            request, streams, *_ = socket.recv_fds(client, 200_000, 3)
            if not request:  # it was ended at once
                client.close()
                continue
            if not (pid := os.fork()):
                for one in (listener, client, *clients):
                    one.close()
                return take_over(streams, *json.loads(request))
            for stream in streams:
                os.close(stream)
            forks[os.pidfd_open(pid)] = pid, client


def read_colour_tables():
    """Save a pixel. For the first picture this takes longer than a small frame."""
    image = bpy.data.images.new("", 1, 1, float_buffer=True)
    image.save_render(f"{sys.argv[-1]}.png")
    bpy.data.images.remove(image)


def end_threads_of_openexr():
    """In a fork, OpenEXR would wait for them for ever. Blender has no setting for none."""
    path = re.search(r"/.*/libOpenEXR[-.].*", Path("/proc/self/maps").read_text())[0]
    name = re.search(rb"_ZN\d+Imf\w*20setGlobalThreadCountEi", Path(path).read_bytes())[0]
    ctypes.CDLL(path)[name.decode()](0)


def wait_for_other_threads():
    """Wait until they sleep. A lock that one of them holds would stay locked in a fork."""
    while True:
        others = [one for one in Path("/proc/self/task").iterdir() if one.name != str(os.getpid())]
        with suppress(OSError):  # one has just ended
            if all("(sleeping)" in (one / "status").read_text() for one in others):
                return
        time.sleep(0.01)


def end(pid, client):
    """End a fork if it still runs, and tell its client the status."""
    os.kill(pid, signal.SIGKILL)
    status = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
    with client, suppress(OSError):
        client.send(b"%d" % status)


def take_over(streams, words, folder, variables):
    for number, stream in enumerate(streams):
        os.dup2(stream, number)
        os.close(stream)
    os.chdir(folder)
    os.environ.clear()
    os.environ.update(variables, PWD=folder)
    paths = bpy.context.preferences.filepaths
    paths.temporary_directory = paths.temporary_directory  # Blender then makes a folder of its own
    # When a program ends, libraries wait for their threads. The last handler is called first.
    LIBC.on_exit(LIBC._exit, None)
    LIBC.__cxa_atexit(LIBC.fflush, None, None)
    return words


def go_on_with(words):
    """Replace the arguments that Blender has not executed yet: those from `--` on."""
    first = sys.argv.index("--")
    rest = [*(word for word in words if word not in sys.argv[1 : first - 2]), "--"]
    if first + len(rest) > len(sys.argv):
        sys.exit("Error: too many arguments for a forked Blender")
    stack = int(Path("/proc/self/stat").read_text().rpartition(")")[2].split()[25])
    argv = (ctypes.c_void_p * len(sys.argv)).from_address(stack + ctypes.sizeof(ctypes.c_void_p))
    LIBC.strdup.restype = ctypes.c_void_p
    for place, word in enumerate(rest, start=first):
        argv[place] = LIBC.strdup(os.fsencode(word))
    sys.argv[1:] = words


if "--" in sys.argv:
    go_on_with(serve())
else:
    sys.argv[:] = sys.argv[1], *serve()
    runpy.run_path(sys.argv[0], run_name="__main__")

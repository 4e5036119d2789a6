"""Runs the installer, and kills it or lets it fail just before one of its changes to the disk.

Arguments: `kill` or `fail`; the number of the change, or a pattern for its event and paths; then
the installer's arguments. It prints `interrupted` when it reaches that change.
"""

import errno
import fnmatch
import itertools
import os
import sys

import psutil

from flamenco_p2p.cli.install_unpacked import install_unpacked

CHANGES = {"os.chmod", "os.link", "os.mkdir", "os.remove", "os.rename", "os.rmdir"}


def main(fault: str, step: str, *arguments: str) -> None:
    numbers = itertools.count()

    def interrupt(event: str, details: tuple) -> None:
        is_change = event in CHANGES or (event == "open" and details[2] & os.O_CREAT)
        if not is_change or (event == "os.mkdir" and os.access(details[0], os.F_OK)):
            return
        described = " ".join(map(str, (event, *details[:2])))
        if str(next(numbers)) == step or fnmatch.fnmatch(described, step):
            os.write(1, b"interrupted\n")
            if fault == "kill":
                psutil.Process().kill()
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    sys.dont_write_bytecode = True
    sys.addaudithook(interrupt)
    install_unpacked(arguments)


if __name__ == "__main__":
    main(*sys.argv[1:])

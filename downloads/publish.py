"""`python -m downloads.publish TAG`: publish the downloads, if all have passed their checks."""

import argparse
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

from downloads.release_files import DIST, DOWNLOADS, digest, obstacles


def main(arguments: Sequence[str]) -> None:
    parser = argparse.ArgumentParser(prog="python -m downloads.publish", description=__doc__)
    parser.add_argument("tag", help="such as v0.4.0")
    parser.add_argument("--dist", type=Path, default=DIST, help="the folder with the downloads")
    options = parser.parse_args(arguments)
    version = options.tag.removeprefix("v")
    if reasons := [*obstacles(options.dist, version)]:
        sys.exit("\n".join(("Nothing is published.", *reasons)))
    files = [options.dist / download.name(version) for download in DOWNLOADS]
    sums = options.dist / "SHA256SUMS"
    sums.write_bytes("".join(f"{digest(file)}  {file.name}\n" for file in files).encode())
    _publish(options.tag, [*files, sums])


def _publish(tag: str, files: Sequence[Path]) -> None:
    """A new release stays a draft until it has all files, so this may be repeated at any step."""
    if not _release("view", tag, check=False):
        _release("create", tag, "--draft", "--verify-tag", "--notes", "See CHANGELOG.md.")
    _release("upload", tag, "--clobber", *map(str, files))
    _release("edit", tag, "--draft=false")


def _release(action: str, *arguments: str, check: bool = True) -> bool:
    """Run `gh release`; return whether it has succeeded."""
    command = ("gh", "release", action, *arguments)
    try:
        done = subprocess.run(command, capture_output=True, encoding="utf-8", check=False)
    except FileNotFoundError:
        sys.exit("The program gh is missing. Install it, then try again.")
    if check and done.returncode:
        sys.exit(f"gh release {action} failed:\n{done.stderr}".rstrip())
    return not done.returncode


if __name__ == "__main__":
    main(sys.argv[1:])

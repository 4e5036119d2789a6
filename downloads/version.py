"""The program's version: that of its newest release tag, such as `v0.2.0`."""

import re
import subprocess
from pathlib import Path

RELEASE = "0.6.0"
"""The version of a checkout without this release's tag, such as a shallow clone or an archive."""

_CHECKOUT = Path(__file__).parents[1]
_TAG = re.compile(r"^v([0-9]+\.[0-9]+\.[0-9]+)$", re.MULTILINE)


def version(checkout: Path = _CHECKOUT) -> str:
    """Return the version of a checkout; never a lower one than `RELEASE`."""
    released = [RELEASE, *_TAG.findall(_tags(checkout))]
    return max(released, key=lambda one: [int(number) for number in one.split(".")])


def _tags(checkout: Path) -> str:
    """Return the tags in the history of a checkout, not those of a repository around it."""
    command = ("git", "--git-dir", str(checkout / ".git"), "tag", "--merged", "HEAD")
    try:
        return subprocess.run(command, capture_output=True, text=True, check=False).stdout
    except OSError:  # git is not installed
        return ""

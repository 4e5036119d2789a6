"""Tell which versions check a file before they replace it; all others overwrite it in place."""

from __future__ import annotations

import re
from typing import Final

_PRODUCT: Final = "flamenco-p2p"
_FIRST_CAREFUL: Final = (0, 5)


def is_careful_version(version: str) -> bool:
    """Return whether a version of this program spares people's files in shared folders."""
    numbers = re.match(r"([0-9]{1,9})\.([0-9]{1,9})", version)
    return numbers is not None and (int(numbers[1]), int(numbers[2])) >= _FIRST_CAREFUL


def is_careful_worker(software: str) -> bool:
    """Return whether a worker keeps people's files in a shared folder, instead of overwriting.

    `software` is the product and version with which the worker has signed on. A new field would not
    do: an older manager would drop it, but every manager stores and lists this text.
    """
    product, _, version = software.partition(" ")
    return product == _PRODUCT and is_careful_version(version)

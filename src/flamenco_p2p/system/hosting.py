"""Find out whether this process runs in a container."""

import os
from pathlib import Path
from typing import Final

_CONTAINER_MARKS: Final = ("/.dockerenv", "/run/.containerenv", "/run/systemd/container")


def has_container_network() -> bool:
    """Return whether this process is in a container that has a network of its own. Blocks.

    A container sees a real network card only if it uses its host's network.
    """
    try:
        is_marked = any(Path(mark).exists() for mark in _CONTAINER_MARKS)
        is_inside = is_marked or "KUBERNETES_SERVICE_HOST" in os.environ
        if not is_inside or any(Path("/sys/class/net").glob("*/device")):
            return False
        return Path("/proc/1/net/dev").samefile("/proc/self/net/dev")
    except OSError:
        return False

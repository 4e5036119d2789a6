"""Find out whether this process runs in a container or as a service. All functions block."""

import os
from pathlib import Path
from typing import Final

from flamenco_p2p.system.tools import has_no_login, text_of

_CONTAINER_MARKS: Final = ("/.dockerenv", "/run/.containerenv", "/run/systemd/container")


def uses_container_network() -> bool:
    """Return whether this process is in a container, and in the network of its first process."""
    try:
        is_marked = any(Path(mark).exists() for mark in _CONTAINER_MARKS)
        is_inside = is_marked or "KUBERNETES_SERVICE_HOST" in os.environ
        return is_inside and Path("/proc/1/net/dev").samefile("/proc/self/net/dev")
    except OSError:
        return False


def sees_network_card() -> bool:
    """Return whether Linux lists an interface that is not virtual."""
    return any(Path("/sys/class/net").glob("*/device"))


def is_system_service() -> bool:
    """Return whether systemd or Windows runs this process apart from any login."""
    return has_no_login() or ":/system.slice/" in text_of("/proc/self/cgroup")

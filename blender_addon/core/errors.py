"""Errors between Blender and the farm, with messages for artists."""

from __future__ import annotations

import traceback
from collections import deque

from flamenco_p2p.common.errors import FarmError as FarmError
from flamenco_p2p.common.handshake import CallerKind, other_version

from . import VERSION
from .find_node import Node


class NodeUnreachable(FarmError):
    """There is no node at the address, or it does not answer."""


class NotTheNode(NodeUnreachable):
    """Something answers at the address, but it is another program or the wrong node."""

    def __init__(self, address: str) -> None:
        super().__init__(f"There is no flamenco-p2p node at {address}.", "Check the address.")


class NodeNotResponding(NodeUnreachable):
    """This machine's node accepts connections, but sends nothing."""

    def __init__(self) -> None:
        super().__init__(
            "This machine's node is running, but does not respond.",
            "If that lasts, press “Report a Problem”, then restart this machine.",
        )


class RequestRefused(FarmError):
    def __init__(self, status: int, problem: str, remedy: str = "") -> None:
        super().__init__(problem, remedy)
        self.status = status
        self.is_from_a_node = True  # False if the answer does not have the form of a node's errors.


class FarmClosed(RequestRefused):
    """The node refuses the request, because it does not trust the network that it came from."""

    def __init__(self, address: str) -> None:
        super().__init__(
            401,
            "Press “Trust This Network” on the farm's machine.",
            f"Until then the farm is closed on this network. The button is under Settings "
            f"on the page of the machine at {address}.",
        )


class NotFound(RequestRefused):
    """The node answered with status 404: the object does not exist."""


class NodeOfOtherVersion(FarmError):
    """A node answers, but it has another version than the add-on."""

    def __init__(self, node: Node, version: str) -> None:
        worded = other_version(CallerKind.ADDON, VERSION, version, node.address)
        super().__init__(worded.problem, worded.remedy)
        self.node = node
        self.version = version


class Stopped(FarmError):
    """The artist has canceled the work."""

    def __init__(self) -> None:
        super().__init__("Canceled.")


class StartFailed(FarmError):
    """The node's program was started, but no node answers. `output` is all that it has printed."""

    def __init__(self, problem: str, output: str) -> None:
        super().__init__(problem)
        self.output = output


tracebacks: deque[str] = deque(maxlen=3)
"""The tracebacks of the add-on's last bugs, which a problem report includes.

They are kept because few artists ever see Blender's console.
"""


def unexpected(error: Exception) -> FarmError:
    tracebacks.append("".join(traceback.format_exception(error)))
    return FarmError(
        f"The add-on has failed: {type(error).__name__}: {error}.",
        "Press “Report a Problem”, under Advanced.",
    )

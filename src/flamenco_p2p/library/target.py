"""The node that a script or a command talks to."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Final, Protocol

from msgspec import Struct

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.machine.node_search import read_address, read_token
from flamenco_p2p.data_folder import read_node_id
from flamenco_p2p.system.tools import user_and_host

if TYPE_CHECKING:
    from flamenco_p2p.client.farm_client import FarmClient

DEFAULT_URL: Final = "http://127.0.0.1:8080"


class Connectable(Protocol):
    """One node, or any member of a farm."""

    def connect(self) -> AbstractAsyncContextManager[FarmClient]:
        """Yield a client. Raises `FarmError`."""


class TargetNode(Struct, frozen=True):
    """The node that a command is for: `manager`, or else the node of this data folder.

    `is_named`: a person has named the folder, so that no other node may answer. `node`: the id of
    the only node that may answer at `manager`; "": any.
    """

    data_dir: Path
    manager: str | None = None
    is_named: bool = False
    node: str = ""

    def url(self) -> str:
        """Return its present address; a restart may change the port. Blocks briefly."""
        return self.manager or read_address(self.answering_folder()) or DEFAULT_URL

    def answering_folder(self) -> Path:
        """Return the data folder of the node that answers. Blocks briefly."""
        return self.data_dir

    @asynccontextmanager
    async def connect(self) -> AsyncIterator[FarmClient]:
        """Yield a client of the node, without checking that the node answers.

        Raises `NodeNotRunning` if only another one could answer.
        """
        from flamenco_p2p.client.farm_client import FarmClient  # not for `--help` and the Tab key

        url, addressee, user = await asyncio.to_thread(self._address_id_and_user)
        async with FarmClient(url, user, addressee) as farm:
            yield farm

    def _address_id_and_user(self) -> tuple[str, str, str]:
        user = user_and_host()
        if self.manager is not None:
            return self.manager, self.node, user
        folder = self.answering_folder()
        if (address := read_address(folder)) is not None:
            return address, read_node_id(folder), user
        if self.is_named:
            raise NodeNotRunning(folder)
        return DEFAULT_URL, "", user


class NodeNotRunning(Refused):
    """The node of a data folder does not run. Another one may, but people mean this one."""

    def __init__(self, data_dir: Path) -> None:
        super().__init__(
            f"The node with the data folder {data_dir} is not running.",
            remedy="Start it in that data folder with `flamenco-p2p`, or use another node: "
            "--manager URL.",
        )


class NodeNotResponding(Refused):
    """This machine's node keeps its port and its data folder, so no other one can start."""

    def __init__(self) -> None:
        super().__init__(
            "This machine's node is running, but does not respond.",
            remedy="If that lasts, force flamenco-p2p to quit (`kill -9`, or in the task manager), "
            "then start it again.",
        )


def local_node_token(target: TargetNode) -> str | None:
    """Return the token of the target node if it is this machine's own; None otherwise. Blocks."""
    address = read_address(target.data_dir)
    is_local = target.manager is None or target.manager.rstrip("/") == address
    return read_token(target.data_dir) if address and is_local else None

"""Ask programs on a D-Bus."""

from __future__ import annotations

import asyncio
import os
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from flamenco_p2p import clock
from flamenco_p2p.system_tools import user_id

if TYPE_CHECKING:
    from dbus_fast.aio import MessageBus

_ANSWER_S: Final = 2.0
_RETRY_S: Final = 10.0
_PROPERTIES: Final = "org.freedesktop.DBus.Properties"


def system_bus() -> str:
    """Return the address of the bus for the system's services."""
    default = "unix:path=/run/dbus/system_bus_socket"
    return os.environ.get("DBUS_SYSTEM_BUS_ADDRESS") or default


def session_bus() -> str:
    """Return the address of the bus for the desktop of this program's user."""
    folder = os.environ.get("XDG_RUNTIME_DIR") or f"/run/user/{user_id()}"
    return os.environ.get("DBUS_SESSION_BUS_ADDRESS") or f"unix:path={folder}/bus"


class Bus:
    """A connection to a bus. It is opened when needed, and again after it was lost."""

    def __init__(self, address: str) -> None:
        self._address = address
        self._connection: MessageBus | None = None
        self._next_try_s = 0.0

    async def call(
        self, service: str, path: str, method: str, signature: str = "", *arguments: object
    ) -> Any:
        """Return the first value of a method's answer; None: there is none.

        `method`: with its interface. Programs that do not run are not started.
        """
        connection = await self._connected()
        if connection is None:
            return None
        from dbus_fast import Message, MessageFlag, MessageType

        interface, _, member = method.rpartition(".")
        message = Message(
            destination=service, path=path, interface=interface, member=member,
            signature=signature, body=list(arguments), flags=MessageFlag.NO_AUTOSTART,
        )  # fmt: skip
        try:
            async with asyncio.timeout(_ANSWER_S):
                answer = await connection.call(message)
        except (OSError, EOFError):  # TimeoutError is one
            return None
        if answer is None or answer.message_type is not MessageType.METHOD_RETURN:
            return None
        return answer.body[0] if answer.body else None

    async def property(self, service: str, path: str, name: str) -> Any:
        """Return a property, given with its interface; None: it does not exist."""
        interface, _, member = name.rpartition(".")
        method = f"{_PROPERTIES}.Get"
        value = await self.call(service, path, method, "ss", interface, member)
        return None if value is None else value.value

    async def properties(self, service: str, path: str, interface: str) -> dict[str, Any]:
        """Return all properties of an interface."""
        values = await self.call(service, path, f"{_PROPERTIES}.GetAll", "s", interface)
        return {name: value.value for name, value in (values or {}).items()}

    async def close(self) -> None:
        """Close the connection."""
        connection, self._connection = self._connection, None
        if connection is None:
            return
        if connection.connected:
            connection.disconnect()
        with suppress(Exception):  # why it was lost; nobody else asks for it
            async with asyncio.timeout(_ANSWER_S):
                await connection.wait_for_disconnect()  # type: ignore[no-untyped-call]

    async def _connected(self) -> MessageBus | None:
        if self._connection is not None and self._connection.connected:
            return self._connection
        await self.close()
        if clock.steady_s() < self._next_try_s:
            return None
        self._next_try_s = clock.steady_s() + _RETRY_S
        if not await asyncio.to_thread(_prepare, self._address):
            return None
        from dbus_fast.aio import MessageBus
        from dbus_fast.errors import DBusFastError

        try:
            async with asyncio.timeout(_ANSWER_S):
                self._connection = await MessageBus(bus_address=self._address).connect()
        except (OSError, EOFError, DBusFastError):
            return None
        return self._connection


def _prepare(address: str) -> bool:
    """Import what takes a while; return False if there is no bus, so nothing is imported."""
    path = address.partition("unix:path=")[2].partition(",")[0]
    if path and not Path(path).exists():
        return False
    import dbus_fast.aio  # noqa: F401

    return True

"""Switch the start of this machine's node at login on and off. All functions block."""

import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Final, Protocol

from flamenco_p2p.autostart import linux, macos, service, windows
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.data_folder import default_folder, read_start_options
from flamenco_p2p.distribution import service as service_places
from flamenco_p2p.distribution.installation import lasting_command
from flamenco_p2p.system.errors import is_disk_full
from flamenco_p2p.wire.farm_info import Autostart

AUTOSTARTED: Final = "--autostarted"
"""The option with which the system starts the node: then no person is waiting for its output."""


class _System(Protocol):
    """Each system's module. All functions block, and may raise `Refused` or `OSError`."""

    def read_state(self) -> Autostart: ...

    def switch_on(self, command: Sequence[str], *, at_boot: bool) -> None: ...

    def switch_off(self) -> None: ...


_SYSTEMS: Final[Mapping[str, _System]] = {"win32": windows, "darwin": macos, "linux": linux}
_IS_SERVICE: Final = service_places.is_this_process()
_SYSTEM: Final = service if _IS_SERVICE else _SYSTEMS.get(sys.platform, linux)


def read_state() -> Autostart:
    return _SYSTEM.read_state()


def switch_on(data_dir: Path, *, at_boot: bool = False) -> None:
    """Replace any earlier entry, keeping the options of a running node. Raises `Refused`."""
    switch_off()
    with _as_refusal():
        _SYSTEM.switch_on(_start_command(data_dir), at_boot=at_boot)


def _start_command(data_dir: Path) -> tuple[str, ...]:
    if _IS_SERVICE:  # root's own data folder has no node
        options = read_start_options(service_places.data_folder())
        return (str(service_places.START), AUTOSTARTED, *options)
    command = (*lasting_command(), AUTOSTARTED, *read_start_options(data_dir))
    return command if data_dir == default_folder() else (*command, "--data-dir", str(data_dir))


def switch_off() -> None:
    """A running node continues. Raises `Refused`."""
    with _as_refusal():
        _SYSTEM.switch_off()


@contextmanager
def _as_refusal() -> Iterator[None]:
    try:
        yield
    except OSError as error:
        why = f"The start of the node cannot be changed: {error.strerror}."
        step = "Free some space on the disk of" if is_disk_full(error) else "Check who may write to"
        raise Refused(why, remedy=f"{step} {error.filename or Path.home()}.") from error

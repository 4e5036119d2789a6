"""Autostart on Linux: a unit of systemd, or an entry of the desktop where systemd cannot help."""

from __future__ import annotations

import getpass
import os
import shlex
from collections.abc import Iterable, Sequence
from enum import Enum, auto
from pathlib import Path
from typing import Final

import platformdirs

from flamenco_p2p.autostart.entries import (
    LINGERING_MARK,
    NAME,
    OFF,
    desktop_entry,
    remove_file,
    systemd_unit,
    write_file,
)
from flamenco_p2p.farm.errors import Refused
from flamenco_p2p.system.tools import output_of, text_of, user_id
from flamenco_p2p.wire.farm_info import Autostart

SYSTEM_UNITS: Final = Path("/etc/systemd/system")
SESSIONS: Final = (Path("/usr/share/xsessions"), Path("/usr/share/wayland-sessions"))
_UNIT: Final = f"{NAME}.service"
_LOGIN_TARGET: Final = "default.target"
_BOOT_TARGET: Final = "multi-user.target"
_DESKTOP_TARGET: Final = "graphical-session.target"


def read_state() -> Autostart:
    """Return whether this user's node starts by itself."""
    if _is_root() and (unit := SYSTEM_UNITS / _UNIT).exists() and _is_enabled("systemctl"):
        return Autostart(is_on=True, started_by=str(unit), at_boot=True)
    if (unit := _user_unit()).exists() and _is_enabled("systemctl", "--user"):
        waits_for_desktop = _DESKTOP_TARGET in text_of(unit)
        at_boot = not waits_for_desktop and _lingers()
        return Autostart(is_on=True, started_by=str(unit), at_boot=at_boot)
    if (entry := _desktop_entry()).exists() and will_start(text_of(entry), _desktop()):
        return Autostart(is_on=True, started_by=str(entry))
    return OFF


def switch_on(command: Sequence[str], *, at_boot: bool) -> None:
    """Start the node with this command from now on. Raises `Refused` and `OSError`."""
    # None: there is no instance of systemd for this user.
    desktop = output_of(
        "systemctl", "--user", "show", "--property=ActiveState", "--value", _DESKTOP_TARGET
    )
    if at_boot and _is_root():
        unit = systemd_unit(command, _BOOT_TARGET, user=getpass.getuser())
        write_file(SYSTEM_UNITS / _UNIT, unit.encode())
        _enable("systemctl")
    elif at_boot:
        if desktop is None:
            raise Refused(
                "This system has no instance of systemd for you, which could start the node.",
                remedy="Leave out --boot, or let the system's own service manager run the node.",
            )
        had_lingering = _lingers()
        if not had_lingering and output_of("loginctl", "enable-linger") is None:
            raise Refused(
                "You may not start programs here before you log in.",
                remedy=f"Allow it with `sudo loginctl enable-linger {getpass.getuser()}`, then try "
                "again.",
            )
        unit = systemd_unit(command, _LOGIN_TARGET, lingering=not had_lingering)
        write_file(_user_unit(), unit.encode())
        _enable("systemctl", "--user")
    else:
        _start_at_login(command, desktop)


def _start_at_login(command: Sequence[str], target_state: str | None) -> None:
    sessions = (text_of(path) for folder in SESSIONS for path in folder.glob("*.desktop"))
    starter = choose_starter(target_state, _desktop(), desktop_names(sessions))
    if starter is None:
        raise Refused(
            "Nothing here would start the node: systemd has no instance for you, and no desktop "
            "reads ~/.config/autostart.",
            remedy="Try it in a terminal of your desktop, or let your window manager or service "
            f"manager run this command: {shlex.join(command)}",
        )
    if starter is Starter.DESKTOP_ENTRY:
        write_file(_desktop_entry(), desktop_entry(command).encode())
        return
    target = _DESKTOP_TARGET if starter is Starter.UNIT_OF_DESKTOP else _LOGIN_TARGET
    write_file(_user_unit(), systemd_unit(command, target).encode())
    _enable("systemctl", "--user")


def switch_off() -> None:
    """Remove what starts the node. Raises `OSError`."""
    if _is_root() and (unit := SYSTEM_UNITS / _UNIT).exists():
        output_of("systemctl", "disable", _UNIT)
        unit.unlink()
        output_of("systemctl", "daemon-reload")
    if (unit := _user_unit()).exists():
        if text_of(unit).startswith(LINGERING_MARK):
            output_of("loginctl", "disable-linger")
        output_of("systemctl", "--user", "disable", _UNIT)
        remove_file(unit, _config().parent)
        output_of("systemctl", "--user", "daemon-reload")
    if (entry := _desktop_entry()).exists():
        remove_file(entry, _config().parent)


def _enable(*systemctl: str) -> None:
    """Link the unit to its target, after removing older links."""
    if output_of(*systemctl, "reenable", _UNIT) is None:
        switch_off()
        raise Refused(
            "systemd did not accept the unit that starts the node.",
            remedy="Its log says why: journalctl -e",
        )


def _is_enabled(*systemctl: str) -> bool:
    """Return False if people have disabled the unit."""
    state = output_of(*systemctl, "show", "--property=UnitFileState", "--value", _UNIT) or ""
    return state.strip() not in ("disabled", "masked")


def _desktop() -> str:
    return os.environ.get("XDG_CURRENT_DESKTOP", "")


def _lingers() -> bool:
    """Return whether this user's units run without a login."""
    answer = output_of("loginctl", "show-user", getpass.getuser(), "--property=Linger", "--value")
    return answer is not None and answer.strip() == "yes"


def _is_root() -> bool:
    return user_id() == 0


def _config() -> Path:
    return Path(platformdirs.user_config_dir())


def _user_unit() -> Path:
    return _config() / "systemd" / "user" / _UNIT


def _desktop_entry() -> Path:
    return _config() / "autostart" / f"{NAME}.desktop"


# --- Decide what starts the node at login on Linux: not every desktop offers every way.

# Their session managers follow the Desktop Application Autostart Specification. Window managers,
# such as i3, Sway and Hyprland, do not.
_READ_AUTOSTART: Final = frozenset(
    (
        *("budgie", "cinnamon", "cosmic", "dde", "deepin", "gnome", "kde", "lxde", "lxqt"),
        *("mate", "pantheon", "tde", "ukui", "unity", "x-cinnamon", "xfce"),
    )
)
_SWITCHED_OFF: Final = frozenset(("Hidden=true", "X-GNOME-Autostart-enabled=false"))


class Starter(Enum):
    """What starts the node at login."""

    UNIT_OF_DESKTOP = auto()
    DESKTOP_ENTRY = auto()
    UNIT_OF_LOGIN = auto()  # it starts before the desktop, so it has no display


def reads_autostart(desktop: str) -> bool:
    """Return whether a desktop starts the entries in `~/.config/autostart`.

    `desktop`: its names, separated by colons as in XDG_CURRENT_DESKTOP.
    """
    return not _READ_AUTOSTART.isdisjoint(desktop.lower().split(":"))


def choose_starter(target_state: str | None, desktop: str, installed: str) -> Starter | None:
    """Return the best way that will work; None if there is none.

    `target_state`: of `graphical-session.target`; None without systemd for this user. `desktop`:
    the names of the present desktop, "" outside of one. `installed`: those of all desktops.
    """
    if target_state is not None and "inactive" not in target_state:
        return Starter.UNIT_OF_DESKTOP
    if reads_autostart(desktop):
        return Starter.DESKTOP_ENTRY
    if target_state is not None:
        return Starter.UNIT_OF_LOGIN
    return Starter.DESKTOP_ENTRY if not desktop and reads_autostart(installed) else None


def will_start(entry: str, desktop: str) -> bool:
    """Return whether a desktop starts an entry; its settings can switch entries off."""
    is_read = not desktop or reads_autostart(desktop)
    return is_read and "Exec=" in entry and _SWITCHED_OFF.isdisjoint(entry.splitlines())


def desktop_names(sessions: Iterable[str]) -> str:
    """Return the names of the desktops that the files of login sessions describe."""
    return ":".join(
        line.removeprefix("DesktopNames=").replace(";", ":")
        for session in sessions
        for line in session.splitlines()
        if line.startswith("DesktopNames=")
    )

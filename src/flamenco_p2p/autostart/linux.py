"""Autostart on Linux: a unit of systemd, or an entry of the desktop where systemd cannot help."""

import getpass
import os
import re
import shlex
from collections.abc import Sequence
from pathlib import Path
from typing import Final

import platformdirs

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.distribution.installation import NAME, desktop_command, remove_file, write_file
from flamenco_p2p.system.tools import output_of, text_of, user_id
from flamenco_p2p.wire.farm_info import Autostart

SYSTEM_UNITS: Final = Path("/etc/systemd/system")
SESSIONS: Final = (Path("/usr/share/xsessions"), Path("/usr/share/wayland-sessions"))
_UNIT: Final = f"{NAME}.service"
_LOGIN_TARGET: Final = "default.target"
_BOOT_TARGET: Final = "multi-user.target"
_DESKTOP_TARGET: Final = "graphical-session.target"

# Their session managers follow the Desktop Application Autostart Specification. Window managers,
# such as i3, Sway and Hyprland, do not.
_READ_AUTOSTART: Final = frozenset((
    "budgie", "cinnamon", "cosmic", "dde", "deepin", "gnome", "kde", "lxde", "lxqt",
    "mate", "pantheon", "tde", "ukui", "unity", "x-cinnamon", "xfce",
))  # fmt: skip
_SWITCHED_OFF: Final = frozenset(("Hidden=true", "X-GNOME-Autostart-enabled=false"))

LINGERING_MARK: Final = "# Lingering was enabled for this unit."
"""In a unit for which `loginctl enable-linger` was called: switching it off undoes this, too."""
# Blender may use up the memory, and must not take the node along. When the node stops, it ends its
# programs itself, so that it can requeue their task. Units of users may not set `IOWeight`.
# With this `CPUWeight`, programs that people use get five times as much of the processor.
_UNIT_TEXT: Final = """\
{mark}[Unit]
Description=Render farm for Blender (flamenco-p2p)
{order}StartLimitIntervalSec=600
StartLimitBurst=5

[Service]
{user}ExecStart={command}
Restart=on-failure
RestartSec=10
KillMode=mixed
OOMPolicy=continue
CPUWeight=20
IOSchedulingClass=best-effort
IOSchedulingPriority=7

[Install]
WantedBy={target}
"""
_DESKTOP_ENTRY: Final = """\
[Desktop Entry]
Type=Application
Name=Render Farm
Comment=This computer's part of a Blender render farm
Exec={command}
NoDisplay=true
"""


def read_system_unit() -> Autostart:
    if (unit := SYSTEM_UNITS / _UNIT).exists() and _is_enabled("systemctl"):
        return Autostart(is_on=True, started_by=str(unit), at_boot=True)
    return Autostart(is_on=False)


def has_unit_of_root() -> bool:
    """Return whether this machine has a service that runs the node as root."""
    return "User=root" in text_of(SYSTEM_UNITS / _UNIT).splitlines()


def add_system_unit(command: Sequence[str], user: str) -> None:
    write_file(SYSTEM_UNITS / _UNIT, systemd_unit(command, _BOOT_TARGET, user=user).encode())
    _enable("systemctl")


def remove_system_unit() -> None:
    if (unit := SYSTEM_UNITS / _UNIT).exists():
        output_of("systemctl", "disable", _UNIT)
        unit.unlink()
        output_of("systemctl", "daemon-reload")


def read_state() -> Autostart:
    if _is_root() and (state := read_system_unit()).is_on:
        return state
    if (unit := _user_unit()).exists() and _is_enabled("systemctl", "--user"):
        waits_for_desktop = _DESKTOP_TARGET in text_of(unit)
        at_boot = not waits_for_desktop and _lingers()
        return Autostart(is_on=True, started_by=str(unit), at_boot=at_boot)
    entry, is_read = text_of(_desktop_entry()), not _desktop() or reads_autostart(_desktop())
    if is_read and "Exec=" in entry and _SWITCHED_OFF.isdisjoint(entry.splitlines()):
        return Autostart(is_on=True, started_by=str(_desktop_entry()))
    return Autostart(is_on=False)


def switch_on(command: Sequence[str], *, at_boot: bool) -> None:
    # None: there is no instance of systemd for this user.
    desktop = output_of(
        "systemctl", "--user", "show", "--property=ActiveState", "--value", _DESKTOP_TARGET
    )
    if at_boot and _is_root():
        add_system_unit(command, getpass.getuser())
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
        _add_user_unit(systemd_unit(command, _LOGIN_TARGET, lingering=not had_lingering))
    else:
        _start_at_login(command, desktop)


def _start_at_login(command: Sequence[str], target_state: str | None) -> None:
    """Use the best way that will work. `target_state`: of the desktop; None without systemd."""
    if target_state is not None and "inactive" not in target_state:
        _add_user_unit(systemd_unit(command, _DESKTOP_TARGET))
    elif target_state is not None and not reads_autostart(_desktop()):
        _add_user_unit(systemd_unit(command, _LOGIN_TARGET))  # before the desktop: no display
    elif reads_autostart(_desktop() or _installed_desktops()):
        write_file(_desktop_entry(), desktop_entry(command).encode())
    else:
        raise Refused(
            "After a restart of this machine, nothing would start the node: systemd has no "
            "instance for you, and no desktop reads ~/.config/autostart.",
            remedy="If it has a desktop, log in there and try again. Otherwise, let its service "
            f"manager or window manager run this command: {shlex.join(command)}",
        )


def _add_user_unit(unit: str) -> None:
    write_file(_user_unit(), unit.encode())
    _enable("systemctl", "--user")


def switch_off() -> None:
    if _is_root():
        remove_system_unit()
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
    state = output_of(*systemctl, "show", "--property=UnitFileState", "--value", _UNIT) or ""
    return state.strip() not in ("disabled", "masked")


def _desktop() -> str:
    return os.environ.get("XDG_CURRENT_DESKTOP", "")


def _installed_desktops() -> str:
    """Return the names of the desktops that the login screen offers, separated by colons."""
    sessions = "\n".join(text_of(path) for folder in SESSIONS for path in folder.glob("*.desktop"))
    return ":".join(re.findall(r"(?m)^DesktopNames=(.*)", sessions)).replace(";", ":")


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


def reads_autostart(desktop: str) -> bool:
    """Return whether a desktop, as XDG_CURRENT_DESKTOP names it, reads `~/.config/autostart`."""
    return not _READ_AUTOSTART.isdisjoint(desktop.lower().split(":"))


def systemd_unit(
    command: Sequence[str], target: str, *, user: str = "", lingering: bool = False
) -> str:
    """Return a unit that `target` starts. `user`: as whom a unit of the system runs."""
    program, *arguments = map(_systemd_word, command)
    # systemd replaces variables in the arguments, but not in the program's path.
    line = " ".join((program, *(each.replace("$", "$$") for each in arguments)))
    of_desktop = f"After={target}\nPartOf={target}\n" if target.startswith("graphical-") else ""
    return _UNIT_TEXT.format(
        mark=f"{LINGERING_MARK}\n" if lingering else "",
        order=of_desktop,
        user=f"User={user}\n" if user else "",
        command=line,
        target=target,
    )


def _systemd_word(text: str) -> str:
    escaped = text.replace("\\", "\\\\").replace('"', '\\"').replace("%", "%%")
    return f'"{escaped}"'


def desktop_entry(command: Sequence[str]) -> str:
    return _DESKTOP_ENTRY.format(command=desktop_command(command))

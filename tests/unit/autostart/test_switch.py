"""Switching the start at login on and off, with stand-ins for the programs of each system."""

import plistlib
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from flamenco_p2p.autostart import linux, macos, switch, windows
from flamenco_p2p.common.errors import Refused

COMMAND = ("/opt/flamenco-p2p", "--autostarted")
RUN_KEY = r"HKCU\Software\Microsoft\Windows\CurrentVersion\Run"


@pytest.fixture
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """An empty home folder of a user who is not root."""
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setattr(Path, "home", lambda: tmp_path)
    for name in ("XDG_CONFIG_HOME", "XDG_CURRENT_DESKTOP"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("APPDATA", str(tmp_path))
    monkeypatch.setattr(linux, "_is_root", lambda: False)
    monkeypatch.setattr(linux, "SESSIONS", (tmp_path / "sessions",))
    return tmp_path


class System:
    """Records the commands for a system, and answers those that begin like a known one."""

    def __init__(self, **answers: str | None) -> None:
        self.answers = answers
        self.commands: list[tuple[str, ...]] = []

    def __call__(self, *command: str) -> str | None:
        self.commands.append(command)
        return next((self.answers[word] for word in command if word in self.answers), "")


Install = Callable[..., System]


@pytest.fixture
def systemd(home: Path, monkeypatch: pytest.MonkeyPatch) -> Install:
    def install(**answers: str | None) -> System:
        system = System(**answers)
        monkeypatch.setattr(linux, "output_of", system)
        return system

    return install


@pytest.mark.parametrize(
    ("desktop", "target"),
    [("active\n", "graphical-session.target"), ("inactive\n", "default.target")],
)
@pytest.mark.linux
def test_systemd_starts_the_node_after_the_desktop_if_it_knows_one(
    home: Path, systemd: Install, desktop: str, target: str
) -> None:
    system = systemd(show=desktop)
    linux.switch_on(COMMAND, at_boot=False)
    unit = home / ".config/systemd/user/flamenco-p2p.service"
    assert f"WantedBy={target}" in unit.read_text()
    assert system.commands[-1] == ("systemctl", "--user", "reenable", "flamenco-p2p.service")
    state = linux.read_state()
    assert (state.is_on, state.at_boot, state.started_by) == (True, False, str(unit))
    linux.switch_off()
    assert ("systemctl", "--user", "disable", "flamenco-p2p.service") in system.commands
    assert [*home.iterdir()] == []


@pytest.mark.linux
def test_a_desktop_that_systemd_does_not_know_starts_the_node(
    home: Path, systemd: Install, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_CURRENT_DESKTOP", "XFCE")
    systemd(show="inactive\n")
    linux.switch_on(COMMAND, at_boot=False)
    assert linux.read_state().started_by == str(home / ".config/autostart/flamenco-p2p.desktop")


@pytest.mark.parametrize("desktop", ["i3", "sway", "Hyprland"])
def test_a_window_manager_gets_a_unit_or_the_command_to_run(
    home: Path, systemd: Install, monkeypatch: pytest.MonkeyPatch, desktop: str
) -> None:
    monkeypatch.setenv("XDG_CURRENT_DESKTOP", desktop)
    systemd(show=None)
    with pytest.raises(
        Refused, match=r"^After a restart.* run this command: /opt/flamenco-p2p --autostarted"
    ):
        linux.switch_on(COMMAND, at_boot=False)
    systemd(show="inactive\n")
    linux.switch_on(COMMAND, at_boot=False)
    assert "WantedBy=default.target" in Path(linux.read_state().started_by).read_text()


@pytest.mark.linux
def test_the_start_is_on_only_while_something_will_start_the_node(
    home: Path, systemd: Install, monkeypatch: pytest.MonkeyPatch
) -> None:
    systemd(show=None)
    (home / "sessions").mkdir()
    (home / "sessions/xfce.desktop").write_text("[Desktop Entry]\nDesktopNames=XFCE;\n")
    linux.switch_on(COMMAND, at_boot=False)
    entry = Path(linux.read_state().started_by)
    monkeypatch.setenv("XDG_CURRENT_DESKTOP", "i3")
    assert not linux.read_state().is_on
    monkeypatch.setenv("XDG_CURRENT_DESKTOP", "XFCE")
    entry.write_text(entry.read_text() + "Hidden=true\n")
    assert not linux.read_state().is_on
    systemd(show="active\n")
    linux.switch_on(COMMAND, at_boot=False)
    systemd(show="disabled\n")
    assert not linux.read_state().is_on


def test_a_start_with_the_machine_needs_lingering_only_while_it_is_on(
    home: Path, systemd: Install
) -> None:
    system = systemd(show="inactive\n")
    linux.switch_on(COMMAND, at_boot=True)
    assert ("loginctl", "enable-linger") in system.commands
    system = systemd(**{"show-user": "yes\n"})
    assert linux.read_state().at_boot
    linux.switch_off()
    assert ("loginctl", "disable-linger") in system.commands


def test_a_unit_that_systemd_refuses_leaves_nothing(home: Path, systemd: Install) -> None:
    systemd(show="inactive\n", reenable=None)
    with pytest.raises(Refused, match="journalctl"):
        linux.switch_on(COMMAND, at_boot=False)
    assert [*home.iterdir()] == []


def test_lingering_that_people_enabled_stays(home: Path, systemd: Install) -> None:
    system = systemd(**{"show": "inactive\n", "show-user": "yes\n"})
    linux.switch_on(COMMAND, at_boot=True)
    linux.switch_off()
    assert ("loginctl", "disable-linger") not in system.commands


def test_a_start_with_the_machine_is_refused_where_it_is_impossible(
    home: Path, systemd: Install
) -> None:
    systemd(show=None)
    with pytest.raises(Refused, match="Leave out --boot"):
        linux.switch_on(COMMAND, at_boot=True)
    systemd(**{"show": "inactive\n", "enable-linger": None})
    with pytest.raises(Refused, match="sudo loginctl enable-linger"):
        linux.switch_on(COMMAND, at_boot=True)
    assert not linux.read_state().is_on


def test_root_starts_the_node_by_a_unit_of_the_system(
    home: Path, systemd: Install, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(linux, "_is_root", lambda: True)
    monkeypatch.setattr(linux, "SYSTEM_UNITS", home / "etc")
    system = systemd()
    linux.switch_on(COMMAND, at_boot=True)
    assert "WantedBy=multi-user.target" in (home / "etc/flamenco-p2p.service").read_text()
    assert system.commands[-1] == ("systemctl", "reenable", "flamenco-p2p.service")
    assert linux.read_state().at_boot
    linux.switch_off()
    assert [*home.rglob("*.service")] == []


def test_macos_starts_the_node_by_a_launch_agent_or_daemon(
    home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(macos, "DAEMONS", home / "daemons")
    monkeypatch.setenv("SUDO_USER", "anna")
    macos.switch_on(COMMAND, at_boot=False)
    agent = home / "Library/LaunchAgents/org.flamenco-p2p.plist"
    assert plistlib.loads(agent.read_bytes())["ProgramArguments"] == [*COMMAND]
    assert macos.read_state().started_by == str(agent)
    macos.switch_on(COMMAND, at_boot=True)
    assert macos.read_state().at_boot
    daemon = home / "daemons/org.flamenco-p2p.plist"
    assert plistlib.loads(daemon.read_bytes())["UserName"] == "anna"
    macos.switch_off()
    assert not macos.read_state().is_on
    assert [*home.rglob("*.plist")] == []


def test_windows_starts_the_node_by_the_registry_without_a_window(
    home: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "pythonw.exe").touch()
    system = System(schtasks=None)
    monkeypatch.setattr(windows, "output_of", system)
    windows.switch_on((str(tmp_path / "python.exe"), "-m", "a b"), at_boot=False)
    (command,) = system.commands
    assert command[:5] == ("reg", "add", RUN_KEY, "/v", "flamenco-p2p")
    assert command[8] == subprocess.list2cmdline([tmp_path / "pythonw.exe"]) + ' -m "a b"'
    assert not windows.read_state().at_boot
    windows.switch_off()
    assert system.commands[-1] == ("reg", "delete", RUN_KEY, "/v", "flamenco-p2p", "/f")


def test_windows_starts_a_command_that_is_too_long_for_the_registry_by_a_batch_file(
    home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(windows, "output_of", System(schtasks=None, query=None))
    windows.switch_on((r"C:\py.exe", "--data-dir", f"D:\\100% ü & {'x' * 250}\\"), at_boot=False)
    script = Path(windows.read_state().started_by)
    assert script.parent.name == "Startup"
    assert f'"" "C:\\py.exe" "--data-dir" "D:\\100%% ü & {"x" * 250}\\\\"' in script.read_text(
        "utf-8"
    )
    windows.switch_off()
    assert not script.exists()


@pytest.mark.parametrize(("first_byte", "is_on"), [("02", True), ("03", False)])
def test_windows_does_not_start_a_node_that_people_disabled_in_the_task_manager(
    home: Path, monkeypatch: pytest.MonkeyPatch, first_byte: str, *, is_on: bool
) -> None:
    value = f"    flamenco-p2p    REG_BINARY    {first_byte}0000000000000000000000"
    monkeypatch.setattr(windows, "output_of", System(schtasks=None, query=value))
    assert windows.read_state().is_on is is_on


def test_windows_starts_the_node_with_the_machine_by_a_task(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    system = System(schtasks="flamenco-p2p    N/A    Ready\n")
    monkeypatch.setattr(windows, "output_of", system)
    windows.switch_on(COMMAND, at_boot=True)
    assert system.commands[0][:4] == ("schtasks", "/Create", "/TN", "flamenco-p2p")
    assert windows.read_state().at_boot
    windows.switch_off()
    assert ("schtasks", "/Delete", "/TN", "flamenco-p2p", "/F") in system.commands


def test_windows_says_who_may_start_the_node_with_the_machine(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(windows, "output_of", System(schtasks=None))
    with pytest.raises(Refused, match="opened as administrator"):
        windows.switch_on(COMMAND, at_boot=True)


@pytest.mark.skipif(not Path("/dev/full").exists(), reason="needs a full disk")
@pytest.mark.linux
def test_a_full_disk_is_named_and_leaves_the_start_off(
    home: Path, systemd: Install, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_CURRENT_DESKTOP", "XFCE")
    systemd(show=None)
    entry = home / ".config/autostart/flamenco-p2p.desktop"
    entry.parent.mkdir(parents=True)
    entry.touch()
    assert not linux.read_state().is_on
    entry.unlink()
    entry.symlink_to("/dev/full")
    monkeypatch.setattr(linux, "switch_off", lambda: None)  # it would remove the link
    with pytest.raises(Refused, match=r"Free some space on the disk of .*\.desktop"):
        switch.switch_on(home / "data")
    assert [*entry.parent.iterdir()] == []

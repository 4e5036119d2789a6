"""The installed program, from the first click to its removal."""

import shutil
import signal
import urllib.request
from collections.abc import Iterator
from pathlib import Path

import pytest

from downloads.windows import launcher
from flamenco_p2p import __version__
from flamenco_p2p.distribution.archives import write_addon_with_node
from flamenco_p2p.worker.programs import EMBEDDED_SCRIPT
from tests.integration.windows.farms.built_downloads import (
    INSTALLED,
    built,
    linux_program,
    run_installer,
)
from tests.integration.windows.farms.machines import (
    HOME,
    Machine,
    eventually,
    on_windows,
    processes,
    run,
)
from tests.integration.windows.wine import (
    BLENDERS_PYTHON,
    LIMIT_S,
    PYTHON,
    ROOT,
    on_drive_z,
)
from tests.trials.software import interrupted_installer

__all__ = ["built", "linux_program"]  # fixtures

COMMAND = rf"{HOME}\AppData\Local\Microsoft\WindowsApps\flamenco-p2p.cmd"
MENU_ENTRY = rf"{HOME}\AppData\Roaming\Microsoft\Windows\Start Menu\Programs\Render Farm.lnk"
NODE = "flamenco_p2p.cli"
ECHO = ("submit", "--type", "echo-sleep-test", "--set", "message=hello", "--wait")
BROWSER = "import sys, uuid; open(f'C:/pages/{uuid.uuid4()}', 'w').write(sys.argv[1])"
BLENDER = f"import runpy; runpy.run_path({on_drive_z(EMBEDDED_SCRIPT)!r}, run_name='__main__')"
PORTABLE = r"C:\Any where\blender.exe"
# Steam and other launchers run Blender in a job object, whose programs all end with it.
AS_AN_ARTIST = f"""
import ctypes, runpy, sys, bpy
from ctypes import c_uint32, c_void_p
system, limits = ctypes.windll.kernel32, (c_uint32 * 36)()
limits[4] = 0x2000 | 0x800  # KILL_ON_JOB_CLOSE, BREAKAWAY_OK
job = c_void_p(system.CreateJobObjectW(None, None))
assert system.SetInformationJobObject(job, 9, limits, ctypes.sizeof(limits))
assert system.AssignProcessToJobObject(job, c_void_p(-1))
sys.stdout.reconfigure(encoding="utf-8")
bpy.app.binary_path = {PORTABLE!r}
bpy.ops.wm.read_userpref()
runpy.run_path({on_drive_z(ROOT / "tests/integration/addon/blender/with_its_node.py")!r})
"""

pytestmark = [pytest.mark.timeout(4 * LIMIT_S), pytest.mark.in_order]


@pytest.fixture(scope="module")
def installed(windows, built: dict[str, Path]) -> Machine:
    """A machine with a browser and a Blender in its usual place, after the installer has run."""
    blender = windows.file(r"C:\Program Files\Blender Foundation\Blender 5.2\blender.exe")
    blender.parent.mkdir(parents=True)
    blender.write_bytes(launcher(BLENDERS_PYTHON, BLENDER))
    windows.file("C:/browser.exe").write_bytes(launcher(PYTHON.replace(".exe", "w.exe"), BROWSER))
    key = r"HKCR\http\shell\open"
    run(windows.start, "reg", "delete", key, "/f")
    run(windows.start, "reg", "add", rf"{key}\command", "/d", r'"C:\browser.exe" "%1"', "/f")
    run_installer(windows.start, built[".exe"], "/S")
    return on_windows(windows, rf"{INSTALLED}\flamenco-p2p.exe")


@pytest.fixture
def pc(installed: Machine, windows) -> Iterator[Machine]:
    shutil.rmtree(windows.file("C:/pages"), ignore_errors=True)
    windows.file("C:/pages").mkdir()
    yield installed
    for process in processes(windows, "Programs\\flamenco-p2p"):
        process.kill()
    assert "Traceback" not in installed.log(), installed.log()


def click(windows) -> None:
    """Start the menu entry's target. Wine cannot follow a shortcut with this user's name."""
    target = rf"{INSTALLED}\Render Farm.exe"
    assert target.encode("cp1252", "replace") in windows.file(MENU_ENTRY).read_bytes()
    windows.control("wine", "start", "/wait", target)


def wait_for_pages(windows, count: int) -> list[str]:
    def opened() -> list[str]:
        return [*filter(None, map(Path.read_text, windows.file("C:/pages").iterdir()))]

    try:
        eventually(lambda: len(opened()) >= count)
    except AssertionError as error:  # a click prints nothing; a dialog's text is an argument
        running = (" ".join(one.info["cmdline"]).strip() for one in processes(windows, ".exe"))
        error.add_note("\n".join((*running, on_windows(windows).log()[-3000:])))
        raise
    return opened()


def test_the_command_works_for_a_user_with_any_name(pc, windows) -> None:
    assert windows.file(COMMAND).read_bytes().isascii()
    assert "flamenco-p2p 0." in run(windows.start, "cmd", "/c", COMMAND, "--version")


def test_two_clicks_start_one_node_without_a_window_which_renders(pc, windows, shot) -> None:
    click(windows)
    click(windows)
    assert wait_for_pages(windows, 2) == [pc.url] * 2
    eventually(lambda: len(processes(windows, NODE)) == 1)
    consoles = [" ".join(one.info["cmdline"]) for one in processes(windows, "conhost")]
    assert consoles
    assert all("--headless" in one for one in consoles), consoles

    shutil.copytree(shot.project, windows.file("C:/shot"))
    pc.run("submit", r"C:\shot\shot.blend", "--wait")
    shot.check(windows.file("C:/shot/render"))

    urllib.request.urlopen(f"{pc.url}/api/p2p/v1/node/quit", b"").close()  # noqa: S310
    try:
        eventually(lambda: not processes(windows, "python"))
    except AssertionError as error:
        left = (" ".join(one.info["cmdline"]).strip() for one in processes(windows, "python"))
        error.add_note("\n".join((*left, pc.log()[-3000:])))
        raise


@pytest.fixture
def lasting_dialogs(installed: Machine, windows) -> Iterator[None]:
    """Let Wine keep windows open without a screen. Otherwise a dialog's program ends at once."""

    def restart_after(*change: str) -> None:
        run(windows.start, "reg", *change, "/f")
        windows.shut_down()
        windows.boot(lists_drives=False)

    setting = (r"HKCU\Software\Wine\Drivers", "/v", "Graphics")
    restart_after("add", *setting, "/d", "null")
    yield
    restart_after("delete", *setting)


@pytest.mark.usefixtures("lasting_dialogs")
def test_a_click_that_fails_says_why_in_a_dialog(pc, windows, monkeypatch) -> None:
    monkeypatch.setitem(windows.variables, "FLAMENCO_P2P_DATA_DIR", r"C:\browser.exe\data")
    click(windows)
    eventually(lambda: processes(windows, r"The data folder C:\browser.exe\data cannot be used"))


def relabel(program: Path, version: str) -> None:
    (program / "python/packages/flamenco_p2p/_version.py").write_text(f"__version__ = '{version}'")


def test_it_starts_after_each_kill_of_an_installer_and_goes_back_only_on_request(
    pc, windows, built
) -> None:
    shutil.unpack_archive(built[".zip"], windows.file("C:/newer"))
    newer, script = r"C:\newer\flamenco-p2p", on_drive_z(Path(interrupted_installer.__file__))
    relabel(windows.file(newer), "8.0.0")
    pc.start("--solo")
    for step, version in (
        ("os.rename *._pth", __version__),
        (r"os.rename *\flamenco_p2p\clock.py", "8.0.0"),
    ):
        argv = (rf"{newer}\python\python.exe", script, "kill", step, newer, INSTALLED)
        assert "interrupted" in run_installer(windows.start, *argv, expect=signal.SIGTERM)
        assert version in pc.run("--version")
    assert pc.node.wait(LIMIT_S) == 0
    shutil.rmtree(windows.file(newer))
    shutil.rmtree(windows.file(rf"{INSTALLED}\python\Lib"))  # forwarding needs none of it
    words = ["", 'a "b\\" c', "C:\\渲 染\\"]
    echo = (rf"{INSTALLED}\python\python.exe", "-c", "import sys; exit(ascii(sys.argv[1:]))")
    assert run(windows.start, *echo, *words, expect=1).strip() == ascii(words)
    click(windows)
    wait_for_pages(windows, 1)
    pc.run(*ECHO)

    run_installer(windows.start, built[".exe"], "/S", expect=2)
    assert "8.0.0" in pc.run("--version")
    run_installer(windows.start, built[".exe"], "/S", "/ALLOWOLDER")
    assert __version__ in pc.run("--version")
    assert [path.name for path in windows.file(INSTALLED).parent.iterdir()] == ["flamenco-p2p"]


def test_it_is_updated_from_a_neighbour(pc, linux, windows) -> None:
    click(windows)
    wait_for_pages(windows, 1)
    linux.start("--name", "box", "--no-worker", "--join", pc.url.removeprefix("http://"))
    eventually(lambda: linux.get("/api/p2p/v1/update")["offer"])
    linux.run("settings", "update_trial", "2s")
    linux.run("update", "--wait")
    assert [one["state"] for one in linux.get("/api/p2p/v1/update")["machines"]] == ["current"] * 2
    assert "9.0.0" in pc.run("--version")
    linux.run("leave", "--yes")
    pc.run("stop")

    click(windows)
    assert len(wait_for_pages(windows, 2)) == 2
    pc.run(*ECHO)
    assert windows.file("C:/new compiler").exists()


def test_uninstall_leaves_nothing_of_a_running_node(pc, windows) -> None:
    click(windows)
    wait_for_pages(windows, 1)
    assert "when you log in" in pc.run("autostart", "on")
    places = [pc.data_dir, *map(windows.file, (INSTALLED, COMMAND, MENU_ENTRY))]
    pc.run("uninstall", "--yes")
    eventually(lambda: not any(map(Path.exists, places)))
    key = r"HKCU\Software\Microsoft\Windows\CurrentVersion"
    assert "flamenco" not in run(windows.start, "reg", "query", key, "/s")


def test_the_addon_starts_a_node_that_needs_neither_it_nor_blenders_process(
    windows, built, linux, tmp_path: Path
) -> None:
    def in_blender(*steps: str) -> None:
        run_installer(windows.start, BLENDERS_PYTHON, r"C:\artist.py", "--", *steps)

    own = rf"{HOME}\AppData\Local\flamenco-p2p"
    pc = on_windows(windows, rf"{own}\program\current\flamenco-p2p\flamenco-p2p.exe")
    windows.file("C:/artist.py").write_text(AS_AN_ARTIST, "utf-8")
    windows.file(PORTABLE).parent.mkdir()
    windows.file(PORTABLE).write_bytes(launcher(BLENDERS_PYTHON, BLENDER))
    write_addon_with_node(built[".zip"], addon := tmp_path / "addon.zip")
    in_blender(f"install={on_drive_z(addon)}", "click", "uninstall")
    assert not [*windows.file(HOME).rglob("flamenco_p2p_addon")]
    assert len(processes(windows, NODE)) == 1
    consoles = [" ".join(one.info["cmdline"]) for one in processes(windows, "conhost")]
    assert consoles
    assert all("--headless" in one for one in consoles), consoles
    key = r"HKCU\Software\Microsoft\Windows\CurrentVersion\Run"
    assert r"current\flamenco-p2p\python\pythonw.exe" in run(windows.start, "reg", "query", key)
    with urllib.request.urlopen(f"{pc.url}/get/{built['.zip'].name}") as answer:  # noqa: S310
        assert answer.read() == built[".zip"].read_bytes()

    linux.start("--name", "box", "--no-worker", "--join", pc.url.removeprefix("http://"))
    eventually(lambda: linux.get("/api/p2p/v1/update")["offer"])
    linux.run("settings", "update_trial", "2s")
    linux.run("update", "--wait")
    assert {one["version"] for one in linux.get("/api/p2p/v1/update")["machines"]} == {"9.0.0"}
    assert "Traceback" not in pc.log()

    in_blender(f"install={on_drive_z(addon)}", "remove")
    assert [*windows.file(own).rglob("*")] == []
    assert not processes(windows, NODE)
    assert "flamenco" not in run(windows.start, "reg", "query", key)

"""The zip and the installer, built from this checkout, from the first click to their removal."""

from __future__ import annotations

import shutil
import signal
import subprocess
import urllib.request
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import pytest

import downloads.windows
from downloads import pythons, signing
from downloads.release_files import obstacles
from downloads.windows import launcher
from flamenco_p2p import __version__
from flamenco_p2p.distribution.archives import addon_name, write_addon_with_node
from flamenco_p2p.worker.programs import EMBEDDED_SCRIPT
from tests import NO_POWER
from tests.integration.farm.api.requests import eventually
from tests.integration.network.lab.namespaces import in_the_machines_network
from tests.integration.windows.farms.machines import HOME, Machine, on_windows, processes, run
from tests.integration.windows.wine import (
    LIMIT_S,
    PYTHON,
    ROOT,
    keep_wake_ups,
    new_windows,
    on_drive_z,
)
from tests.support import blender_mirror
from tests.trials.software import interrupted_installer
from tests.trials.software.installations import install
from tests.trials.software.strangers import DATA_FILES, DATA_FOLDERS, Strangers

INSTALLED = rf"{HOME}\AppData\Local\Programs\flamenco-p2p"
COMMAND = rf"{HOME}\AppData\Local\Microsoft\WindowsApps\flamenco-p2p.cmd"
MENU_ENTRY = rf"{HOME}\AppData\Roaming\Microsoft\Windows\Start Menu\Programs\Render Farm.lnk"
NODE = "flamenco_p2p.cli"
ECHO = ("submit", "--type", "echo-sleep-test", "--set", "message=hello", "--wait")
BROWSER = "import sys, uuid; open(f'C:/pages/{uuid.uuid4()}', 'w').write(sys.argv[1])"
BLENDER = f"import runpy; runpy.run_path({on_drive_z(EMBEDDED_SCRIPT)!r}, run_name='__main__')"
# After installing an extension, the embedded Blender may crash while Wine unloads its libraries.
END_AT_ONCE = "import os, _winapi; os._exit = lambda code: _winapi.TerminateProcess(-1, code)\n"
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

# An installer handles thousands of files, which takes Wine minutes on a busy machine.
run_installer = partial(run, limit_s=3 * LIMIT_S)
pytestmark = [pytest.mark.timeout(8 * LIMIT_S), pytest.mark.in_order]


@pytest.fixture(scope="module")
def built(wheel: Path, tmp_path_factory: pytest.TempPathFactory) -> dict[str, Path]:
    """The downloads by their suffix."""
    fetch = pythons.fetch_for_windows

    def fetch_for_wine(folder: Path, **options: bool) -> bool:
        is_portable = fetch(folder, **options)
        keep_wake_ups(folder)
        return is_portable

    with pytest.MonkeyPatch.context() as patch, in_the_machines_network():
        patch.setenv("UV_PYTHON_DOWNLOADS", "never")
        patch.setattr(pythons, "fetch_for_windows", fetch_for_wine)
        patch.setattr(downloads.windows, "COMPRESSOR", "zlib")  # saves a minute
        folder, version = tmp_path_factory.mktemp("build"), wheel.name.split("-")[1]
        return {path.suffix: path for path, _ in downloads.windows.build(wheel, folder, version)}


@pytest.fixture(scope="module")
def installed(windows, built: dict[str, Path]) -> Machine:
    """A machine with a browser and a Blender in its usual place, after the installer has run."""
    blender = windows.file(r"C:\Program Files\Blender Foundation\Blender 5.0\blender.exe")
    blender.parent.mkdir(parents=True)
    blender.write_bytes(launcher(PYTHON, BLENDER))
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


@pytest.fixture
def linux_program(wheel: Path, tmp_path: Path) -> list[object]:
    """A later version, in which job types see that it is one."""
    package = install(wheel, tmp_path / "python")
    (package / "_version.py").write_text("__version__ = '9.0.0'\n")
    runner, start = package / "compiler" / "script_runner.py", 'if __name__ == "__main__":\n'
    mark = "    if sys.platform == 'win32': open('C:/new compiler', 'w').close()\n"
    runner.write_text(runner.read_text("utf-8").replace(start, start + mark), "utf-8")
    return [tmp_path / "python/bin/flamenco-p2p"]


def click(windows) -> None:
    """Start the menu entry's target. Wine cannot follow a shortcut with this user's name."""
    target = rf"{INSTALLED}\Render Farm.exe"
    assert target.encode("cp1252", "replace") in windows.file(MENU_ENTRY).read_bytes()
    windows.control("wine", "start", "/wait", target)


def wait_for_pages(windows, count: int) -> list[str]:
    def opened() -> list[str]:
        return [*filter(None, map(Path.read_text, windows.file("C:/pages").iterdir()))]

    try:
        eventually(lambda: len(opened()) >= count, LIMIT_S)
    except AssertionError as error:  # a click prints nothing; a dialog's text is an argument
        running = (" ".join(one.info["cmdline"]).strip() for one in processes(windows, ".exe"))
        error.add_note("\n".join((*running, on_windows(windows).log()[-3000:])))
        raise
    return opened()


def test_each_download_passes_the_check_before_a_release_whatever_another_python_has_set(
    built, tmp_path: Path
) -> None:
    (dist := tmp_path / "dist").mkdir()
    for file in built.values():
        (dist / file.name).symlink_to(file)
    write_addon_with_node(built[".zip"], dist / addon_name(built[".zip"].name))
    source = blender_mirror.embedded_as_program(on_drive_z(EMBEDDED_SCRIPT))
    blender = launcher(f"{PYTHON} -E", END_AT_ONCE + source)
    blender_mirror.release(tmp_path / "mirror", "windows-x64", "blender.exe", blender)
    with (
        new_windows(tmp_path / "wine") as windows,
        blender_mirror.served(tmp_path / "mirror") as url,
    ):
        windows.file("C:/click.py").write_text("raise SystemExit('of another program')")
        windows.variables |= NO_POWER | dict.fromkeys(("PYTHONPATH", "PYTHONHOME"), "C:\\")
        check = ("-E", "-m", "downloads.check", f"--dist={on_drive_z(dist)}", f"--mirror={url}")
        run(partial(windows.start, PYTHON, cwd=ROOT), *check, limit_s=6 * LIMIT_S)
        assert not windows.file(INSTALLED).exists()
    assert not [reason for reason in obstacles(dist, __version__) if "windows" in reason]


def test_a_program_in_the_users_folder_deletes_itself_from_its_page(windows, built) -> None:
    own = rf"{HOME}\AppData\Local\flamenco-p2p"
    shutil.unpack_archive(built[".zip"], windows.file(rf"{own}\program\current"))
    shutil.copy(built[".zip"], windows.file(rf"{own}\program\current"))  # as released add-ons do
    pc = on_windows(windows, rf"{own}\program\current\flamenco-p2p\flamenco-p2p.exe")
    pc.start("--solo", "--no-worker")
    report = pc.remove_from_page()
    assert report["problem"] == ""
    assert [rf"{own}\program" in remark for remark in report["remarks"]] == [True]
    assert pc.node.wait(LIMIT_S) == 0
    eventually(lambda: not windows.file(own).exists(), LIMIT_S)
    eventually(lambda: not [*windows.file(rf"{HOME}\Temp").glob("flamenco-p2p-*.cmd")])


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
    eventually(lambda: not any(map(Path.exists, places)), LIMIT_S)
    key = r"HKCU\Software\Microsoft\Windows\CurrentVersion"
    assert "flamenco" not in run(windows.start, "reg", "query", key, "/s")


def test_peoples_files_outlast_install_start_update_leave_and_removal(
    windows, built, linux, monkeypatch
) -> None:
    place, disk, strangers = windows.file("C:/tools/farm"), windows.file("C:/disk"), Strangers()
    strangers.fill(place, ("", "python", "python/Lib", "python/packages", "../farm.unpacked"))
    strangers.write(disk, DATA_FILES)
    strangers.write(windows.file("C:/taken"), ("python/python.exe", "uninstall.exe"))
    run_installer(windows.start, built[".exe"], "/S", r"/D=C:\taken", expect=2)
    run_installer(windows.start, built[".exe"], "/S", r"/D=C:\tools\farm")
    strangers.fill(place, ("python/DLLs", "python/packages/click", "../farm.new"))

    monkeypatch.setitem(windows.variables, "FLAMENCO_P2P_DATA_DIR", r"C:\disk")
    pc = on_windows(windows, r"C:\tools\farm\flamenco-p2p.exe", data=disk)
    pc.start("--no-worker")
    strangers.fill(pc.data_dir, DATA_FOLDERS)
    linux.start("--name", "box", "--no-worker", "--join", pc.url.removeprefix("http://"))
    eventually(lambda: linux.get("/api/p2p/v1/update")["offer"], LIMIT_S)
    linux.run("settings", "update_trial", "2s")
    linux.run("update", "--wait")
    assert "9.0.0" in pc.run("--version")
    pc.run("leave", "--yes")
    pc.run("uninstall", "--yes", "--lose-results")
    pc.node.wait(LIMIT_S)

    eventually(lambda: not strangers.others_in(place.parent) + strangers.others_in(disk), LIMIT_S)
    assert strangers.lost() == []


def test_the_addon_starts_a_node_that_needs_neither_it_nor_blenders_process(
    windows, built, linux, tmp_path: Path
) -> None:
    def in_blender(*steps: str) -> None:
        run_installer(windows.start, PYTHON, r"C:\artist.py", "--", *steps)

    own = rf"{HOME}\AppData\Local\flamenco-p2p"
    pc = on_windows(windows, rf"{own}\program\current\flamenco-p2p\flamenco-p2p.exe")
    windows.file("C:/artist.py").write_text(AS_AN_ARTIST, "utf-8")
    windows.file(PORTABLE).parent.mkdir()
    windows.file(PORTABLE).write_bytes(launcher(PYTHON, BLENDER))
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
    eventually(lambda: linux.get("/api/p2p/v1/update")["offer"], LIMIT_S)
    linux.run("settings", "update_trial", "2s")
    linux.run("update", "--wait")
    assert {one["version"] for one in linux.get("/api/p2p/v1/update")["machines"]} == {"9.0.0"}
    assert "Traceback" not in pc.log()

    in_blender(f"install={on_drive_z(addon)}", "remove")
    assert [*windows.file(own).rglob("*")] == []
    assert not processes(windows, NODE)
    assert "flamenco" not in run(windows.start, "reg", "query", key)


@pytest.mark.parametrize("way", ["P12", "COMMAND"])
def test_each_native_file_is_signed_once_and_still_runs(way, windows, tmp_path, monkeypatch):
    key, certificate, both = (tmp_path / name for name in ("key", "certificate", "both.p12"))
    for command in (
        f"req -x509 -newkey rsa:2048 -nodes -subj /CN=test -keyout {key} -out {certificate}",
        f"pkcs12 -export -inkey {key} -in {certificate} -out {both} -passout pass:",
    ):
        subprocess.run(["openssl", *command.split()], check=True, capture_output=True)
    sign = f'osslsigncode sign -certs {certificate} -key {key} -in "$1" -out "$1.new"'
    ways = {"P12": str(both), "COMMAND": f'{sign} && mv "$1.new" "$1"'}
    monkeypatch.setenv(f"SIGN_WINDOWS_{way}", ways[way])
    (folder := tmp_path / "program/a b").mkdir(parents=True)
    (folder / "text.txt").write_text("MZ")
    (program := folder / "hello.exe").write_bytes(launcher(PYTHON, "print('hello')"))
    library = Path(shutil.copy(next(windows.file("C:/Python311").rglob("_core*.pyd")), folder))
    assert signing.sign_for_windows(folder.parent)
    signed = program.read_bytes()
    for file in (program, library):
        verify = ["osslsigncode", "verify", "-CAfile", certificate, "-in", file]
        subprocess.run(verify, check=True, capture_output=True)
    assert "hello" in run(windows.start, program)
    signing.sign_for_windows(folder.parent)
    assert program.read_bytes() == signed

"""The downloads are fit for a release, and take nothing with them but themselves."""

import shutil
import subprocess
from functools import partial
from pathlib import Path

import pytest

from downloads import signing
from downloads.release_files import DOWNLOADS, obstacles
from downloads.windows import launcher
from flamenco_p2p import __version__
from flamenco_p2p.common.machine.own_folders import MARK, list_text
from flamenco_p2p.distribution.archives import addon_name, write_addon_with_node
from flamenco_p2p.distribution.replacing import files_in
from flamenco_p2p.worker.programs import EMBEDDED_SCRIPT
from tests import NO_POWER
from tests.integration.windows.farms.built_downloads import (
    INSTALLED,
    built,
    linux_program,
    run_installer,
)
from tests.integration.windows.farms.machines import HOME, eventually, on_windows, run
from tests.integration.windows.wine import (
    BLENDERS_PYTHON,
    LIMIT_S,
    PYTHON,
    ROOT,
    Windows,
    new_windows,
    on_drive_z,
)
from tests.support import blender_mirror
from tests.trials.software.strangers import DATA_FILES, DATA_FOLDERS, Strangers

__all__ = ["built", "linux_program"]  # fixtures

# After installing an extension, the embedded Blender may crash while Wine unloads its libraries.
END_AT_ONCE = "import os, _winapi; os._exit = lambda code: _winapi.TerminateProcess(-1, code)\n"
CHECK_ONE_KIND = (
    "import sys; from downloads import check; "
    "check.DOWNLOADS = [one for one in check.DOWNLOADS if one.kind == sys.argv[1]]; "
    "sys.exit(check.main(sys.argv[2:]))"
)
OF_ANOTHER_PYTHON = dict.fromkeys(("PYTHONPATH", "PYTHONHOME"), "C:\\")

pytestmark = [pytest.mark.timeout(4 * LIMIT_S), pytest.mark.in_order]


def add_another_programs_module(windows: Windows) -> None:
    windows.file("C:/click.py").write_text("raise SystemExit('of another program')")


# The add-on carries the zip, and `test_installed` renders with the installer's program.
@pytest.mark.parametrize(
    "kind", ["add-on", *(pytest.param(one, marks=pytest.mark.long) for one in ("zip", "installer"))]
)
def test_each_download_passes_the_check_before_a_release_whatever_another_python_has_set(
    built, tmp_path: Path, kind: str
) -> None:
    (dist := tmp_path / "dist").mkdir()
    for file in built.values():
        (dist / file.name).symlink_to(file)
    write_addon_with_node(built[".zip"], dist / addon_name(built[".zip"].name))
    source = blender_mirror.embedded_as_program(on_drive_z(EMBEDDED_SCRIPT))
    blender = launcher(f"{BLENDERS_PYTHON} -E", END_AT_ONCE + source)
    blender_mirror.release(tmp_path / "mirror", "windows-x64", "blender.exe", blender)
    with (
        new_windows(tmp_path / "wine", lists_drives=False) as windows,
        blender_mirror.served(tmp_path / "mirror") as url,
    ):
        add_another_programs_module(windows)
        windows.variables |= NO_POWER | OF_ANOTHER_PYTHON
        check = ("-E", "-c", CHECK_ONE_KIND, kind, f"--dist={on_drive_z(dist)}", f"--mirror={url}")
        run(partial(windows.start, PYTHON, cwd=ROOT), *check, limit_s=3 * LIMIT_S)
        assert not windows.file(INSTALLED).exists()
    (download,) = (one for one in DOWNLOADS if (one.platform, one.kind) == ("win32", kind))
    assert not [one for one in obstacles(dist, __version__) if download.name(__version__) in one]


@pytest.fixture
def beside_another_python(windows, monkeypatch) -> None:
    add_another_programs_module(windows)
    for name, value in OF_ANOTHER_PYTHON.items():
        monkeypatch.setitem(windows.variables, name, value)


@pytest.mark.usefixtures("beside_another_python")
def test_a_program_in_the_users_folder_deletes_itself_from_its_page(windows, built) -> None:
    own = rf"{HOME}\AppData\Local\flamenco-p2p"
    shutil.unpack_archive(built[".zip"], place := windows.file(rf"{own}\program\current"))
    shutil.copy(built[".zip"], place)
    (place / MARK).write_bytes(list_text(place.name, files_in(place)))  # as the installer does
    pc = on_windows(windows, rf"{own}\program\current\flamenco-p2p\flamenco-p2p.exe")
    pc.start("--solo", "--no-worker")
    report = pc.remove_from_page()
    assert report["problem"] == ""
    assert [rf"{own}\program" in remark for remark in report["remarks"]] == [True]
    assert pc.node.wait(LIMIT_S) == 0
    eventually(lambda: not windows.file(own).exists())
    eventually(lambda: not [*windows.file(rf"{HOME}\Temp").glob("flamenco-p2p-*.cmd")])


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
    eventually(lambda: linux.get("/api/p2p/v1/update")["offer"])
    linux.run("settings", "update_trial", "2s")
    linux.run("update", "--wait")
    assert "9.0.0" in pc.run("--version")
    pc.run("leave", "--yes")
    pc.run("uninstall", "--yes", "--lose-results")
    pc.node.wait(LIMIT_S)

    eventually(lambda: not strangers.others_in(place.parent) + strangers.others_in(disk))
    assert strangers.lost() == []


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
    library = Path(shutil.copy(next(windows.file("C:/Python").rglob("_core*.pyd")), folder))
    assert signing.sign_for_windows(folder.parent)
    signed = program.read_bytes()
    for file in (program, library):
        verify = ["osslsigncode", "verify", "-CAfile", certificate, "-in", file]
        subprocess.run(verify, check=True, capture_output=True)
    assert "hello" in run(windows.start, program)
    signing.sign_for_windows(folder.parent)
    assert program.read_bytes() == signed

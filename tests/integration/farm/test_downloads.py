"""The Linux download, built from this checkout, and the start script of the Mac's app."""

import gzip
import json
import os
import shutil
import subprocess
import sys
import urllib.request
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from downloads import check, linux, macos
from downloads.program import build_wheel
from downloads.release_files import DOWNLOADS, obstacles, receipt
from downloads.tools import write_zip
from downloads.version import version
from flamenco_p2p.common.machine.node_search import SUBFOLDER
from flamenco_p2p.common.machine.own_folders import MARK
from flamenco_p2p.common.machine.program_folder import package_in, programs_in
from flamenco_p2p.distribution import packing
from flamenco_p2p.distribution.archives import addon_name, write_addon_with_node
from tests import NO_POWER
from tests.integration.farm.api.requests import eventually
from tests.integration.farm.terminal import LIMIT_S
from tests.integration.network.lab.namespaces import in_the_machines_network
from tests.support import blender_mirror
from tests.support.embedded import EMBEDDED_PYTHON
from tests.tools.lanes.running import ROOT
from tests.trials.software.strangers import DATA_FILES, DATA_FOLDERS, Strangers

BROWSER = '#!/bin/sh\necho "$1" >> "$HOME/pages"\n'
ALONE = {"HOST": "127.0.0.1", "PORT": "0", "SOLO": "true", "DISCOVERY": "false"}


def machine(folder: Path) -> dict[str, str]:
    """Return the environment of a desktop that has neither Python nor Blender."""
    tools = folder / "tools"
    tools.mkdir()
    for name in ("cp", "dirname", "gzip", "mkdir", "mv", "readlink", "rm", "tail", "tar"):
        (tools / name).symlink_to(str(shutil.which(name)))
    (tools / "xdg-open").write_text(BROWSER)
    (tools / "xdg-open").chmod(0o755)
    settings = {f"FLAMENCO_P2P_{name}": value for name, value in ALONE.items()}
    return {"HOME": str(folder), "PATH": str(tools), "DISPLAY": ":1", **settings, **NO_POWER}


def quickly_packed(name: str, mode: str, _level: int, *more: Any, **named: Any) -> gzip.GzipFile:
    return gzip.GzipFile(name, mode, 1, *more, **named)


def url_in(pages: Path) -> str:
    """Return what the browser was asked to open; "" as long as the file lacks it."""
    return pages.read_text().strip() if pages.exists() else ""


@pytest.fixture(scope="module")
def program(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("build")
    with pytest.MonkeyPatch.context() as patch, in_the_machines_network():
        patch.setenv("UV_PYTHON_DOWNLOADS", "never")
        patch.delenv("SSL_CERT_FILE", raising=False)  # packages come from their registry
        # Packing quickly only makes the file larger.
        patch.setattr(packing, "gzip", SimpleNamespace(GzipFile=quickly_packed))
        ((built, message),) = linux.build(build_wheel(folder), folder, version())
    assert "machines like this one" in message
    return built


@pytest.fixture
def blender(tmp_path: Path) -> Path:
    (tmp_path / "blender").write_text(
        f"#!{EMBEDDED_PYTHON}\n{blender_mirror.embedded_as_program()}"
    )
    (tmp_path / "blender").chmod(0o755)
    return tmp_path / "blender"


def test_the_check_before_a_release_passes_whole_downloads_and_stops_broken_ones(
    program: Path, blender: Path, tmp_path: Path
) -> None:
    def run_check(*options: str) -> subprocess.CompletedProcess[str]:
        command = (sys.executable, "-S", "-m", "downloads.check", f"--dist={dist}", *options)
        return subprocess.run(command, cwd=ROOT, capture_output=True, text=True)

    def held_back() -> list[str]:
        return [reason for reason in obstacles(dist, version()) if "linux" in reason]

    (dist := tmp_path / "dist").mkdir()
    copy = shutil.copyfile(program, dist / program.name)  # not executable, as from the workflow
    write_addon_with_node(copy, addon := dist / addon_name(copy.name))
    blender_mirror.release(tmp_path / "mirror", "linux-x64", "blender", blender.read_bytes())
    with blender_mirror.served(tmp_path / "mirror") as mirror:
        done = run_check(f"--mirror={mirror}")
    assert done.returncode == 0, done.stdout + done.stderr
    assert not held_back()

    copy.write_bytes(copy.read_bytes()[:1_000_000])
    write_addon_with_node(copy, addon)
    done = run_check(f"--blender={blender}")
    assert done.returncode == 1
    assert done.stdout.count(": FAILED") == 2, done.stdout + done.stderr
    assert [reason.endswith("has not passed its check.") for reason in held_back()] == [True] * 2


def test_a_double_click_starts_a_node_and_a_second_one_opens_its_page(
    program: Path, tmp_path: Path
) -> None:
    assert program.stat().st_size < 40e6
    environ, pages = machine(tmp_path), tmp_path / "pages"
    node_output = tmp_path / "words"
    with node_output.open("wb") as output:
        node = subprocess.Popen(
            [program], env=environ, stdin=subprocess.DEVNULL, stdout=output, stderr=output
        )
    try:
        eventually(lambda: url_in(pages) or node.poll() is not None, LIMIT_S)
        assert node.poll() is None, node_output.read_text()
        url = url_in(pages)
        with urllib.request.urlopen(url) as answer:  # noqa: S310
            assert b"<html" in answer.read()
        job = ("submit", "--type", "echo-sleep-test", "--set", "message=hello", "--wait")
        done = subprocess.run([program, *job], env=environ, capture_output=True, text=True)
        assert done.returncode == 0, done.stderr
        again = subprocess.run(
            [program], env=environ, stdin=subprocess.DEVNULL, capture_output=True, text=True
        )
        assert (again.returncode, again.stderr) == (0, "")
        assert pages.read_text().split() == [url, url]
        with urllib.request.urlopen(f"{url}/get/{program.name}") as answer:  # noqa: S310
            assert answer.read() == program.read_bytes()
        command = tmp_path / ".local" / "bin" / "flamenco-p2p"
        left = subprocess.run(
            [command, "uninstall", "--yes"], env=environ, capture_output=True, text=True
        )
        assert (left.returncode, left.stderr) == (0, "")
        assert node.wait(LIMIT_S) == 0
        assert not [path for path in (tmp_path / ".local").rglob("*") if not path.is_dir()]
    finally:
        node.kill()
        node.wait()


def test_peoples_files_outlast_install_start_update_leave_and_removal(
    program: Path, tmp_path: Path
) -> None:
    def run(download: Path, *arguments: str) -> None:
        done = subprocess.run(["/bin/sh", download, *arguments], env=environ, capture_output=True)
        assert done.returncode == 0, done.stderr

    strangers, disk = Strangers(), tmp_path / "disk"
    versions = tmp_path / ".local/share/flamenco-p2p/program"
    environ = machine(tmp_path) | {"FLAMENCO_P2P_DATA_DIR": str(disk)}
    strangers.write(disk, DATA_FILES)
    strangers.fill(versions, ("", "..", "../start-scripts"))
    strangers.fill(tmp_path / ".cache/flamenco-p2p", ("", "blenders", "devices", "job-sources"))
    try:
        run(program, "start")
        (old,) = programs_in(versions)
        package = package_in(old).relative_to(old).as_posix()
        files = packing.read_folder(old, without=("__pycache__", MARK, program.name))
        files[f"{package}/_version.py"] = b"__version__ = '90.0.0'"
        (newer := tmp_path / "newer").write_bytes(packing.one_file(files, "linux-any", "90.0.0", 1))
        strangers.fill(old, ("", "bin", "python", package))
        strangers.fill(disk / SUBFOLDER, DATA_FOLDERS)
        run(program, "submit", "--type", "echo-sleep-test", "--set", "message=hello", "--wait")

        run(newer, "start")
        assert programs_in(versions) == [old]
        assert [one.name for one in old.glob("flamenco-p2p-*-linux-*")] == [
            packing.download_name("linux-any", "90.0.0")
        ]
        address = (disk / SUBFOLDER / "address").read_text().strip()
        with urllib.request.urlopen(f"{address}/api/p2p/v1/cluster") as answer:  # noqa: S310
            assert [one["version"] for one in json.load(answer)["nodes"]] == ["90.0.0"]
        run(newer, "leave", "--yes", "--lose-results")
        run(newer, "uninstall", "--yes", "--lose-results")
    except BaseException:
        subprocess.run(["/bin/sh", program, "stop"], env=environ)
        raise
    assert strangers.lost() == []
    for folder in (disk, tmp_path / ".local", tmp_path / ".cache"):
        assert strangers.others_in(folder) == []


def app_on_this_python(folder: Path) -> Path:
    """Return the start script of a Mac's app that has no Python of its own."""
    start = folder / "Render Farm.app/Contents/MacOS/flamenco-p2p"
    python = start.parents[1] / f"Resources/python/bin/python{macos.SERIES}"
    for path, text in (
        (start, packing.script("start_macos.sh", SERIES=macos.SERIES).decode()),
        (python, f'#!/bin/sh\nunset PYTHONPYCACHEPREFIX\nexec "{sys.executable}" "$@"\n'),
    ):
        path.parent.mkdir(parents=True)
        path.write_text(text)
        path.chmod(0o755)
    return start


def test_an_app_that_borrows_the_machines_python_fails_its_check(tmp_path, blender, capsys) -> None:
    (app,) = (download for download in DOWNLOADS if download.kind == "app")
    write_zip(app_on_this_python(tmp_path).parents[2], file := tmp_path / app.name(version()))
    assert not check.check(app, tmp_path, blender)
    assert "is not part of the download" in capsys.readouterr().out
    assert not receipt(file).exists()


def test_the_macs_app_ends_at_once_so_that_each_click_opens_the_page(tmp_path: Path) -> None:
    start = app_on_this_python(tmp_path)
    environ, pages = machine(tmp_path) | {"FLAMENCO_P2P_WORKER": "false"}, tmp_path / "pages"
    run = partial(subprocess.run, env=environ, stdin=subprocess.DEVNULL, check=True, timeout=60)
    try:
        run([start])
        run([start])
        eventually(lambda: len(url_in(pages).split()) == 2)
        assert len(set(url_in(pages).split())) == 1
    finally:
        run([start, "stop"])


def test_a_download_that_cannot_unpack_itself_names_the_folder(tmp_path: Path) -> None:
    made = tmp_path / "made"
    made.write_bytes(packing.one_file({"CONTENTS.txt": b""}, linux.SYSTEM, "0.1.0"))
    made.chmod(0o755)
    (tmp_path / "full").write_text("no folder")
    environ = {**os.environ, "XDG_DATA_HOME": str(tmp_path / "full")}
    done = subprocess.run([made], env=environ, capture_output=True, text=True)
    assert done.returncode == 2
    assert f"could not unpack itself into {tmp_path}/full/" in done.stderr
    assert "XDG_DATA_HOME" in done.stderr


def write_one_file(folder: Path, path: Path) -> None:
    path.write_bytes(packing.one_file(packing.read_folder(folder), linux.SYSTEM, "0.1.0"))


@pytest.mark.parametrize("write", [write_one_file, write_zip])
def test_the_same_files_make_the_same_archive(write, tmp_path: Path) -> None:
    made = []
    for at, names in enumerate((("b", "a"), ("a", "b"))):
        folder = tmp_path / str(at) / "program"
        folder.mkdir(parents=True)
        for name in names:
            (folder / name).write_text(name)
            os.utime(folder / name, (at, at))
        write(folder, tmp_path / f"{at}.made")
        made.append((tmp_path / f"{at}.made").read_bytes())
    assert made[0] == made[1]

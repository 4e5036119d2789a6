"""The embedded Blender arrives whole or not at all, and only where it is asked for."""

import hashlib
import io
import pickle
import random
import shutil
import subprocess
import sys
import tarfile
import threading
import tomllib
from collections.abc import Iterator
from compression import zstd
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import cache
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from importlib import metadata
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from flamenco_p2p.cli.node.removal import remove_caches
from flamenco_p2p.common.errors import Conflict
from flamenco_p2p.distribution import blender_fetch, blender_wheel
from flamenco_p2p.distribution.blender_wheel import Pin, PinnedBlender, embedded_python
from flamenco_p2p.distribution.packing import zipped
from flamenco_p2p.distribution.pip_settings import pip_setting
from flamenco_p2p.worker.programs import BlenderProgram, BlenderRequirement, Programs
from tests.support.small_disk import small_disk
from tests.support.versions import MAIN_SERIES

ROOT = Path(__file__).parents[3]
LIBRARY = random.Random(0).randbytes(1_000_000)
WHEEL = "bpy/bpy-5.2.6-cp313-cp313-any.whl"
PYTHON = "any/python-3.13.conda"
KILLED_AT = """
import os, pickle, sys
from flamenco_p2p.distribution.blender_fetch import fetch
blender, folder, step = pickle.load(sys.stdin.buffer)
fetch(blender, folder, lambda text: text.startswith(step) and "0%" not in text and os._exit(9))
"""


def conda_package() -> bytes:
    with tarfile.open(fileobj=(plain := io.BytesIO()), mode="w") as archive:
        for name in ("bin/python3.13", "python.exe"):
            archive.addfile(tarfile.TarInfo(name), io.BytesIO())
    return zipped({"pkg-python.tar.zst": zstd.compress(plain.getvalue())})


FILES = {PYTHON: conda_package(), WHEEL: zipped({"bpy/a.so": LIBRARY[:9999], "bpy/b.so": LIBRARY})}
PINS = tuple(Pin(path, len(one), hashlib.sha256(one).hexdigest()) for path, one in FILES.items())
BLENDER = PinnedBlender(blender_wheel.own_system(), (5, 2, 6), "3.13", PINS)


class Mirror(ThreadingHTTPServer):
    """Both registries, and a proxy for them. It breaks a connection after `at_most` bytes."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.files = {f"/conda-forge/{PYTHON}": FILES[PYTHON], f"/{WHEEL}": FILES[WHEEL]}
        self.files["/simple/bpy/"] = f'<a href="../../{WHEEL}">'.encode()
        self.asked: list[tuple[str, int]] = []
        self.at_most, self.knows_ranges = sys.maxsize, True

    def starts_of_wheel(self) -> list[int]:
        return [start for path, start in self.asked if path.endswith(".whl")]


class Handler(BaseHTTPRequestHandler):
    server: Mirror

    def do_GET(self) -> None:
        start = int(self.headers.get("Range", "0")[6:-1] or 0) * self.server.knows_ranges
        self.server.asked.append((self.path, start))
        content = self.server.files[urlsplit(self.path).path][start:]
        self.send_response(206 if start else 200)
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        with suppress(ConnectionError):
            self.wfile.write(content[: self.server.at_most])


@pytest.fixture
def mirror(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Mirror]:
    """Yield the mirror of a new user."""
    for name in ("HOME", "USERPROFILE", "LOCALAPPDATA", "XDG_DATA_HOME", "XDG_CACHE_HOME"):
        monkeypatch.setenv(name, str(tmp_path))
    monkeypatch.delenv(blender_wheel.PYTHON_VARIABLE)
    monkeypatch.setenv("no_proxy", "*")
    with Mirror() as server:
        monkeypatch.setenv("PIP_INDEX_URL", f"{server.url}/simple")
        monkeypatch.setenv("CONDA_CHANNEL_ALIAS", server.url)
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        yield server
        server.shutdown()
        thread.join()


def fetch(show=lambda _: None, folder: Path | None = None) -> Path:
    return blender_fetch.fetch(BLENDER, folder or blender_wheel.usual_folder(), show)


def is_whole() -> bool:
    libraries = blender_wheel.usual_folder().rglob("b.so")
    return bool(embedded_python()) and [one.read_bytes() for one in libraries] == [LIBRARY]


def test_it_is_fetched_once_and_removed_with_the_program(mirror: Mirror) -> None:
    assert embedded_python() == ""
    assert fetch() == fetch() == Path(embedded_python())
    assert is_whole()
    assert mirror.starts_of_wheel() == [0]
    remove_caches()
    assert not blender_wheel.usual_folder().exists()


@pytest.mark.parametrize(("step", "requests"), [("Fetching", 2), ("Unpacking", 1)])
def test_a_killed_fetch_leaves_no_blender_and_is_continued(
    mirror: Mirror, step: str, requests: int
) -> None:
    order = pickle.dumps((BLENDER, blender_wheel.usual_folder(), step))
    assert subprocess.run([sys.executable, "-c", KILLED_AT], input=order).returncode == 9
    assert embedded_python() == ""
    fetch()
    assert is_whole()
    assert len(set(mirror.starts_of_wheel())) == len(mirror.starts_of_wheel()) == requests


def test_broken_connections_lose_nothing(mirror: Mirror) -> None:
    mirror.at_most = 200_000
    fetch()
    assert is_whole()


def test_a_mirror_without_ranges_can_complete_a_download(mirror: Mirror) -> None:
    mirror.at_most, mirror.knows_ranges = 300_000, False
    with pytest.raises(Conflict, match="incomplete"):
        fetch()
    mirror.at_most = sys.maxsize
    fetch()
    assert is_whole()


def test_a_file_with_another_digest_is_neither_used_nor_kept(mirror: Mirror) -> None:
    mirror.files[f"/{WHEEL}"] = zipped({"bpy/b.so": LIBRARY[::-1], "bpy/c.so": LIBRARY})
    with pytest.raises(Conflict, match="another hash"):
        fetch()
    assert embedded_python() == ""
    mirror.files[f"/{WHEEL}"] = FILES[WHEEL]
    fetch()
    assert is_whole()


def test_a_second_node_waits_for_the_first(mirror: Mirror) -> None:
    has_begun, second_waits = threading.Event(), threading.Event()

    def hold(_: str) -> None:
        has_begun.set()
        assert second_waits.wait(60)

    with ThreadPoolExecutor() as threads:
        first = threads.submit(fetch, hold)
        assert has_begun.wait(60)
        assert fetch(lambda _: second_waits.set()) == first.result()
    assert mirror.starts_of_wheel() == [0]


def test_nothing_is_downloaded_without_room(mirror: Mirror, monkeypatch) -> None:
    usage = shutil.disk_usage(ROOT)._replace(free=2 * BLENDER.size)
    monkeypatch.setattr(shutil, "disk_usage", lambda _: usage)
    with pytest.raises(Conflict, match="Make room"):
        fetch()
    assert mirror.asked == []


@pytest.mark.linux
def test_a_disk_that_fills_meanwhile_gets_its_room_back(mirror: Mirror, tmp_path: Path) -> None:
    with small_disk(tmp_path / "disk") as disk:
        folder = disk.folder / "blender"
        fill_once = cache(disk.fill)
        with pytest.raises(Conflict, match="cannot be stored"):
            fetch(lambda text: text.startswith("Unpacking") and fill_once(), folder)
        disk.free()
        assert [one for one in folder.iterdir() if one.is_dir()] == []


def test_without_a_network_one_sentence_says_what_to_do(mirror, free_port, monkeypatch) -> None:
    monkeypatch.setenv("CONDA_CHANNEL_ALIAS", f"http://127.0.0.1:{free_port}")
    with pytest.raises(Conflict, match=r"Connect this machine to the Internet .* blender\.org"):
        fetch()


def test_index_and_proxy_come_from_pips_file(mirror, free_port, tmp_path, monkeypatch) -> None:
    index = f"http://127.0.0.1:{free_port}/simple"  # only the proxy answers for it
    (file := tmp_path / "pip.conf").write_text(
        f"[global]\nproxy = {mirror.url}\nindex-url = wrong\n[install]\nindex_url = {index}\n"
    )
    monkeypatch.setenv("PIP_CONFIG_FILE", str(file))
    assert pip_setting("index-url") == f"{mirror.url}/simple"  # a variable wins
    monkeypatch.delenv("PIP_INDEX_URL")
    monkeypatch.setenv("no_proxy", "")
    fetch()
    assert (f"{index}/bpy/", 0) in mirror.asked


@pytest.mark.parametrize(
    ("installed", "is_asked_for"),
    [
        pytest.param("imageio_ffmpeg OpenEXR", True, id="the extra"),
        pytest.param("imageio_ffmpeg OpenEXR moviepy:imageio-ffmpeg", True, id="also a library"),
        pytest.param("", False, id="no extra"),
        pytest.param("imageio_ffmpeg", False, id="only one of its packages"),
        pytest.param("imageio_ffmpeg! OpenEXR!", False, id="both by their names"),
        pytest.param("imageio_ffmpeg OpenEXR! moviepy:imageio_ffmpeg>=0.2", False, id="for others"),
    ],
)
def test_only_the_extra_allows_a_fetch(installed, is_asked_for, tmp_path, monkeypatch) -> None:
    for package in ("flamenco_p2p!:openexr;extra=='embedded'", *installed.split()):
        name, _, needs = package.partition(":")
        (folder := tmp_path / f"{name.rstrip('!')}-1.dist-info").mkdir()
        (folder / "METADATA").write_text(f"Name: {name.rstrip('!')}\nRequires-Dist: {needs}\n")
        if name.endswith("!"):
            (folder / "REQUESTED").touch()
    (tmp_path / "broken-1.dist-info").mkdir()
    found = [*metadata.distributions(path=[str(tmp_path)])]
    monkeypatch.setattr(metadata, "distributions", lambda: found)
    assert blender_wheel.is_asked_for.__wrapped__() == is_asked_for


def test_the_program_knows_the_packages_of_its_extra() -> None:
    project = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
    extra = project["optional-dependencies"]["embedded"]
    assert {one.partition(">")[0] for one in extra} == blender_wheel.EXTRA


@pytest.mark.parametrize(
    ("installed", "saved_by", "is_needed"),
    [([], (3, 4), True), ([(4, 5, 0)], (5, 0), True), ([(4, 5, 0)], (4, 2), False),
     ([(5, 3, 0)], (5, 2), False), ([], (5, 3), False)],
)  # fmt: skip
def test_it_is_needed_only_if_it_alone_opens_the_file(installed, saved_by, is_needed) -> None:
    blenders = tuple(BlenderProgram(one, "installed", ("blender",), "") for one in installed)
    need = BlenderRequirement(saved_by, newer_allowed=True)
    assert Programs(blenders, fetchable=BLENDER).needs_fetch(need) == is_needed


def test_each_system_has_its_blender_and_the_python_for_it() -> None:
    series = dict.fromkeys(("windows-x64", "linux-x86_64", "macos-arm64"), MAIN_SERIES)
    for system, expected in (series | {"macos-x86_64": "4.5"}).items():
        blender = blender_wheel.pinned(system)
        assert blender.number.startswith(f"{expected}.")
        assert any(f"/python-{blender.python}." in one.path for one in blender.files)
    assert blender_wheel.pinned("linux-aarch64") is None
